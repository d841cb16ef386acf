import { backoffMs } from '../../lib/async/backoff.ts'
import { monotonicNow } from '../../lib/async/clock.ts'
import { delay } from '../../lib/async/deadline.ts'

/** The pauses after "too many requests". They grow slowly, so that they end soon after the node takes requests again. */
const PAUSES = { minBackoffMs: 1_000, maxBackoffMs: 30_000, growth: 1.2 }

/** The rate is taken from the answers in this time before a refusal. logos-delivery gives each client its share every ten seconds. */
const MEMORY_MS = 10_000

/** A node that refuses for this long is overloaded, since that outlasts a refill. One pause is cut short to ask it just then. */
const OVERLOAD_MS = 11_500

/** Answers from before a break of this length show how much the app has asked, not how much the node allows. */
const IDLE_MS = 1_000

/** Requests come faster than that rate: a few refusals cost less than a share that goes unused. */
const GAP_SHARE = 0.6

/** The longest gap between requests that a node answers, in milliseconds. Lower limits are met with pauses. */
const MAX_GAP_MS = 2_000

/** The gap halves in this time, because the limit may be higher than it seemed. */
const HALF_LIFE_MS = 10_000

/**
 * Learns a node's rate limit from its answers, since a refusal does not say when to come back. After one, single requests probe with
 * growing pauses. When the node answers again, requests are spaced by the rate that it has kept.
 */
export class RateLimit {
  /** True from {@link OVERLOAD_MS} of refusals until the node takes a request again. */
  isOverloaded = false
  /** When the latest requests were answered, oldest first. */
  readonly #answers: number[] = []
  /** Pauses in a row; 0 unless the node refuses requests. */
  #pauses = 0
  /** When the current spell of refusals began. */
  #refusingSinceMs: number | undefined
  #isProbing = false
  #gapMs = 0
  #minGapMs = 0
  #acceptedAtMs = 0
  #waitMs = 0
  #waitingSinceMs = 0
  #sleeping: AbortController | undefined

  /** How long the next request has to wait, in milliseconds. */
  get waitMs(): number {
    const waitedMs = monotonicNow() - this.#waitingSinceMs
    return Math.max(0, this.#waitMs - waitedMs)
  }

  /** True from a refusal until the node takes a request again. */
  get isPausing(): boolean {
    return this.#pauses > 0
  }

  /** True if the node has also refused the requests after two pauses. */
  get keepsRefusing(): boolean {
    return this.#pauses > 2
  }

  /** True while requests are spaced. */
  get isActive(): boolean {
    return this.#pauses > 0 || this.#currentGapMs > 0
  }

  /** Calls back when the next request may start, unless a call is pending. Anything that changes that time cancels it. */
  callWhenDue(callback: () => void): void {
    if (this.#sleeping === undefined) {
      this.#sleeping = new AbortController()
      const { signal } = this.#sleeping
      const wake = (): void => {
        if (!signal.aborted) {
          this.#wait(0)
          callback()
        }
      }
      delay(this.waitMs, signal).then(wake, () => {})
    }
  }

  cancelCall(): void {
    this.#sleeping?.abort(null)
    this.#sleeping = undefined
  }

  /** Records that a request starts. */
  start(minGapMs = 0): void {
    const busyUntilMs = Math.max(this.#answers.at(-1) ?? 0, this.#waitingSinceMs + this.#waitMs)
    if (monotonicNow() - busyUntilMs > IDLE_MS) {
      this.#answers.length = 0
      this.#refusingSinceMs = undefined // The node may have taken others' requests meanwhile.
    }
    this.#isProbing = this.#pauses > 0
    if (this.#isProbing) {
      this.#wait(backoffMs(PAUSES, this.#pauses - 1))
    } else if (this.#gapMs > 0) {
      this.#wait(Math.max(minGapMs, this.#currentGapMs))
    }
    this.#minGapMs = minGapMs
  }

  /** Counts a request that was answered. */
  count(): void {
    const answers = this.#answers
    const nowMs = monotonicNow()
    answers.push(nowMs)
    while (this.#pauses === 0 && (answers[0] ?? nowMs) < nowMs - MEMORY_MS) {
      answers.shift()
    }
  }

  /**
   * Ends the pauses after a good answer, unless that may belong to a request from before them.
   *
   * @param isLatest - true if no other request is running
   */
  accept(isLatest: boolean): void {
    if (this.#pauses > 0 && (this.#isProbing || isLatest)) {
      const nowMs = monotonicNow()
      const [first = nowMs] = this.#answers
      const gapMs = (GAP_SHARE * (nowMs - first)) / (this.#answers.length - 1)
      this.#gapMs = gapMs > 0 ? Math.min(MAX_GAP_MS, gapMs) : 1
      this.#acceptedAtMs = nowMs
      this.#pauses = 0
      this.#refusingSinceMs = undefined
      this.isOverloaded = false
      this.#wait(this.#minGapMs)
    }
  }

  /** Starts a pause. Refusals of requests that were sent before it count as one. */
  refuse(): void {
    if (this.#pauses === 0 || this.#isProbing || this.waitMs === 0) {
      this.#isProbing = false
      this.#refusingSinceMs ??= monotonicNow()
      const leftMs = this.#refusingSinceMs + OVERLOAD_MS - monotonicNow()
      this.isOverloaded ||= leftMs <= 0
      const pauseMs = backoffMs(PAUSES, this.#pauses++)
      this.#wait(Math.max(this.#minGapMs, this.isOverloaded ? pauseMs : Math.min(pauseMs, leftMs)))
    }
  }

  get #currentGapMs(): number {
    const ageMs = monotonicNow() - this.#acceptedAtMs
    return Math.floor(this.#gapMs * 2 ** (-ageMs / HALF_LIFE_MS))
  }

  #wait(ms: number): void {
    this.#waitMs = ms
    this.#waitingSinceMs = monotonicNow()
    this.cancelCall()
  }
}
