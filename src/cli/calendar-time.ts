// Reads a date in the order year, month, day, which a time of day and a time zone may follow.

const NS_PER_SECOND = 1_000_000_000n
const HOUR_MS = 3_600_000
const MONTHS =
  'january february march april may june july august september october november december'.split(' ')
const WEEKDAY = /^(?:mon|tue|wed|thu|fri|sat|sun)[a-z]*,? /

const DATES = [
  // 2026-05-01, 2026/5/1, 2026. 5. 1., 2026-may-01
  /^(?<year>\d{4})([-/._: ]|\. )(?<month>\d\d?|[a-z]{3,9})\2(?<day>\d\d?)(?!\d)\.?/,
  /^(?<year>\d{4})年(?<month>\d\d?)月(?<day>\d\d?)日/,
  // 20260501, or the start of 202605011430
  /^(?<year>(?:19|20)\d\d)(?<month>\d\d)(?<day>\d\d)(?=\D|\d{4}|$)/
]

const BEFORE_CLOCK = /^(?: - | at |,? |[t_:,-])(?=\d)/
const CLOCKS = [
  // 14:30:00:123, 14_30_00_123
  /^(?<hour>\d\d)([:_-])(?<minute>\d\d)\2(?<second>\d\d)\2(?<fraction>\d{3})(?!\d)/,
  // 14:30:00, 14-30-00, 14:30:00,5
  /^(?<hour>\d\d?)([:._-])(?<minute>\d\d?)\2(?<second>\d\d?)(?!\d)(?:[.,](?<fraction>\d+))?/,
  // 14:30, 9:5, 14h30
  /^(?<hour>\d\d?)[:h](?<minute>\d\d?)/,
  // 14.30, 14-30, but not the offset in 14-05:00
  /^(?<hour>\d\d?)[._-](?<minute>\d\d)(?![\d:])/,
  // 1430, 143000, 143000.5, 143000123
  /^(?<hour>\d\d)(?<minute>\d\d)(?:(?<second>\d\d)(?:(?:[.,]|(?=\d{3}))(?<fraction>\d+))?)?/,
  /^(?<hour>\d\d?)/
]
const HALF_OF_DAY = /^ ?(?<half>[ap])\.?m\b\.?/

/** After a date, these could be a time of day as well as an offset from UTC: `-05:00`, `+05:00`, `t12-05`. */
const AMBIGUOUS = /^(?:-\d\d:\d\d|\+.*|t\d\d-\d\d)$/
/** Some programs add the zone's name to an offset: `+0200 CEST`, `+0300 +03`, `+0200 (CEST)`, `+02:00[Europe/Berlin]`. */
const NAME_AFTER_OFFSET = /(?<=[+-]\d\d:?\d\d|Z)(?: [A-Z]{3,5}| [+-]\d+| \(.+\)|\[.+\])$/
/** Go ends a time with the seconds since the program has started. */
const GO_UPTIME = / m=[+-][\d.]+$/
const OFFSET = /^(?:utc|gmt)? ?(?<sign>[+-])(?<hours>\d\d?)(?::?(?<minutes>\d\d))?$/
const UTC = ['z', 'utc', 'gmt', 'etc/utc']
/** No zone is further behind UTC. So `9:00-17:00` is a range, and not a time with an offset. */
const MAX_MINUTES_BEHIND = 720
const ZONE_NAME = /^(?:[a-z]{3,5}|[a-z]+\/\S+)$/

/** `Intl` knows the abbreviation of a zone only in the locales of its region. */
const LOCALES = ['en-US', 'en-GB', 'en-IN', 'en-AU', 'en-ZA', 'en-SG', 'ja-JP']

/** The named groups of a pattern, and the text after its match. */
type Parts = Readonly<Record<string, string | undefined>> & { readonly rest: string }

/** A time in nanoseconds, or the name of a time zone whose offset is not known. */
export type CalendarTime = { readonly time: bigint } | { readonly unknownZone: string }

/**
 * Parses a text with single spaces. Without a zone, it is local time. Returns undefined if the text is no such time,
 * or could mean two different ones.
 */
export function parseCalendarTime(text: string): CalendarTime | undefined {
  const plain = text.replace(GO_UPTIME, '')
  const date = take(DATES, plain.toLowerCase().replace(WEEKDAY, ''))
  const day = date && toIsoDay(date)
  if (date === undefined || day === undefined || AMBIGUOUS.test(date.rest)) {
    return undefined
  }
  const clock = takeClock(date.rest)
  if (clock === undefined || endsWithCounter(date.rest, clock.rest)) {
    return undefined
  }
  const { hour = '0', minute = '0', second = '0', fraction = '' } = clock
  const wallTime = `${day}T${pad(hour)}:${pad(minute)}`
  const zone = toZone(plain.slice(plain.length - clock.rest.length))
  if (Number.isNaN(Date.parse(wallTime)) || Number(second) > 60) {
    return undefined
  }
  const ms = toUnixMs(wallTime, zone)
  if (Number.isNaN(ms)) {
    return ZONE_NAME.test(zone) ? { unknownZone: zone } : undefined
  }
  // The seconds are added here, because `Date` refuses a leap second.
  const seconds = BigInt(ms / 1_000 + Number(second))
  return { time: seconds * NS_PER_SECOND + BigInt(fraction.padEnd(9, '0').slice(0, 9)) }
}

/** Matches the first pattern that fits the start of a text. */
function take(patterns: readonly RegExp[], text: string): Parts | undefined {
  const match = patterns.map((pattern) => pattern.exec(text)).find(Boolean)
  return match ? { ...match.groups, rest: text.slice(match[0].length) } : undefined
}

/** Returns undefined if there is no such day. */
function toIsoDay({ year, month = '', day = '' }: Parts): string | undefined {
  const number = Number(month) || MONTHS.findIndex((name) => name.startsWith(month)) + 1
  const iso = `${year}-${pad(number)}-${pad(day)}`
  // `Date` turns 30 February into a day of March.
  return new Date(iso).toJSON()?.startsWith(iso) ? iso : undefined
}

/** Takes the time of day, if the text starts with one, with its hour from 0 to 24. Returns undefined for one like `13pm`. */
function takeClock(text: string): Parts | undefined {
  const clock = take(CLOCKS, text.replace(BEFORE_CLOCK, ''))
  const suffix = clock && take([HALF_OF_DAY], clock.rest)
  if (clock === undefined || suffix === undefined) {
    return clock ?? { rest: text }
  }
  const hour = Number(clock.hour)
  const ofDay = (hour % 12) + (suffix.half === 'p' ? 12 : 0)
  return hour > 12 ? undefined : { ...clock, hour: String(ofDay), rest: suffix.rest }
}

/** True for the name of a rotated log, such as `2026-05-01.1` or `2026-05-01_14-30-00-01`. Its counter is neither an hour nor an offset. */
function endsWithCounter(afterDate: string, afterClock: string): boolean {
  const mayBeIso = /[t:]/.test(afterDate) // where `-01` is an offset
  const counter = mayBeIso ? /^-(?:\d|\d{3})$/ : /^-\d{1,3}$/
  return /^[-_]?\d$/.test(afterDate) || counter.test(afterClock)
}

/** Returns the zone in lower case, from the text after the time of day. Only a name in capitals is dropped after an offset. */
function toZone(text: string): string {
  const zone = text.trim().replace(NAME_AFTER_OFFSET, '')
  return zone.replace(/^[[(](.+)[\])]$/, '$1').toLowerCase()
}

/** Returns NaN if the zone is not understood. */
function toUnixMs(wallTime: string, zone: string): number {
  if (UTC.includes(zone)) {
    return Date.parse(`${wallTime}Z`)
  }
  const offset = take([OFFSET], zone)
  if (offset !== undefined) {
    const { sign, hours = '', minutes = '00' } = offset
    const isTooFar = sign === '-' && Number(hours) * 60 + Number(minutes) > MAX_MINUTES_BEHIND
    return isTooFar ? Number.NaN : Date.parse(`${wallTime}${sign}${pad(hours)}:${minutes}`)
  }
  const local = new Date(wallTime)
  if (zone === '' || zone === new Intl.DateTimeFormat().resolvedOptions().timeZone?.toLowerCase()) {
    return local.getTime()
  }
  // An abbreviation such as CST stands for several zones, so only that of this computer can be accepted.
  // When summer time ends, it tells apart the two hours in which clocks show the same time.
  const hourLater = new Date(local.getTime() + HOUR_MS)
  const candidates = hourLater.getHours() === local.getHours() ? [local, hourLater] : [local]
  return candidates.find((date) => listZoneNames(date).includes(zone))?.getTime() ?? Number.NaN
}

/** Returns what this computer's time zone is called at a date, in lower case. */
function listZoneNames(date: Date): string[] {
  return LOCALES.flatMap((locale) =>
    new Intl.DateTimeFormat(locale, { timeZoneName: 'short' }).formatToParts(date)
  )
    .filter(({ type }) => type === 'timeZoneName')
    .map(({ value }) => value.toLowerCase())
}

function pad(number: string | number): string {
  return String(number).padStart(2, '0')
}
