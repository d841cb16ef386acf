import { backoffMs } from '../lib/backoff.ts'
import { toHex } from '../lib/bytes.ts'
import { monotonicNow } from '../lib/clock.ts'
import { Deadline, delay } from '../lib/deadline.ts'
import { earlier } from '../lib/ranges.ts'
import type { StoredMessage } from '../message/message.ts'
import { STORE_DEFAULTS } from './defaults.ts'
import type { FollowWindow } from './follow-window.ts'

/** The default pause between two queries of the whole window while a node pushes all topics. */
const LIVE_INTERVAL_MS = 10_000
/** The filter starts a query at most this often, so that the messages of a busy topic share their requests. */
const MIN_GAP_MS = 500
/** After "too many requests", the filter starts queries only as often as polling would, for this long. */
const BUSY_MS = 60_000
/** A short query may always start this far before the newest message, in nanoseconds. */
const NEAR = 500_000_000n
/** For a sender whose clock is behind, a query has to start further back. Each message that it downloads again delays the next such query by this much. */
const REPEAT_MS = 10
/** A store may get a message after it was pushed, or never. This many queries look for it. */
const MAX_TRIES = 6
const MAX_ANNOUNCED = 1_000
const RESUBSCRIBING = { minBackoffMs: 1_000, maxBackoffMs: 60_000 }

/** Tells {@link StoreClient.follow} of new messages. `FilterClient` implements this interface. */
export interface FollowFilter {
  /** See `FilterClient.subscribe`. */
  subscribe(
    criteria: {
      readonly contentTopics: readonly string[]
      readonly pubsubTopic?: string | undefined
    },
    onMessage: (message: StoredMessage) => void,
    options: { readonly signal: AbortSignal }
  ): Promise<{
    readonly state: { readonly missingTopics: readonly string[] }
    /** Calls the listener when `state` changes. */
    onStateChange(listener: () => void): unknown
    /** Ends the subscription. */
    close(): Promise<void>
  }>
}

export interface ScheduleInit {
  readonly filter?: FollowFilter | undefined
  readonly topics: Parameters<FollowFilter['subscribe']>[0]
  /** Only if the app has chosen one. */
  readonly intervalMs?: number | undefined
}

/**
 * Decides when `follow` asks the store, and from which time on. The whole window is read at intervals, and whenever the filter's
 * subscription changes. In between, pushed messages start short queries. They are never delivered themselves, because the store may not have kept them.
 */
export class FollowSchedule {
  /** True while nodes push all topics. */
  isLive = false
  readonly #init: ScheduleInit
  readonly #window: FollowWindow
  readonly #ended: Deadline
  /** Pushed messages that no query has found yet, by hash. */
  readonly #announced = new Map<string, { readonly timestamp: bigint; tries: number }>()
  #pause: Deadline | undefined
  /** The filter may have missed messages since the whole window was read. */
  #hasChanged = false
  /** When the whole window is read again. Undefined while it is being read. */
  #checkAtMs: number | undefined
  /** When the filter has last started a query. */
  #queriedAtMs = -Infinity
  #busyUntilMs = -Infinity
  /** When a short query may next start far back. */
  #farAtMs = -Infinity
  /** Whether the latest short query started far back. */
  #isFar = false
  #subscribeAtMs = -Infinity
  #refusals = 0

  /** @param ended - ends the pauses and the subscription */
  constructor(init: ScheduleInit, window: FollowWindow, ended: Deadline) {
    this.#init = init
    this.#window = window
    this.#ended = ended
  }

  /** True if a short query should start now. */
  get isNewsDue(): boolean {
    return monotonicNow() >= this.#earliestMs && this.#hasNews()
  }

  /** Notes that a short query begins, and returns the time at which it starts. */
  beginShort(): bigint {
    this.#queriedAtMs = monotonicNow()
    // Starting at the newest message keeps the order if the filter has missed one.
    let from = this.#window.newest ?? this.#window.start
    const near = from - NEAR
    for (const one of this.#announced.values()) {
      if (one.timestamp >= near || this.#queriedAtMs >= this.#farAtMs) {
        from = earlier(from, one.timestamp)
        one.tries++
      }
    }
    this.#isFar = from < near
    return from
  }

  /** Notes that a short query has downloaded a message again. */
  noteRepeat(): void {
    if (this.#isFar) {
      this.#farAtMs = Math.max(this.#farAtMs, this.#queriedAtMs) + REPEAT_MS
    }
  }

  /** Notes that the store has too many requests. */
  noteBusy(): void {
    this.#busyUntilMs = monotonicNow() + BUSY_MS
  }

  /** Waits after a query has succeeded. Returns true if the whole window is due, and false if a short query is enough. */
  async afterSuccess(): Promise<boolean> {
    this.#subscribe().catch(() => {
      this.#subscribeAtMs = monotonicNow() + backoffMs(RESUBSCRIBING, this.#refusals++)
    })
    const { intervalMs = this.isLive ? LIVE_INTERVAL_MS : STORE_DEFAULTS.intervalMs } = this.#init
    this.#checkAtMs ??= monotonicNow() + intervalMs
    return await this.#wait(this.#checkAtMs, () => this.#hasNews())
  }

  /** Waits after a query has failed. A new subscription ends that, since a node is back. Pushes do not, since the store may be busy. */
  async afterFailure(pauseMs: number): Promise<void> {
    await this.#wait(monotonicNow() + pauseMs, () => false)
  }

  get #earliestMs(): number {
    return (
      this.#queriedAtMs +
      (monotonicNow() < this.#busyUntilMs ? STORE_DEFAULTS.intervalMs : MIN_GAP_MS)
    )
  }

  /** Forgets the pushed messages that were found or given up, and says whether any are left. */
  #hasNews(): boolean {
    for (const [key, { timestamp, tries }] of this.#announced) {
      if (tries >= MAX_TRIES || !this.#window.lacks(key, timestamp)) {
        this.#announced.delete(key)
      }
    }
    return this.#announced.size > 0
  }

  /** Returns true if the whole window is due, and false if only news has ended the pause. */
  async #wait(endMs: number, hasNews: () => boolean): Promise<boolean> {
    const earliestMs = this.#earliestMs
    let isEarly: boolean
    do {
      isEarly = (this.#hasChanged || hasNews()) && Math.max(earliestMs, monotonicNow()) < endMs
      this.#pause = new Deadline([this.#ended])
      const leftMs = Math.max(0, (isEarly ? earliestMs : endMs) - monotonicNow())
      // A flood of pushes must not keep restarting a pause that cannot get shorter.
      await delay(leftMs, isEarly || leftMs === 0 ? this.#ended : this.#pause).catch(() => {})
      this.#pause.close()
    } while (this.#pause.aborted && !isEarly && !this.#ended.aborted && monotonicNow() < endMs)
    if (isEarly && !this.#hasChanged) {
      return false
    }
    if (isEarly) {
      this.#queriedAtMs = monotonicNow()
    }
    this.#hasChanged = false
    this.#checkAtMs = undefined
    return true
  }

  /** An open subscription mends itself, so only the first success is needed. */
  async #subscribe(): Promise<void> {
    const { filter, topics } = this.#init
    if (filter === undefined || monotonicNow() < this.#subscribeAtMs) {
      return
    }
    this.#subscribeAtMs = Infinity
    const { signal } = this.#ended
    const subscription = await filter.subscribe(topics, (one) => this.#announce(one), { signal })
    const update = (): void => {
      this.isLive = subscription.state.missingTopics.length === 0
      this.#hasChanged = true
      this.#pause?.abort(null)
    }
    subscription.onStateChange(update)
    update()
    await delay(Infinity, signal).finally(() => subscription.close())
  }

  #announce({ messageHash, timestamp = 0n, ephemeral }: StoredMessage): void {
    const key = toHex(messageHash)
    if (!ephemeral && this.#window.lacks(key, timestamp)) {
      if (this.#announced.set(key, { timestamp, tries: 0 }).size > MAX_ANNOUNCED) {
        this.#announced.delete(this.#announced.keys().next().value as string)
      }
      this.#pause?.abort(null)
    }
  }
}
