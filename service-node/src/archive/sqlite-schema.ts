import { DatabaseSync } from 'node:sqlite'
import { errorMessage, ServiceNodeError } from '../errors.ts'

const SCHEMA_VERSION = 1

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
const MARKS = `
  CREATE TABLE IF NOT EXISTS marks (key TEXT PRIMARY KEY, value BLOB NOT NULL) STRICT, WITHOUT ROWID
`

const SQLITE_BUSY = 5
const SQLITE_LOCKED = 6
const SQLITE_CANTOPEN = 14

/**
 * Opens the database of an archive and locks it. No other process can read or write the file until it is closed.
 *
 * @param file - path, or `:memory:`
 * @throws {@link ServiceNodeError} `ERR_DATABASE_IN_USE` if another node has locked it, `ERR_DATABASE` for other errors
 */
export function openDatabase(file: string): DatabaseSync {
  let database: DatabaseSync | undefined
  try {
    database = new DatabaseSync(file)
    // In exclusive mode, the first transaction takes the lock, and the end of the process releases it. With FULL, a commit returns only
    // when it is on disk, so acknowledged messages survive a crash or a power failure.
    database.exec(
      'PRAGMA locking_mode = EXCLUSIVE; PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL'
    )
    database.exec('BEGIN EXCLUSIVE; COMMIT')
    const version = Number(database.prepare('PRAGMA user_version').get()?.user_version)
    if (version === 0) {
      database.exec(`BEGIN; ${SCHEMA} COMMIT`)
    } else if (version !== SCHEMA_VERSION) {
      throw new Error(
        `it has schema version ${version}, but this release needs version ${SCHEMA_VERSION}`
      )
    }
    database.exec(MARKS)
    return database
  } catch (cause) {
    database?.close()
    const errcode = (cause as { errcode?: number }).errcode ?? 0
    if ([SQLITE_BUSY, SQLITE_LOCKED].includes(errcode & 0xff)) {
      throw new ServiceNodeError(
        'ERR_DATABASE_IN_USE',
        `${file} is in use by another service node`,
        { cause }
      )
    }
    const advice =
      (errcode & 0xff) === SQLITE_CANTOPEN
        ? '. Name a file in a directory that exists, and that the node may write to'
        : ''
    throw new ServiceNodeError(
      'ERR_DATABASE',
      `${file} cannot be opened: ${errorMessage(cause)}${advice}`,
      {
        cause
      }
    )
  }
}
