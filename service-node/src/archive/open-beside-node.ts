// Opens a database beside its running nodes. Unlike an archive, this takes no lock, applies no retention and creates no database.
import { accessSync, constants } from 'node:fs'
import { DatabaseSync } from 'node:sqlite'
import { systemClock } from '../clock.ts'
import { isPostgresUrl } from '../input/locations.ts'
import { type Awaitable, NO_MARKS, type Removals } from './archive.ts'
import { toDatabaseError } from './database-errors.ts'
import type { ImportTarget } from './import-messages.ts'
import { noteLateArrivals } from './late-arrivals.ts'
import { PageReader } from './page-reader.ts'
import { PostgresDatabase, query } from './postgres-database.ts'
import { insertBatch } from './postgres-insert.ts'
import { PostgresPages } from './postgres-pages.ts'
import { assertIsOfNode } from './postgres-source.ts'
import { measureRoom as measurePostgresRoom } from './postgres-space.ts'
import { PostgresTombstones } from './postgres-tombstones.ts'
import { findSource } from './sqlite-backup.ts'
import { removeStaleLog } from './sqlite-file.ts'
import { INSERT, insertMessage, MARKS, setMarks, WRITE_SETTINGS } from './sqlite-schema.ts'
import { assertReadable } from './sqlite-source.ts'
import { measureRoom as measureSqliteRoom } from './sqlite-space.ts'
import { eraseDeleted, SqliteTombstones } from './sqlite-tombstones.ts'

const BUSY_TIMEOUT_MS = 10_000
/** The node cannot write while a checkpoint waits for a reader. */
const CHECKPOINT_TIMEOUT_MS = 100

interface BesideNode extends Removals, ImportTarget {
  close(): Awaitable<void>
}

/**
 * Drops the locks of this process on an SQLite file, so it is for a process of its own.
 *
 * @throws a {@link ServiceNodeError} `ERR_DATABASE` if it cannot be opened, or is not the database
 * of a node
 */
export async function openBesideNode(database: string): Promise<BesideNode> {
  const isUrl = isPostgresUrl(database)
  try {
    return isUrl ? await openPostgres(database) : openSqlite(findSource(database))
  } catch (cause) {
    throw toDatabaseError(`cannot open ${isUrl ? 'the database' : database}`, cause)
  }
}

async function openPostgres(url: string): Promise<BesideNode> {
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
    remove: (keys, batchId) => tombstones.add(keys, batchId),
    finishRemoval() {},
    async insertAll(messages) {
      const marks = noteLateArrivals(NO_MARKS, messages, systemClock())
      return (await insertBatch(database, [{ messages, marks }])).flat()
    },
    select: (sql, values) => query(database, sql, values),
    measureRoom: (maxBytes) => measurePostgresRoom(database, maxBytes),
    close: () => database.close()
  }
}

function openSqlite(path: string): BesideNode {
  accessSync(path, constants.W_OK) // SQLite would open it for reading, and fail later.
  removeStaleLog(path)
  const database = new DatabaseSync(path)
  try {
    // The journal mode stays as it is, so that a backup remains a backup.
    database.exec(`PRAGMA busy_timeout = ${BUSY_TIMEOUT_MS}; ${WRITE_SETTINGS}`)
    database.exec('PRAGMA cache_size = -16000') // Otherwise a batch is written to the log several times.
    assertReadable(database)
    database.exec(MARKS)
  } catch (error) {
    database.close()
    throw error
  }
  const tombstones = new SqliteTombstones(database)
  const insert = database.prepare(INSERT)
  const transact = <T>(change: () => T): T => {
    database.exec('BEGIN IMMEDIATE') // After an error, closing rolls it back.
    const result = change()
    database.exec('COMMIT')
    return result
  }
  return {
    pages: new PageReader(database),
    findRemoved: (hashes) => hashes.map((hash) => tombstones.find(hash)),
    remove: (keys, batchId) => transact(() => tombstones.add(keys, batchId)),
    insertAll: (messages) =>
      transact(() => {
        setMarks(database, noteLateArrivals(NO_MARKS, messages, systemClock()))
        return messages.map(
          (message) => tombstones.find(message.hash) === undefined && insertMessage(insert, message)
        )
      }),
    select: <Row>(sql: string, values: readonly (string | number)[]) =>
      database.prepare(sql).all(...values) as Row[],
    measureRoom: (maxBytes) => measureSqliteRoom(database, maxBytes),
    async finishRemoval() {
      database.exec(`PRAGMA busy_timeout = ${CHECKPOINT_TIMEOUT_MS}`)
      const checkpoint = database.prepare('PRAGMA wal_checkpoint(TRUNCATE)')
      await eraseDeleted(() => checkpoint.get()?.busy === 0)
    },
    close: () => database.close()
  }
}
