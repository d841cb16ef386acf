import { DatabaseSync, type StatementSync } from 'node:sqlite'
import type { ServiceNodeError } from '../errors.ts'
import type { Mark, Marks } from './archive.ts'
import type { ArchivedMessage } from './archived-message.ts'
import { toDatabaseError } from './database-errors.ts'
import { toInUseError } from './sqlite-lock.ts'

export const SCHEMA_VERSION = 1

// The message is the last column, so that filters do not read the overflow pages of long messages. Store 2.0.0-beta2 sorts by
// `received_time`, a 32-bit float in seconds. Store 2.0.0-beta4 sorts by timestamp.
const SCHEMA = `
  CREATE TABLE messages (
    id INTEGER PRIMARY KEY,
    hash BLOB NOT NULL UNIQUE,
    timestamp INTEGER NOT NULL,
    received_time REAL NOT NULL,
    digest BLOB NOT NULL,
    pubsub_topic TEXT NOT NULL,
    content_topic TEXT NOT NULL,
    message BLOB NOT NULL
  ) STRICT;
  CREATE INDEX by_timestamp_hash ON messages (timestamp, hash);
  CREATE INDEX by_timestamp_digest ON messages (timestamp, digest, hash);
  CREATE INDEX by_received_digest ON messages (received_time, digest, hash);
  CREATE INDEX by_pubsub_topic ON messages (pubsub_topic, timestamp, hash);
  CREATE INDEX by_content_topic ON messages (content_topic, timestamp, hash);
  CREATE INDEX by_content_topic_received ON messages (content_topic, received_time, digest, hash);
  PRAGMA user_version = ${SCHEMA_VERSION};
`

// Created separately because files of older releases lack this table. The schema version stays the same, since older releases ignore it.
export const MARKS = `
  CREATE TABLE IF NOT EXISTS marks (key TEXT PRIMARY KEY, value BLOB NOT NULL) STRICT, WITHOUT ROWID
`

export const INSERT = `INSERT INTO messages (hash, timestamp, received_time, digest, pubsub_topic, content_topic, message)
  VALUES (?, ?, ?, ?, ?, ?, ?) ON CONFLICT (hash) DO NOTHING`

/**
 * With FULL, a commit returns only when it is on disk, so acknowledged messages survive a crash or a power failure.
 *
 * Any write can move a message and leave its text behind, where a later removal would miss it. FAST overwrites that in the pages that
 * are written anyway. ON would also put each freed page into the log, so retention would need as much free space as it deletes.
 */
export const WRITE_SETTINGS = 'PRAGMA synchronous = FULL; PRAGMA secure_delete = FAST'

/** A reader holds up a writer only for a moment: when it repairs the index of the log, or closes as the last connection. So does the command `remove`, for each batch. */
export const BUSY_TIMEOUT_MS = 1_000

const SQLITE_BUSY = 5
const SQLITE_LOCKED = 6

/**
 * Opens the database of an archive, and creates its tables.
 *
 * @param file - path, or `:memory:`
 */
export function openDatabase(file: string): DatabaseSync {
  const database = new DatabaseSync(file)
  try {
    database.exec(
      `PRAGMA busy_timeout = ${BUSY_TIMEOUT_MS}; PRAGMA journal_mode = WAL; ${WRITE_SETTINGS}`
    )
    database.exec('BEGIN IMMEDIATE; COMMIT')
    const version = Number(database.prepare('PRAGMA user_version').get()?.user_version)
    if (version === 0) {
      database.exec(`BEGIN; ${SCHEMA} COMMIT`)
    } else if (version !== SCHEMA_VERSION) {
      throw new Error(
        `the database has schema version ${version}, but this release requires version ${SCHEMA_VERSION}`
      )
    }
    database.exec(MARKS)
    return database
  } catch (error) {
    database.close()
    throw error
  }
}

/** Runs the prepared {@link INSERT}, and returns whether the message is new. */
export function insertMessage(insert: StatementSync, message: ArchivedMessage): boolean {
  const { hash, timestamp, receivedTime, digest, pubsubTopic, contentTopic, encoded } = message
  const values = [hash, timestamp, receivedTime, digest, pubsubTopic, contentTopic, encoded]
  return insert.run(...values).changes > 0
}

export function readMark(database: DatabaseSync, key: string): Mark {
  return database.prepare('SELECT value FROM marks WHERE key = ?').get(key)?.value as Mark
}

export function setMarks(database: DatabaseSync, marks: Marks): void {
  for (const [key, change] of marks) {
    const value = typeof change === 'function' ? change(readMark(database, key)) : change
    if (value === undefined) {
      database.prepare('DELETE FROM marks WHERE key = ?').run(key)
    } else {
      database.prepare('INSERT OR REPLACE INTO marks (key, value) VALUES (?, ?)').run(key, value)
    }
  }
}

/** Returns `ERR_DATABASE_IN_USE` if another node has locked the file, and `ERR_DATABASE` for other errors. */
export function toOpenError(file: string, cause: unknown): ServiceNodeError {
  const errcode = ((cause as { errcode?: number }).errcode ?? 0) & 0xff
  if ([SQLITE_BUSY, SQLITE_LOCKED].includes(errcode)) {
    return toInUseError(file, cause)
  }
  return toDatabaseError(`cannot open ${file}`, cause, file)
}
