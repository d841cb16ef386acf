import { addRange, isWithin, type TimeRange } from '../../../base/lib/ranges.ts'
import type { Arrival } from '../../archive/arrivals.ts'

/** This many undecodable messages are tried again at each start. */
export const MAX_SKIPPED = 1_000
const MAX_MISSED_RANGES = 1_000

/** Of the arrivals after `read` and up to `until`, `count` are unread, deleted or not. Saved, so that a reload does not decode them again. */
export interface Tally {
  readonly read: number
  readonly until: number
  readonly count: number
  readonly round?: number | undefined
  /** How many removed ids of the topic it allows for. After any further one, the messages are counted again. */
  readonly removals?: number | undefined
  /** The `ownSigner` that it was counted with. */
  readonly owner?: string | undefined
  /** It was counted with the option `about`. */
  readonly hasAbout?: true | undefined
  /** The newest arrivals that could not be decoded, also from before `read`. Earlier releases saved none. */
  readonly skipped?: readonly number[] | undefined
  /** The numbers of the arrivals that retention removed before their turn. They count when they are fetched again. */
  readonly missed?: readonly TimeRange[] | undefined
}

/** Moves a tally over arrivals that are gone. */
export function missUntil(tally: Tally, until: number): Tally {
  const range = { from: BigInt(tally.until + 1), to: BigInt(until + 1) }
  return { ...tally, until, missed: addRange(tally.missed ?? [], range).slice(-MAX_MISSED_RANGES) }
}

/** Whether a tally has seen the content of an arrival, provided that is after its read mark. */
export function hasDecoded(tally: Tally, seq: number): boolean {
  return seq <= tally.until && !wasMissed(tally, seq) && !tally.skipped?.includes(seq)
}

function wasMissed({ missed = [] }: Tally, seq: number): boolean {
  return missed.some((range) => isWithin(range, BigInt(seq)))
}

/**
 * Whether a tally has met no earlier copy of a message.
 *
 * @param since - a copy from before this time makes the message history
 */
export function isFirstCopy(tally: Tally, message: Arrival, since: bigint): boolean {
  return message.copies.every(
    ({ seq, isDecoded, timestamp }) =>
      seq >= message.arrival || isDecoded === false || (timestamp >= since && wasMissed(tally, seq))
  )
}
