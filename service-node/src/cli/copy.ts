import type { CopyProgress } from '../archive/copy-messages.ts'
import { toDatabase } from '../input/locations.ts'
import { parseDatabaseFlags, UsageError } from './flags.ts'

const USAGE =
  'waku-light-service-node copy --database messages.sqlite --to postgres://user@host/name'

const DESCRIPTION = `Copies messages from one database to another. Each can be an SQLite file or a PostgreSQL URL.
Put passwords in PGPASSWORD or ~/.pgpass so that they don't show up in ps.

The source is not modified, and nodes that use it can keep running. The target receives every
message that was acknowledged before the command started. If the target is an SQLite file, first
stop any node that uses it.

Messages that you have removed from the source are removed from the target too. Otherwise the
command only adds missing messages, so you can run it again after an interruption, or after
stopping the nodes that use the source.`

const PROGRESS_INTERVAL_MS = 2_000

/**
 * Runs the command `copy`.
 *
 * @param args - the arguments after its name
 * @param report - called with a line of progress, at the start and then at an interval
 * @returns the line to print
 */
export async function runCopy(
  args: readonly string[],
  report: (line: string) => void
): Promise<string> {
  const { database, to, help } = parseDatabaseFlags(args, USAGE)
  if (help === true) {
    return `Usage: ${USAGE}\n\n${DESCRIPTION}`
  }
  if (database === undefined || to === undefined) {
    throw new UsageError(
      `copy requires --${database === undefined ? 'database' : 'to'}. Usage: ${USAGE}`
    )
  }
  const [source, target] = [toDatabase(database), toDatabase(to, '--to')]
  const { copyMessages } = await import('../archive/copy-messages.ts')
  let reportedAtMs = -Infinity
  const { done, added, removed, deleted } = await copyMessages(source, target, (progress) => {
    if (performance.now() - reportedAtMs >= PROGRESS_INTERVAL_MS) {
      reportedAtMs = performance.now()
      report(formatProgress(progress))
    }
  })
  const skipped = removed === 0 ? '' : `; skipped ${removed} that had been removed from the target`
  const repeated = deleted === 0 ? '' : `; removed ${deleted} that had been removed from the source`
  return `copied ${added} ${added === 1 ? 'message' : 'messages'}; the target already had ${done - added - removed}${skipped}${repeated}`
}

function formatProgress({ done, total }: CopyProgress): string {
  const count = Math.max(total ?? 0, done)
  const messages = `${count} ${count === 1 ? 'message' : 'messages'}`
  return `${total === undefined ? '' : `${done} of `}${messages} processed`
}
