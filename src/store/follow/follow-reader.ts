import { monotonicNow, monotonicNowWithSleep } from '../../base/lib/async/clock.ts'
import { toHex } from '../../base/lib/bytes.ts'
import { earlier } from '../../base/lib/ranges.ts'
import type { StoredMessage } from '../../base/message/message.ts'
import { STORE_DEFAULTS } from '../defaults.ts'
import type { MessagePage } from '../model/page.ts'
import type { Completeness } from '../model/protocol-version.ts'
import type { FollowNews } from './follow-news.ts'
import type { FollowRequests, Span } from './follow-requests.ts'
import type { FollowWindow } from './follow-window.ts'
import { MissingMessages } from './missing-messages.ts'

/** If an answer is overdue by this much, we have been away: most messages are new, and some may have expired. */
const AWAY_MS = 60_000
/** The most readings that download after a comparison has failed. */
const MAX_DOWNLOADS = 128
/** How long new messages wait for the rest of their download. */
const HOLD_MS = 2_000

export interface ReaderInit {
  readonly requests: FollowRequests
  readonly window: FollowWindow
  readonly news: FollowNews
  readonly intervalMs: number
  /** The time of the last message that the app had before. */
  readonly last: bigint | undefined
  readonly isWanted: (message: StoredMessage) => boolean
  readonly signal: AbortSignal
}

/** A time range to read. */
export interface Reading extends Span {
  /** Called as more and more of the range has been read. */
  readonly onReached?: ((time: bigint | undefined) => void) | undefined
  /** Delivers other messages between two pages, since going over known ones can take seconds. */
  readonly between?: (() => Delivery<unknown> | []) | undefined
}

export type Delivery<Result = void> = AsyncGenerator<StoredMessage, Result>

/** A way to get missing messages. */
type Way = (missing: MissingMessages) => Delivery

/**
 * Delivers the messages of a time range that the window lacks. What comes after the newest known message is downloaded by time. Up to that
 * message, hashes are compared, and only late messages are fetched. If that does not work, for whatever reason, the range is downloaded.
 */
export class FollowReader {
  readonly #init: ReaderInit
  #hasFailed = false
  /** How many more readings do not compare. */
  #downloads = 0
  /** That number after the next failure. */
  #penalty = 1

  constructor(init: ReaderInit) {
    this.#init = init
  }

  /** @throws if no node answers at first. Later failures are recovered from, since starting anew might never get further */
  async *read(reading: Reading): Delivery<Completeness> {
    const { from, until } = reading
    const { requests, window, intervalMs } = this.#init
    const isAway = monotonicNowWithSleep() > requests.answeredAtMs + intervalMs + AWAY_MS
    const isSteady = !isAway && !this.#hasFailed
    const { newest = from - 1n } = window
    const compares = requests.canList && this.#downloads === 0 && newest >= from
    this.#downloads = Math.max(0, this.#downloads - 1)
    requests.isLimited = false
    requests.isPolling = isSteady
    try {
      let completeness: Completeness = 'more'
      const isOneList = until === undefined && window.countFrom(from) < requests.hashesPerPage
      if (compares && isSteady && isOneList) {
        completeness = yield* this.#readByOneList(from, newest)
      }
      if (completeness === 'more') {
        // After a break, the newest message is downloaded again, to see whether it is still there.
        const split = compares && requests.canList ? newest + BigInt(isSteady) : from
        completeness = yield* this.#readInTwoParts(reading, split, { isAway, isSteady })
      }
      reading.onReached?.(window.newest)
      this.#hasFailed = false
      return completeness
    } catch (error) {
      this.#hasFailed = true
      throw error
    }
  }

  /** Lists known and new messages at once, so that a poll without news takes one request. Returns `more` if that is not enough. */
  async *#readByOneList(from: bigint, newest: bigint): Delivery<Completeness> {
    const { requests, window } = this.#init
    for await (const list of requests.list({ from }, false)) {
      if (list === undefined || list.completeness === 'more') {
        break
      }
      if (this.#findMissing(list).length > 0) {
        // A range is cheaper for a node than a look-up, but a look-up gets late and new messages at once.
        const download: Way = (missing) => this.#downloadNew(missing, from, newest + 1n)
        const lookUp: Way = (missing) => this.#lookUp(missing, list)
        const ways = window.showsLate(list.messages) ? [lookUp, download] : [download, lookUp]
        yield* this.#conclude(yield* this.#fetch(list, ways), { from }, false)
      }
      return list.completeness
    }
    return 'more'
  }

  /**
   * Downloads the messages from `split` on. If the list is not sorted, only the last page shows
   * whether a missing message is late, and has to go first. With pictures on a slow link, that page
   * takes too long, so the time before `split` is then compared separately.
   */
  async *#downloadNew(missing: MissingMessages, from: bigint, split: bigint): Delivery {
    const { requests } = this.#init
    const known = { from, until: split }
    const dueAtMs = requests.areListsSorted ? Infinity : monotonicNow() + HOLD_MS
    let isCompared = false
    for await (const { messages, completeness } of requests.download({ from: split }, false)) {
      const reached = messages.at(-1)?.timestamp ?? split
      yield* this.take(missing.add(messages))
      if (completeness === 'more' && monotonicNow() > dueAtMs) {
        if (!isCompared) {
          yield* this.#conclude(yield* this.#compare(known, true), known, true)
          isCompared = true
        }
        yield* this.take(missing.held.filter(({ timestamp = 0n }) => timestamp <= reached))
      }
    }
  }

  /** Compares what lies before `split`, and downloads the rest. */
  async *#readInTwoParts(
    reading: Reading,
    split: bigint,
    { isAway, isSteady }: { isAway: boolean; isSteady: boolean }
  ): Delivery<Completeness> {
    const { from, until, onReached, between } = reading
    const { requests, window, last } = this.#init
    const rest = { from: until === undefined ? split : earlier(split, until - 1n), until }
    const known = rest.from > from ? { from, until: rest.from } : undefined
    let compared: string | undefined
    if (known && isSteady) {
      const part = { ...known, between }
      yield* this.#conclude(yield* this.#compare(part, false), part, false)
      compared = requests.peerId
    }
    let isFirst = true
    let completeness: Completeness = 'more'
    for await (const page of requests.download(rest, false)) {
      completeness = page.completeness
      if (isFirst && (isAway || (!isSteady && page.messages.length > 0))) {
        await requests.checkExpiry(window.newest ?? last, rest, page)
      }
      // The first page shows which node answers now. If it has not been compared, that comes before its messages.
      if (isFirst && known && compared !== requests.peerId) {
        yield* this.#conclude(requests.canList && (yield* this.#compare(known, true)), known, true)
      }
      isFirst = false
      const reached = page.messages.at(-1)?.timestamp // The app may change the message.
      yield* this.#takePage(page, reading)
      onReached?.(reached)
    }
    return completeness
  }

  /** Returns false if messages may still be missing. */
  async *#compare(reading: Reading, hasBegun: boolean): Delivery<boolean> {
    const { requests } = this.#init
    let messages: StoredMessage[] = []
    for await (const page of requests.list(reading, hasBegun)) {
      if (page === undefined) {
        return false
      }
      // The late messages of several pages share a look-up.
      const list = { ...page, messages: [...messages, ...page.messages] }
      messages = this.#findMissing(list)
      if (!requests.areListsSorted && this.#areMostLate(messages, reading)) {
        yield* this.#downloadAll(reading, true)
        return true
      }
      const isFull = requests.areListsSorted && messages.length >= STORE_DEFAULTS.pageLimit
      if (page.completeness !== 'more' || isFull) {
        if (!(yield* this.#fetch(list, [(missing) => this.#lookUp(missing, list)]))) {
          return false
        }
      }
      if (page.completeness === 'more' && reading.between) {
        yield* reading.between()
      }
    }
    return true
  }

  /** Unsorted messages wait for their last look-up. If they take several, and are most of the range, a download by time is sooner. */
  #areMostLate(missing: readonly StoredMessage[], { from }: Span): boolean {
    const { window, news } = this.#init
    const limit = Math.max(STORE_DEFAULTS.pageLimit, window.countFrom(from))
    return missing.filter(({ messageHash }) => !news.has(messageHash)).length > limit
  }

  /**
   * Downloads a range whose comparison has failed. The next readings do so at once, since the cause may last. They also do if a node
   * limits the rate of requests, since downloading takes fewer.
   */
  async *#conclude(isCompared: boolean, reading: Reading, hasBegun: boolean): Delivery {
    if (isCompared && !this.#init.requests.isLimited) {
      this.#penalty = Math.ceil(this.#penalty / 2)
    } else {
      this.#downloads = this.#penalty
      this.#penalty = Math.min(4 * this.#penalty, MAX_DOWNLOADS)
    }
    if (!isCompared) {
      yield* this.#downloadAll(reading, hasBegun)
    }
  }

  /**
   * Gets the missing messages of a list: from the filter, and then in one way after the other.
   * Returns false if any is lacking. Those that might overtake it are then left to a download.
   */
  async *#fetch(list: MessagePage, ways: readonly Way[]): Delivery<boolean> {
    const { requests, window, news } = this.#init
    const missing = new MissingMessages(window, this.#findMissing(list), requests.areListsSorted)
    const pushed = missing.awaited.flatMap((hash) => news.find(hash) ?? [])
    yield* this.take(missing.add(pushed.filter((message) => this.#fits(message))))
    for (const way of ways) {
      if (missing.awaited.length > 0) {
        yield* way(missing)
      }
    }
    return missing.awaited.length === 0
  }

  #findMissing({ messages }: MessagePage): StoredMessage[] {
    return messages.filter(({ messageHash }) => !this.#init.window.has(toHex(messageHash)))
  }

  async *#lookUp(missing: MissingMessages, { peerId }: MessagePage): Delivery {
    for await (const message of this.#init.requests.lookUp(missing.awaited, peerId)) {
      if (this.#fits(message)) {
        yield* this.take(missing.add([message]))
      }
    }
  }

  /** Only the node's list says that a message which was pushed or looked up is one that we have asked for. */
  #fits(message: StoredMessage): boolean {
    const { requests, window } = this.#init
    return (message.timestamp ?? 0n) >= window.floor && requests.hasTopicsOf(message)
  }

  async *#downloadAll(reading: Reading, hasBegun: boolean): Delivery {
    for await (const page of this.#init.requests.download(reading, hasBegun)) {
      yield* this.#takePage(page, reading)
    }
  }

  async *#takePage(page: MessagePage, { between }: Reading): Delivery {
    const { window } = this.#init
    const { newest } = window
    yield* this.take(page.messages)
    if (page.completeness === 'more' && window.newest === newest && between) {
      yield* between()
    }
  }

  /** Delivers the messages that are new to the reader. */
  *take(messages: readonly StoredMessage[]): Generator<StoredMessage> {
    const { window, isWanted, signal } = this.#init
    for (const message of messages) {
      signal.throwIfAborted()
      if (window.add(message) && isWanted(message)) {
        yield message
      }
    }
  }
}
