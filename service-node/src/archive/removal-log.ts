// The removals that peers repeat, in batches and in the order in which this database got them. Each batch is a mark. Its id stays the
// same from node to node, so that it passes through each of them once.
import { later } from 'waku-light/internal'
import type { Mark, Marks, Tables } from './archive.ts'
import type { Key } from './message-source.ts'
import { decodeTime, encodeTime } from './tombstones.ts'

/** The mark with the position of the latest batch. */
export const LOG_END_KEY = 'removal-log 1'

/** These marks start with a time, and sort next to the tombstones, so retention deletes them in the same way. */
const BATCH_PREFIX = 'removelog/'
const SEEN_PREFIX = 'removeseen/'

const LIST = `SELECT key, value FROM marks WHERE key >= ? AND key < 'removeloh' ORDER BY key LIMIT ?`

/** A batch outlives its tombstones by this long, because a peer may be down, or keep messages for longer. */
const GRACE_MS = 7 * 86_400_000

const TIME_BYTES = 8
const ID_BYTES = 16
const KEY_BYTES = TIME_BYTES + 32

export interface RemovalBatch {
  readonly position: number
  /** 16 random bytes, in hex. */
  readonly id: string
  readonly keys: readonly Key[]
}

/** Returns the marks that add a batch to the log. `end` is the mark {@link LOG_END_KEY}, as read in the same transaction. */
export function appendBatch(end: Mark, id: string, keys: readonly Key[]): Marks {
  // With the time as a floor, a database that was restored or replaced does not use a position again.
  const position = Math.max(decodePosition(end) + 1, Date.now())
  const graceEnd = BigInt(Date.now() + GRACE_MS) * 1_000_000n
  const expiry = encodeTime(keys.map(({ timestamp }) => timestamp).reduce(later, graceEnd))
  return new Map([
    [LOG_END_KEY, encodePosition(position)],
    [toBatchKey(position), Buffer.concat([expiry, encodeBatch({ id, keys })])],
    [SEEN_PREFIX + id, expiry]
  ])
}

/** Returns the batches after a position. If the log has no batch there, it may be another log, so this starts from the beginning. */
export async function readBatches(
  tables: Tables,
  after: number,
  limit: number
): Promise<RemovalBatch[]> {
  const rows = await tables.select<{ key: string; value: Uint8Array }>(LIST, [
    toBatchKey(after),
    after === 0 ? limit : limit + 1
  ])
  if (after !== 0 && rows.shift()?.key !== toBatchKey(after)) {
    return await readBatches(tables, 0, limit)
  }
  return rows.map(({ key, value }) =>
    decodeBatch(Number(key.slice(BATCH_PREFIX.length)), value.subarray(TIME_BYTES))
  )
}

export function toSeenKey(id: string): string {
  return SEEN_PREFIX + id
}

export function encodeBatch({ id, keys }: Omit<RemovalBatch, 'position'>): Buffer {
  const parts = keys.flatMap(({ timestamp, hash }) => [encodeTime(timestamp), hash])
  return Buffer.concat([Buffer.from(id, 'hex'), ...parts])
}

/** @throws if the bytes are not a batch */
export function decodeBatch(position: number, bytes: Uint8Array): RemovalBatch {
  const length = (bytes.length - ID_BYTES) / KEY_BYTES
  if (!Number.isSafeInteger(position) || !Number.isInteger(length)) {
    throw new Error('a batch of removals is malformed')
  }
  const keys = Array.from({ length }, (_, index) => {
    const key = bytes.subarray(ID_BYTES + index * KEY_BYTES).subarray(0, KEY_BYTES)
    return { timestamp: decodeTime(key) ?? 0n, hash: key.subarray(TIME_BYTES) }
  })
  return { position, id: Buffer.from(bytes.subarray(0, ID_BYTES)).toString('hex'), keys }
}

export function encodePosition(position: number): Buffer {
  return Buffer.from(String(position))
}

/** Without a mark, the position is 0. */
export function decodePosition(mark: Mark): number {
  return Number(Buffer.from(mark ?? []).toString())
}

function toBatchKey(position: number): string {
  return BATCH_PREFIX + String(position).padStart(16, '0')
}
