import { createHash } from 'node:crypto'
import { messageHash, type WakuMessage } from 'waku-light/message'
import type { StoredMessage } from 'waku-light/store'
import { decodeWakuMessage, encodeWakuMessage } from 'waku-light/wire'
import type { PageRow } from './page-reader.ts'

/** A row of the archive. */
export interface ArchivedMessage {
  /** Message hash, 32 bytes. */
  readonly hash: Uint8Array
  /** The sender's timestamp: Unix time in nanoseconds. */
  readonly timestamp: bigint
  /** When the node received the message: Unix time in seconds, rounded to a 32-bit float. */
  readonly receivedTime: number
  /** SHA-256 of content topic and payload, 32 bytes. The older store protocols use it in cursors. */
  readonly digest: Uint8Array
  readonly pubsubTopic: string
  readonly contentTopic: string
  /** The encoded WakuMessage, exactly as received. */
  readonly encoded: Uint8Array
}

type Dated = Pick<WakuMessage, 'timestamp' | 'ephemeral'>

/** Messages whose timestamp differs from the node's clock by more than this are not archived, in nanoseconds. */
const ARCHIVE_WINDOW_NS = 20_000_000_000n

/** Whether to archive a new message: it is not ephemeral and its timestamp is close to the node's clock (13/WAKU2-STORE). */
export function isArchivable(message: Dated, now: bigint): boolean {
  const { timestamp = 0n } = message
  const distance = timestamp > now ? timestamp - now : now - timestamp
  return isStorable(message) && distance <= ARCHIVE_WINDOW_NS
}

/** Whether a message of any age may be archived: it is not ephemeral and has a timestamp. */
export function isStorable({ ephemeral, timestamp = 0n }: Dated): boolean {
  return ephemeral !== true && timestamp !== 0n
}

/** Estimates the space of a row. Three indexes repeat its content topic, and a long one takes a page of its own in each. */
export function estimateDiskBytes({ encoded, contentTopic }: ArchivedMessage): number {
  return encoded.length + 1000 + 12 * Buffer.byteLength(contentTopic)
}

/**
 * Creates the archive's row for a message.
 *
 * @param message - decoded from `encoded`
 * @param now - the current time, in nanoseconds
 */
export function toArchivedMessage(
  pubsubTopic: string,
  message: WakuMessage,
  encoded: Uint8Array,
  now: bigint
): ArchivedMessage {
  return {
    hash: messageHash(pubsubTopic, message),
    timestamp: message.timestamp ?? 0n,
    receivedTime: Math.fround(Number(now) / 1e9),
    digest: createHash('sha256').update(message.contentTopic).update(message.payload).digest(),
    pubsubTopic,
    contentTopic: message.contentTopic,
    encoded
  }
}

/**
 * Creates the archive's row for a message from another node's archive. Computes the hash instead of trusting the other node.
 *
 * @param now - the current time, in nanoseconds
 */
export function fromStoredMessage(
  { messageHash: _hash, pubsubTopic, ...message }: StoredMessage,
  now: bigint
): ArchivedMessage {
  return toArchivedMessage(pubsubTopic, message, encodeWakuMessage(message), now)
}

/** Decodes the message of a row. Returns undefined if the row was read without data. */
export function toStoredMessage({
  hash,
  message,
  pubsubTopic
}: PageRow): StoredMessage | undefined {
  return hash === undefined || message === undefined || pubsubTopic === undefined
    ? undefined
    : { ...decodeWakuMessage(message), messageHash: Uint8Array.from(hash), pubsubTopic }
}
