import { warnOnce } from '../base/lib/input.ts'
import { MAX_ARRIVAL_MS, toDate } from '../base/lib/time.ts'
import type { WakuMessage } from '../base/message/message.ts'
import { warnAboutTopic } from '../base/message/topics.ts'
import type { OutgoingMessage } from './options.ts'

const FIELDS = ['contentTopic', 'payload', 'timestamp', 'meta', 'version', 'ephemeral']

/** The options for names that other clients and the wire format use. */
const OPTIONS: Readonly<Record<string, string>> = {
  autoRetry: 'retry',
  numPeersToUse: 'redundancy',
  pubsubTopic: 'pubsubTopic',
  rateLimitProof: 'proof',
  timeout: 'timeoutMs'
}

/** Warns about odd topics, and about fields that are not sent. A message from a store has more fields, and is no slip. */
export function warnAboutMessage(message: OutgoingMessage, pubsubTopic: string | undefined): void {
  warnAboutTopic(message.contentTopic, 'message.contentTopic')
  warnAboutTopic(pubsubTopic, 'pubsubTopic')
  if (!('messageHash' in message)) {
    warnAboutKeys(message, FIELDS, 'message.')
  }
}

/** Such a message is published, so nothing else tells the app that it will not be in history. */
export function warnAboutTimestamp({ timestamp, ephemeral }: WakuMessage, nowMs: number): void {
  if (timestamp && !ephemeral && Math.abs(toDate(timestamp).getTime() - nowMs) > MAX_ARRIVAL_MS) {
    warnOnce(
      "message.timestamp differs from this device's clock by more than 20 s, so store nodes may drop the message; omit it and put your own timestamp in the payload"
    )
  }
}

export function warnAboutKeys(values: object, known: readonly string[], prefix: string): void {
  for (const [key, value] of Object.entries(values)) {
    if (value !== undefined && !known.includes(key)) {
      warnOnce(
        `${prefix}${key} is ignored; ${OPTIONS[key] ? `use the \`${OPTIONS[key]}\` option` : 'check its spelling'}`
      )
    }
  }
}

/** The text "false", as it comes from an environment variable or a form, switches nothing off. */
export function warnAboutSwitch(name: string, value: unknown): void {
  if (value !== undefined && typeof value !== 'boolean') {
    warnOnce(`${name} should be true or false, but its type is ${typeof value}`)
  }
}
