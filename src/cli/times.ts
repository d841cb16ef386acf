import { unwrap } from '../base/lib/input.ts'
import { parseCalendarTime } from './calendar-time.ts'
import { UsageError } from './failures.ts'

const NS_PER_MS = 1_000_000n
const UNITS_MS: Readonly<Record<string, number>> = {
  ms: 1,
  s: 1_000,
  m: 60_000,
  h: 3_600_000,
  d: 86_400_000,
  w: 604_800_000
}
const DURATION_PART = /(\d{1,15}(?:\.\d{1,9})?)(ms|[smhdw])/g
/** Seconds, milliseconds, microseconds or nanoseconds. */
const UNIX_TIME = /^\d{10}(?:\d{3}){0,3}$/
const MAX_TIMESTAMP = 2n ** 63n - 1n

/** Parses a duration such as `90s` or `1h30m` to milliseconds. Returns undefined for anything else. */
export function parseDuration(text: string): number | undefined {
  if (text === '' || text.replace(DURATION_PART, '') !== '') {
    return undefined
  }
  return [...text.matchAll(DURATION_PART)].reduce(
    (sum, [, count, unit = '']) => sum + Math.round(Number(count) * (UNITS_MS[unit] ?? 0)),
    0
  )
}

/**
 * Parses a time to nanoseconds: a duration before now, Unix time, or a year, month and day with an optional time of day and zone.
 * Times that no message can have become the first or last possible one.
 *
 * @throws a {@link UsageError} that names the flag
 */
export function parseTime(flag: string, given: string, nowMs: number): bigint {
  const text = unwrap(given).replace(/\s+/g, ' ')
  const agoMs = text === 'now' ? 0 : parseDuration(text)
  if (agoMs !== undefined) {
    return clamp(BigInt(nowMs - agoMs) * NS_PER_MS)
  }
  if (UNIX_TIME.test(text)) {
    return clamp(BigInt(text.padEnd(19, '0')))
  }
  const parsed = parseCalendarTime(text)
  if (parsed === undefined) {
    throw new UsageError(
      `${flag} must be a duration such as 2h, or a time such as 2026-05-01, '2026-05-01 14:30' or 2026-05-01T12:00Z, not "${given}"`
    )
  }
  if ('unknownZone' in parsed) {
    throw new UsageError(
      `cannot determine the UTC offset of ${parsed.unknownZone} for the date in ${flag}; omit the time zone to use local time, or use an offset such as +02:00`
    )
  }
  return clamp(parsed.time)
}

function clamp(time: bigint): bigint {
  return time < 0n ? 0n : time > MAX_TIMESTAMP ? MAX_TIMESTAMP : time
}

/** Formats nanoseconds as a time in UTC, to the millisecond. */
export function formatTime(timestamp: bigint): string {
  return new Date(Number(timestamp / NS_PER_MS)).toISOString()
}
