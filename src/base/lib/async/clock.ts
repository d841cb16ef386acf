// The only file that reads the time or sets a timer. A lint rule keeps it so.

/** The longest delay that `setTimeout` supports, in milliseconds: 24 days. */
export const MAX_TIMER_MS = 2 ** 31 - 1

/** The two clocks drift apart by less than this between two readings, in milliseconds. */
const MAX_DRIFT_MS = 1_000

/** Returns the time for durations and schedules, in milliseconds. Setting the device's clock does not change it. */
export function monotonicNow(): number {
  return performance.now()
}

/** Returns the time for timestamps and for what is stored, in milliseconds since the Unix epoch. It can jump both ways. */
export function wallNow(): number {
  return Date.now()
}

let sleptMs = 0
let offsetMs = Infinity

/**
 * Like {@link monotonicNow}, which stands still while some devices sleep, but counts that time too. Use it for knowledge that goes
 * stale, and not for time limits: a clock that is set forward looks like a sleep.
 */
export function monotonicNowWithSleep(): number {
  const nowMs = monotonicNow()
  const jumpMs = wallNow() - nowMs - offsetMs
  offsetMs = wallNow() - nowMs
  sleptMs += jumpMs > MAX_DRIFT_MS ? jumpMs : 0
  return nowMs + sleptMs
}

/** Ends a timer. */
export type Cancel = () => void

/** Calls back after a number of milliseconds; never, if they are more than {@link MAX_TIMER_MS}. */
export function after(ms: number, callback: () => void): Cancel {
  const timer = ms <= MAX_TIMER_MS ? setTimeout(callback, Math.max(0, ms)) : undefined
  return () => clearTimeout(timer)
}

/** Calls back at an interval, in milliseconds. Does not keep a process running. */
export function every(ms: number, callback: () => void): Cancel {
  const timer = setInterval(callback, ms)
  ;(timer as { unref?: () => void }).unref?.()
  return () => clearInterval(timer)
}

/** Returns a signal that is aborted after a number of milliseconds. Does not keep a process running. */
export function timeoutSignal(ms: number): AbortSignal {
  return AbortSignal.timeout(ms)
}
