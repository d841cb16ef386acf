import { monotonicNowWithSleep } from '../../base/lib/async/clock.ts'
import { fromHex, toHex } from '../../base/lib/bytes.ts'
import { partitionPoint } from '../../base/lib/partition-point.ts'
import { later } from '../../base/lib/ranges.ts'
import { fromMilliseconds } from '../../base/lib/time.ts'
import { compareAnchors, readAnchor, toAnchor } from '../../base/message/anchor.ts'
import type { DecodedMessage, Skipped } from '../../base/message/decoded-message.ts'
import { byHistoryOrder } from '../../base/message/history-order.ts'
import type { SortKey } from '../../base/message/order.ts'
import { type Entry, Ledger } from '../follow/ledger.ts'
import { placeAtTime } from '../model/place.ts'
import type { DecodedPage } from '../paging/decoded-page.ts'
import { MAX_TIME } from '../walk/request.ts'

/** How far before the newest message a late one can belong: two senders' clocks are each 20 s off, and a poll is due in 10 s. */
const LATE_MS = 50_000

/** Where a page of a feed lies. The newest page has none of these. */
export type PagePlace = Readonly<Partial<Record<'before' | 'after' | 'around', string | undefined>>>

/** A page of a feed. */
export interface ListPage<T> extends DecodedPage<T> {
  readonly place: PagePlace
  /** Its messages and its junk. Unknown for an initial page. */
  readonly entries?: readonly Entry[]
  /** The nodes that it was read without. Undefined stands for any. */
  readonly lacks: readonly (string | undefined)[]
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
  readonly ledger = new Ledger(-MAX_TIME, false)
  /** Why the first message that did not decode was skipped. */
  decodeError: Error | undefined
  /** Set if `follow` has to start again, because an older page can still get late messages. */
  needsRestart = false
  /** The anchor from which `follow` has last started. */
  #from: string | undefined
  readonly #createdAtMs = monotonicNowWithSleep()
  /** The listed copy of each message, by {@link toSharedId}. */
  #listed: Map<string, DecodedMessage<T>>
  /** The other copies. One of them is listed if that one is removed. */
  readonly #unlisted: DecodedMessage<T>[] = []

  /** @param around - the copy at this anchor is listed rather than an older one */
  constructor(page: ListPage<T>, around: string | undefined) {
    this.#listed = byId(
      page.messages.filter((one) => around && !compareAnchors(one.anchor, around))
    )
    this.newer = page.newer || undefined
    this.addOlder(page)
  }

  /** Adds the page before `start`. */
  addOlder(page: ListPage<T>): void {
    const [oldest] = this.messages
    const older = page.messages.filter((one) => !oldest || byHistoryOrder(one, oldest) < 0)
    this.messages = Object.freeze([...older.filter(this.#admit), ...this.messages])
    this.needsRestart ||= this.#from === this.start && this.#findFrom() === this.start
    this.start = page.start
    this.hasOlder = Boolean(page.older)
    this.#record(page)
  }

  /** Adds the page after `newer`. */
  addNewer(page: ListPage<T>): void {
    this.add(page.messages)
    this.newer = page.newer
    this.#record(page)
  }

  /** Sorts in the messages that belong to the list, and that it lacks. `follow` and a page can bring the same ones. */
  add(found: readonly DecodedMessage<T>[]): void {
    const { messages, start } = this
    const sorted = found
      .filter(({ anchor }) => compareAnchors(anchor, start) >= 0)
      .sort(byHistoryOrder)
      .filter(this.#admit)
    const [first] = sorted
    if (first !== undefined) {
      const isBefore = (at: number): boolean => byHistoryOrder(messages[at] ?? first, first) < 0
      const all = [...messages]
      const tail = all.splice(partitionPoint(0, all.length, isBefore)).concat(sorted)
      this.messages = Object.freeze(all.concat(tail.sort(byHistoryOrder)))
    }
  }

  /** Returns true for the first copy of a message, so that a later one never moves it. */
  readonly #admit = (copy: DecodedMessage<T>): boolean => {
    const id = toSharedId(copy)
    const isListed = (this.#listed.get(id) ?? copy) === copy
    if (isListed) {
      this.#listed.set(id, copy)
    } else {
      this.#unlisted.push(copy)
    }
    return isListed
  }

  /** Removes the messages with these hashes. */
  drop(keys: ReadonlySet<string>): void {
    const isKept = ({ anchor }: DecodedMessage): boolean =>
      !keys.has(toHex(readAnchor(anchor).messageHash))
    const kept = this.messages.filter(isKept)
    this.messages = kept.length < this.messages.length ? Object.freeze(kept) : this.messages
    this.#listed = byId(kept)
    this.add(this.#unlisted.splice(0).filter(isKept))
  }

  /** Makes the list start at an anchor, and leaves all that is older to `loadOlder`. */
  startAt(start: string): void {
    const [{ ledger }, time] = [this, timeOf(start)]
    const older = [...ledger.held].flatMap(([key, { timestamp }]) => (timestamp < time ? key : []))
    older.forEach((key) => ledger.held.delete(key))
    ledger.doubts = ledger.doubts.filter(({ to }) => to > time + 1n)
    this.start = start
    this.drop(new Set(older))
    this.hasOlder = true
  }

  noteSkipped({ error }: Skipped): void {
    this.decodeError ??= error && Object.assign(new Error(error.message), { code: error.code })
  }

  /** Returns the option `after` for a new call of `follow`. */
  beginFollowing(): { start: string; messages: readonly SortKey[] } {
    this.needsRestart = false
    this.#from = this.#findFrom()
    const from = timeOf(this.#from)
    const messages = [...this.ledger.held].flatMap(([key, { timestamp }]) =>
      timestamp >= from ? { timestamp, messageHash: fromHex(key) } : []
    )
    return { start: this.#from, messages }
  }

  /** Returns the place of the last message that no late one can precede, or else the start. */
  #findFrom(): string {
    // Until the list is live, late messages can reach any page that was read in the meantime.
    const ageMs = this.hasCaughtUp ? 0 : Math.floor(monotonicNowWithSleep() - this.#createdAtMs)
    const bound = this.ledger.findNewest(1) - fromMilliseconds(LATE_MS + ageMs)
    const times = Array.from(this.ledger.held.values(), ({ timestamp }) => timestamp)
    // A missing node may have a long history before the list, which `follow` must not download.
    const least = this.ledger.doubts.length > 0 ? this.ledger.oldest : undefined
    const time = times.filter((one) => one < bound).reduce(later, least ?? -MAX_TIME)
    return time > timeOf(this.start) ? toAnchor(placeAtTime(time)) : this.start
  }

  /** Notes in the ledger what a page has, and which nodes it lacks. */
  #record(page: ListPage<T>): void {
    const { ledger } = this
    const { place, entries = page.messages.map(toEntry), lacks } = page
    for (const entry of entries) {
      ledger.add(entry, entry.timestamp ?? 0n, entry.timestamp ? -Infinity : Infinity)
    }
    const end = place.before ?? page.newer
    const range = { from: timeOf(place.after ?? page.start), to: end ? timeOf(end) + 1n : MAX_TIME }
    // A page that was read ahead doesn't tell which nodes have refused it.
    const refusing = ledger.doubts.flatMap((one) =>
      one.page && !one.isMissing ? [one.peerId] : []
    )
    for (const peerId of new Set([...lacks, ...refusing])) {
      const isMissing = page.missingPeerIds?.some((id) => id === (peerId ?? id)) === true
      ledger.doubts = [...ledger.doubts, { ...range, peerId, isMissing, page: place }]
      ledger.isPartial ||= isMissing
      ledger.onDoubt?.()
    }
    this.noteSkipped(page)
  }
}

export function timeOf(anchor: string): bigint {
  return readAnchor(anchor).timestamp ?? 0n
}

/** Returns the id that all copies of a message have. */
function toSharedId({ id, replayId = id }: DecodedMessage): string {
  return replayId
}

function byId<T>(messages: readonly DecodedMessage<T>[]): Map<string, DecodedMessage<T>> {
  return new Map(messages.map((one) => [toSharedId(one), one]))
}

function toEntry({ anchor, pubsubTopic, meta }: DecodedMessage): Entry {
  return { ...readAnchor(anchor), pubsubTopic, meta: meta === undefined ? meta : fromHex(meta) }
}
