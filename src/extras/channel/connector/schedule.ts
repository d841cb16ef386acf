import { monotonicNow } from '../../../base/lib/async/clock.ts'
import type { Handover } from '../tabs/tab-messages.ts'
import { type Cause, isConfirmed, type Refusal, type Refusals } from './refusals.ts'

/** The limits of the pause before a `connect` that has thrown is called again. */
const RETRY = { minMs: 1_000, maxMs: 600_000 }
/** The pauses before a `connect` that has not helped is called again. */
const REPEATS_MS = [5_000, 20_000]
/** Apps may write or call `synced` in a loop. So each cause gets only this many attempts in vain within this time. */
const PACE = { count: 3, ms: 20_000 }
/** If this many attempts in a row help only for this time, two devices may be displacing each other. */
const CONTEST = { count: 10, ms: 150_000 }

/** What the calls of `connect` in one attempt have led to. */
export interface Outcome {
  /** Those that the attempt has used up. */
  readonly causes: ReadonlySet<Cause>
  readonly hasThrown: boolean
  readonly hasReturned: boolean
  readonly hasHelped: boolean
}

/** Decides when refusals lead to a call of `connect`. service-node/docs/behaviour.md lists the rules. */
export class Schedule {
  readonly #refusals: Refusals
  /** Set while `connect` throws in some tab. */
  #retry: { readonly sinceMs: number; readonly atMs: number } | undefined
  /** How many repeats there have been since the last new refusal, and when the next is due. */
  #repeat = { count: 0, atMs: Infinity }
  #renewals = { count: 0, atMs: -Infinity }
  readonly #inVainAtMs = new Map<Cause, number[]>()

  constructor(refusals: Refusals) {
    this.#refusals = refusals
  }

  /** When the next attempt may call `connect`. Infinity if none may. */
  get dueAtMs(): number {
    const isRetried = this.#refusals.reads.length > 0 && !this.isContested
    return Math.min(this.#allTabsAtMs, isRetried && this.#retry ? this.#retry.atMs : Infinity)
  }

  get isDue(): boolean {
    return this.dueAtMs <= monotonicNow()
  }

  /** Whether only those tabs are due whose `connect` has thrown. */
  get isRetry(): boolean {
    return this.isDue && this.#allTabsAtMs > monotonicNow()
  }

  /** If so, only a message that the user writes or a new room gets an attempt. */
  get isContested(): boolean {
    const { count, atMs } = this.#renewals
    return count >= CONTEST.count && this.#refusals.refusedAtMs - atMs <= CONTEST.ms
  }

  /** Notes that an attempt has helped. */
  noteRenewal(): void {
    const { count, atMs } = this.#renewals
    const nowMs = monotonicNow()
    this.#renewals = { count: nowMs - atMs > CONTEST.ms ? 1 : count + 1, atMs: nowMs }
  }

  endContest(): void {
    this.#renewals.count = 0
  }

  /** Notes that an attempt begins to call `connect`. Returns a function to call at its end. */
  begin(): (outcome: Outcome) => void {
    const refusals = this.#refusals
    const startMs = monotonicNow()
    const wasLockedOut = refusals.isLockedOut
    refusals.isLockedOut ||= !this.isRetry
    if (this.#repeat.atMs <= monotonicNow()) {
      this.#repeat.atMs = Infinity // This attempt is the repeat.
    }
    return (outcome) => this.#end(outcome, wasLockedOut, startMs)
  }

  save(): Pick<Handover, 'renewals' | 'repeats'> {
    return { renewals: this.#renewals.count, repeats: this.#repeat.count }
  }

  restore({ renewals = 0, repeats = Infinity }: Partial<Handover>): void {
    this.#renewals = { count: renewals, atMs: monotonicNow() }
    this.#repeat = { count: repeats, atMs: monotonicNow() + (REPEATS_MS[repeats - 1] ?? Infinity) }
    this.#retry = undefined
  }

  #end(
    { causes, hasThrown, hasReturned, hasHelped }: Outcome,
    wasLockedOut: boolean,
    startMs: number
  ): void {
    if (causes.has('new') && !wasLockedOut) {
      this.#repeat = { count: 0, atMs: Infinity }
      this.#retry = undefined
    }
    const nowMs = monotonicNow()
    const sinceMs = this.#retry?.sinceMs ?? startMs
    const pauseMs = Math.min(RETRY.maxMs, Math.max(RETRY.minMs, (nowMs - sinceMs) / 2))
    const jitter = 1 - Math.random() / 4
    this.#retry = hasThrown ? { sinceMs, atMs: nowMs + pauseMs * jitter } : undefined
    // While retries go on, they leave the repeats for the time when `connect` works again.
    const isDown = hasThrown && !hasReturned && this.#refusals.reads.length > 0
    if (!isDown && (this.#repeat.atMs === Infinity || causes.has('synced'))) {
      this.#repeat.atMs = nowMs + (REPEATS_MS[this.#repeat.count++] ?? Infinity)
    }
    for (const cause of hasHelped ? [] : causes) {
      const times = [...(this.#inVainAtMs.get(cause) ?? []), nowMs]
      this.#inVainAtMs.set(cause, times.slice(-PACE.count))
    }
  }

  get #allTabsAtMs(): number {
    const times = this.#refusals.standing
      .filter(
        ({ causes, hasWorked }) =>
          !this.isContested || causes.has('message') || (causes.has('new') && !hasWorked)
      )
      .map((refusal) => Math.min(this.#causedAtMs(refusal), this.#repeatedAtMs(refusal)))
    return Math.min(...times)
  }

  #causedAtMs({ causes }: Refusal): number {
    if (causes.has('awaited') || (causes.has('new') && causes.has('message'))) {
      return -Infinity
    }
    // Rooms notice the end of a session one after the other. The later ones share the attempts of the first.
    const nextAtMs = Math.min(this.#repeat.atMs, this.#retry?.atMs ?? Infinity)
    const isShared = this.#refusals.isLockedOut && nextAtMs <= monotonicNow() + PACE.ms
    // `synced` and the `retry` after it are one cause.
    const times = [...causes]
      .filter((cause) => cause !== 'message' || !causes.has('synced'))
      .map((cause) =>
        cause === 'new' && isShared
          ? nextAtMs
          : (this.#inVainAtMs.get(cause)?.at(-PACE.count) ?? -Infinity) + PACE.ms
      )
    return Math.min(...times)
  }

  #repeatedAtMs(refusal: Refusal): number {
    const isForbidden = isConfirmed(refusal) && !refusal.hasWorked && !this.#refusals.isLockedOut
    return isForbidden ? Infinity : this.#repeat.atMs
  }
}
