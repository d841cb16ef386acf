import { setTimeout as delay } from 'node:timers/promises'
import type { Mark, RemovalSummary } from './archive.ts'
import type { Key } from './message-source.ts'
import { type PostgresDatabase, query } from './postgres-database.ts'
import { BY_HASH } from './postgres-pages.ts'
import { readMark, setMarks } from './postgres-schema.ts'
import { MAX_DELETED } from './postgres-space.ts'
import { appendBatch, LOG_END_KEY } from './removal-log.ts'
import {
  addToSummary,
  decodeSummary,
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

const WRITERS = `SELECT virtualtransaction AS id FROM pg_locks WHERE relation = 'messages'::regclass AND mode = 'RowExclusiveLock'`

/** A statement of a node ends within ten seconds. */
const MAX_WAIT_MS = 12_000
const WAIT_STEP_MS = 5

/** Time between two checks whether another process has removed messages. */
const WATCH_INTERVAL_MS = 1_000

interface Watcher {
  readonly signal: AbortSignal
  /** While this returns false, the database is left alone. */
  isWorking(): boolean
  /** Called when another process has stopped removing messages. */
  onRemoved(): Promise<void>
}

/** The tombstones of a PostgreSQL database. */
export class PostgresTombstones {
  readonly #database: PostgresDatabase
  /** Transactions that have outlasted a wait. They belong to other programs, which ignore tombstones anyway. */
  #stragglers: readonly string[] = []
  #summary = decodeSummary(undefined)

  constructor(database: PostgresDatabase) {
    this.#database = database
  }

  /** The summary as it was last read. */
  get summary(): RemovalSummary {
    return this.#summary
  }

  async readSummary(): Promise<void> {
    this.#summary = decodeSummary(await readMark(this.#database, SUMMARY_KEY))
  }

  /** Keeps the summary up to date until the signal is aborted. */
  watch({ signal, isWorking, onRemoved }: Watcher): void {
    let wasRemoving = false
    const check = async (): Promise<void> => {
      const { total } = this.#summary
      await this.readSummary()
      const isRemoving = this.#summary.total !== total
      if (wasRemoving && !isRemoving) {
        await onRemoved()
      }
      wasRemoving = isRemoving
    }
    const run = async (): Promise<never> => {
      for (;;) {
        await delay(WATCH_INTERVAL_MS, undefined, { signal, ref: false })
        if (isWorking()) {
          await check().catch(() => {}) // The database reports its failures.
        }
      }
    }
    run().catch(() => {}) // The signal has ended it.
  }

  /** For each hash, returns the timestamp of its tombstone, or undefined if it has none. */
  async find(hashes: readonly Uint8Array[]): Promise<(bigint | undefined)[]> {
    if (hashes.length === 0) {
      return []
    }
    const keys = hashes.map(toTombstoneKey)
    const rows = await query<{ key: string; value: Buffer }>(this.#database, FIND, [keys])
    const values = new Map(rows.map(({ key, value }) => [key, value]))
    return keys.map((key) => decodeTime(values.get(key)))
  }

  /**
   * Replaces messages with tombstones, and returns how many it has deleted.
   *
   * An INSERT sees only the tombstones that were committed when it began. So the messages stay until those statements have ended:
   * otherwise one of them could add a message again.
   */
  async add(keys: readonly Key[], batchId?: string, signal?: AbortSignal): Promise<number> {
    const hashes = keys.map(({ hash }) => Buffer.from(hash))
    const marks = [hashes.map(toTombstoneKey), keys.map(({ timestamp }) => encodeTime(timestamp))]
    await this.#database.transact((client) => query(client, ADD, marks))
    await this.#waitForWriters(signal)
    return await this.#database.transact(async (client) => {
      const { length: deleted } = await query(client, DELETE, [hashes])
      const summarize = (mark: Mark): Mark => addToSummary(mark, keys, deleted)
      await setMarks(client, new Map([[SUMMARY_KEY, summarize]]))
      if (batchId !== undefined) {
        await setMarks(client, appendBatch(await readMark(client, LOG_END_KEY), batchId, keys))
      }
      return deleted
    })
  }

  /** Deletes the tombstones before a time. */
  async forget(before: bigint, signal: AbortSignal): Promise<void> {
    for (let isDone = false; !isDone && !signal.aborted;) {
      isDone = (await query(this.#database, FORGET, [encodeTime(before)])).length < MAX_DELETED
    }
  }

  /** Waits for the transactions that are writing messages now. Unlike a lock on the table, this holds up no later ones. */
  async #waitForWriters(signal: AbortSignal | undefined): Promise<void> {
    const list = async (): Promise<string[]> =>
      (await query<{ id: string }>(this.#database, WRITERS)).map(({ id }) => id)
    const endsAtMs = performance.now() + MAX_WAIT_MS
    let writers = await list()
    const isAwaited = (id: string): boolean => !this.#stragglers.includes(id)
    while (writers.some(isAwaited) && performance.now() < endsAtMs && !signal?.aborted) {
      await delay(WAIT_STEP_MS)
      const current = await list()
      writers = writers.filter((id) => current.includes(id))
    }
    this.#stragglers = writers
  }
}
