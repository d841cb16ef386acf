import { monotonicNowWithSleep } from '../../base/lib/async/clock.ts'
import { fromMilliseconds, MAX_ARRIVAL } from '../../base/lib/time.ts'
import type { StoredMessage } from '../../base/message/message.ts'
import { compareMessages, type SortKey } from '../../base/message/order.ts'
import type { MissingNode } from '../../base/peers/read-policy.ts'
import type { Place } from '../model/place.ts'
import { MAX_TIME } from '../walk/request.ts'

/** A node may fill a hole in its history, so its answer serves for this long at most. In milliseconds. */
const KEEP_MS = 30_000

/** Consecutive messages, newest first. */
export interface Run {
  readonly messages: readonly StoredMessage[]
  /** When the first of them was requested, by {@link monotonicNowWithSleep}. */
  readonly askedAtMs: number
  /** The listed nodes that they were read without. */
  readonly missing: readonly MissingNode[]
}

/**
 * Holds the messages that were downloaded beyond the older end of a page, as the start of the page before it. They stay in memory until
 * the client's next `page` call, because a timer to free them would keep a Deno process alive.
 */
export class KeptMessages {
  #run: Run | undefined
  #place: Place | undefined
  #newest = -MAX_TIME
  /** No late message can arrive before this time. */
  #settledBefore = -MAX_TIME

  /**
   * Learns from an answer how much of history is settled. The device's clock and a sender's timestamp can each be far ahead, so both
   * have to agree.
   *
   * @param nowMs - the device's clock when the answer was requested
   */
  settle(messages: readonly SortKey[], nowMs: number): void {
    for (const { timestamp = 0n } of messages) {
      this.#newest = timestamp > this.#newest ? timestamp : this.#newest
    }
    const now = fromMilliseconds(nowMs)
    this.#settledBefore = (now < this.#newest ? now : this.#newest) - 2n * MAX_ARRIVAL
  }

  /** Keeps the messages that directly precede the oldest message of a page, if that part of history is settled. */
  keep({ timestamp = 0n, messageHash }: SortKey, run: Run): void {
    // The hash is copied, since the app may change its message.
    this.#place = { timestamp, messageHash: messageHash.slice() }
    this.#run = timestamp < this.#settledBefore ? run : undefined
  }

  /** Forgets the messages, so that a repeated page asks a node. Returns them if they precede this place, and are still fresh. */
  take(place: SortKey | undefined): Run | undefined {
    const run = this.#run
    this.#run = undefined
    const isNext = place && this.#place && compareMessages(place, this.#place) === 0
    return isNext && run && monotonicNowWithSleep() < run.askedAtMs + KEEP_MS ? run : undefined
  }
}
