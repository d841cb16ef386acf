import { setTimeout as delay } from 'node:timers/promises'
import type { Mark } from './archive.ts'
import type { Key } from './message-source.ts'
import { type PostgresDatabase, type Queryable, query } from './postgres-database.ts'
import { BY_HASH } from './postgres-pages.ts'
import { setMarks } from './postgres-schema.ts'
import { MAX_DELETED } from './postgres-space.ts'
import {
  addToSummary,
  decodeTime,
  encodeTime,
  IS_OLDER_TOMBSTONE,
  SUMMARY_KEY,
  toTombstoneKey
} from './tombstones.ts'

const ADD = 'INSERT INTO marks SELECT * FROM unnest(?::text[], ?::bytea[]) ON CONFLICT DO NOTHING'
const FIND = 'SELECT key, value FROM marks WHERE key = ANY(?::text[]) ORDER BY key'
const DELETE = `DELETE FROM messages WHERE ctid = ANY(ARRAY(SELECT ctid FROM messages WHERE ${BY_HASH})) RETURNING 1`
const FORGET = `DELETE FROM marks WHERE ctid = ANY(ARRAY(
  SELECT ctid FROM marks WHERE ${IS_OLDER_TOMBSTONE} LIMIT ${MAX_DELETED})) RETURNING 1`

/** A statement of a node ends within ten seconds. An older transaction is another program's, which ignores tombstones anyway. */
const WRITERS = `SELECT virtualtransaction AS id FROM pg_locks
  WHERE relation = 'messages'::regclass AND mode = 'RowExclusiveLock' AND pid NOT IN (
    SELECT pid FROM pg_stat_activity WHERE xact_start < now() - interval '12 s')`
const MAX_WAIT_MS = 12_000
const WAIT_STEP_MS = 5

/** For each hash, returns the timestamp of its tombstone, or undefined if it has none. */
export async function findTombstones(
  database: Queryable,
  hashes: readonly Uint8Array[]
): Promise<(bigint | undefined)[]> {
  const keys = hashes.map(toTombstoneKey)
  const rows =
    keys.length === 0 ? [] : await query<{ key: string; value: Buffer }>(database, FIND, [keys])
  const values = new Map(rows.map(({ key, value }) => [key, value]))
  return keys.map((key) => decodeTime(values.get(key)))
}

/**
 * Replaces messages with tombstones, and returns how many it has deleted.
 *
 * An INSERT sees only the tombstones that were committed when it began. So the messages stay until those statements have ended:
 * otherwise one of them could add a message again.
 */
export async function addTombstones(
  database: PostgresDatabase,
  keys: readonly Key[]
): Promise<number> {
  const hashes = keys.map(({ hash }) => Buffer.from(hash))
  const times = keys.map(({ timestamp }) => encodeTime(timestamp))
  await database.transact((client) => query(client, ADD, [hashes.map(toTombstoneKey), times]))
  await waitForWriters(database)
  return await database.transact(async (client) => {
    const { length: deleted } = await query(client, DELETE, [hashes])
    const summarize = (mark: Mark): Mark => addToSummary(mark, keys, deleted)
    await setMarks(client, new Map([[SUMMARY_KEY, summarize]]))
    return deleted
  })
}

/** Deletes the tombstones before a time. */
export async function forgetTombstones(
  database: Queryable,
  before: bigint,
  signal: AbortSignal
): Promise<void> {
  for (let isDone = false; !isDone && !signal.aborted; ) {
    isDone = (await query(database, FORGET, [encodeTime(before)])).length < MAX_DELETED
  }
}

/** Waits for the transactions that are writing messages now. Unlike a lock on the table, this holds up no later ones. */
async function waitForWriters(database: Queryable): Promise<void> {
  const list = async (): Promise<string[]> =>
    (await query<{ id: string }>(database, WRITERS)).map(({ id }) => id)
  const endsAtMs = performance.now() + MAX_WAIT_MS
  let writers = await list()
  while (writers.length > 0 && performance.now() < endsAtMs) {
    await delay(WAIT_STEP_MS)
    const current = await list()
    writers = writers.filter((id) => current.includes(id))
  }
}
