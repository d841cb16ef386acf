import { setTimeout as delay } from 'node:timers/promises'
import { InvalidArgumentError } from 'waku-light/errors'
import { nextTurn } from '../next-turn.ts'
import {
  type Archive,
  type ArchiveInit,
  type Mark,
  PROBE,
  type RemovalSummary,
  type Retention,
  type Room,
  type Tables
} from './archive.ts'
import { BatchingArchive, type Insertion } from './batching-archive.ts'
import { isBadValue, isDown, toDatabaseError } from './database-errors.ts'
import { KeyReader, type KeyRow, toKeysSql } from './key-reader.ts'
import type { Key } from './message-source.ts'
import { PostgresDatabase, query } from './postgres-database.ts'
import { insertBatch, insertMessages } from './postgres-insert.ts'
import { PostgresNodes } from './postgres-nodes.ts'
import { PostgresPages } from './postgres-pages.ts'
import { prepareSchema, readMark, setMarks } from './postgres-schema.ts'
import { MAX_DELETED, measureRoom, PostgresSpace } from './postgres-space.ts'
import { PostgresTombstones } from './postgres-tombstones.ts'
import { DIGEST_PREFIX } from './postgres-topics.ts'
import { createProbe } from './probe.ts'
import { findKeptSince, findRetentionStart, isNearLimit } from './retention.ts'

const SMALL_PROBE_BYTES = 1_000

const KEYS_SQL = toKeysSql(`starts_with(content_topic, '${DIGEST_PREFIX}')`)

/** Time between two attempts to reach a database that is down. */
const RETRY_MS = 1_000
/** Largest number of insertions in a transaction. */
const MAX_BATCH = 500
/** Largest number of pending insertions. More are refused, because the database is too slow or down. */
const MAX_PENDING = 10_000

/**
 * Connects to a PostgreSQL database, and creates the tables if they do not exist. If the database is down, this happens later.
 *
 * @throws a {@link ServiceNodeError} `ERR_DATABASE` if the database refuses this node, for example
 * because of a wrong password
 */
export async function openPostgresArchive(init: ArchiveInit): Promise<PostgresArchive> {
  const archive = new PostgresArchive(init)
  try {
    await archive.open()
    return archive
  } catch (cause) {
    await archive.close()
    throw cause instanceof InvalidArgumentError
      ? cause
      : toDatabaseError('cannot open the archive', cause)
  }
}

/** An archive on PostgreSQL, which several nodes can share. Messages that arrive during a commit share the next transaction. */
export class PostgresArchive extends BatchingArchive implements Archive {
  readonly pages: PostgresPages
  readonly keys: KeyReader
  readonly #database: PostgresDatabase
  readonly #tombstones: PostgresTombstones
  readonly #init: ArchiveInit
  /** Undefined without a limit on bytes. */
  readonly #space: PostgresSpace | undefined
  readonly #closed = new AbortController()
  #pending: Insertion[] = []
  #writing: Promise<void> | undefined
  #reopening: Promise<void> | undefined
  /** Nothing is written or deleted before the schema and the retention have been checked. */
  #isPrepared = false
  #count = 0
  /** What is left of the limit on bytes. */
  #room = Infinity
  #lastError: Error | undefined

  constructor(init: ArchiveInit) {
    super(init.now)
    this.#database = new PostgresDatabase(init.database, (cause) => this.#onFailure(cause))
    this.#tombstones = new PostgresTombstones(this.#database)
    this.#init = init
    const { maxBytes = Infinity } = init.retention
    this.#space =
      maxBytes === Infinity
        ? undefined
        : new PostgresSpace(this.#database, maxBytes, init.onDeleted)
    this.pages = new PostgresPages({
      // If the database was down at the start, it may yet turn out to be of another network.
      query: (sql, values) =>
        this.#isPrepared || this.#lastError === undefined
          ? this.#database.query(sql, values)
          : Promise.reject(this.#lastError)
    })
    this.keys = new KeyReader((...values) => query<KeyRow>(this.#database, KEYS_SQL, values))
    this.#tombstones.watch({
      signal: this.#closed.signal,
      isWorking: () => this.#isPrepared && this.#lastError === undefined,
      onRemoved: () => this.#recount()
    })
  }

  /** Creates the tables if they do not exist. If the database is down, tries again until it is back. */
  async open(): Promise<void> {
    try {
      const isFirst = !this.#isPrepared
      await this.#prepare()
      // A node that cannot store still starts, and serves its history. `lastError` has the reason.
      const canStore = await this.#probe().then(
        () => true,
        () => false
      )
      if (canStore || isFirst) {
        await this.prune()
      }
      if (canStore) {
        this.#lastError = undefined
      }
    } catch (cause) {
      if (!isDown(cause)) {
        throw cause
      }
    }
  }

  get nodes(): PostgresNodes | undefined {
    return this.#isPrepared ? new PostgresNodes(this.#database) : undefined
  }

  get count(): number {
    return this.#count
  }

  get isFull(): boolean {
    return this.#count >= this.#init.retention.maxCount || isNearLimit(this.#init, this.#room)
  }

  get lastError(): Error | undefined {
    return this.#lastError
  }

  async findOldestTimestamp(): Promise<bigint> {
    const sql = 'SELECT min(timestamp) AS oldest FROM messages'
    const [row] = await query<{ oldest: bigint | null }>(this.#database, sql)
    return row?.oldest ?? 0n
  }

  protected enqueue(insertion: Insertion): void {
    if (this.#pending.length >= MAX_PENDING) {
      throw toDatabaseError(
        'cannot write to the archive',
        this.#lastError ?? 'too many writes are pending because the database cannot keep up'
      )
    }
    this.#pending.push(insertion)
    this.#writing ??= this.#write()
  }

  async getMark(key: string): Promise<Mark> {
    return await readMark(this.#database, key)
  }

  select<Row>(sql: string, values: readonly (string | number)[]): Promise<Row[]> {
    return query<Row>(this.#database, sql, values)
  }

  get removed(): RemovalSummary {
    return this.#tombstones.summary
  }

  findRemoved(hashes: readonly Uint8Array[]): Promise<(bigint | undefined)[]> {
    return this.#tombstones.find(hashes)
  }

  remove(keys: readonly Key[], batchId?: string, signal?: AbortSignal): Promise<number> {
    return this.#tombstones.add(keys, batchId, signal)
  }

  async finishRemoval(): Promise<void> {
    await this.#tombstones.readSummary()
    await this.#recount()
  }

  async measureBytes(): Promise<number> {
    const sql = "SELECT pg_total_relation_size(to_regclass('messages')) AS bytes"
    const [row] = await query<{ bytes: bigint | null }>(this.#database, sql)
    return Number(row?.bytes ?? 0)
  }

  measureRoom(maxBytes: number): Promise<Room> {
    return measureRoom(this.#database, maxBytes)
  }

  async prune(): Promise<void> {
    if (!this.#isPrepared) {
      return
    }
    await this.#deleteUntil(findRetentionStart(this.#init), new Uint8Array(), 'maxAgeMs')
    // Otherwise only the next push would show that nothing can be stored. It is small, because it leaves a dead row each time.
    await this.#probe(SMALL_PROBE_BYTES).catch(() => {}) // `lastError` has the reason.
    if (this.#space === undefined && this.#init.retention.maxCount < Infinity) {
      await this.#deleteBeyondCount()
    }
    await this.#recount()
    const oldest = this.isFull ? await this.findOldestTimestamp() : undefined
    await this.#tombstones.forget(findKeptSince(this.#init, oldest), this.#closed.signal)
  }

  async close(): Promise<void> {
    this.#closed.abort()
    await Promise.all([this.#writing, this.#reopening])
    await this.#database.close()
  }

  async #prepare(): Promise<void> {
    await this.#database.transact(async (client) => {
      if (await prepareSchema(client)) {
        this.#isPrepared = false // A table that was dropped has lost its triggers.
      }
      await setMarks(client, PROBE)
      if (!this.#isPrepared && this.#init.inspect !== undefined) {
        const select: Tables['select'] = (sql, values) => query(client, sql, values)
        await setMarks(client, await this.#init.inspect({ select }))
      }
    })
    if (!this.#isPrepared) {
      await this.#tombstones.readSummary()
      await this.#space?.measure()
    }
    this.#isPrepared = true
  }

  /** Writes a message, and takes it back. The DELETE comes first, so that a role without that right does not leave a dead row each time. */
  async #probe(maxMessageBytes = this.#init.maxMessageBytes): Promise<void> {
    await this.#database.transact(async (client) => {
      await client.query('DELETE FROM messages WHERE false; SAVEPOINT probe')
      await insertMessages(
        client,
        [{ messages: [createProbe({ ...this.#init, maxMessageBytes })] }],
        false
      )
      await client.query('ROLLBACK TO probe')
    })
  }

  async #deleteBeyondCount(): Promise<void> {
    const [excess] = await query<{ timestamp: bigint; hash: Uint8Array }>(
      this.#database,
      'SELECT timestamp, hash FROM messages ORDER BY timestamp DESC, hash DESC OFFSET ? LIMIT 1',
      [Math.min(this.#init.retention.maxCount, Number.MAX_SAFE_INTEGER)]
    )
    if (excess !== undefined) {
      await this.#deleteUntil(excess.timestamp, excess.hash, 'maxCount')
    }
  }

  async #recount(): Promise<void> {
    if (this.#space !== undefined) {
      await this.#trim()
      return
    }
    const [row] = await query<{ count: bigint }>(this.#database, 'SELECT count(*) FROM messages')
    this.#count = Number(row?.count ?? 0)
  }

  async #trim(): Promise<void> {
    if (this.#space !== undefined && this.#isPrepared) {
      const usage = await this.#space.trim(this.#init.retention.maxCount, this.#closed.signal)
      this.#count = usage.count
      this.#room = this.#space.budget - usage.bytes
    }
  }

  async #deleteUntil(timestamp: bigint, hash: Uint8Array, limit: keyof Retention): Promise<void> {
    const sql = `DELETE FROM messages WHERE ctid = ANY(ARRAY(
      SELECT ctid FROM messages WHERE (timestamp, hash) <= ($1, $2) ORDER BY timestamp, hash LIMIT ${MAX_DELETED}))`
    for (let isDone = false; !isDone && !this.#closed.signal.aborted;) {
      const { rowCount } = await this.#database.query(sql, [timestamp, Buffer.from(hash)])
      if (rowCount) {
        this.#init.onDeleted?.(limit)
      }
      isDone = rowCount !== MAX_DELETED
    }
  }

  /** Opens the archive again as soon as possible, so that the node is ready even if no messages come. */
  #onFailure(cause: unknown): void {
    if (!isBadValue(cause)) {
      this.#lastError = toDatabaseError('the archive is unavailable', cause)
      this.#reopening ??= this.#reopen()
    }
  }

  async #reopen(): Promise<void> {
    const { signal } = this.#closed
    while (this.#lastError !== undefined && !signal.aborted) {
      await delay(RETRY_MS, undefined, { signal, ref: false })
        .then(() => this.open())
        .catch(() => {}) // `lastError` has the reason.
    }
    this.#reopening = undefined
  }

  /** Commits until nothing is pending. */
  async #write(): Promise<void> {
    await nextTurn()
    while (this.#pending.length > 0) {
      await this.#commit(this.#pending.splice(0, MAX_BATCH))
      if (this.#lastError === undefined) {
        await this.#trim().catch(() => {}) // `lastError` has the reason.
      }
    }
    this.#writing = undefined
  }

  async #commit(batch: readonly Insertion[]): Promise<void> {
    try {
      if (!this.#isPrepared) {
        await this.#prepare()
      }
      const areNew = await insertBatch(this.#database, batch)
      if (areNew.flat().includes(true)) {
        this.#lastError = undefined
      }
      this.#count += areNew.flat().filter(Boolean).length
      this.settle(batch, areNew)
    } catch (cause) {
      const error = toDatabaseError('cannot write to the archive', cause)
      for (const { reject } of batch) {
        reject(error)
      }
    }
  }
}
