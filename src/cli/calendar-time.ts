// Reads a date in the order year, month, day, which a time of day and a time zone may follow.

const NS_PER_MS = 1_000_000n
const HOUR_MS = 3_600_000

const DAY = /(?<year>\d{4})([-/])(?<month>\d\d?)\2(?<day>\d\d?)/.source
const CLOCK = /[T ](?<hour>\d\d?):(?<minute>\d\d)(?::(?<second>\d\d)(?:[.,](?<fraction>\d{1,9}))?)?/
  .source
const ZONE = /(?<zone>Z|[A-Z]{3,5})|(?<offsetHours>[+-]\d\d)(?::?(?<offsetMinutes>\d\d))?/.source
/** No offset may touch the day, because `2026-05-01-05:00` could be a time of day as well. */
const TIME = new RegExp(`^${DAY}(?:${CLOCK}(?: ?(?<half>[AP]M)\\b)?|(?![+-])) ?(?:${ZONE})?$`)

/** No zone is further behind UTC. So `9:00-17:00` is a range, and not a time with an offset. */
const MIN_OFFSET_HOURS = -12

/** `Intl` knows the abbreviation of a zone only in the locales of its region. */
const LOCALES = ['en-US', 'en-GB', 'en-IN', 'en-AU', 'en-ZA', 'en-SG', 'ja-JP']

/** The named groups of {@link TIME}. */
type Parts = Readonly<Record<string, string | undefined>>

/** A time in nanoseconds, or the name of a time zone whose offset is not known. */
export type CalendarTime = { readonly time: bigint } | { readonly unknownZone: string }

/** Without a zone, the text is in local time. Returns undefined if it has another form, or if there is no such time. */
export function parseCalendarTime(text: string): CalendarTime | undefined {
  const plain = text
    .toUpperCase()
    .replace(/^\[(.*)\]$/, '$1') // a log
    .replace(/^((?:19|20)\d\d)(\d\d)(\d\d)/, '$1-$2-$3') // 20260501
    .replace(/_(\d\d)-(\d\d)-(\d\d)(?=$|[ Z])/, ' $1:$2:$3') // a file name
  const parts = TIME.exec(plain)?.groups
  const wallTime = parts && toWallTime(parts)
  if (parts === undefined || wallTime === undefined) {
    return undefined
  }
  const ms = toUnixMs(wallTime, parts)
  const { zone, fraction = '' } = parts
  if (Number.isNaN(ms)) {
    return zone === undefined ? undefined : { unknownZone: zone }
  }
  return { time: BigInt(ms) * NS_PER_MS + BigInt(fraction.padEnd(9, '0')) }
}

/** Returns the day and the time of day in ISO 8601, or undefined if there is no such time. */
function toWallTime(parts: Parts): string | undefined {
  const { year, month = '', day = '', hour = '0', minute = '00', second = '00', half } = parts
  if (half !== undefined && Number(hour) > 12) {
    return undefined
  }
  const hourOfDay = half === undefined ? hour : (Number(hour) % 12) + (half === 'PM' ? 12 : 0)
  const date = `${year}-${pad(month)}-${pad(day)}`
  const wallTime = `${date}T${pad(hourOfDay)}:${minute}:${second}`
  // `Date` turns 30 February into a day of March.
  const isDay = new Date(date).toJSON()?.startsWith(date)
  return isDay && !Number.isNaN(Date.parse(wallTime)) ? wallTime : undefined
}

/** Returns NaN if the zone is not understood. */
function toUnixMs(wallTime: string, { zone, offsetHours, offsetMinutes = '00' }: Parts): number {
  if (offsetHours !== undefined) {
    const isTooFar = Number(`${offsetHours}.${offsetMinutes}`) < MIN_OFFSET_HOURS
    return isTooFar ? Number.NaN : Date.parse(`${wallTime}${offsetHours}:${offsetMinutes}`)
  }
  if (zone === 'Z' || zone === 'UTC' || zone === 'GMT') {
    return Date.parse(`${wallTime}Z`)
  }
  const local = new Date(wallTime)
  if (zone === undefined) {
    return local.getTime()
  }
  // An abbreviation such as CST stands for several zones, so only that of this computer can be accepted.
  // When summer time ends, it tells apart the two hours in which clocks show the same time.
  const hourLater = new Date(local.getTime() + HOUR_MS)
  const candidates = hourLater.getHours() === local.getHours() ? [local, hourLater] : [local]
  return candidates.find((date) => listZoneNames(date).includes(zone))?.getTime() ?? Number.NaN
}

/** Returns what this computer's time zone is called at a date, in upper case. */
function listZoneNames(date: Date): string[] {
  return LOCALES.flatMap((locale) =>
    new Intl.DateTimeFormat(locale, { timeZoneName: 'short' }).formatToParts(date)
  )
    .filter(({ type }) => type === 'timeZoneName')
    .map(({ value }) => value.toUpperCase())
}

function pad(number: string | number): string {
  return String(number).padStart(2, '0')
}
