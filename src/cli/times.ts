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
const ISO_TIME =
  /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d)(?::(\d\d)(?:[.,](\d{1,9}))?)? ?(Z|[+-]\d\d(?::?\d\d)?)?)?$/i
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
 * Parses a time to nanoseconds: a duration before now, a time in ISO 8601 (local, unless it has a zone), or Unix time in seconds,
 * milliseconds, microseconds or nanoseconds. Times that no message can have become the first or last possible one.
 *
 * @throws {@link UsageError} that names the flag
 */
export function parseTime(flag: string, text: string, nowMs: number): bigint {
  const agoMs = text === 'now' ? 0 : parseDuration(text.replace(/^-/, ''))
  const time =
    agoMs !== undefined
      ? BigInt(nowMs - agoMs) * NS_PER_MS
      : /^\d{10}(\d{3}){0,3}$/.test(text)
        ? BigInt(text.padEnd(19, '0'))
        : parseIsoTime(text)
  if (time === undefined) {
    throw new UsageError(
      `${flag} must be a duration such as 2h, or a time such as 2026-05-01 or 2026-05-01T12:00Z, not "${text}"`
    )
  }
  return time < 0n ? 0n : time > MAX_TIMESTAMP ? MAX_TIMESTAMP : time
}

function parseIsoTime(text: string): bigint | undefined {
  const [, day, minute = '00:00', second = '00', fraction = '', zone = ''] =
    ISO_TIME.exec(text) ?? []
  const offset = zone
    .toUpperCase()
    .replace(/^([+-]\d\d):?(\d\d)?$/, (_, hours, minutes = '00') => `${hours}:${minutes}`)
  const ms = Date.parse(`${day}T${minute}:${second}${offset}`)
  // `Date` turns 30 February into a day of March.
  return day === undefined || Number.isNaN(ms) || !new Date(day).toISOString().startsWith(day)
    ? undefined
    : BigInt(ms) * NS_PER_MS + BigInt(fraction.padEnd(9, '0'))
}

/** Formats nanoseconds as a time in UTC, to the millisecond. */
export function formatTime(timestamp: bigint): string {
  return new Date(Number(timestamp / NS_PER_MS)).toISOString()
}
