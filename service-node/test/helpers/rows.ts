import { randomBytes } from 'node:crypto'
import { decodeWakuMessage } from 'waku-light/wire'
import type { Archive } from '../../src/archive/archive.ts'
import { type ArchivedMessage, toArchivedMessage } from '../../src/archive/archived-message.ts'
import { CONTENT_TOPIC, encodeMessage, NOW, TOPIC } from './messages.ts'

let counter = 0n

/** Makes rows that cannot be compressed, each newer than the one before. Without `topicBytes`, they have the same content topic. */
export function makeRows(count: number, payloadBytes = 10, topicBytes = 0): ArchivedMessage[] {
  return Array.from({ length: count }, () => {
    const encoded = encodeMessage({
      timestamp: NOW + counter++,
      payload: Uint8Array.from(randomBytes(payloadBytes)),
      contentTopic: randomBytes(topicBytes).toString('base64').slice(0, topicBytes) || CONTENT_TOPIC
    })
    return toArchivedMessage(TOPIC, decodeWakuMessage(encoded), encoded, NOW)
  })
}

/** Returns the timestamps of all messages, oldest first. */
export async function readTimestamps(archive: Archive): Promise<bigint[]> {
  const timestamps: bigint[] = []
  for await (const { timestamp } of archive.keys.walk(0n, 2n ** 62n)) {
    timestamps.push(timestamp)
  }
  return timestamps
}
