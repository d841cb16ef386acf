import { delay, withSignals } from './deadline.ts'

/** How the pause between attempts grows. */
export interface Backoff {
  /** The first pause, in milliseconds. */
  readonly minBackoffMs: number
  /** The longest pause, in milliseconds. */
  readonly maxBackoffMs: number
  /** Jitter: a number from 0 (half the pause) to 1 (all of it). @default none */
  readonly random?: () => number
  /** The factor from one pause to the next. @default 2 */
  readonly growth?: number
}

/** The pause after a number of failures in a row, in milliseconds. It grows with each failure. */
export function backoffMs(
  { minBackoffMs, maxBackoffMs, random, growth = 2 }: Backoff,
  failures: number
): number {
  return Math.min(maxBackoffMs, minBackoffMs * growth ** failures) * (0.5 + (random?.() ?? 1) / 2)
}

/** A {@link Backoff} and a way to wait. */
export interface PauseSettings extends Backoff {
  /** Resolves after a number of milliseconds; rejects when the signal is aborted. */
  readonly sleep: (ms: number, signal: AbortSignal) => Promise<void>
}

/** Pauses between attempts. {@link Pauses.wake} cuts them short. */
export class Pauses {
  readonly #settings: PauseSettings
  #waking = new AbortController()

  /** By default, pauses grow from a second to a minute, with jitter. */
  constructor(settings?: Partial<PauseSettings>) {
    const backoff = { minBackoffMs: 1_000, maxBackoffMs: 60_000, random: Math.random }
    this.#settings = { ...backoff, sleep: delay, ...settings }
  }

  /** See {@link backoffMs}. */
  backoffMs(failures: number): number {
    return backoffMs(this.#settings, failures)
  }

  /** Aborted by the next {@link Pauses.wake}. Read it before an attempt, so that a call during the attempt shortens the pause after it. */
  get waking(): AbortSignal {
    return this.#waking.signal
  }

  /**
   * Waits until the time is over or `waking` is aborted.
   *
   * @returns true if `waking` was aborted
   * @throws the signal's own reason
   */
  async wait(ms: number, waking: AbortSignal | undefined, signal?: AbortSignal): Promise<boolean> {
    try {
      await withSignals([signal, waking], (inner) => this.#settings.sleep(ms, inner))
      return false
    } catch (error) {
      signal?.throwIfAborted()
      if (waking?.aborted !== true) {
        throw error
      }
      return true
    }
  }

  /** Ends all pauses. */
  wake(): void {
    this.#waking.abort()
    this.#waking = new AbortController()
  }
}

/**
 * Repeats an attempt until it succeeds.
 *
 * @param onFailure - throws to give up. It may return a pause that replaces the back-off, in milliseconds
 * @throws the signal's own reason, or what `onFailure` throws
 */
export async function retry<T>(
  pauses: Pauses,
  attempt: () => Promise<T>,
  signal: AbortSignal,
  onFailure?: (error: unknown) => number | undefined
): Promise<T> {
  for (let failures = 0; ; failures++) {
    const { waking } = pauses
    try {
      return await attempt()
    } catch (error) {
      await pauses.wait(onFailure?.(error) ?? pauses.backoffMs(failures), waking, signal)
    }
  }
}
