// A removed message leaves a tombstone: a mark whose key has its hash, and whose value is its timestamp. Marks need no further
// rights in PostgreSQL, and earlier releases ignore those that they do not know.
import { fromHex, toHex } from 'waku-light/message'
import type { Mark, RemovalSummary } from './archive.ts'
import type { Key } from './message-source.ts'

export const TOMBSTONE_PREFIX = 'removed/'

/** Selects tombstones older than a parameter. The bounds are letters, because many collations of PostgreSQL ignore a slash. */
export const IS_OLDER_TOMBSTONE = `key > 'removed' AND key < 'removee' AND value < ?`

/** Reads the tombstones that follow a key, up to a limit. */
export const LIST_TOMBSTONES = `SELECT key, value FROM marks WHERE key > ? AND key < 'removee' ORDER BY key LIMIT ?`

/** A row of {@link LIST_TOMBSTONES}. */
export interface Tombstone {
  readonly key: string
  readonly value: Uint8Array
}

/** The mark from which a running node learns that another process has removed messages. */
export const SUMMARY_KEY = 'removals'

/** With this added, the bytes of timestamps sort as the timestamps do. */
const TIME_OFFSET = 2n ** 63n

export function toTombstoneKey(hash: Uint8Array): string {
  return TOMBSTONE_PREFIX + toHex(hash)
}

export function fromTombstone({ key, value }: Tombstone): Key {
  return { hash: fromHex(key.slice(TOMBSTONE_PREFIX.length)), timestamp: decodeTime(value) ?? 0n }
}

export function encodeTime(timestamp: bigint): Buffer {
  const bytes = Buffer.alloc(8)
  bytes.writeBigUInt64BE(timestamp + TIME_OFFSET)
  return bytes
}

export function decodeTime(mark: Mark): bigint | undefined {
  return mark && Buffer.from(mark).readBigUInt64BE() - TIME_OFFSET
}

/** The mark is the timestamp, followed by the total in decimal digits. */
export function decodeSummary(mark: Mark): RemovalSummary {
  const total = Number(Buffer.from(mark?.subarray(8) ?? []).toString())
  return { newest: decodeTime(mark) ?? -TIME_OFFSET, total }
}

export function addToSummary(mark: Mark, keys: readonly Key[], deleted: number): Buffer {
  const { newest, total } = decodeSummary(mark)
  const latest = keys.reduce((max, { timestamp }) => (timestamp > max ? timestamp : max), newest)
  return Buffer.concat([encodeTime(latest), Buffer.from(String(total + deleted))])
}
