// When `follow` asks for what. Its window reaches from one overlap before the newest message into the future.
//
// - `whole`: after each interval, it reads the whole window. Only then does the window move on, so no late message is passed over.
// - `recent`: if our clock is behind, the window grows long. Its settled part, which a right clock would have left already, then gets a
//   rest in proportion to its size, and the regular query starts after it. A failure or a change of the subscription ends the rest.
// - `news`: between the regular queries, it asks for what a filter has pushed or our light node has published, at most twice a second.

import { monotonicNow, monotonicNowWithSleep } from '../../base/lib/async/clock.ts'
import { Deadline, delay } from '../../base/lib/async/deadline.ts'
import { onConnect } from '../../base/peers/on-connect.ts'
import type { ServicePeers } from '../../base/peers/service-peers.ts'
import { STORE_DEFAULTS } from '../defaults.ts'
import type { FollowNews, NewsListener } from './follow-news.ts'
import type { Settled } from './follow-window.ts'

/** The default pause between two regular queries while a node pushes all topics. */
const LIVE_INTERVAL_MS = 10_000
/** The same in a quiet room, where it pays for the comparisons. */
const QUIET_INTERVAL_MS = 15_000
/** The filter starts a query at most this often, so that the messages of a busy topic share their requests. */
const MIN_GAP_MS = 500
/** While our own pushes keep coming, the gap doubles up to the polling interval. It is short again after this much time to spare. */
const QUIET_MS = 1_000
/** After "too many requests", the filter starts queries only as often as polling would, for this long. */
const BUSY_MS = 60_000
/** Each settled message lengthens the rest by this much, so that their hashes take half a megabyte an hour. */
const REST_MS = 250

export type QueryKind = 'whole' | 'recent' | 'news'

export interface ScheduleInit {
  /** Only if the app has chosen one. */
  readonly intervalMs?: number | undefined
  readonly servicePeers: ServicePeers
}

/** How long the settled part of a window need not be read. A small part gets no rest, whatever the interval. */
export function toRestMs({ count }: Settled): number {
  return count * REST_MS - STORE_DEFAULTS.intervalMs
}

/** Waits for the next query of `follow`. */
export class FollowSchedule implements NewsListener {
  readonly #init: ScheduleInit
  readonly #news: FollowNews
  readonly #ended: Deadline
  /** When each kind of query is next due. Undefined while it runs. For `news`, it is the earliest time. */
  readonly #dueAtMs: { whole?: number | undefined; recent?: number | undefined; news: number } = {
    news: -Infinity
  }
  #busyUntilMs = -Infinity
  #gapMs = MIN_GAP_MS
  #pause: Deadline | undefined
  #hasChanged = false

  /** @param ended - ends the pauses */
  constructor(init: ScheduleInit, news: FollowNews, ended: Deadline) {
    this.#init = init
    this.#news = news
    this.#ended = ended
  }

  /** True if the store has lately had too many requests. */
  get isBusy(): boolean {
    return monotonicNow() < this.#busyUntilMs
  }

  onPush(): void {
    this.#pause?.abort(null)
  }

  /** Has the whole window read soon. */
  onChange(): void {
    this.#hasChanged = true
    this.#pause?.abort(null)
  }

  /** Notes that the store has too many requests. */
  noteBusy(): void {
    this.#busyUntilMs = monotonicNow() + BUSY_MS
    this.#dueAtMs.news = Math.max(this.#dueAtMs.news, monotonicNow() + STORE_DEFAULTS.intervalMs)
  }

  /** Returns true if a query for news may begin now, in the middle of another one. */
  takeNews(): boolean {
    const isDue = monotonicNow() >= this.#dueAtMs.news && this.#news.hasAny()
    if (isDue) {
      this.#keepGap()
    }
    return isDue
  }

  /**
   * Waits after a query has succeeded.
   *
   * @param restMs - counts if that query has read the whole window
   */
  async afterSuccess(restMs: number, isQuiet: boolean): Promise<QueryKind> {
    const due = this.#dueAtMs
    const liveMs = isQuiet ? QUIET_INTERVAL_MS : LIVE_INTERVAL_MS
    const { intervalMs = this.#news.isLive ? liveMs : STORE_DEFAULTS.intervalMs } = this.#init
    due.whole ??= monotonicNowWithSleep() + restMs
    due.recent ??= monotonicNow() + intervalMs
    const isEarly = await this.#wait(due.recent, () => this.#news.hasAny())
    if (this.#hasChanged || (!isEarly && monotonicNowWithSleep() >= due.whole)) {
      return this.beginWhole()
    }
    if (isEarly) {
      return 'news'
    }
    due.recent = undefined
    return 'recent'
  }

  /**
   * Waits after a query has failed. A node that connects or a new subscription ends that. Pushes do not, since the store may be busy.
   *
   * @returns true if it has ended early
   */
  async afterFailure(pauseMs: number): Promise<boolean> {
    const stop = onConnect(this.#init.servicePeers, () => this.onChange())
    const isEarly = await this.#wait(monotonicNow() + pauseMs, () => false)
    stop()
    this.#hasChanged = false
    this.#dueAtMs.whole = -Infinity
    return isEarly
  }

  /** Notes that the whole window is being read. */
  beginWhole(): QueryKind {
    this.#hasChanged = false
    this.#dueAtMs.whole = this.#dueAtMs.recent = undefined
    return 'whole'
  }

  #keepGap(): void {
    const keepsPushing = this.#news.areAllOwn && monotonicNow() < this.#dueAtMs.news + QUIET_MS
    this.#gapMs = keepsPushing ? Math.min(2 * this.#gapMs, STORE_DEFAULTS.intervalMs) : MIN_GAP_MS
    this.#dueAtMs.news = monotonicNow() + (this.isBusy ? STORE_DEFAULTS.intervalMs : this.#gapMs)
  }

  /** Returns true if news or a change has ended the pause early. */
  async #wait(endMs: number, hasNews: () => boolean): Promise<boolean> {
    const earliestMs = this.#dueAtMs.news
    let isEarly: boolean
    do {
      isEarly = (this.#hasChanged || hasNews()) && Math.max(earliestMs, monotonicNow()) < endMs
      this.#pause = new Deadline([this.#ended])
      const leftMs = Math.max(0, (isEarly ? earliestMs : endMs) - monotonicNow())
      // A flood of pushes must not keep restarting a pause that cannot get shorter.
      await delay(leftMs, isEarly || leftMs === 0 ? this.#ended : this.#pause).catch(() => {})
      this.#pause.close()
    } while (this.#pause.aborted && !isEarly && !this.#ended.aborted && monotonicNow() < endMs)
    if (isEarly) {
      this.#keepGap()
    }
    return isEarly
  }
}
