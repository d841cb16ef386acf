import type { DatabaseSync, StatementSync } from 'node:sqlite'
import type { Room } from './archive.ts'
import { estimateDiskBytes } from './archived-message.ts'

/** The log may have a tenth of the limit, but no more than this. Without a limit, it shrinks to this after a backup. */
const MAX_LOG_BYTES = 2 ** 25
/** The `-shm` file has up to this, and a 500th of the largest log so far. A rewrite puts the whole database into the log. */
const LOG_INDEX_BYTES = 2 ** 16
const INCREMENTAL = 2

/** Measures a database against `retention.maxBytes`. It counts pages, so indexes and gaps count too, and no row is read. */
export class SqliteSpace {
  /** The part of the limit that is for the write-ahead log. */
  readonly maxLogBytes: number
  readonly #database: DatabaseSync
  readonly #pageBytes: number
  readonly #maxPages: number
  readonly #allPages: StatementSync
  readonly #freePages: StatementSync

  constructor(database: DatabaseSync, maxBytes = Infinity) {
    this.#database = database
    this.maxLogBytes = Math.min(maxBytes / 10, MAX_LOG_BYTES)
    this.#pageBytes = read(database.prepare('PRAGMA page_size'))
    const fileBytes = maxBytes * (1 - 1 / 500) - LOG_INDEX_BYTES - this.maxLogBytes
    this.#maxPages = Math.floor(fileBytes / this.#pageBytes)
    this.#allPages = database.prepare('PRAGMA page_count')
    this.#freePages = database.prepare('PRAGMA freelist_count')
  }

  /** The bytes that are left. Negative if messages have to be deleted. */
  get room(): number {
    return this.#maxPages === Infinity
      ? Infinity
      : (this.#maxPages - read(this.#allPages) + read(this.#freePages)) * this.#pageBytes
  }

  /** Whether there is a limit, but the file cannot shrink. Only a VACUUM changes that. */
  get needsRewrite(): boolean {
    return (
      this.#maxPages !== Infinity &&
      read(this.#database.prepare('PRAGMA auto_vacuum')) !== INCREMENTAL
    )
  }

  /** Writes the file anew, without its free pages. */
  rewrite(): void {
    this.#database.exec(`PRAGMA auto_vacuum = ${INCREMENTAL}; VACUUM`)
  }

  /** Gives the free pages beyond the limit back to the system. */
  shrink(): void {
    const excess = this.#maxPages === Infinity ? 0 : read(this.#allPages) - this.#maxPages
    if (excess > 0) {
      this.#database.exec(`PRAGMA incremental_vacuum(${excess})`)
    }
  }
}

export function measureRoom(database: DatabaseSync, maxBytes: number): Room {
  const pageBytes = read(database.prepare('PRAGMA page_size'))
  return {
    bytes: new SqliteSpace(database, maxBytes).room,
    // The rest of a page stays empty if the next row does not fit.
    costOf: (message) => estimateDiskBytes(message) + Math.min(message.encoded.length, pageBytes)
  }
}

function read(pragma: StatementSync): number {
  return Number(Object.values(pragma.get() ?? {})[0])
}
