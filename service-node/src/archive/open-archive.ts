import type { Archive, ArchiveInit } from './archive.ts'
import { assertKeepsMessages } from './retention.ts'
import { SqliteArchive } from './sqlite-archive.ts'

/**
 * Opens the archive at a PostgreSQL URL or an SQLite path.
 *
 * @throws {@link ServiceNodeError} if it cannot be opened, or if another node has locked the file
 */
export async function openArchive(init: ArchiveInit): Promise<Archive> {
  if (/^postgres(ql)?:/.test(init.database)) {
    // Loaded only here, because most nodes do not need the client library.
    const { openPostgresArchive } = await import('./postgres-archive.ts')
    return await openPostgresArchive(init)
  }
  const archive = new SqliteArchive(init)
  try {
    if (archive.count > 0) {
      assertKeepsMessages(init.retention)
    }
    return archive
  } catch (error) {
    archive.close()
    throw error
  }
}
