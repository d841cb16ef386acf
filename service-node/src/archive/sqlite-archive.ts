import type { DatabaseSync, StatementSync } from 'node:sqlite'
import { warnOnce } from '../input/text.ts'
import { setImmediate } from '../next-turn.ts'
import type { Archive, ArchiveInit, RemovalSummary, Retention, Room } from './archive.ts'
import { BatchingArchive, type Insertion } from './batching-archive.ts'
import { isDiskFull, toDatabaseError } from './database-errors.ts'
import { KeyReader, type KeyRow, toKeysSql } from './key-reader.ts'
import type { Key } from './message-source.ts'
import { PageReader } from './page-reader.ts'
import { createProbe } from './probe.ts'
import { findKeptSince, findRetentionStart, isNearLimit } from './retention.ts'
import { SqliteFile } from './sqlite-file.ts'
import { INSERT, insertMessage, readMark, setMarks, toOpenError } from './sqlite-schema.ts'
import { measureRoom, SqliteSpace } from './sqlite-space.ts'
import { eraseDeleted, SqliteTombstones } from './sqlite-tombstones.ts'
import { decodeSummary } from './tombstones.ts'

/** Some versions of Node.js read a text only up to its first NUL. */
const KEYS_SQL = toKeysSql("instr(CAST(content_topic AS BLOB), x'00') > 0")

const DELETE_OLDEST =
  'DELETE FROM messages WHERE id IN (SELECT id FROM messages ORDER BY timestamp, hash LIMIT ?)'
const DELETE_EXPIRED =
  'DELETE FROM messages WHERE id IN (SELECT id FROM messages WHERE timestamp < ? LIMIT ?)'

/** Messages that one transaction deletes when many have to go, so that the log stays small. */
const MAX_DELETED = 5_000

/** Time between two tests of a database that fails. A test blocks the node for a second if another program holds the lock. */
const PROBE_INTERVAL_MS = 5_000

/** What belongs to one connection. */
interface Prepared {
  readonly pages: PageReader
  readonly space: SqliteSpace
  readonly tombstones: SqliteTombstones
  readonly keys: StatementSync
  readonly insert: StatementSync
  readonly deleteOldest: StatementSync
  readonly version: StatementSync
}

/**
 * An archive on SQLite, which only one node can use. Messages that arrive in one turn of the event loop share a transaction, and every insertion
 * resolves after its commit.
 */
export class SqliteArchive extends BatchingArchive implements Archive {
  readonly keys: KeyReader
  readonly #file: SqliteFile
  readonly #init: ArchiveInit
  readonly #onClose: (() => void) | undefined
  #prepared: Prepared
  #pending: Insertion[] = []
  #count = 0
  /** The limits that have deleted messages in the current transaction. */
  readonly #exceeded = new Set<keyof Retention>()
  /** Changes when another program writes to the database. */
  #version: unknown
  /** The number of removals that `#count` reflects. */
  #removedTotal = 0
  /** Whether `#count` assumes that another program has done nothing but remove messages. */
  #isCountAssumed = false
  #isClosed = false
  #lastError: Error | undefined
  /** Runs while there is an error, because load balancers send no pushes to a node that is not ready. */
  #probeTimer: NodeJS.Timeout | undefined

  /**
   * @throws a {@link ServiceNodeError} if the file cannot be opened, or another node has locked it
   */
  constructor(init: ArchiveInit, onClose?: () => void) {
    super(init.now)
    this.#init = init
    this.#onClose = onClose
    this.#file = new SqliteFile(init.database)
    try {
      this.#prepared = this.#prepare()
      this.#database.exec('BEGIN')
      this.#recount()
      this.#database.exec('COMMIT')
    } catch (cause) {
      this.#file.close()
      throw toOpenError(init.database, cause)
    }
    this.keys = new KeyReader(
      (...values) => this.#prepared.keys.all(...values) as unknown as KeyRow[]
    )
  }

  get pages(): PageReader {
    return this.#prepared.pages
  }

  get count(): number {
    return this.#count - Math.max(this.removed.total - this.#removedTotal, 0)
  }

  get isFull(): boolean {
    return (
      this.count >= this.#init.retention.maxCount ||
      isNearLimit(this.#init, this.#prepared.space.room)
    )
  }

  /**
   * Brings a database that has just been opened below `maxBytes`.
   */
  applyRetention(): void {
    try {
      while (this.#prepared.space.room < 0 && this.#count > 1) {
        this.#transact(() => this.#deleteBeyondBytes(MAX_DELETED))
      }
      if (this.#prepared.space.needsRewrite) {
        this.#prepared.space.rewrite()
        this.#file.limitLog(0)
      }
      this.#transact(() => {})
    } catch (cause) {
      if (!isDiskFull(cause)) {
        throw toOpenError(this.#init.database, cause)
      }
      warnOnce('the disk is too full to shrink the database. Free up space and restart the node')
    }
  }

  findOldestTimestamp(): bigint {
    const statement = this.#database.prepare('SELECT min(timestamp) AS oldest FROM messages')
    statement.setReadBigInts(true)
    return (statement.get()?.oldest as bigint | null | undefined) ?? 0n
  }

  get lastError(): Error | undefined {
    return this.#lastError
  }

  protected enqueue(insertion: Insertion): void {
    if (this.#pending.length === 0) {
      setImmediate(() => this.#commit())
    }
    this.#pending.push(insertion)
  }

  getMark(key: string): Uint8Array | undefined {
    return readMark(this.#database, key)
  }

  select<Row>(sql: string, values: readonly (string | number)[]): Row[] {
    return this.#database.prepare(sql).all(...values) as Row[]
  }

  get removed(): RemovalSummary {
    try {
      return this.#prepared.tombstones.summary
    } catch {
      return decodeSummary(undefined) // The database is closed, or fails.
    }
  }

  findRemoved(hashes: readonly Uint8Array[]): (bigint | undefined)[] {
    return hashes.map((hash) => this.#prepared.tombstones.find(hash))
  }

  remove(keys: readonly Key[], batchId?: string): number {
    const deleted = this.#transact(() => this.#prepared.tombstones.add(keys, batchId))
    this.#count -= deleted
    this.#removedTotal += deleted
    return deleted
  }

  async finishRemoval(): Promise<void> {
    await eraseDeleted(() => this.#file.emptyLog())
  }

  measureBytes(): number {
    return this.#file.bytes
  }

  measureRoom(maxBytes: number): Room {
    return measureRoom(this.#database, maxBytes)
  }

  prune(): void {
    if (this.#file.isOnFullDisk) {
      this.#probe() // Otherwise only the next push would show it.
    }
    if (this.#isCountAssumed) {
      this.#version = undefined
    }
    const start = findRetentionStart(this.#init)
    try {
      for (let deleted = MAX_DELETED; deleted === MAX_DELETED;) {
        deleted = this.#transact(() => {
          const { changes } = this.#database.prepare(DELETE_EXPIRED).run(start, MAX_DELETED)
          return this.#noteDeleted(Number(changes), 'maxAgeMs')
        })
      }
      const before = findKeptSince(this.#init, this.isFull ? this.findOldestTimestamp() : undefined)
      for (let forgotten = MAX_DELETED; forgotten === MAX_DELETED;) {
        forgotten = this.#transact(() => this.#prepared.tombstones.forget(before, MAX_DELETED))
      }
    } catch (cause) {
      this.#onFailure(cause)
      throw cause
    }
  }

  /** Limits the size of the database, in pages. Beyond it, commits fail as on a full disk. For tests. */
  limitPages(maxPages: number): void {
    this.#database.exec(`PRAGMA max_page_count = ${maxPages}`)
  }

  close(): void {
    if (!this.#isClosed) {
      this.#commit()
      this.#isClosed = true
      clearInterval(this.#probeTimer)
      try {
        this.#file.close()
      } finally {
        this.#onClose?.()
      }
    }
  }

  get #database(): DatabaseSync {
    return this.#file.database
  }

  #prepare(): Prepared {
    const database = this.#database
    const keys = database.prepare(KEYS_SQL)
    keys.setReadBigInts(true)
    return {
      pages: new PageReader(database),
      space: new SqliteSpace(database, this.#init.retention.maxBytes),
      tombstones: new SqliteTombstones(database),
      keys,
      insert: database.prepare(INSERT),
      deleteOldest: database.prepare(DELETE_OLDEST),
      version: database.prepare('PRAGMA data_version')
    }
  }

  /**
   * Counts the messages if another program has changed them. Counting after each batch of the command `remove` would stall a large
   * archive, so that waits for the next {@link SqliteArchive.prune}.
   */
  #recount(): void {
    const version = this.#prepared.version.get()?.data_version
    if (version !== this.#version) {
      const { total } = this.#prepared.tombstones.summary
      this.#isCountAssumed = this.#version !== undefined && total > this.#removedTotal
      this.#count = this.#isCountAssumed
        ? this.count
        : Number(this.#database.prepare('SELECT count(*) AS n FROM messages').get()?.n)
      this.#removedTotal = total
      this.#version = version
    }
  }

  #replaceLostLog(): void {
    if (this.#file.hasLostLog && !this.#isClosed) {
      this.#file.reconnect()
      this.#prepared = this.#prepare()
      this.#version = undefined
    }
  }

  #commit(): void {
    const batch = this.#pending
    this.#pending = []
    if (batch.length === 0) {
      return
    }
    try {
      const areNew = this.#isClosed ? this.#fail() : this.#transact(() => this.#write(batch))
      if (areNew.flat().includes(true)) {
        this.#onStored()
      }
      this.settle(batch, areNew)
    } catch (cause) {
      this.#onFailure(cause)
      for (const { reject } of batch) {
        reject(this.#lastError)
      }
    }
  }

  /** Writes a message and deletes it in the same transaction. The commit still needs its space. */
  #probe(): void {
    const probe = createProbe(this.#init)
    try {
      this.#transact(() => {
        insertMessage(this.#prepared.insert, probe)
        this.#database.prepare('DELETE FROM messages WHERE hash = ?').run(probe.hash)
      })
      this.#onStored()
    } catch (cause) {
      this.#onFailure(cause)
    }
  }

  #onStored(): void {
    this.#lastError = undefined
    clearInterval(this.#probeTimer)
    this.#probeTimer = undefined
  }

  #onFailure(cause: unknown): void {
    this.#lastError = toDatabaseError('cannot write to the archive', cause, this.#init.database)
    if (!this.#isClosed) {
      this.#probeTimer ??= setInterval(() => this.#probe(), PROBE_INTERVAL_MS).unref()
    }
  }

  #fail(): never {
    throw new Error('the archive is closed')
  }

  /** @returns for each insertion, which of its messages were new */
  #write(batch: readonly Insertion[]): readonly (readonly boolean[])[] {
    const { tombstones, insert } = this.#prepared
    const areNew = batch.map(({ messages, marks }) => {
      setMarks(this.#database, marks)
      return messages.map(
        (message) => tombstones.find(message.hash) === undefined && insertMessage(insert, message)
      )
    })
    this.#count += areNew.flat().filter(Boolean).length
    this.#deleteOldest(this.#count - this.#init.retention.maxCount, 'maxCount')
    this.#deleteBeyondBytes(Infinity)
    return areNew
  }

  #transact<T>(change: () => T): T {
    this.#replaceLostLog()
    this.#database.exec('BEGIN IMMEDIATE')
    this.#exceeded.clear()
    let [count, result] = [this.#count, undefined as T]
    try {
      this.#recount()
      count = this.#count
      result = change()
      this.#prepared.space.shrink()
      this.#database.exec('COMMIT')
    } catch (error) {
      this.#count = count
      // SQLite rolls back by itself for some errors, a full disk among them.
      if (this.#database.isTransaction) {
        this.#database.exec('ROLLBACK')
      }
      throw error
    }
    this.#replaceLostLog()
    this.#file.limitLog(this.#prepared.space.maxLogBytes)
    this.#exceeded.forEach((limit) => this.#init.onDeleted?.(limit))
    return result
  }

  #deleteOldest(count: number, limit: keyof Retention): void {
    if (count > 0) {
      this.#noteDeleted(Number(this.#prepared.deleteOldest.run(count).changes), limit)
    }
  }

  #noteDeleted(count: number, limit: keyof Retention): number {
    this.#count -= count
    if (count > 0) {
      this.#exceeded.add(limit)
    }
    return count
  }

  /** Only deleting shows how many pages a message frees. The last message always stays. */
  #deleteBeyondBytes(maxDeleted: number): void {
    const minCount = Math.max(this.#count - maxDeleted, 1)
    while (this.#count > minCount && this.#prepared.space.room < 0) {
      this.#deleteOldest(1, 'maxBytes')
    }
  }
}
