import { isPostgresUrl, toDatabase, toPath } from '../input/locations.ts'
import { parseDatabaseFlags, UsageError } from './flags.ts'

const USAGE = 'waku-light-service-node backup --database messages.sqlite --to backup.sqlite'

const DESCRIPTION = `Copies the SQLite database of a node into one file, also while the node runs.
Any user who can read the database can run it.

The backup has every message that was acknowledged before the command started. Only you can read it,
and it appears whole or not at all. It replaces an earlier backup, but no other file with content.

Prefer this to ".backup" of sqlite3, which starts over after each write and may never end on a busy node.`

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
    throw new UsageError('backup copies SQLite files. For PostgreSQL, use pg_dump')
  }
  if (source === undefined || to === undefined) {
    throw new UsageError(`backup needs --${source === undefined ? 'database' : 'to'}: ${USAGE}`)
  }
  const target = toPath('--to', to)
  if (target === '-' || target.includes('://')) {
    throw new UsageError('--to must be the path of a file')
  }
  const { backUp } = await import('../archive/sqlite-backup.ts')
  const count = backUp(source, target)
  return `${target} has ${count} ${count === 1 ? 'message' : 'messages'}`
}
