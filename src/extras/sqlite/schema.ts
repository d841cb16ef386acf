import type { DatabaseSync } from 'node:sqlite'
import { StorageError } from '../../errors.ts'
import { encode } from './records.ts'
import { UNSCRUBBED } from './sqlite-file.ts'

/** "wlch", which tells our files from those of other programs. */
const APPLICATION_ID = 0x776c6368
/**
 * Version 2 keeps out releases that would fetch removed messages again. Version 3 adds {@link NAMES}. Version 4 keeps out releases
 * that shorten the signers of deletions, and version 5 those that would send withdrawn messages and leave memos behind.
 */
const SCHEMA_VERSION = 5

const NAMES = `CREATE TABLE IF NOT EXISTS receipt_names (topic TEXT, name TEXT, seq INTEGER, PRIMARY KEY (topic, name, seq)) WITHOUT ROWID;`

/** Each `value` is a record made by `encode`. The other columns are there to find it. */
const SCHEMA = `
  CREATE TABLE messages (hash BLOB NOT NULL UNIQUE, position BLOB NOT NULL UNIQUE, topic TEXT NOT NULL, value BLOB NOT NULL);
  CREATE INDEX messages_by_topic ON messages (topic, position);
  CREATE TABLE receipts (topic TEXT, seq INTEGER, id TEXT NOT NULL, dropped_hash BLOB, value BLOB NOT NULL, PRIMARY KEY (topic, seq));
  CREATE INDEX receipts_by_id ON receipts (topic, id);
  CREATE INDEX dropped_receipts ON receipts (dropped_hash) WHERE dropped_hash IS NOT NULL;
  ${NAMES}
  CREATE TABLE last_seqs (key TEXT PRIMARY KEY, value BLOB NOT NULL);
  CREATE TABLE marks (key TEXT PRIMARY KEY, value BLOB NOT NULL);
  CREATE TABLE coverage (key TEXT PRIMARY KEY, value BLOB NOT NULL);
  CREATE TABLE outbox_entries (seq INTEGER PRIMARY KEY AUTOINCREMENT, id TEXT NOT NULL UNIQUE, value BLOB NOT NULL);
  CREATE TABLE outbox_messages (key TEXT PRIMARY KEY, value BLOB NOT NULL);
  CREATE TABLE outbox_keys (name TEXT PRIMARY KEY, until_ms REAL NOT NULL, id TEXT NOT NULL, value BLOB NOT NULL);
  CREATE INDEX outbox_keys_by_time ON outbox_keys (until_ms);
  PRAGMA application_id = ${APPLICATION_ID};
  PRAGMA user_version = ${SCHEMA_VERSION};`

/** Creates the tables in an empty file, and refuses a file that this release must not write. */
export function prepareSchema(database: DatabaseSync, path: string): void {
  const read = (sql: string): number => Number(Object.values(database.prepare(sql).get() ?? {})[0])
  if (read('SELECT count(*) FROM sqlite_schema') === 0) {
    database.exec(SCHEMA)
  } else if (read('PRAGMA application_id') !== APPLICATION_ID) {
    throw new StorageError(
      'failed',
      `${path} is a database that belongs to another program; choose another file`
    )
  } else if (read('PRAGMA user_version') > SCHEMA_VERSION) {
    throw new StorageError('newer-schema', `${path} was written by a newer version of this package`)
  } else if (read('PRAGMA user_version') < SCHEMA_VERSION) {
    if (read('PRAGMA user_version') < 2) {
      database
        .prepare('REPLACE INTO marks VALUES (?, ?)')
        .run(JSON.stringify(UNSCRUBBED), encode(true))
    }
    database.exec(`${NAMES} PRAGMA user_version = ${SCHEMA_VERSION}`)
  }
}
