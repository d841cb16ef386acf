import { wallNow } from '../base/lib/async/clock.ts'
import { toHex } from '../base/message/index.ts'
import {
  type MessagePage,
  type SourcesPage,
  STORE_QUERY_3,
  StoreClient,
  type StoreCriteria,
  type StoredMessage,
  sources
} from '../store/index.ts'
import { withConnection } from './connect.ts'
import type { Context } from './context.ts'
import { describeError, EXIT, isRefusal, namesNode, OutputClosed, UsageError } from './failures.ts'
import { assertAtMostOne, type CommandLine, readInteger } from './flags.ts'
import { readCipher } from './keys.ts'
import { Printer, weigh } from './printer.ts'
import { chosenPubsubTopic, findPubsubTopic, readTarget } from './target.ts'
import { formatTime, parseTime } from './times.ts'

/** `--last` keeps this much in memory to turn it around. More is read a second time, forward. */
const MAX_KEPT_BYTES = 8_000_000
const PAGE_LIMIT = 100
const MAX_WARNINGS = 10

interface TimeBounds {
  readonly timeStart: bigint | undefined
  readonly timeEnd: bigint | undefined
}

type Pages = AsyncGenerator<readonly StoredMessage[]>

/** `waku-light history`. */
export async function history(context: Context): Promise<number> {
  const { line, terminal } = context
  const contentTopics = line.operands
  assertAtMostOne(line, 'limit', 'last')
  const limit = readInteger(line, 'limit', 1) ?? Infinity
  const last = readInteger(line, 'last', 1)
  const range = readRange(line)
  const target = await readTarget(context, contentTopics)
  const timeOfDay = contentTopics.find((topic) => /^\d\d?:\d\d/.test(topic))
  if (timeOfDay !== undefined && (range.timeStart ?? range.timeEnd) !== undefined) {
    terminal.warn(
      `${timeOfDay} was treated as a topic; if it is part of a time, put the whole time in quotes`
    )
  }
  const printer = new Printer(context, await readCipher(context, contentTopics), MAX_WARNINGS)
  return await withConnection(context, target, async ({ node, network }) => {
    const pubsubTopics = new Set(
      contentTopics.map((topic) => findPubsubTopic(target, network, topic))
    )
    const criteria = {
      ...(contentTopics.length > 0 && { contentTopics }),
      pubsubTopic: chosenPubsubTopic(target, network),
      ...range
    }
    const isMerging = target.addresses.length > 1 && node.servicePeers.candidates().length > 1
    const reader = new Reader(context, new StoreClient(node), isMerging)
    terminal.showProgress(() => reader.progress)
    let newest: bigint | undefined
    let count = 0
    try {
      for await (const messages of last === undefined
        ? reader.read(criteria, 'forward', limit)
        : readLast(reader, criteria, last)) {
        await printer.print(messages)
        count += messages.length
        newest = messages.at(-1)?.timestamp ?? newest
      }
    } catch (error) {
      if (error instanceof OutputClosed) {
        throw error
      }
      const advice =
        newest !== undefined
          ? `. Continue with --since ${newest} (messages with exactly that timestamp will be repeated)`
          : isRefusal(error) && contentTopics.length === 0
            ? '. Try specifying a content topic'
            : ''
      throw new Error(
        `the history is incomplete (stopped after ${count} message${count === 1 ? '' : 's'}): ${describeError(error)}${advice}`
      )
    }
    return summarize(context, reader, printer, describeSearch([...pubsubTopics], range))
  })
}

function readRange({ flags: { since, until } }: CommandLine): TimeBounds {
  const nowMs = wallNow()
  const timeStart = since === undefined ? undefined : parseTime('--since', since, nowMs)
  const timeEnd = until === undefined ? undefined : parseTime('--until', until, nowMs)
  if (timeEnd !== undefined && timeEnd <= (timeStart ?? 0n)) {
    throw new UsageError(`--until must be later than ${since === undefined ? '1970' : '--since'}`)
  }
  return { timeStart, timeEnd }
}

/** Says where the command has looked, so that a user can see a wrong shard or a time that was misunderstood. */
function describeSearch(
  pubsubTopics: readonly string[],
  { timeStart, timeEnd }: TimeBounds
): string {
  return [
    pubsubTopics.length > 0 ? ` on ${pubsubTopics.join(', ')}` : '',
    timeStart === undefined ? '' : ` from ${formatTime(timeStart)}`,
    timeEnd === undefined ? '' : ` until ${formatTime(timeEnd)}`
  ].join('')
}

/** Reads pages, and keeps count of what was wrong with them. */
class Reader {
  damagedCount = 0
  /** The last page, if it is unverifiable. */
  unverifiable: MessagePage | undefined
  /** Why a node of several was not read to the end, by its name. */
  readonly dropped = new Map<string, Error>()
  readonly #isMerging: boolean
  readonly #context: Context
  readonly #store: StoreClient
  #count = 0
  #reached: bigint | undefined

  constructor(context: Context, store: StoreClient, isMerging: boolean) {
    this.#isMerging = isMerging
    this.#context = context
    this.#store = store
  }

  get progress(): string {
    const reached = this.#reached === undefined ? '' : `, reached ${formatTime(this.#reached)}`
    return `${this.#count} message${this.#count === 1 ? '' : 's'} so far${reached}`
  }

  /** Yields at most `limit` messages, in the order of the direction. Requests a page only when the one before was taken. */
  async *read(criteria: StoreCriteria, direction: 'forward' | 'backward', limit: number): Pages {
    const options = {
      direction,
      strategy: this.#isMerging ? sources('all') : undefined,
      pageLimit: Math.min(limit, PAGE_LIMIT),
      signal: this.#context.signal
    }
    this.#count = 0
    this.damagedCount = 0
    for await (const page of this.#store.queryPages<MessagePage & Partial<SourcesPage>>(
      criteria,
      options
    )) {
      for (const { peerId, failure } of page.sources ?? []) {
        if (failure !== undefined) {
          this.dropped.set(peerId, failure.error)
        }
      }
      const ordered = direction === 'forward' ? page.messages : page.messages.toReversed()
      const messages = ordered.slice(0, limit - this.#count)
      this.damagedCount += page.rejected.filter(
        ({ reason }) => reason === 'undecodable' || reason === 'hash-mismatch'
      ).length
      this.unverifiable = page.completeness === 'unverifiable' ? page : undefined
      this.#count += messages.length
      this.#reached = messages.at(-1)?.timestamp ?? this.#reached
      yield messages
      if (this.#count === limit) {
        return
      }
    }
  }
}

/** Yields the newest messages, oldest first, in bounded memory. */
async function* readLast(reader: Reader, criteria: StoreCriteria, count: number): Pages {
  let kept: StoredMessage[] = []
  let bytes = 0
  let timeEnd: bigint | undefined
  let timeStart = 0n
  /** Only some of the messages with the oldest timestamp may be among the newest. */
  const oldest = new Set<string>()
  for await (const messages of reader.read(criteria, 'backward', count)) {
    for (const { timestamp = 0n, messageHash } of messages) {
      timeEnd ??= timestamp + 1n
      if (timestamp !== timeStart) {
        timeStart = timestamp
        oldest.clear()
      }
      oldest.add(toHex(messageHash))
    }
    bytes += weigh(messages)
    kept = bytes > MAX_KEPT_BYTES ? [] : [...kept, ...messages]
  }
  if (bytes <= MAX_KEPT_BYTES) {
    yield kept.reverse()
    return
  }
  for await (const messages of reader.read(
    { ...criteria, timeStart, timeEnd },
    'forward',
    Infinity
  )) {
    yield messages.filter(
      ({ timestamp = 0n, messageHash }) => timestamp > timeStart || oldest.has(toHex(messageHash))
    )
  }
}

function summarize(
  { terminal }: Context,
  { damagedCount, unverifiable, dropped }: Reader,
  { readCount, undecryptedCount }: Printer,
  search: string
): number {
  const count = readCount + undecryptedCount
  if (undecryptedCount > 0) {
    terminal.warn(
      `${undecryptedCount} of ${count} message${count === 1 ? '' : 's'} could not be decrypted`
    )
  }
  for (const [name, error] of dropped) {
    const node = namesNode(error) ? 'a node' : name
    terminal.warn(`messages may be missing because ${node} failed: ${describeError(error)}`)
  }
  if (damagedCount > 0) {
    terminal.warn(
      `the history is incomplete: the node returned ${damagedCount} corrupt ${damagedCount === 1 ? 'entry' : 'entries'}`
    )
  } else if (unverifiable?.protocol === STORE_QUERY_3.protocol) {
    if (dropped.size === 0) {
      terminal.warn(
        'the history may be incomplete because the nodes might not serve all of the queried shards'
      )
    }
  } else if (unverifiable !== undefined) {
    terminal.warn(
      `the node returned no ${count === 0 ? '' : 'more '}messages, but it uses an old store protocol in which a failure looks the same as an empty result`
    )
  } else if (count === 0) {
    terminal.note(`no messages${search}`)
  }
  if (damagedCount > 0 || (undecryptedCount > 0 && readCount === 0)) {
    return EXIT.failed
  }
  return dropped.size > 0 ? EXIT.unknown : EXIT.ok
}
