import type { DatabaseSync, StatementSync } from 'node:sqlite'
import { setTimeout as delay } from 'node:timers/promises'
import { warnOnce } from '../input/text.ts'
import type { Mark, RemovalSummary } from './archive.ts'
import type { Key } from './message-source.ts'
import { appendBatch, LOG_END_KEY } from './removal-log.ts'
import { setMarks } from './sqlite-schema.ts'
import {
  addToSummary,
  decodeSummary,
  decodeTime,
  encodeTime,
  IS_OLDER_TOMBSTONE,
  SUMMARY_KEY,
  toTombstoneKey
} from './tombstones.ts'

const FORGET = `DELETE FROM marks WHERE key IN (SELECT key FROM marks WHERE ${IS_OLDER_TOMBSTONE} LIMIT ?)`

const MAX_CHECKPOINTS = 20
const CHECKPOINT_PAUSE_MS = 100

/** The tombstones of an SQLite database, on one connection. The methods that write need a transaction around them. */
export class SqliteTombstones {
  readonly #database: DatabaseSync
  readonly #readMark: StatementSync

  constructor(database: DatabaseSync) {
    this.#database = database
    this.#readMark = database.prepare('SELECT value FROM marks WHERE key = ?')
  }

  get summary(): RemovalSummary {
    return decodeSummary(this.#read(SUMMARY_KEY))
  }

  /** Returns the timestamp of a removed message. */
  find(hash: Uint8Array): bigint | undefined {
    return decodeTime(this.#read(toTombstoneKey(hash)))
  }

  /** Overwrites messages and adds their tombstones. Returns how many it has deleted. */
  add(keys: readonly Key[], batchId?: string): number {
    const setMark = this.#database.prepare('INSERT OR REPLACE INTO marks VALUES (?, ?)')
    const deleteMessage = this.#database.prepare('DELETE FROM messages WHERE hash = ?')
    let deleted = 0
    this.#database.exec('PRAGMA secure_delete = ON')
    try {
      for (const { hash, timestamp } of keys) {
        deleted += Number(deleteMessage.run(hash).changes)
        setMark.run(toTombstoneKey(hash), encodeTime(timestamp))
      }
    } finally {
      this.#database.exec('PRAGMA secure_delete = FAST')
    }
    setMark.run(SUMMARY_KEY, addToSummary(this.#read(SUMMARY_KEY), keys, deleted))
    if (batchId !== undefined) {
      setMarks(this.#database, appendBatch(this.#read(LOG_END_KEY), batchId, keys))
    }
    return deleted
  }

  /** Deletes up to `limit` tombstones before a time, and returns their number. */
  forget(before: bigint, limit: number): number {
    return Number(this.#database.prepare(FORGET).run(encodeTime(before), limit).changes)
  }

  #read(key: string): Mark {
    return this.#readMark.get(key)?.value as Mark
  }
}

/**
 * Erases deleted text, which stays in the file and its log until a checkpoint has emptied the log.
 *
 * @param checkpoint - returns false if another connection was in its way
 */
export async function eraseDeleted(checkpoint: () => boolean): Promise<void> {
  for (let attempts = 0; attempts < MAX_CHECKPOINTS; attempts++) {
    if (checkpoint()) {
      return
    }
    await delay(CHECKPOINT_PAUSE_MS)
  }
  warnOnce(
    'the content of the removed messages is still on disk because another program, such as a backup, is reading the database. Repeat the removal once that program has finished'
  )
}
