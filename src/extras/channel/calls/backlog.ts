import { wallNow } from '../../../base/lib/async/clock.ts'
import { partitionPoint } from '../../../base/lib/partition-point.ts'
import { addRange, isWithin, subtractRanges, type TimeRange } from '../../../base/lib/ranges.ts'
import { type Arrival, readArrivals } from '../../archive/arrivals.ts'
import type { ChannelArchive } from '../../archive/channel-archive.ts'
import type { Position } from '../session/needs.ts'

const SCAN_RECEIPTS = 1_000
const BATCH_RECEIPTS = 100
/** Past this number of ranges, arrivals are taken in their order. Jumbled timestamps would otherwise make the position large. */
const MAX_RANGES = 1_000

/** Consecutive arrivals whose timestamps rise, such as a page from a store node. */
interface Run {
  readonly from: bigint
  to: bigint
  /** A lower bound for the timestamps of its unhandled arrivals. */
  time: bigint
  /** The timestamp of the last one. */
  newest: bigint
}

/**
 * The arrivals that wait for a consumer. Hands them out oldest first, although the newest page arrives first. It stores
 * runs of arrivals instead of single ones, so a long backlog takes little memory.
 */
export class Backlog {
  /** Counts the arrivals that were removed before they were handled. */
  missed = 0
  readonly #archive: ChannelArchive
  readonly #saved: Position
  /** In order of time. */
  readonly #runs: Run[] = []
  readonly #createdAtMs = wallNow()
  #handled: readonly TimeRange[]
  #scanned: number
  /** The run that the next arrival may extend. */
  #last: Run | undefined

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
    for (const last = await this.#archive.lastSeq(contentTopic); this.#scanned < last;) {
      const query = { contentTopic, afterSeq: this.#scanned, limit: SCAN_RECEIPTS }
      const receipts = await this.#archive.receipts(query)
      for (const { seq, timestamp } of receipts[0] ? receipts : [{ seq: last, timestamp: 0n }]) {
        if (this.#last === undefined || timestamp < this.#last.newest) {
          this.#last = { from: BigInt(this.#scanned + 1), to: 0n, time: timestamp, newest: 0n }
          this.#insert(this.#last)
        }
        this.#last.to = BigInt(seq + 1)
        this.#last.newest = timestamp
        this.#scanned = seq
      }
    }
  }

  /** Returns the oldest few arrivals that are not handled, or none if all are dated at `limit` or later. */
  async next(limit: bigint): Promise<Arrival[]> {
    const { contentTopic } = this.#saved
    for (;;) {
      const [run, other] = this.#runs
      const isScattered = this.#handled.length > MAX_RANGES
      const isDue = (time: bigint): boolean =>
        isScattered || (time < limit && time <= (other?.time ?? time))
      if (run === undefined || !isDue(run.time)) {
        return []
      }
      const [span] = isScattered
        ? subtractRanges([{ from: 0n, to: BigInt(this.#scanned + 1) }], this.#handled.slice(0, 2))
        : subtractRanges(
            [run],
            this.#handled.filter(({ from, to }) => from < run.to && to > run.from)
          )
      if (span === undefined) {
        this.#runs.shift()
        this.#last = this.#last === run ? undefined : this.#last
        continue
      }
      const afterSeq = Number(span.from) - 1
      const length = Number(span.to - span.from)
      const query = { contentTopic, afterSeq, limit: Math.min(length, BATCH_RECEIPTS) }
      const receipts = (await this.#archive.receipts(query)).filter(({ seq }) => seq < span.to)
      const count = receipts.filter(({ timestamp }) => isDue(timestamp)).length
      if (receipts[0] && count === 0) {
        run.time = receipts[0].timestamp
        this.#runs.shift()
        this.#insert(run)
        continue
      }
      const arrivals = await readArrivals(this.#archive, contentTopic, afterSeq, count || 1)
      const lastRemoved = Math.min(afterSeq + length, (arrivals[0]?.arrival ?? Infinity) - 1)
      if (lastRemoved === afterSeq) {
        return arrivals.filter(({ arrival }, index) => arrival === afterSeq + 1 + index)
      }
      this.missed += await this.#countMissed(afterSeq, lastRemoved)
      this.handle(afterSeq + 1, lastRemoved)
    }
  }

  /**
   * Counts the arrivals of a span that is gone. Leaves out those that were gone before the first call, that the user has removed, and that
   * were dropped during this call, because its codec has refused them.
   */
  async #countMissed(afterSeq: number, last: number): Promise<number> {
    const { contentTopic, removedUntil, startedAtMs = Infinity } = this.#saved
    const receipts = await this.#archive.receipts({
      contentTopic,
      afterSeq,
      limit: last - afterSeq
    })
    let missed = Math.max(0, last - Math.max(afterSeq, removedUntil))
    for (const { seq, prunedAtMs = 0, isRemoved, isDecoded } of receipts.filter(
      ({ seq }) => seq <= last
    )) {
      const isExcused = isRemoved || (isDecoded === false && prunedAtMs > this.#createdAtMs)
      const isLost = !isExcused && (seq > removedUntil || prunedAtMs >= startedAtMs)
      missed += Number(isLost) - Number(seq > removedUntil)
    }
    return missed
  }

  #insert(run: Run): void {
    const runs = this.#runs
    runs.splice(
      partitionPoint(0, runs.length, (at) => (runs[at] as Run).time <= run.time),
      0,
      run
    )
  }
}
