import { assertKnownKeys, definedOnly } from '../base/lib/checks.ts'
import { warnOnce } from '../base/lib/input.ts'
import { MAX_ARRIVAL_MS, toDate, toNanoseconds } from '../base/lib/time.ts'
import type { WakuMessage } from '../base/message/message.ts'
import { assertTopic } from '../base/message/topics.ts'
import { InvalidArgumentError } from '../errors.ts'
import type { OutgoingMessage } from './options.ts'

const FIELDS = ['contentTopic', 'payload', 'timestamp', 'meta', 'version', 'ephemeral']

/**
 * Refuses misbuilt topics, and fields that would not be sent. A message from a store has more fields, and its author's timestamp.
 *
 * @throws an {@link InvalidArgumentError}
 */
export function assertNoSlip(message: OutgoingMessage, pubsubTopic: string | undefined): void {
  assertTopic(message.contentTopic, 'message.contentTopic')
  assertTopic(pubsubTopic, 'pubsubTopic')
  if (!('messageHash' in message)) {
    assertKnownKeys(definedOnly(message), FIELDS, 'message.', {
      pubsubTopic: 'pass it in the options, after the message',
      rateLimitProof: 'return it from a function in the `proof` option'
    })
    toNanoseconds(message.timestamp ?? 0n, 'message.timestamp')
  }
}

/**
 * Refuses data that comes without a codec.
 *
 * @throws an {@link InvalidArgumentError}
 */
export function assertNoData(message: OutgoingMessage, call: string): void {
  if (message.payload === undefined && 'data' in message) {
    throw new InvalidArgumentError(
      'message.payload',
      `is missing; to send data, pass a codec, as in ${call}(message, { codec: json() })`
    )
  }
}

/** logos-delivery publishes such a message, so nothing else tells the app that it will not be in history. */
export function warnAboutTimestamp({ timestamp, ephemeral }: WakuMessage, nowMs: number): void {
  if (timestamp && !ephemeral && Math.abs(toDate(timestamp).getTime() - nowMs) > MAX_ARRIVAL_MS) {
    warnOnce(
      "message.timestamp differs from this device's clock by more than 20 s, so store nodes may drop the message; omit it and put your own timestamp in the payload"
    )
  }
}
