import { InvalidArgumentError } from '../../errors.ts'
import { isDate } from './checks.ts'

/** Nanoseconds in a millisecond. */
export const NANOSECONDS_PER_MS = 1_000_000n

/** Store nodes drop a message whose timestamp is more than this off their own clock when it arrives, in milliseconds. */
export const MAX_ARRIVAL_MS = 20_000

/** The same in nanoseconds. */
export const MAX_ARRIVAL = /* @__PURE__ */ fromMilliseconds(MAX_ARRIVAL_MS)

/** A message is not sent later than this after its timestamp, which leaves it two seconds to arrive. In milliseconds. */
export const MAX_AGE_MS = 18_000

/** Dates from 2001 to 2286 have this many digits in other units. As nanoseconds, they are all in 1970. */
const UNIT_BY_DIGITS: Readonly<Record<number, string>> = {
  10: 'seconds',
  13: 'milliseconds',
  16: 'microseconds'
}

/** A point in time: nanoseconds since the Unix epoch, or a `Date`. */
export type TimeInput = bigint | Date

/**
 * Converts a time to nanoseconds since the Unix epoch, without loss of precision.
 *
 * @param time - a `Date`, or a `bigint` in nanoseconds
 * @param parameter - the argument name to use in error messages
 * @throws an {@link InvalidArgumentError} if `time` has another type, is an invalid `Date`, doesn't
 * fit in 64 bits, or is a `bigint` that looks like seconds, milliseconds or microseconds
 */
export function toNanoseconds(time: TimeInput, parameter: string): bigint {
  const unit = typeof time === 'bigint' && time > 0n && UNIT_BY_DIGITS[String(time).length]
  if (unit) {
    const problem = `looks like ${unit}, but a bigint is read as nanoseconds; pass a Date instead`
    throw new InvalidArgumentError(parameter, problem)
  }
  return toTimestamp(time, parameter)
}

/** Like {@link toNanoseconds}, for a time that comes from a message. Its author may have used any unit. */
export function toTimestamp(time: TimeInput, parameter: string): bigint {
  if (typeof time !== 'bigint' && (!isDate(time) || Number.isNaN(time.getTime()))) {
    throw new InvalidArgumentError(parameter, 'must be a valid Date or a bigint in nanoseconds')
  }
  const nanoseconds = typeof time === 'bigint' ? time : fromMilliseconds(time.getTime())
  if (BigInt.asIntN(64, nanoseconds) !== nanoseconds) {
    throw new InvalidArgumentError(parameter, 'is out of range for a 64-bit nanosecond timestamp')
  }
  return nanoseconds
}

/**
 * Converts milliseconds since the Unix epoch to nanoseconds. Drops fractions of a millisecond.
 *
 * @throws an {@link InvalidArgumentError} unless it is a finite number
 */
export function fromMilliseconds(milliseconds: number): bigint {
  if (!Number.isFinite(milliseconds)) {
    throw new InvalidArgumentError('milliseconds', 'must be a finite number')
  }
  return BigInt(Math.floor(milliseconds)) * NANOSECONDS_PER_MS
}

/**
 * Checks an app's `clock` option.
 *
 * @throws an {@link InvalidArgumentError} unless it is undefined, or tells a time from 1973 to 5138 in milliseconds
 */
export function assertClock(clock: (() => number) | undefined): void {
  const nowMs: unknown = typeof clock === 'function' ? clock() : undefined
  if (clock !== undefined && !(typeof nowMs === 'number' && nowMs > 1e11 && nowMs < 1e14)) {
    const problem = 'must be a function that returns milliseconds since 1970, like Date.now'
    throw new InvalidArgumentError('clock', problem)
  }
}

/**
 * Returns how far our own message is from the current time, in milliseconds. A reply may be dated up to 20 s ahead, and starts to age
 * only then. A timestamp that is further ahead means that the clock was set back.
 */
export function toAgeMs(timestamp: bigint, nowMs: number): number {
  const ageMs = nowMs - toDate(timestamp).getTime()
  return ageMs < -MAX_ARRIVAL_MS ? -ageMs : Math.max(ageMs, 0)
}

/** How far timestamps may run ahead of the clock, in nanoseconds. A lead this large means that the clock was set back. */
const MAX_LEAD = 1_000_000_000n

/** The last time that was given out, for each clock. */
const LAST_TIMES = /* @__PURE__ */ new WeakMap<() => number, bigint>()

/**
 * Creates a clock that returns a different time on each call, in nanoseconds. Two messages with the same content and time would
 * have the same hash.
 *
 * @param now - the current time in milliseconds. All who pass the same function get different times
 */
export function distinctTimes(now: () => number): () => bigint {
  return () => {
    const time = fromMilliseconds(now())
    const lead = (LAST_TIMES.get(now) ?? 0n) - time
    const next = lead >= 0n && lead < MAX_LEAD ? time + lead + 1n : time
    LAST_TIMES.set(now, next)
    return next
  }
}

/** Converts nanoseconds since the Unix epoch to a `Date`, rounded down to milliseconds. */
export function toDate(nanoseconds: bigint): Date {
  const floored =
    nanoseconds < 0n
      ? (nanoseconds - NANOSECONDS_PER_MS + 1n) / NANOSECONDS_PER_MS
      : nanoseconds / NANOSECONDS_PER_MS
  return new Date(Number(floored))
}
