import { monotonicNowWithSleep, wallNow } from '../../base/lib/async/clock.ts'
import type { StoredMessage } from '../../base/message/message.ts'
import type { SortKey } from '../../base/message/order.ts'
import type { Criteria } from '../model/criteria.ts'
import type { Place } from '../model/place.ts'
import { IN_FLIGHT_BYTES } from '../session/page-size.ts'
import { KeptMessages, type Run } from './kept-messages.ts'
import { countSpare, MAX_SPARE_MESSAGES, ONE_REQUEST_SIZE } from './spare-messages.ts'

/** A reader who keeps going back gets as many further pages as fit into both limits. */
const AHEAD_BYTES = 20_000
const AHEAD_PAGES = 3

/** If reading ahead would delay a page by more than this, the connection is too slow for it. In milliseconds. */
const MAX_AHEAD_MS = 1_000

/** After a message of this size, such as a picture among texts, one answer no longer predicts the size of the next. */
const LARGE_MESSAGE_BYTES = 4_096

/** A server's client reads ever new topics, so it forgets where it has stopped reading ahead once they are this many. */
const MAX_STOPPED = 1_000

/** Ends a request that has read ahead into large messages. It is not a library error, so it doesn't count against the node. */
export class TooFarAhead extends Error {}

/** The messages that a page needs on one side of a place. */
interface Wanted {
  /** Where the request starts: after the kept messages, if there are any. Undefined for the newest page. */
  readonly from: Place | undefined
  readonly forward: boolean
  /** Includes the kept messages. */
  readonly count: number
  readonly readsAhead: boolean
}

/** What was read for a page. */
interface Outcome extends Pick<Run, 'missing'> {
  /** Oldest first. */
  readonly messages: readonly StoredMessage[]
  /** The messages after the far end of the page, nearest first. */
  readonly beyond: readonly StoredMessage[]
  /** Whether all answers had a strict order. */
  readonly isStrict: boolean
  readonly hasRejected: boolean
  /** Set if the call keeps messages, and `beyond` is older than the page and lacks nothing but the missing nodes' messages. */
  readonly mayKeep: boolean
}

/** What each page passes on to the next one with the same criteria, so that it needs a smaller request, or none. */
export class Scroll {
  readonly #criteria: Criteria
  readonly #topics: string
  readonly #stopped: Set<string>
  readonly #kept = new KeptMessages()
  /** The timestamps in and next to the last page, if they predict where the next answer starts. */
  #times: readonly bigint[] = []
  /** What the last answer has cost for each message. */
  #cost = { bytes: Infinity, ms: Infinity }
  #hasRejected = false
  /** How many pages in a row have started with kept messages. */
  #pagesInARow = 0
  /** The page that is being read. `askedAtMs` is earlier than `startMs` if it has kept messages. */
  #page = { nowMs: 0, startMs: 0, askedAtMs: 0, keptCount: 0, bytes: 0, readsAhead: false }

  /** @param stopped - the topics that the client no longer reads ahead in. Its scrolls share them */
  constructor(criteria: Criteria, stopped: Set<string>) {
    this.#criteria = criteria
    this.#topics = toTopicsKey(criteria)
    this.#stopped = stopped
  }

  isOf(criteria: Criteria): boolean {
    const { timeStart, timeEnd } = this.#criteria
    const isSameRange = criteria.timeStart === timeStart && criteria.timeEnd === timeEnd
    return isSameRange && toTopicsKey(criteria) === this.#topics
  }

  /** Returns the kept messages that directly precede a place. */
  beginPage(before: Place | undefined): Run | undefined {
    const startMs = monotonicNowWithSleep()
    const run = this.#kept.take(before)
    const { messages = [], askedAtMs = startMs } = run ?? {}
    const keptCount = messages.length
    this.#page = { nowMs: wallNow(), startMs, askedAtMs, keptCount, bytes: 0, readsAhead: false }
    this.#pagesInARow = keptCount > 0 ? this.#pagesInARow + 1 : 0
    return run
  }

  /** Returns how many messages to ask a node for. */
  chooseLimit({ from, forward, count, readsAhead }: Wanted): number {
    const missing = count - this.#page.keptCount
    const ahead = readsAhead ? this.#countAhead(count, missing) : 0
    const spare = countSpare(from, forward, this.#times)
    this.#page.readsAhead = ahead > 0
    // A long run of equal timestamps is read again in requests of this size, so it must not shrink.
    return Math.max(missing + ahead, spare < MAX_SPARE_MESSAGES ? 0 : count) + spare
  }

  /** Counts whole pages, since a part of one would save no request. It starts with one, because many readers stop early. */
  #countAhead(size: number, missing: number): number {
    const { bytes, ms } = this.#cost
    const room = Math.min(AHEAD_BYTES / bytes, ONE_REQUEST_SIZE - missing)
    const pages = Math.min(Math.floor(room / size), AHEAD_PAGES)
    const isWorthIt =
      pages > 0 && pages * size * ms < MAX_AHEAD_MS && !this.#stopped.has(this.#topics)
    return isWorthIt ? Math.min(pages, this.#pagesInARow) * size : 0
  }

  /** Takes the size from the answers, since a query for several shards downloads more messages than it delivers. */
  readonly countBytes = (bytes: number): void => {
    this.#page.bytes += bytes
  }

  /** Abandons an oversized answer. With a smaller one that would save nothing, since the node has already sent it. */
  readonly checkPending = (bytes: number): void => {
    if (this.#page.readsAhead && bytes > IN_FLIGHT_BYTES) {
      this.#stopReadingAhead()
      throw new TooFarAhead()
    }
  }

  endPage({ messages, beyond, isStrict, hasRejected, missing, mayKeep }: Outcome): void {
    const { nowMs, startMs, keptCount, bytes } = this.#page
    const all = [...messages, ...beyond]
    const received = all.length - keptCount
    if (received > 0) {
      this.#cost = { bytes: bytes / received, ms: (monotonicNowWithSleep() - startMs) / received }
      this.#kept.settle(all, nowMs)
    }
    if (all.some(({ payload }) => payload.length >= LARGE_MESSAGE_BYTES)) {
      this.#stopReadingAhead()
    }
    this.#hasRejected ||= hasRejected
    const isRegular = isStrict && !this.#hasRejected
    // Some nodes also send the messages at `timeEnd`, which use up the spare ones.
    const isPredictable = isRegular && this.#criteria.timeEnd === undefined
    this.#times = isPredictable ? all.map(({ timestamp = 0n }) => timestamp) : []
    if (isRegular && mayKeep && messages[0] && beyond.length > 0) {
      const askedAtMs = received > 0 ? startMs : this.#page.askedAtMs
      this.#kept.keep(messages[0], { messages: beyond, askedAtMs, missing })
    }
  }

  /** The app may have given up on an answer that has run into large messages. Reading ahead would meet them again. */
  abortPage(): void {
    if (this.#page.readsAhead) {
      this.#stopReadingAhead()
    }
  }

  #stopReadingAhead(): void {
    if (this.#stopped.size >= MAX_STOPPED) {
      this.#stopped.clear()
    }
    this.#stopped.add(this.#topics)
  }

  /**
   * Also keeps the older messages of the last page, which a codec has not needed.
   *
   * @param unread - oldest first. They directly precede `oldest`
   */
  putBack(oldest: SortKey, unread: readonly StoredMessage[]): void {
    const run = unread[0] && this.#kept.take(unread[0])
    if (run) {
      const messages = [...unread.toReversed(), ...run.messages]
      this.#kept.keep(oldest, { ...run, messages, askedAtMs: this.#page.askedAtMs })
    }
  }
}

function toTopicsKey({ contentTopics, pubsubTopic }: Criteria): string {
  return JSON.stringify([contentTopics, pubsubTopic])
}
