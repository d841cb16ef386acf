import { compareMessages } from '../../base/message/order.ts'
import type { ArchivedMessage, ArchivePosition } from './archive.ts'
import { MAX_TIME, MIN_TIME, timeOf } from './input.ts'
import { byTopic } from './receipts.ts'

/** Limits of a chunk. Writing a record costs ten times more than writing its bytes, so messages are stored in groups. */
const MAX_MESSAGES = 20
const MAX_PAYLOAD_BYTES = 65_536
/**
 * Longest time between the first and the last message of a chunk, in nanoseconds. A reader that starts at some time must look
 * this far for chunks that reach across it.
 */
export const CHUNK_SPAN = 300_000_000_000n

const TIME_BYTES = 8
const KEY_BYTES = 40

/**
 * A database record: some messages of one content topic, in order. Chunks can overlap in time, but a message is in only one of them. Keys are made by
 * {@link toKey}.
 */
export interface Chunk {
  readonly topic: string
  /** Set until the messages have receipts. A number, because IndexedDB cannot index `true`. */
  readonly lacksReceipts?: 1 | undefined
  /** Key of the first message. */
  readonly start: Uint8Array<ArrayBuffer>
  /** Key of the last message, inverted by {@link invertKey}. */
  readonly end: Uint8Array<ArrayBuffer>
  readonly hashes: readonly Uint8Array<ArrayBuffer>[]
  /** At the same indices as `hashes`. */
  readonly contents: readonly Omit<ArchivedMessage, 'messageHash'>[]
}

/** Sorts messages and groups them into chunks. */
export function toChunks(messages: readonly ArchivedMessage[], lacksReceipts?: 1): Chunk[] {
  const chunks: ArchivedMessage[][] = []
  let current: ArchivedMessage[] = []
  let bytes = MAX_PAYLOAD_BYTES
  for (const message of [...byTopic(messages.toSorted(compareMessages)).values()].flat()) {
    const [first = message] = current
    if (
      bytes >= MAX_PAYLOAD_BYTES ||
      message.contentTopic !== first.contentTopic ||
      current.length === MAX_MESSAGES ||
      timeOf(message) - timeOf(first) > CHUNK_SPAN
    ) {
      current = []
      bytes = 0
      chunks.push(current)
    }
    current.push(message)
    bytes += message.payload.length
  }
  return chunks.map((group) => ({
    topic: (group[0] as ArchivedMessage).contentTopic,
    lacksReceipts,
    start: toKey(group[0] as ArchivePosition),
    end: invertKey(toKey(group.at(-1) as ArchivePosition)),
    hashes: group.map(({ messageHash }) => messageHash),
    contents: toContents(group)
  }))
}

/** Removes the hashes, which a chunk lists separately. */
export function toContents(messages: readonly ArchivedMessage[]): Chunk['contents'] {
  return messages.map(({ messageHash: _, ...content }) => content)
}

/** Returns the messages of a chunk, in order. */
export function fromChunk({ hashes, contents }: Chunk): ArchivedMessage[] {
  return contents.map((content, index) => ({
    ...content,
    messageHash: hashes[index] as Uint8Array<ArrayBuffer>
  }))
}

/**
 * Encodes a position as a database key whose bytes sort like positions: the timestamp, big-endian with its sign bit flipped,
 * then the hash. IndexedDB does not accept a `bigint` as a key.
 */
export function toKey(position: ArchivePosition): Uint8Array<ArrayBuffer> {
  const key = toTimeKey(timeOf(position))
  key.set(position.messageHash, TIME_BYTES)
  return key
}

/** Reverses {@link toKey}. */
export function fromKey(key: Uint8Array): ArchivePosition {
  const timestamp = new DataView(key.buffer, key.byteOffset).getBigUint64(0) - 2n ** 63n
  return { timestamp, messageHash: key.subarray(TIME_BYTES) }
}

/** Returns the lowest key of a timestamp. Timestamps out of range are clamped. */
export function toTimeKey(time: bigint): Uint8Array<ArrayBuffer> {
  if (time >= MAX_TIME) {
    return new Uint8Array(KEY_BYTES).fill(0xff)
  }
  const key = new Uint8Array(KEY_BYTES)
  new DataView(key.buffer).setBigInt64(0, time < MIN_TIME ? MIN_TIME : time)
  key[0] = (key[0] as number) ^ 0x80
  return key
}

/** Reverses the sort order of a key. IndexedDB's `getAll` reads only in ascending order. */
export function invertKey(key: Uint8Array): Uint8Array<ArrayBuffer> {
  return Uint8Array.from(key, (byte) => byte ^ 0xff)
}
