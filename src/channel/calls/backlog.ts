import { type Arrival, readArrivals } from '../../archive/arrivals.ts'
import type { ChannelArchive } from '../../archive/channel-archive.ts'
import { addRange, isWithin, subtractRanges, type TimeRange } from '../../lib/ranges.ts'
import type { Position } from '../session/needs.ts'

const SCAN_RECEIPTS = 1_000
const BATCH_RECEIPTS = 100
/** Past this number of ranges, arrivals are taken in their order. Jumbled timestamps would otherwise make the position large. */
const MAX_RANGES = 1_000

/** Consecutive arrivals whose timestamps rise, such as a page from a store node. */
interface Run {
  readonly from: bigint
  to: bigint
  /** None that waits is older. */
  time: bigint
}

/**
 * The arrivals that wait for a consumer. Hands them out oldest first, although the newest page arrives first. It merges runs, so its
 * size does not depend on the number of messages.
 */
export class Backlog {
  /** Counts the arrivals that were removed before they were handled. */
  missed = 0
  readonly #archive: ChannelArchive
  readonly #saved: Position
  readonly #runs: Run[] = []
  #handled: readonly TimeRange[]
  #scanned: number
  /** The run that the next arrival may extend, and its newest timestamp. */
  #last: readonly [Run, bigint] | undefined

  constructor(archive: ChannelArchive, saved: Position) {
    this.#archive = archive
    this.#saved = saved
    this.#scanned = saved.afterArrival
    this.#handled = addRange(saved.handled ?? [], { from: 0n, to: BigInt(saved.afterArrival + 1) })
  }

  get position(): Position {
    const handled = this.#handled
    return { ...this.#saved, handled, afterArrival: Number(handled[0]?.to) - 1 }
  }

  get isEmpty(): boolean {
    return this.#runs.length === 0
  }

  isHandled(arrival: number): boolean {
    return this.#handled.some((range) => isWithin(range, BigInt(arrival)))
  }

  /** Notes that the arrivals from one number up to another are handled. */
  handle(first: number, last = first): void {
    this.#handled = addRange(this.#handled, { from: BigInt(first), to: BigInt(last + 1) })
  }

  /** Adds what another call of the same consumer has handled. */
  merge(other: Position | undefined): void {
    this.#handled = (other?.handled ?? []).reduce(addRange, this.#handled)
  }

  /** Adds what has arrived since the last call. */
  async scan(): Promise<void> {
    const { contentTopic } = this.#saved
    for (const last = await this.#archive.lastSeq(contentTopic); this.#scanned < last; ) {
      const query = { contentTopic, afterSeq: this.#scanned, limit: SCAN_RECEIPTS }
      const receipts = await this.#archive.receipts(query)
      for (const { seq, timestamp } of receipts[0] ? receipts : [{ seq: last, timestamp: 0n }]) {
        const [open, newest = timestamp] = this.#last ?? []
        let run = open
        if (run === undefined || timestamp < newest) {
          run = { from: BigInt(this.#scanned + 1), to: 0n, time: timestamp }
          this.#runs.push(run)
        }
        run.to = BigInt(seq + 1)
        this.#last = [run, timestamp]
        this.#scanned = seq
      }
    }
  }

  /** Returns the oldest few arrivals that are not handled, or none if all are dated at `limit` or later. */
  async next(limit: bigint): Promise<Arrival[]> {
    const { contentTopic, removedUntil } = this.#saved
    for (;;) {
      const order = this.#handled.length > MAX_RANGES ? 'from' : 'time'
      const [run, other] = this.#runs.sort((a, b) => Number(a[order] - b[order]))
      const isDue = (time: bigint): boolean =>
        order === 'from' || (time < limit && time <= (other?.time ?? time))
      if (run === undefined || !isDue(run.time)) {
        return []
      }
      const [span] = subtractRanges([run], this.#handled)
      if (span === undefined) {
        this.#runs.shift()
        this.#last = this.#last?.[0] === run ? undefined : this.#last
        continue
      }
      const afterSeq = Number(span.from) - 1
      const length = Number(span.to - span.from)
      const query = { contentTopic, afterSeq, limit: Math.min(length, BATCH_RECEIPTS) }
      const receipts = (await this.#archive.receipts(query)).filter(({ seq }) => seq < span.to)
      const count = receipts.filter(({ timestamp }) => isDue(timestamp)).length
      if (receipts[0] && count === 0) {
        run.time = receipts[0].timestamp
        continue
      }
      const arrivals = await readArrivals(this.#archive, contentTopic, afterSeq, count || 1)
      const lastRemoved = Math.min(afterSeq + length, (arrivals[0]?.arrival ?? Infinity) - 1)
      if (lastRemoved === afterSeq) {
        return arrivals.filter(({ arrival }, index) => arrival === afterSeq + 1 + index)
      }
      this.missed += Math.max(0, lastRemoved - Math.max(afterSeq, removedUntil))
      this.handle(afterSeq + 1, lastRemoved)
    }
  }
}
