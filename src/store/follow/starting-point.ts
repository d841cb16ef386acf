import { wallNow } from '../../base/lib/async/clock.ts'
import { toHex } from '../../base/lib/bytes.ts'
import { earlier, later } from '../../base/lib/ranges.ts'
import { fromMilliseconds } from '../../base/lib/time.ts'
import type { StoredMessage } from '../../base/message/message.ts'
import { compareMessages, type SortKey } from '../../base/message/order.ts'
import type { Criteria } from '../model/criteria.ts'
import { type PageTarget, type Place, toPlace } from '../model/place.ts'
import { toMessageTime } from '../session/expiry.ts'
import { MAX_TIME } from '../walk/request.ts'
import type { FindLast, Holder } from './comparison.ts'
import type { Delivery } from './follow-reader.ts'
import type { FollowRequests } from './follow-requests.ts'
import type { FollowWindow } from './follow-window.ts'
import { Ledger, NEWEST } from './ledger.ts'

/**
 * The starting point for {@link StoreClient.follow}: a page returned by {@link StoreClient.page}, a
 * cursor, a message or a time.
 */
export type FollowStart =
  | PageTarget
  | {
      readonly start: string
      readonly beginning?: string | undefined
      readonly end?: string | undefined
      readonly messages: readonly PageTarget[]
      /** Set by a feed. @internal */
      readonly feed?: FeedHolder | undefined
    }

/** A feed, as `follow` sees it. */
export interface FeedHolder extends Holder {
  /** False if it only wants comparisons, because it is in the middle of history. */
  readonly isLive: boolean
  /** Called when a comparison with a node has ended. */
  onChange(): void
}

/** Where one call of `follow` starts, and what its reader has already. */
export class StartingPoint {
  readonly time: bigint
  readonly ledger: Ledger
  readonly feed: FeedHolder | undefined
  /** The messages that the first poll compares by hash, instead of downloading them again. That takes one more request. */
  readonly seen: readonly SortKey[] = []
  /** The time of the last message that the app had before. */
  readonly last: bigint | undefined
  readonly #criteria: Criteria
  readonly #place: Place | undefined
  /** The device's time of the call, if it has no other start. */
  readonly #calledAt: bigint | undefined
  /** The nodes that have named their newest message. */
  readonly #asked = new Set<string>()
  /** The time of the first message that has been delivered. */
  #first = MAX_TIME
  #hasBegun = false

  /** @throws an {@link InvalidArgumentError} */
  constructor(after: FollowStart | null | undefined, criteria: Criteria) {
    this.#criteria = criteria
    if (after === undefined || after === null) {
      this.#calledAt = criteria.timeStart === undefined ? fromMilliseconds(wallNow()) : undefined
      this.time = criteria.timeStart ?? 0n
      this.ledger = new Ledger(this.time)
      return
    }
    const page = after as Exclude<FollowStart, PageTarget>
    const isPage: boolean = Array.isArray(page.messages)
    const target = isPage ? (page.beginning ?? page.start) : (after as PageTarget)
    const place = toPlace(target, 1, 'after')
    const places = isPage ? page.messages.map((one) => toPlace(one, 0, 'after')) : []
    const end = isPage && page.end !== undefined ? toPlace(page.end, 1, 'after') : place
    this.time = later(place.timestamp, criteria.timeStart ?? 0n)
    this.last = toMessageTime([end, ...places].sort(compareMessages).at(-1) ?? end, criteria)
    this.feed = page.feed
    this.ledger = this.feed?.ledger ?? new Ledger(this.time)
    if (this.feed) {
      this.seen = places
    } else {
      this.#place = place
      places.forEach((one) => this.ledger.add(one, one.timestamp))
    }
  }

  /** A feed decides that itself, since it also wants late messages for its older pages. */
  readonly isWanted = (message: StoredMessage): boolean =>
    this.#place === undefined || compareMessages(message, this.#place) >= 0

  /** Moves the window to the time of the call, or to just after the newest message if that is earlier. Our clock may be ahead. */
  async ask(requests: FollowRequests, window: FollowWindow): Promise<void> {
    if (this.#calledAt !== undefined && !this.#hasBegun) {
      const onAnswer = (peerId: string): void => void this.#asked.add(peerId)
      const { messages, missing, completeness } = await requests.findLast(
        this.#criteria,
        MAX_TIME,
        onAnswer
      )
      const isDoubtful = completeness === 'unverifiable' && missing === undefined
      // An old node that has failed seems empty.
      const newest = messages[0] ? messages[0].timestamp || MAX_TIME : isDoubtful ? MAX_TIME : -1n
      this.#moveTo(earlier(this.#calledAt, newest + 1n), window)
      this.#hasBegun = true
    }
  }

  /** Leaves out the old messages of a node that a poll has turned to, but that was not asked at the start. */
  screen<T>(messages: Delivery<T>, requests: FollowRequests, window: FollowWindow): Delivery<T> {
    return this.#calledAt === undefined ? messages : this.#screen(messages, requests, window)
  }

  async *#screen<T>(
    messages: Delivery<T>,
    requests: FollowRequests,
    window: FollowWindow
  ): Delivery<T> {
    let result: T | undefined
    const all = async function* (): Delivery {
      result = yield* messages
    }
    for await (const message of all()) {
      const time = message.timestamp || MAX_TIME
      for (const peerId of time < (this.#calledAt ?? 0n) ? (requests.answers?.heard ?? []) : []) {
        const findLast: FindLast = async (before) =>
          (await requests.findLast(this.#criteria, before, peerId)).messages[0]?.timestamp
        await this.#meet(peerId, findLast, window).catch((error: unknown) => {
          window.forget(toHex(message.messageHash)) // The next poll has to fetch it again.
          throw error
        })
      }
      if (time >= this.ledger.floor) {
        this.#first = earlier(this.#first, time)
        yield message
      }
    }
    return result as T
  }

  /** Returns the reader of a plain call. */
  toHolder(window: FollowWindow): Holder {
    const { ledger } = this
    return {
      ledger,
      findNewest() {
        const from = ledger.findNewest(NEWEST)
        return from < window.start ? { from, to: MAX_TIME } : undefined
      },
      findStart: async (from, findLast, { peerId }) => {
        await this.#meet(peerId, findLast, window)
        return from
      }
    }
  }

  /** Moves the start past the messages that a further node has from before the call. */
  async #meet(peerId: string, findLast: FindLast, window: FollowWindow): Promise<void> {
    if (this.#calledAt !== undefined && !this.#asked.has(peerId)) {
      const last = await findLast(earlier(this.#calledAt, this.#first))
      this.#moveTo((last ?? -1n) + 1n, window)
      this.#asked.add(peerId)
    }
  }

  #moveTo(time: bigint, window: FollowWindow): void {
    this.ledger.floor = later(this.ledger.floor, time)
    window.moveTo(time)
  }
}
