import { isPostgresUrl, toDatabase, toPath } from '../input/locations.ts'
import { parseDatabaseFlags, UsageError } from './flags.ts'

const USAGE = 'waku-light-service-node backup --database messages.sqlite --to backup.sqlite'

const DESCRIPTION = `Copies a node's SQLite database to a single file, even while the node is running. Any user who can
read the database can run this command.

The backup contains every message that was acknowledged before the command started. It is written
atomically and is readable only by you. The command overwrites an earlier backup, but never any
other non-empty file.

Use this instead of sqlite3's ".backup", which restarts after each write and may never finish on a
busy node.`

/**
 * Runs the command `backup`.
 *
 * @param args - the arguments after its name
 * @returns the line to print
 */
export async function runBackup(args: readonly string[]): Promise<string> {
  const { database, to, help } = parseDatabaseFlags(args, USAGE)
  if (help === true) {
    return `Usage: ${USAGE}\n\n${DESCRIPTION}`
  }
  const source = database === undefined ? undefined : toDatabase(database)
  if (source !== undefined && isPostgresUrl(source)) {
    throw new UsageError('backup only supports SQLite. For PostgreSQL, use pg_dump')
  }
  if (source === undefined || to === undefined) {
    throw new UsageError(
      `backup requires --${source === undefined ? 'database' : 'to'}. Usage: ${USAGE}`
    )
  }
  const target = toPath('--to', to)
  if (target === '-' || target.includes('://')) {
    throw new UsageError('--to must be a file path')
  }
  const { backUp } = await import('../archive/sqlite-backup.ts')
  const count = backUp(source, target)
  return `backed up ${count} ${count === 1 ? 'message' : 'messages'} to ${target}`
}
