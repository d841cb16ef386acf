// A mark records how far back the archive has gained messages, so that peers know which part of its history to compare again.
import { earlier } from 'waku-light/internal'
import type { Mark, Marks } from './archive.ts'
import type { ArchivedMessage } from './archived-message.ts'

export const LATE_ARRIVALS_KEY = 'late-arrivals 1'

/** A message that is older than this when it is stored has arrived late. In nanoseconds. */
export const LATE_AGE = 60_000_000_000n

const MAX_ENTRIES = 32

/** A write and its oldest timestamp. Both numbers grow from one entry to the next, because an entry replaces those that it covers. */
type Entry = readonly [version: number, from: string]

/** The answer to "what has arrived late since this version?". */
export interface LateArrivals {
  readonly version: number
  /** The oldest timestamp, in decimal. Undefined if nothing has arrived. */
  readonly from?: string | undefined
}

/** Adds the record to the marks of an insertion, if it has a late message. */
export function noteLateArrivals(
  marks: Marks,
  messages: readonly ArchivedMessage[],
  now: bigint
): Marks {
  const from = messages.reduce((oldest, { timestamp }) => earlier(oldest, timestamp), now)
  const update = (mark: Mark): Mark => {
    const before = decode(mark)
    // With the time as a floor, versions still grow after a backup has been restored.
    const version = Math.max((before.at(-1)?.[0] ?? 0) + 1, Date.now())
    const entries = before.filter(([, time]) => BigInt(time) < from)
    const [first, second] = entries
    if (entries.length >= MAX_ENTRIES && first && second) {
      entries.splice(0, 2, [second[0], first[1]])
    }
    return Buffer.from(JSON.stringify([...entries, [version, String(from)]]))
  }
  return now - from > LATE_AGE ? new Map([...marks, [LATE_ARRIVALS_KEY, update]]) : marks
}

export function findLateArrivals(mark: Mark, since: number): LateArrivals {
  const entries = decode(mark).filter(([version]) => version > since)
  return { version: entries.at(-1)?.[0] ?? since, from: entries[0]?.[1] }
}

function decode(mark: Mark): Entry[] {
  return mark === undefined ? [] : (JSON.parse(Buffer.from(mark).toString()) as Entry[])
}
