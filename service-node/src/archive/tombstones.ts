// A removed message leaves a tombstone: a mark whose key has its hash, and whose value is its timestamp. Marks need no further
// rights in PostgreSQL, and earlier releases ignore those that they do not know.
import { fromHex, toHex } from 'waku-light/message'
import type { Mark, RemovalSummary, Tables } from './archive.ts'
import type { Key } from './message-source.ts'

export const TOMBSTONE_PREFIX = 'removed/'

/**
 * Selects the tombstones and the marks of the removal log that are older than a parameter. The bounds are letters, because many
 * collations of PostgreSQL ignore a slash.
 */
export const IS_OLDER_TOMBSTONE = `key > 'removed' AND key < 'removf' AND value < ?`

const LIST = `SELECT key, value FROM marks WHERE key > ? AND key < 'removee' ORDER BY key LIMIT ?`

/** The mark from which a running node learns that another process has removed messages. */
export const SUMMARY_KEY = 'removals'

/** With this added, the bytes of timestamps sort as the timestamps do. */
const TIME_OFFSET = 2n ** 63n

export function toTombstoneKey(hash: Uint8Array): string {
  return TOMBSTONE_PREFIX + toHex(hash)
}

/** Returns the removed messages that follow one, in the order of their hashes. */
export async function readTombstones(
  tables: Tables,
  after: Key | undefined,
  limit: number
): Promise<Key[]> {
  const start = toTombstoneKey(after?.hash ?? new Uint8Array())
  const rows = await tables.select<{ key: string; value: Uint8Array }>(LIST, [start, limit])
  return rows.map(({ key, value }) => ({
    hash: fromHex(key.slice(TOMBSTONE_PREFIX.length)),
    timestamp: decodeTime(value) ?? 0n
  }))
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
