// Opens a database beside its running nodes. Unlike an archive, this takes no lock, applies no retention and creates no database.
import { accessSync, constants } from 'node:fs'
import { DatabaseSync } from 'node:sqlite'
import { isPostgresUrl } from '../input/locations.ts'
import type { Awaitable, Removals } from './archive.ts'
import { toDatabaseError } from './database-errors.ts'
import { PageReader } from './page-reader.ts'
import { PostgresDatabase } from './postgres-database.ts'
import { PostgresPages } from './postgres-pages.ts'
import { assertIsOfNode } from './postgres-source.ts'
import { PostgresTombstones } from './postgres-tombstones.ts'
import { findSource } from './sqlite-backup.ts'
import { removeStaleLog } from './sqlite-file.ts'
import { MARKS, WRITE_SETTINGS } from './sqlite-schema.ts'
import { assertReadable } from './sqlite-source.ts'
import { eraseDeleted, SqliteTombstones } from './sqlite-tombstones.ts'

const BUSY_TIMEOUT_MS = 10_000
/** The node cannot write while a checkpoint waits for a reader. */
const CHECKPOINT_TIMEOUT_MS = 100

interface OpenRemovals extends Removals {
  close(): Awaitable<void>
}

/**
 * Drops the locks of this process on an SQLite file, so it is for a process of its own.
 *
 * @throws a {@link ServiceNodeError} `ERR_DATABASE` if it cannot be opened, or is not the database
 * of a node
 */
export async function openRemovals(database: string): Promise<OpenRemovals> {
  const isUrl = isPostgresUrl(database)
  try {
    return isUrl ? await openPostgres(database) : openSqlite(findSource(database))
  } catch (cause) {
    throw toDatabaseError(`cannot open ${isUrl ? 'the database' : database}`, cause)
  }
}

async function openPostgres(url: string): Promise<OpenRemovals> {
  const database = new PostgresDatabase(url, () => {})
  try {
    await assertIsOfNode(database)
  } catch (error) {
    await database.close()
    throw error
  }
  const tombstones = new PostgresTombstones(database)
  return {
    pages: new PostgresPages(database),
    findRemoved: (hashes) => tombstones.find(hashes),
    remove: (keys) => tombstones.add(keys),
    finishRemoval() {},
    close: () => database.close()
  }
}

function openSqlite(path: string): OpenRemovals {
  accessSync(path, constants.W_OK) // SQLite would open it for reading, and fail later.
  removeStaleLog(path)
  const database = new DatabaseSync(path)
  try {
    // The journal mode stays as it is, so that a backup remains a backup.
    database.exec(`PRAGMA busy_timeout = ${BUSY_TIMEOUT_MS}; ${WRITE_SETTINGS}`)
    assertReadable(database)
    database.exec(MARKS)
  } catch (error) {
    database.close()
    throw error
  }
  const tombstones = new SqliteTombstones(database)
  return {
    pages: new PageReader(database),
    findRemoved: (hashes) => hashes.map((hash) => tombstones.find(hash)),
    remove(keys) {
      database.exec('BEGIN IMMEDIATE') // After an error, closing rolls it back.
      const deleted = tombstones.add(keys)
      database.exec('COMMIT')
      return deleted
    },
    async finishRemoval() {
      database.exec(`PRAGMA busy_timeout = ${CHECKPOINT_TIMEOUT_MS}`)
      const checkpoint = database.prepare('PRAGMA wal_checkpoint(TRUNCATE)')
      await eraseDeleted(() => checkpoint.get()?.busy === 0)
    },
    close: () => database.close()
  }
}
