import { existsSync } from 'node:fs'
import { isPostgresUrl } from '../input/locations.ts'
import type { Archive, ArchiveInit } from './archive.ts'
import { assertHoldsMessages } from './retention.ts'
import { SqliteArchive } from './sqlite-archive.ts'
import { claimDatabase } from './sqlite-lock.ts'

/**
 * Opens the archive at a PostgreSQL URL or an SQLite path.
 *
 * @throws a {@link ServiceNodeError} if it cannot be opened, or if another node has locked the file
 */
export async function openArchive(init: ArchiveInit): Promise<Archive> {
  assertHoldsMessages(init)
  if (isPostgresUrl(init.database)) {
    // Loaded only here, because most nodes do not need the client library.
    const { openPostgresArchive } = await import('./postgres-archive.ts')
    return await openPostgresArchive(init)
  }
  // A file that exists is claimed before anything touches it, and a new one as soon as it is there.
  let release = existsSync(init.database) ? await claimDatabase(init.database) : undefined
  let archive: SqliteArchive | undefined
  try {
    archive = new SqliteArchive(init, () => release?.())
    release ??= await claimDatabase(init.database)
    const marks = await init.inspect?.(archive)
    archive.applyRetention()
    if (marks?.size) {
      await archive.insertAll([], marks).catch(() => {}) // On a full disk, the node still serves its history.
    }
    return archive
  } catch (error) {
    archive?.close()
    release?.()
    throw error
  }
}
