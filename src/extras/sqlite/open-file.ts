import { existsSync, writeFileSync } from 'node:fs'
import type { DatabaseSync } from 'node:sqlite'
import { StorageError } from '../../errors.ts'
import { toFileError } from './file-errors.ts'
import { lockFile, toFileId } from './file-lock.ts'
import { LogGuard } from './log-guard.ts'
import { prepareSchema } from './schema.ts'
import { SqliteFile, type SqliteFileInit } from './sqlite-file.ts'

/** The log is copied into the file at this size. The larger it is, the more changes of a page are copied as one. */
const LOG_BYTES = 2 ** 24

/** A file allows only one connection, so a backup has to find it. The key is from {@link toFileId}. */
const openFiles = /* @__PURE__ */ new Map<string, SqliteFile>()
let lastTurn: Promise<unknown> | undefined

interface LockedDatabase {
  readonly id: string
  readonly database: DatabaseSync
  readonly close: () => void
}

/** Runs one task at a time, so that the locks that a backup holds for a moment do not block this process. */
export function inTurn<T>(task: () => Promise<T>): Promise<T> {
  const result = Promise.resolve(lastTurn).then(task)
  lastTurn = result.catch(() => {})
  return result
}

export function findOpenFile(id: string): SqliteFile | undefined {
  return openFiles.get(id)
}

/** Opens or creates a file, and locks it. The system releases the locks when the process ends, however it ends. */
export function openFile(path: string, onLost?: SqliteFileInit['onLost']): Promise<SqliteFile> {
  return inTurn(() => openNow(path, onLost))
}

/** {@link openFile} for a task that has its turn. */
export async function openNow(
  path: string,
  onLost?: SqliteFileInit['onLost']
): Promise<SqliteFile> {
  let locked: LockedDatabase | undefined
  try {
    locked = await connect(path)
    const { id, database, close } = locked
    prepareSchema(database, path)
    const { page_size: pageBytes } = database.prepare('PRAGMA page_size').get() ?? {}
    database.exec(`PRAGMA wal_autocheckpoint = ${LOG_BYTES / Number(pageBytes)}`)
    // The empty transaction creates the log.
    database.exec(
      'COMMIT; PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; BEGIN EXCLUSIVE; COMMIT'
    )
    // On Windows, a lock belongs to its handle, and is never dropped.
    const guard = process.platform === 'win32' ? undefined : new LogGuard(path)
    const file = new SqliteFile({
      path,
      database,
      guard,
      onLost,
      close() {
        openFiles.delete(id)
        close()
        guard?.close()
      }
    })
    openFiles.set(id, file)
    return file
  } catch (error) {
    locked?.close()
    throw toFileError(error, path)
  }
}

/** Takes both locks of a file, and leaves a transaction open. Throws the errors of SQLite and of the system as they are. */
export async function connect(path: string): Promise<LockedDatabase> {
  const sqlite = await import('node:sqlite').catch((cause: unknown) => {
    throw new StorageError(
      'unavailable',
      'sqliteStorage requires node:sqlite; use Node.js, Bun 1.4 or newer, or Deno',
      { cause }
    )
  })
  if (!existsSync(path)) {
    writeFileSync(path, '', { flag: 'a', mode: 0o600 })
  }
  // This comes before the id, which an overlay file system may change when the file is first opened for writing.
  const database = new sqlite.DatabaseSync(path)
  let unlock: (() => void) | undefined
  const close = (): void => {
    database.close()
    unlock?.()
  }
  try {
    const id = toFileId(path)
    unlock = await lockFile(id)
    // Each commit writes whole pages, and a consumer commits a few bytes for each message. An existing file keeps its page size.
    database.exec(
      'PRAGMA page_size = 512; PRAGMA secure_delete = ON; PRAGMA locking_mode = EXCLUSIVE; BEGIN EXCLUSIVE'
    )
    return { id, database, close }
  } catch (error) {
    close()
    throw error
  }
}
