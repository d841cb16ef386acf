import type { DatabaseSync, SQLInputValue, StatementSync } from 'node:sqlite'
import { ClosedError, hasErrorCode, StorageError } from '../../errors.ts'
import { toFileError } from './file-errors.ts'
import type { LogGuard } from './log-guard.ts'
import { decode, encode } from './records.ts'

/** This mark says that an earlier release has deleted records without overwriting them. */
export const UNSCRUBBED = 'waku-light/sqlite/unscrubbed'

/** The tables that have just a key and a value. */
type Dictionary = 'last_seqs' | 'marks' | 'coverage' | 'outbox_messages'

export interface SqliteFileInit {
  readonly path: string
  readonly database: DatabaseSync
  readonly guard: LogGuard | undefined
  /** Called once, if somebody else has changed the file. All later calls throw that error. */
  readonly onLost: ((error: StorageError) => void) | undefined
  /** Closes the database, and releases its locks. */
  close(): void
}

/** An open file. Its methods throw the errors of this package. */
export class SqliteFile {
  readonly #init: SqliteFileInit
  readonly #statements = new Map<string, StatementSync>()
  #isClosed = false
  #loss: StorageError | undefined

  constructor(init: SqliteFileInit) {
    this.#init = init
  }

  /** Runs a statement, and returns its rows. Texts are stored as JSON, because Node cuts them at a NUL. */
  run<Row>(sql: string, ...parameters: SQLInputValue[]): Row[] {
    const database = this.#use()
    try {
      const statement = this.#statements.get(sql) ?? database.prepare(sql)
      this.#statements.set(sql, statement)
      return statement.all(
        ...parameters.map((one) => (typeof one === 'string' ? JSON.stringify(one) : one))
      ) as Row[]
    } catch (error) {
      throw toFileError(error, this.#init.path)
    }
  }

  /** Returns the records of a query that selects `value`. */
  values<T>(sql: string, ...parameters: SQLInputValue[]): T[] {
    const rows = this.run<{ value: Uint8Array }>(sql, ...parameters)
    try {
      return rows.map(({ value }) => decode(value) as T)
    } catch (error) {
      throw toFileError(error, this.#init.path)
    }
  }

  get<T>(table: Dictionary, key: string): T | undefined {
    return this.values<T>(`SELECT value FROM ${table} WHERE key = ?`, key)[0]
  }

  /** `undefined` deletes the key. */
  set(table: Dictionary, key: string, value: unknown): void {
    if (value === undefined) {
      this.run(`DELETE FROM ${table} WHERE key = ?`, key)
    } else {
      // Unlike REPLACE, this leaves the index alone.
      const sql = `INSERT INTO ${table} VALUES (?, ?) ON CONFLICT DO UPDATE SET value = excluded.value`
      this.run(sql, key, encode(value))
    }
  }

  keys(table: Dictionary, prefix = ''): string[] {
    // The prefix comes as JSON too, and loses its closing quote here.
    const start = 'substr(?, 1, length(?) - 1)'
    const sql = `SELECT key FROM ${table} WHERE key BETWEEN ${start} AND ${start} || char(0x10ffff)`
    return this.run<{ key: string }>(sql, prefix, prefix, prefix, prefix).map(
      ({ key }) => JSON.parse(key) as string
    )
  }

  /** Runs a task in a transaction, which is on the disk when this returns. */
  change<T>(task: () => T): T {
    this.#checkLog()
    this.run('BEGIN')
    try {
      const result = task()
      this.run('COMMIT')
      return result
    } catch (error) {
      try {
        this.run('ROLLBACK')
      } catch {
        // SQLite has rolled back by itself, as it does when the disk is full.
      }
      throw toFileError(error, this.#init.path)
    } finally {
      this.#init.guard?.accept()
    }
  }

  /** Leaves nothing of deleted records in the files. SQLite overwrites them with zeros, but the log has their earlier pages. */
  scrub(): void {
    this.#checkLog()
    try {
      this.#rebuildOnce()
      this.run('PRAGMA wal_checkpoint(TRUNCATE)')
    } finally {
      this.#init.guard?.accept()
    }
  }

  /** Writes all that is committed into an empty file. */
  copyTo(path: string): void {
    this.#checkLog()
    try {
      this.#use().prepare('VACUUM INTO ?').run(path)
    } catch (error) {
      throw toFileError(error, `${this.#init.path} or its copy ${path}`)
    }
  }

  close(): void {
    if (!this.#isClosed) {
      try {
        this.#checkLog()
      } finally {
        this.#isClosed = true
        this.#init.close()
      }
    }
  }

  #rebuildOnce(): void {
    try {
      if (this.get('marks', UNSCRUBBED) !== undefined) {
        this.run('VACUUM')
        this.set('marks', UNSCRUBBED, undefined)
      }
    } catch (error) {
      // It needs room for a copy of the file, and is tried again with the next deletion.
      if (!hasErrorCode(error, 'ERR_STORAGE_FULL')) {
        throw error
      }
    }
  }

  #use(): DatabaseSync {
    if (this.#isClosed) {
      throw new ClosedError('the storage')
    }
    if (this.#loss !== undefined) {
      throw this.#loss
    }
    return this.#init.database
  }

  #checkLog(): void {
    const { path, guard, onLost } = this.#init
    try {
      if (this.#isClosed || this.#loss !== undefined || (guard?.check() ?? true)) {
        return
      }
    } catch (error) {
      throw toFileError(error, path)
    }
    this.#loss = new StorageError(
      'lost',
      `another process has opened ${path}, or its write-ahead log was deleted; stop that process and reopen the file (use backup() to copy a file that is in use)`
    )
    // The running call has to reject with this error first, or its caller would only learn that the channel is closed.
    setImmediate((error) => onLost?.(error), this.#loss)
  }
}
