import { compareBytes, encodeText } from '../lib/bytes.ts'
import { hashParts, type WakuMessage } from './message.ts'

/** The fields by which messages are sorted: the timestamp, then the hash. */
export interface SortKey {
  /** The timestamp, in nanoseconds since the Unix epoch. A missing timestamp is treated as 0. */
  readonly timestamp?: bigint | undefined
  readonly messageHash: Uint8Array
}

/** Compares messages by timestamp, then by hash; for `sort()`. */
export function compareMessages(a: SortKey, b: SortKey): number {
  const { timestamp: first = 0n } = a
  const { timestamp: second = 0n } = b
  return first === second ? compareBytes(a.messageHash, b.messageHash) : first < second ? -1 : 1
}

/**
 * The fields by which nodes with a legacy store protocol order a message: a digest of topic and payload takes the
 * place of the message hash. The digest is computed lazily, because most comparisons need the timestamp only.
 */
export function legacySortKey(message: WakuMessage): SortKey {
  return {
    timestamp: message.timestamp,
    get messageHash() {
      return hashParts([encodeText(message.contentTopic), message.payload])
    }
  }
}
