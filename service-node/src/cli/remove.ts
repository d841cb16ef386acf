import { isUtf8 } from 'node:buffer'
import { InvalidArgumentError } from 'waku-light/errors'
import { parseTime } from 'waku-light/internal'
import { fromHex, toDate, toHex } from 'waku-light/message'
import type { StoredMessage } from 'waku-light/store'
import { toStoredMessage } from '../archive/archived-message.ts'
import { removeMessages } from '../archive/remove-messages.ts'
import { errorMessage } from '../errors.ts'
import { toDatabase } from '../input/locations.ts'
import { type Selection, toSelection } from '../input/removal.ts'
import { parseCommandFlags, UsageError } from './flags.ts'

const USAGE =
  'waku-light-service-node remove --database messages.sqlite <message hash|message.anchor>...'

const HELP = `Usage: ${USAGE}
       waku-light-service-node remove --database messages.sqlite --content-topic <topic> [--yes]

Removes messages from an SQLite file or a PostgreSQL database and prevents them from being stored
again. Nodes that use the database can keep running.

Specify each message by its hash, its anchor (the 64-character id that your app reads from
message.anchor), or a URL that contains the anchor. An anchor also blocks a message that hasn't
arrived yet. In a list, lines that start with # or // are skipped.

  --content-topic <topic>   select all messages on this topic
  --since <time>            select only messages at or after this time, such as 2027-01-03T10:00Z
  --until <time>            select only messages before this time
  --yes                     remove the topic's messages; without this flag, they are only listed

Times are written as for waku-light history: 2h, 2027-01-03 or '2027-01-03 10:00 UTC'. Without a
zone, a time is in this computer's time zone.

A removal cannot be undone. Our nodes that name this database's node with --peer repeat it.`

const FLAG_NAMES: Readonly<Record<string, string>> = {
  contentTopic: '--content-topic',
  since: '--since',
  until: '--until'
}

/** Values are lists, so that a repeated flag is an error instead of being ignored. */
const TEXT = { type: 'string', multiple: true } as const
const FLAGS = {
  database: TEXT,
  'content-topic': TEXT,
  since: TEXT,
  until: TEXT,
  yes: { type: 'boolean' },
  help: { type: 'boolean', short: 'h' }
} as const

/** The number of messages that are listed for a topic, and of characters that are shown of a text. */
const MAX_LISTED = 20
const MAX_CHARACTERS = 100

/**
 * Runs the command `remove`.
 *
 * @param args - the arguments after its name
 * @param print - called with each line of the output
 */
export async function runRemove(
  args: readonly string[],
  print: (line: string) => void
): Promise<void> {
  // A Markdown list is not a flag.
  const words = args.map((word) => word.replace(/^-(?=\s+\S)/, ' -'))
  const { values, positionals } = parseCommandFlags(words, FLAGS, USAGE, true)
  if (values.help === true) {
    print(HELP)
    return
  }
  const [database, ...range] = (['database', 'content-topic', 'since', 'until'] as const).map(
    (flag) => toSingle(flag, values[flag])
  )
  if (database === undefined) {
    throw new UsageError(`remove requires --database. Usage: ${USAGE}`)
  }
  const selection = select(positionals, range)
  const isByTopic = 'contentTopic' in selection
  const dryRun = isByTopic && values.yes !== true
  const { openBesideNode } = await import('../archive/open-beside-node.ts')
  const removals = await openBesideNode(toDatabase(database))
  try {
    const hashes = isByTopic ? [] : [...selection.hashes.keys()]
    const tombstones = await removals.findRemoved(hashes.map((hex) => fromHex(hex)))
    const removedBefore = new Set(hashes.filter((_, index) => tombstones[index] !== undefined))
    if (isByTopic) {
      print(formatRange(selection))
    }
    let room = isByTopic ? MAX_LISTED : Infinity
    const { count, notFound } = await removeMessages(removals, selection, {
      dryRun,
      onRows(rows) {
        const listed = rows.slice(0, room).flatMap((row) => toStoredMessage(row) ?? [])
        listed.forEach((message) => print(formatMessage(message)))
        room -= listed.length
      }
    })
    if (isByTopic && count > MAX_LISTED) {
      print(`and ${count - MAX_LISTED} more`)
    }
    for (const hex of notFound) {
      const isBlocked = !isByTopic && selection.hashes.get(hex) !== undefined
      const absence = isBlocked ? 'not found, but blocked in case it arrives' : 'not found'
      print(`${removedBefore.has(hex) ? 'already removed' : absence}: ${hex}`)
    }
    print(formatResult(count, selection, dryRun))
  } finally {
    await removals.close()
  }
}

function toSingle(flag: string, values: readonly string[] = []): string | undefined {
  if (values.length > 1) {
    throw new UsageError(`--${flag} can only be specified once`)
  }
  return values[0]
}

function select(
  messages: readonly string[],
  [topic, since, until]: readonly (string | undefined)[]
): Selection {
  if (topic === undefined && (since ?? until) !== undefined) {
    throw new UsageError('--since and --until require --content-topic')
  }
  if (messages.length > 0 && (since ?? until) !== undefined) {
    throw new UsageError("unexpected argument. Quote a time that has a space: '2027-01-03 10:00'")
  }
  if ((topic === undefined) === (messages.length === 0)) {
    throw new UsageError(
      `remove requires either a list of message anchors or hashes, or --content-topic, but not both. Usage: ${USAGE}`
    )
  }
  // Anybody can publish on a topic that only looks like another, so nothing but a line end is taken from it.
  const contentTopic = topic?.replace(/\r$/, '')
  try {
    return toSelection(
      contentTopic === undefined
        ? messages
        : { contentTopic, since: toTime('since', since), until: toTime('until', until) }
    )
  } catch (error) {
    // Here, the option `contentTopic` is not a mistake for the node's `--application`.
    if (!(error instanceof InvalidArgumentError)) {
      throw error
    }
    const { parameter, message } = error
    throw new UsageError(message.replace(parameter, FLAG_NAMES[parameter] ?? parameter))
  }
}

function toTime(flag: string, text: string | undefined): bigint | undefined {
  try {
    return text === undefined ? undefined : parseTime(`--${flag}`, text, Date.now())
  } catch (error) {
    throw new UsageError(errorMessage(error))
  }
}

function formatRange({ since, until }: { since?: bigint; until?: bigint }): string {
  const format = (time: bigint): string => toDate(time).toISOString()
  const start = since === undefined ? 'the oldest message' : format(since)
  return `selected from ${start} ${until === undefined ? 'onwards' : `to just before ${format(until)}`}`
}

function formatResult(count: number, selection: Selection, dryRun: boolean): string {
  const messages = `${count} ${count === 1 ? 'message' : 'messages'}`
  const scope = 'hashes' in selection ? '' : ` on ${quote(selection.contentTopic)}`
  if (count === 0) {
    return `nothing matched${scope}, so nothing was removed`
  }
  return dryRun
    ? `would remove ${messages}${scope}. Add --yes to confirm`
    : `removed ${messages}${scope}`
}

function formatMessage(message: StoredMessage): string {
  const { messageHash, timestamp = 0n, contentTopic, payload } = message
  const content = isUtf8(payload)
    ? quote(Buffer.from(payload).toString())
    : `(${payload.length} ${payload.length === 1 ? 'byte' : 'bytes'} of binary data)`
  return `${toDate(timestamp).toISOString()} ${toHex(messageHash)} ${quote(contentTopic)}\n  ${content}`
}

/** Shortens a stranger's text, and escapes what could move the cursor, start a new line, reorder the text or hide in it. */
function quote(text: string): string {
  const start = [...text.slice(0, 2 * MAX_CHARACTERS)].slice(0, MAX_CHARACTERS).join('')
  const escaped = start.replace(
    /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu,
    (character) => `\\u{${character.codePointAt(0)?.toString(16)}}`
  )
  return `'${escaped}'${start === text ? '' : '…'}`
}
