import { monotonicNow, monotonicNowWithSleep } from '../../base/lib/async/clock.ts'
import { partitionPoint } from '../../base/lib/partition-point.ts'
import { fromMilliseconds } from '../../base/lib/time.ts'
import { compareAnchors, readAnchor, toAnchor } from '../../base/message/anchor.ts'
import type { DecodedMessage, Skipped } from '../../base/message/decoded-message.ts'
import { byHistoryOrder } from '../../base/message/history-order.ts'
import { compareMessages, type SortKey } from '../../base/message/order.ts'
import type { FollowStart } from '../follow/follow.ts'
import type { DecodedPage } from '../paging/decoded-page.ts'

/** How far before the newest message a late one can belong: two senders' clocks are each 20 s off, and a poll is due in 10 s. */
const LATE_MS = 50_000

/** A message that `follow` has delivered. Junk has only its key. */
export interface Arrival<T> {
  readonly key: SortKey
  readonly message: DecodedMessage<T> | undefined
}

/** A page of a feed. */
export interface ListPage<T> extends DecodedPage<T> {
  /** Set if the page may lack messages, because it was read without a listed node, or `sources` has dropped one. */
  readonly unconfirmed?: Unconfirmed | undefined
}

/** How to ask for a page again, and whose answer is missing. */
export interface Unconfirmed {
  readonly before: string | undefined
  /** Unknown for an initial page. */
  readonly dropped?: readonly string[]
  /** True if the first listed node is not among them. */
  readonly isOnlyPartial?: boolean | undefined
}

/** The messages of a feed from one place on, without a hole, and the place where `follow` continues. */
export class FeedList<T> {
  messages: readonly DecodedMessage<T>[] = []
  /** The anchor before the oldest page. */
  start = ''
  hasOlder = false
  /** The anchor after the newest page, if history goes on there. `follow` does not move it. */
  newer: string | undefined
  /** True once `follow` has reached the end of history. */
  hasCaughtUp = false
  /** The newest page that may lack messages. */
  unconfirmed: Unconfirmed | undefined
  /** Why the first message that did not decode was skipped. */
  decodeError: Error | undefined
  /** Set if `follow` has to start again, because an older page can still get late messages. */
  needsRestart = false
  /** No more messages can arrive before this anchor. */
  #from = ''
  /** The messages from there on, oldest first, with the junk that `follow` has delivered. */
  #recent: SortKey[] = []
  readonly #createdAtMs = monotonicNow()
  readonly #askedAtMs: number

  /** @param askedAtMs - when the page was requested, by {@link monotonicNowWithSleep}. An initial page may be of any age */
  constructor(page: ListPage<T>, askedAtMs = -Infinity) {
    this.#askedAtMs = askedAtMs
    this.newer = page.newer || undefined
    this.#addPage(page)
    this.#addRecent(page)
  }

  /** Adds the page before `start`, which was requested at this monotonic time. */
  addOlder(page: ListPage<T>, askedAtMs: number): void {
    if (this.#from === this.start && askedAtMs < this.#createdAtMs + LATE_MS) {
      this.#addRecent(page)
      this.settle(page.messages.length)
      this.needsRestart = true
    }
    this.#addPage(page)
  }

  /** Adds the page after `newer`. */
  addNewer(page: ListPage<T>): void {
    this.#insert(page.messages)
    this.#recent = this.#recent.concat(page.messages.map(({ anchor }) => readAnchor(anchor)))
    this.unconfirmed = joinDoubts(page.unconfirmed, this.unconfirmed)
    this.newer = page.newer
    this.noteSkipped(page)
    // Late messages may have reached the earlier pages since they were read.
    const ageMs = monotonicNowWithSleep() - this.#askedAtMs
    if (ageMs < Infinity) {
      this.settle(undefined, LATE_MS + Math.ceil(ageMs))
    }
  }

  /** Sorts in what `follow` has delivered. */
  add(arrivals: readonly Arrival<T>[]): void {
    this.#recent = this.#recent.concat(arrivals.map(({ key }) => key)).sort(compareMessages)
    this.#insert(arrivals.flatMap(({ message }) => message ?? []).sort(byHistoryOrder))
  }

  /**
   * Takes the unconfirmed page once it is confirmed. Its messages fill the holes of the list, or an empty list. Older ones are left to
   * `loadOlder`. If the list goes back further than the page, the page before it is the next to be confirmed.
   */
  confirm(page: DecodedPage<T>): void {
    const [oldest] = this.messages
    const edge = this.hasOlder
      ? this.start
      : oldest
        ? toAnchor(readAnchor(oldest.anchor))
        : page.start
    const inside = page.messages.filter(({ anchor }) => compareAnchors(anchor, edge) >= 0)
    const hasOlder =
      inside.length < page.messages.length ||
      (page.older !== undefined && compareAnchors(page.older, edge) <= 0)
    this.#insert(inside)
    this.noteSkipped(page)
    this.unconfirmed = hasOlder || page.older === undefined ? undefined : { before: page.older }
    if (hasOlder) {
      this.start = edge
      this.hasOlder = true
      // Otherwise `follow` would download all the older messages when it moves to the first node.
      if (compareAnchors(this.#from, edge) < 0) {
        this.#from = edge
        this.needsRestart = true
      }
    }
  }

  noteSkipped({ error }: Skipped): void {
    this.decodeError ??= error && Object.assign(new Error(error.message), { code: error.code })
  }

  /**
   * Moves the place where `follow` continues, to the last message that no late one can precede.
   *
   * @param count - how many of the recent messages are known to have no hole between them
   * @param lateMs - how far before the newest message one may be missing
   */
  settle(count = this.#recent.length, lateMs = LATE_MS): void {
    const recent = this.#recent
    const bound = (recent.at(-1)?.timestamp ?? 0n) - fromMilliseconds(lateMs)
    const index = partitionPoint(0, count, (at) => (recent[at]?.timestamp ?? 0n) < bound) - 1
    if (recent[index] !== undefined) {
      this.#from = toAnchor(recent[index])
      this.#recent = recent.slice(index)
    }
  }

  /** Returns the option `after` for a new call of `follow`. */
  beginFollowing(): FollowStart {
    this.needsRestart = false
    return { start: this.#from, messages: this.#recent, compares: true }
  }

  /** Leaves out the messages that the list has. `follow` and a confirmed page can bring the same ones. */
  #insert(sorted: readonly DecodedMessage<T>[]): void {
    const { messages } = this
    const [first] = sorted
    if (first !== undefined) {
      const isBefore = (at: number): boolean => byHistoryOrder(messages[at] ?? first, first) < 0
      const all = [...messages]
      const tail = all.splice(partitionPoint(0, all.length, isBefore)).concat(sorted)
      const merged = all.concat(
        tail.sort(byHistoryOrder).filter(({ anchor }, at) => anchor !== tail[at - 1]?.anchor)
      )
      this.messages = merged.length > messages.length ? Object.freeze(merged) : messages
    }
  }

  #addPage(page: ListPage<T>): void {
    const [oldest] = this.messages
    const older = page.messages.filter((one) => !oldest || byHistoryOrder(one, oldest) < 0)
    this.messages = Object.freeze([...older, ...this.messages])
    this.unconfirmed = joinDoubts(this.unconfirmed, page.unconfirmed)
    this.start = page.start
    this.hasOlder = Boolean(page.older)
    this.noteSkipped(page)
  }

  #addRecent({ start, messages }: DecodedPage<T>): void {
    this.#from = start
    this.#recent = messages.map(({ anchor }) => readAnchor(anchor)).concat(this.#recent)
  }
}

/** Pages are confirmed from the newest one on, so that one stands for the older ones too. */
function joinDoubts(newer?: Unconfirmed, older?: Unconfirmed): Unconfirmed | undefined {
  if (newer === undefined || older === undefined) {
    return newer ?? older
  }
  return {
    before: newer.before,
    dropped: [...new Set([...(newer.dropped ?? []), ...(older.dropped ?? [])])],
    isOnlyPartial: newer.isOnlyPartial && older.isOnlyPartial
  }
}
