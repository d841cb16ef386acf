import { messageHash } from 'waku-light/message'
import type { StoredMessage } from 'waku-light/store'

/** Creates a stored message with its real hash. */
export function stored(
  timestamp: bigint | undefined,
  text: string,
  fields: Partial<StoredMessage> = {}
): StoredMessage {
  const pubsubTopic = fields.pubsubTopic ?? '/waku/2/rs/66/1'
  const message = {
    contentTopic: '/app/1/a/proto',
    payload: new TextEncoder().encode(text),
    ...(timestamp === undefined ? undefined : { timestamp }),
    ...fields
  }
  return { messageHash: messageHash(pubsubTopic, message), pubsubTopic, ...message }
}

/** Creates messages that are one second apart. */
export function history(count: number, from = 1_700_000_000n): StoredMessage[] {
  return Array.from({ length: count }, (_, index) =>
    stored((from + BigInt(index)) * 1_000_000_000n, `m${index}`)
  )
}

/** Decodes the payloads. */
export function textsOf(messages: readonly (StoredMessage | undefined)[]): string[] {
  return messages.map((message) =>
    message === undefined ? '-' : new TextDecoder().decode(message.payload)
  )
}

export const TOPICS = ['/app/1/a/proto', '/app/1/b/proto', '/app/1/c/proto'] as const

/** Like {@link history}, but the topics take turns. */
export function mixedHistory(count: number): StoredMessage[] {
  return history(count).map(({ timestamp }, index) =>
    stored(timestamp, `m${index}`, { contentTopic: TOPICS[index % 3] })
  )
}

/** Creates a message that is a copy of all others with this text, because an encrypted payload is its own identity. */
export function copyOf(
  timestamp: bigint,
  text: string,
  fields: Partial<StoredMessage> = {}
): StoredMessage {
  return stored(timestamp, text, { ...fields, version: 1 })
}
