import type { DatabaseSync, StatementSync } from 'node:sqlite'
import type { Archive, ArchiveInit, Marks } from './archive.ts'
import type { ArchivedMessage } from './archived-message.ts'
import { BatchingArchive, type Insertion } from './batching-archive.ts'
import { toDatabaseError } from './database-errors.ts'
import { KeyReader, type KeyRow, toKeysSql } from './key-reader.ts'
import { PageReader } from './page-reader.ts'
import { findRetentionStart } from './retention.ts'
import { openDatabase } from './sqlite-schema.ts'

/** Some versions of Node.js read a text only up to its first NUL. */
const KEYS_SQL = toKeysSql("instr(CAST(content_topic AS BLOB), x'00') > 0")

/**
 * An archive on SQLite, which only one node can use. Messages that arrive in one turn of the event loop share a transaction, and every insertion
 * resolves after its commit.
 */
export class SqliteArchive extends BatchingArchive implements Archive {
  readonly pages: PageReader
  readonly keys: KeyReader
  readonly #database: DatabaseSync
  readonly #init: ArchiveInit
  readonly #insert: StatementSync
  #pending: Insertion[] = []
  #count: number
  #isClosed = false
  #lastError: Error | undefined

  /** @throws {@link ServiceNodeError} if the file cannot be opened, or another node has locked it */
  constructor(init: ArchiveInit) {
    super()
    this.#init = init
    this.#database = openDatabase(init.database)
    this.pages = new PageReader(this.#database)
    const keys = this.#database.prepare(KEYS_SQL)
    keys.setReadBigInts(true)
    this.keys = new KeyReader((...values) => keys.all(...values) as unknown as KeyRow[])
    this.#insert = this.#database.prepare(
      `INSERT INTO messages (hash, timestamp, received_time, digest, pubsub_topic, content_topic, message)
       VALUES (?, ?, ?, ?, ?, ?, ?) ON CONFLICT (hash) DO NOTHING`
    )
    this.#count = Number(
      this.#database.prepare('SELECT count(*) AS count FROM messages').get()?.count
    )
  }

  get count(): number {
    return this.#count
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
    const row = this.#database.prepare('SELECT value FROM marks WHERE key = ?').get(key)
    return row?.value as Uint8Array | undefined
  }

  prune(): void {
    const { changes } = this.#database
      .prepare('DELETE FROM messages WHERE timestamp < ?')
      .run(findRetentionStart(this.#init))
    this.#count -= Number(changes)
  }

  /** Limits the size of the database, in pages. Beyond it, commits fail as on a full disk. For tests. */
  limitPages(maxPages: number): void {
    this.#database.exec(`PRAGMA max_page_count = ${maxPages}`)
  }

  close(): void {
    if (!this.#isClosed) {
      this.#commit()
      this.#isClosed = true
      this.#database.close()
    }
  }

  #commit(): void {
    const batch = this.#pending
    this.#pending = []
    if (batch.length === 0) {
      return
    }
    try {
      const areNew = this.#isClosed ? this.#fail() : this.#transact(batch)
      this.#lastError = undefined
      this.settle(batch, areNew)
    } catch (cause) {
      this.#lastError = toDatabaseError('cannot write to the archive', cause)
      for (const { reject } of batch) {
        reject(this.#lastError)
      }
    }
  }

  #fail(): never {
    throw new Error('the archive is closed')
  }

  /** @returns for each insertion, which of its messages were new */
  #transact(batch: readonly Insertion[]): readonly (readonly boolean[])[] {
    this.#database.exec('BEGIN IMMEDIATE')
    try {
      const areNew = batch.map(({ messages, marks }) => {
        this.#setMarks(marks)
        return messages.map((message) => this.#insertOne(message) > 0)
      })
      const addedCount = areNew.flat().filter(Boolean).length
      const removed = this.#deleteBeyondCount(this.#count + addedCount)
      this.#database.exec('COMMIT')
      this.#count += addedCount - removed
      return areNew
    } catch (error) {
      try {
        this.#database.exec('ROLLBACK')
      } catch {
        // SQLite rolls back by itself for some errors, a full disk among them. Node 22.13 cannot tell whether it has.
      }
      throw error
    }
  }

  #insertOne({
    hash,
    timestamp,
    receivedTime,
    digest,
    pubsubTopic,
    contentTopic,
    encoded
  }: ArchivedMessage): number {
    const result = this.#insert.run(
      hash,
      timestamp,
      receivedTime,
      digest,
      pubsubTopic,
      contentTopic,
      encoded
    )
    return Number(result.changes)
  }

  #setMarks(marks: Marks): void {
    for (const [key, change] of marks) {
      const value = typeof change === 'function' ? change(this.getMark(key)) : change
      if (value === undefined) {
        this.#database.prepare('DELETE FROM marks WHERE key = ?').run(key)
      } else {
        const sql = 'INSERT OR REPLACE INTO marks (key, value) VALUES (?, ?)'
        this.#database.prepare(sql).run(key, value)
      }
    }
  }

  #deleteBeyondCount(count: number): number {
    const excess = count - this.#init.retention.maxCount
    if (excess <= 0) {
      return 0
    }
    const sql =
      'DELETE FROM messages WHERE id IN (SELECT id FROM messages ORDER BY timestamp, hash LIMIT ?)'
    return Number(this.#database.prepare(sql).run(excess).changes)
  }
}
