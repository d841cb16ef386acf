import {
  chmodSync,
  closeSync,
  existsSync,
  fstatSync,
  openSync,
  readSync,
  rmSync,
  statSync
} from 'node:fs'
import { DatabaseSync } from 'node:sqlite'
import { isOnFullDisk } from './sqlite-disk.ts'
import { lockDatabase } from './sqlite-lock.ts'
import { BUSY_TIMEOUT_MS, openDatabase, toOpenError } from './sqlite-schema.ts'

// https://sqlite.org/fileformat.html#the_database_header
const MAGIC = 'SQLite format 3\0'
const WRITE_VERSION_AT = 18
const WITHOUT_LOG = 1

/** The database of one node: the connection, its lock and its write-ahead log. Other programs may read it meanwhile. */
export class SqliteFile {
  readonly #name: string
  /** Without links. Empty for a database in memory. */
  readonly #path: string
  readonly #unlock: (() => void) | undefined
  #database: DatabaseSync
  /** A descriptor of the log. The log carries no lock, so it is safe to open. */
  #log: number | undefined
  #isOpen = true

  /**
   * @throws a {@link ServiceNodeError} `ERR_DATABASE_IN_USE` if another node has it, `ERR_DATABASE`
   * for other errors
   */
  constructor(name: string) {
    this.#name = name
    try {
      this.#path = createFile(name)
      if (this.#path !== '') {
        this.#unlock = lockDatabase(this.#path)
        removeStaleLog(this.#path)
      }
      this.#database = this.#connect()
    } catch (cause) {
      this.#unlock?.()
      throw toOpenError(name, cause)
    }
  }

  /** The connection. It is another one after {@link SqliteFile.reconnect}. */
  get database(): DatabaseSync {
    return this.#database
  }

  /**
   * Whether another program has moved the log into the database and deleted it, as the last connection does. It takes itself for the
   * last one if this process has copied the file, which drops SQLite's lock. A crash would then lose what is written to the log.
   */
  get hasLostLog(): boolean {
    return !this.#isOpen || (this.#log !== undefined && fstatSync(this.#log).nlink === 0)
  }

  /** The size of the database and its log. */
  get bytes(): number {
    const sql = 'SELECT page_count * page_size AS bytes FROM pragma_page_count, pragma_page_size'
    const logBytes = this.#log === undefined ? 0 : fstatSync(this.#log).size
    return Number(this.#database.prepare(sql).get()?.bytes) + logBytes
  }

  get isOnFullDisk(): boolean {
    return this.#path !== '' && isOnFullDisk(this.#path)
  }

  /** Moves what the log has into the database, and starts a new log. */
  reconnect(): void {
    this.#disconnect()
    this.#database = this.#connect()
    this.#isOpen = true
  }

  /** Empties the log if it is larger than this. If that fails, the next commit tries again. */
  limitLog(maxBytes: number): void {
    if (this.#log !== undefined && fstatSync(this.#log).size > maxBytes) {
      this.emptyLog()
    }
  }

  /** Moves the log into the database, and returns whether that has worked. Does not wait for a backup that still reads it. */
  emptyLog(): boolean {
    this.#database.exec('PRAGMA busy_timeout = 0')
    try {
      return this.#database.prepare('PRAGMA wal_checkpoint(TRUNCATE)').get()?.busy === 0
    } catch {
      return false // The log still has everything.
    } finally {
      this.#database.exec(`PRAGMA busy_timeout = ${BUSY_TIMEOUT_MS}`)
    }
  }

  close(): void {
    try {
      this.#disconnect()
    } finally {
      this.#unlock?.()
    }
  }

  #connect(): DatabaseSync {
    const database = openDatabase(this.#name)
    const log = `${this.#path}-wal`
    // On Windows, a lock belongs to its handle, and an open file cannot be deleted.
    const isWatched = this.#path !== '' && process.platform !== 'win32' && existsSync(log)
    this.#log = isWatched ? openSync(log, 'r') : undefined
    return database
  }

  #disconnect(): void {
    if (!this.#isOpen) {
      return
    }
    this.#isOpen = false
    try {
      if (this.#log !== undefined && fstatSync(this.#log).nlink === 0) {
        // Closing would leave this out if another program has the database open.
        this.#database.exec('PRAGMA wal_checkpoint')
      }
    } finally {
      this.#database.close()
      if (this.#log !== undefined) {
        closeSync(this.#log)
      }
    }
  }
}

/** Reads the start of a file, and returns undefined unless it is an SQLite database. Drops the locks of this process on it. */
export function readHeader(path: string): { readonly usesLog: boolean } | undefined {
  const header = Buffer.alloc(WRITE_VERSION_AT + 1)
  const descriptor = openSync(path, 'r')
  try {
    readSync(descriptor, header)
  } finally {
    closeSync(descriptor)
  }
  return header.toString('latin1').startsWith(MAGIC)
    ? { usesLog: header[WRITE_VERSION_AT] !== WITHOUT_LOG }
    : undefined
}

/** Creates the file if it is missing, and returns its path. SQLite also takes URIs as names. */
function createFile(name: string): string {
  const isMissing = !existsSync(name)
  const database = new DatabaseSync(name)
  try {
    const path = String(database.prepare('PRAGMA database_list').get()?.file)
    if (isMissing && path !== '' && statSync(path).size === 0) {
      chmodSync(path, 0o600) // SQLite gives the log the same mode.
    }
    return path
  } finally {
    database.close()
  }
}

/** A backup has no log, so a log beside it belongs to the database that it has replaced. SQLite would mix the two. */
export function removeStaleLog(path: string): void {
  if (existsSync(`${path}-wal`) && readHeader(path)?.usesLog === false) {
    rmSync(`${path}-shm`, { force: true })
    rmSync(`${path}-wal`)
  }
}
