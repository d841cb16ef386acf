/// <reference types="node" />
import { existsSync, writeFileSync } from 'node:fs'
import type { DatabaseSync, SQLInputValue, StatementSync } from 'node:sqlite'
import { Deserializer, Serializer } from 'node:v8'
import {
  ClosedError,
  isWakuLightError,
  StorageError,
  StorageFullError,
  type WakuLightError
} from '../errors.ts'

/** "wlch", which tells our files from those of other programs. */
const APPLICATION_ID = 0x776c6368
const SCHEMA_VERSION = 1
const SQLITE_BUSY = 5
const SQLITE_FULL = 13

/** Each `value` is a record made by {@link encode}. The other columns are there to find it. */
const SCHEMA = `
  CREATE TABLE messages (hash BLOB NOT NULL UNIQUE, position BLOB NOT NULL UNIQUE, topic TEXT NOT NULL, value BLOB NOT NULL);
  CREATE INDEX messages_by_topic ON messages (topic, position);
  CREATE TABLE receipts (topic TEXT, seq INTEGER, id TEXT NOT NULL, dropped_hash BLOB, value BLOB NOT NULL, PRIMARY KEY (topic, seq));
  CREATE INDEX receipts_by_id ON receipts (topic, id);
  CREATE INDEX dropped_receipts ON receipts (dropped_hash) WHERE dropped_hash IS NOT NULL;
  CREATE TABLE last_seqs (key TEXT PRIMARY KEY, value BLOB NOT NULL);
  CREATE TABLE marks (key TEXT PRIMARY KEY, value BLOB NOT NULL);
  CREATE TABLE coverage (key TEXT PRIMARY KEY, value BLOB NOT NULL);
  CREATE TABLE outbox_entries (seq INTEGER PRIMARY KEY AUTOINCREMENT, id TEXT NOT NULL UNIQUE, value BLOB NOT NULL);
  CREATE TABLE outbox_messages (key TEXT PRIMARY KEY, value BLOB NOT NULL);
  CREATE TABLE outbox_keys (name TEXT PRIMARY KEY, until_ms REAL NOT NULL, id TEXT NOT NULL, value BLOB NOT NULL);
  CREATE INDEX outbox_keys_by_time ON outbox_keys (until_ms);
  PRAGMA application_id = ${APPLICATION_ID};
  PRAGMA user_version = ${SCHEMA_VERSION};`

/** The tables that have just a key and a value. */
type Dictionary = 'last_seqs' | 'marks' | 'coverage' | 'outbox_messages'

/** An open file. Its methods throw the errors of this package. */
export class SqliteFile {
  readonly #path: string
  readonly #statements = new Map<string, StatementSync>()
  #database: DatabaseSync | undefined

  constructor(database: DatabaseSync, path: string) {
    this.#database = database
    this.#path = path
  }

  /** Runs a statement, and returns its rows. Texts are stored as JSON, because Node cuts them at a NUL. */
  run<Row>(sql: string, ...parameters: SQLInputValue[]): Row[] {
    if (this.#database === undefined) {
      throw new ClosedError('the storage')
    }
    try {
      const statement = this.#statements.get(sql) ?? this.#database.prepare(sql)
      this.#statements.set(sql, statement)
      return statement.all(
        ...parameters.map((one) => (typeof one === 'string' ? JSON.stringify(one) : one))
      ) as Row[]
    } catch (error) {
      throw toFileError(error, this.#path)
    }
  }

  /** Returns the records of a query that selects `value`. */
  values<T>(sql: string, ...parameters: SQLInputValue[]): T[] {
    return this.run<{ value: Uint8Array }>(sql, ...parameters).map(
      ({ value }) => decode(value) as T
    )
  }

  get<T>(table: Dictionary, key: string): T | undefined {
    return this.values<T>(`SELECT value FROM ${table} WHERE key = ?`, key)[0]
  }

  /** `undefined` deletes the key. */
  set(table: Dictionary, key: string, value: unknown): void {
    if (value === undefined) {
      this.run(`DELETE FROM ${table} WHERE key = ?`, key)
    } else {
      this.run(`REPLACE INTO ${table} VALUES (?, ?)`, key, encode(value))
    }
  }

  keys(table: Dictionary): string[] {
    return this.run<{ key: string }>(`SELECT key FROM ${table}`).map(
      ({ key }) => JSON.parse(key) as string
    )
  }

  /** Runs a task in a transaction, which is on the disk when this returns. */
  change<T>(task: () => T): T {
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
      throw toFileError(error, this.#path)
    }
  }

  close(): void {
    this.#database?.close()
    this.#database = undefined
  }
}

/** Opens or creates a file, and locks it. The system releases the lock when the process ends, however it ends. */
export async function openFile(path: string): Promise<SqliteFile> {
  const sqlite = await import('node:sqlite').catch((cause: unknown) => {
    throw new StorageError('unavailable', 'sqliteStorage needs Node 22.13 or newer', { cause })
  })
  let database: DatabaseSync | undefined
  try {
    if (!existsSync(path)) {
      writeFileSync(path, '', { flag: 'a', mode: 0o600 })
    }
    database = new sqlite.DatabaseSync(path)
    database.exec('PRAGMA locking_mode = EXCLUSIVE; BEGIN EXCLUSIVE')
    prepareSchema(database, path)
    database.exec('COMMIT; PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL')
    return new SqliteFile(database, path)
  } catch (error) {
    database?.close()
    throw toFileError(error, path)
  }
}

function prepareSchema(database: DatabaseSync, path: string): void {
  const read = (sql: string): number => Number(Object.values(database.prepare(sql).get() ?? {})[0])
  if (read('SELECT count(*) FROM sqlite_schema') === 0) {
    database.exec(SCHEMA)
  } else if (read('PRAGMA application_id') !== APPLICATION_ID) {
    throw new StorageError(
      'failed',
      `${path} is the database of another program; choose another file`
    )
  } else if (read('PRAGMA user_version') > SCHEMA_VERSION) {
    throw new StorageError('newer-schema', `${path} was written by a newer version of this package`)
  }
}

/** Keeps what IndexedDB keeps. Unlike with `v8.serialize`, bytes come back in buffers of their own. */
export function encode(value: unknown): Uint8Array {
  const serializer = new Serializer()
  serializer.writeHeader()
  serializer.writeValue(value)
  return serializer.releaseBuffer()
}

function decode(bytes: Uint8Array): unknown {
  const deserializer = new Deserializer(bytes)
  deserializer.readHeader()
  return deserializer.readValue()
}

function toFileError(cause: unknown, path: string): WakuLightError {
  if (isWakuLightError(cause)) {
    return cause
  }
  const { errcode = 0, code, message } = cause as NodeJS.ErrnoException & { errcode?: number }
  if (errcode === SQLITE_FULL || code === 'ENOSPC') {
    return new StorageFullError({ cause })
  }
  if ((errcode & 0xff) === SQLITE_BUSY) {
    const problem = `${path} is in use by another process; stop that one, or give each its own file`
    return new StorageError('blocked', problem, { cause })
  }
  const problem = code === 'ENOENT' ? 'its folder does not exist' : message
  return new StorageError('failed', `${path} cannot be used: ${problem}`, { cause })
}
