import { isUtf8 } from 'node:buffer'
import { createReadStream, existsSync } from 'node:fs'
import { readLines } from 'waku-light/internal'
import type { Tables } from '../archive/archive.ts'
import { importMessages, toBadMessage } from '../archive/import-messages.ts'
import { openBesideNode } from '../archive/open-beside-node.ts'
import { LIMITS_KEY, type Limits, readSetting } from '../archive/settings.ts'
import { systemClock } from '../clock.ts'
import type { ImportRules, Named } from '../input/imported-message.ts'
import { isPostgresUrl, toDatabase, toPath } from '../input/locations.ts'
import { parseCommandFlags, UsageError } from './flags.ts'

const USAGE = 'waku-light-service-node import --database messages.sqlite <file|->'

const DESCRIPTION = `Adds old messages with their original times to an SQLite file or a PostgreSQL database. A node must
have started on the database before, and can keep running.

Each line of the file, or of standard input for -, is a JSON object:

  {"contentTopic":"/my-app/1/lobby/plain","time":"2025-03-01T10:00Z","text":"Hello"}

The output of waku-light history --json works too. If a line has a payload, its text is ignored.

If a line is invalid, the command names it and imports nothing. It skips messages that the database
has or that you have removed, so you can run it again after an interruption.`

const FLAGS = { database: { type: 'string' }, help: { type: 'boolean', short: 'h' } } as const
const START_FIRST = 'Start this version of the node on it once, with your usual flags'
const PROGRESS_INTERVAL_MS = 2_000

/** A line may have a message as escaped text, and twice in base64. */
const LINE_FACTOR = 10

/**
 * Runs the command `import`.
 *
 * @param args - the arguments after its name
 * @param report - called with a line of progress, at an interval
 * @returns the line to print
 */
export async function runImport(
  args: readonly string[],
  report: (line: string) => void
): Promise<string> {
  const { values, positionals } = parseCommandFlags(args, FLAGS, USAGE, true)
  if (values.help === true) {
    return `Usage: ${USAGE}\n\n${DESCRIPTION}`
  }
  const [file, ...others] = positionals
  if (values.database === undefined || file === undefined || others.length > 0) {
    throw new UsageError(`import requires --database and one file. Usage: ${USAGE}`)
  }
  const [database, path] = [toDatabase(values.database), toPath('the file', file)]
  if (!isPostgresUrl(database) && !existsSync(database)) {
    throw new Error(`${database} does not exist. ${START_FIRST}`)
  }
  const target = await openBesideNode(database)
  try {
    const rules = await readRules(target)
    let reportedAtMs = performance.now()
    const { added, known, removed } = await importMessages(target, readValues(path, rules), {
      rules,
      onProgress({ checked, done }) {
        if (performance.now() - reportedAtMs >= PROGRESS_INTERVAL_MS) {
          reportedAtMs = performance.now()
          report(
            done === 0 ? `${checked} lines checked` : `${done} of ${checked} messages processed`
          )
        }
      }
    })
    const skipped = removed === 0 ? '' : `; skipped ${removed} that had been removed`
    return `imported ${added} ${added === 1 ? 'message' : 'messages'}; the database already had ${known}${skipped}`
  } finally {
    await target.close()
  }
}

async function readRules(tables: Tables): Promise<ImportRules> {
  const limits = await readSetting<Limits>(tables, LIMITS_KEY)
  if (limits === undefined) {
    throw new Error(`the database has no record of the node's flags. ${START_FIRST}`)
  }
  const { maxAgeMs, maxCount, maxBytes } = limits.retention
  const retention = {
    maxAgeMs: maxAgeMs ?? Infinity,
    maxCount: maxCount ?? Infinity,
    maxBytes: maxBytes ?? Infinity
  }
  return { ...limits, retention, now: systemClock }
}

async function* readValues(path: string, { maxMessageBytes }: ImportRules): AsyncGenerator<Named> {
  const input = path === '-' ? process.stdin : createReadStream(path)
  for await (const { number, bytes } of readLines(input, LINE_FACTOR * maxMessageBytes + 1_000)) {
    const name = `line ${number}`
    if (bytes === undefined || !isUtf8(bytes)) {
      const problem = bytes
        ? 'it is not UTF-8. Save the file as UTF-8'
        : 'it is too long for a message'
      throw toBadMessage(name, problem)
    }
    const text = bytes.toString()
    if (text.trim() !== '') {
      yield [name, parseLine(name, text)]
    }
  }
}

function parseLine(name: string, text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    throw toBadMessage(name, "it is not JSON. Put one object on each line, as jq -c '.[]' does")
  }
}
