import { monotonicNow, monotonicNowWithSleep, wallNow } from '../../base/lib/async/clock.ts'
import { toHex } from '../../base/lib/bytes.ts'
import { earlier, later } from '../../base/lib/ranges.ts'
import { fromMilliseconds } from '../../base/lib/time.ts'
import type { StoredMessage } from '../../base/message/message.ts'
import type { Entry, Ledger } from './ledger.ts'

interface Known {
  readonly timestamp: bigint
  readonly seenAtMs: number
}

/** The part of a window that lies more than an overlap before all messages that may still have late neighbours. It exists only if our clock is behind. */
export interface Settled {
  readonly until: bigint
  readonly count: number
}

/** The time range in which `follow` still looks for late messages, and the messages that it knows from there. */
export class FollowWindow {
  start: bigint
  /** Time of the newest known message. */
  newest: bigint | undefined
  readonly #ledger: Ledger
  readonly #overlapMs: number
  /** By message hash. */
  readonly #known = new Map<string, Known>()
  /** Added to the monotonic clock, it gives a time that has come by the timestamps that we have seen. */
  #offset: bigint | undefined

  constructor(start: bigint, overlapMs: number, ledger: Ledger) {
    this.start = start
    this.#ledger = ledger
    this.#overlapMs = overlapMs
  }

  /** Messages before this time have all reached the node by now. Our clock or a sender's may be ahead, so the earlier one counts. */
  get horizon(): bigint {
    const ours = fromMilliseconds(wallNow())
    const theirs = this.#offset === undefined ? ours : monotonicTime() + this.#offset
    return earlier(ours, theirs) - fromMilliseconds(this.#overlapMs)
  }

  /** Where a node has to be read next time, if it is read now. Until a message is known, nothing shows whether our clock is ahead. */
  get next(): bigint {
    return this.newest === undefined ? this.start : later(this.start, this.horizon)
  }

  /** The reader knows which messages it has from this time on. */
  get floor(): bigint {
    return earlier(this.start, this.#ledger.floor)
  }

  has(key: string): boolean {
    return this.#known.has(key) || this.#ledger.held.has(key)
  }

  /** Forgets a message that is gone, so that it is delivered if it comes back. */
  forget(key: string): void {
    this.#known.delete(key)
    this.#ledger.held.delete(key)
  }

  /** True if a message would be delivered. */
  lacks(key: string, timestamp: bigint): boolean {
    return timestamp >= this.start && !this.has(key)
  }

  hasTime(time: bigint): boolean {
    return [...this.#known.values()].some(({ timestamp }) => timestamp === time)
  }

  /** The number of known messages from a time on. */
  countFrom(from: bigint): number {
    let count = 0
    for (const { timestamp } of this.#known.values()) {
      count += Number(timestamp >= from)
    }
    return count
  }

  /** True if a list of hashes has an unknown one before a known one. Lists of several shards are in no order, and show nothing. */
  showsLate(list: readonly StoredMessage[]): boolean {
    const times = list.map(({ messageHash }) => this.#known.get(toHex(messageHash))?.timestamp)
    const known = times.filter((time) => time !== undefined)
    return (
      times.slice(0, known.length).includes(undefined) &&
      known.every((time, index) => time >= (known[index - 1] ?? time))
    )
  }

  /** Records a message. Returns false if it was known, or may have been. */
  add(message: Entry): boolean {
    const { messageHash, timestamp } = message
    const key = toHex(messageHash)
    if (this.#known.has(key) || (timestamp && timestamp < this.floor)) {
      return false
    }
    // Nodes find messages without a timestamp by the time of their arrival, which we can only guess. So they never count as gone.
    const known = {
      timestamp: timestamp || fromMilliseconds(wallNow()),
      seenAtMs: monotonicNow()
    }
    if (known.timestamp >= this.start) {
      this.#known.set(key, known)
    }
    if (timestamp) {
      this.newest = later(timestamp, this.newest ?? timestamp)
      const offset = timestamp - monotonicTime()
      this.#offset = later(offset, this.#offset ?? offset)
    }
    return this.#ledger.add(message, known.timestamp, timestamp ? known.seenAtMs : Infinity)
  }

  /**
   * Moves the start after the window has been read up to a time. It stays one overlap before that time, however quiet the topic is.
   *
   * @param horizon - as it was before the first request of that reading
   */
  advance(reached: bigint | undefined, horizon: bigint): void {
    this.moveTo(earlier((reached ?? 0n) - fromMilliseconds(this.#overlapMs), horizon))
  }

  /** Moves the start, but never back. */
  moveTo(start: bigint): void {
    if (start > this.start) {
      this.start = start
      for (const [key, { timestamp }] of this.#known) {
        if (timestamp < start) {
          this.#known.delete(key)
        }
      }
    }
  }

  /** Finds the part that had settled when a query began. This needs no wall clock. */
  findSettled(askedAtMs: number): Settled {
    let end = this.newest ?? this.start
    for (const { timestamp, seenAtMs } of this.#known.values()) {
      if (seenAtMs > askedAtMs - this.#overlapMs) {
        end = earlier(end, timestamp)
      }
    }
    const until = later(this.start, end - fromMilliseconds(this.#overlapMs))
    return { until, count: this.#known.size - this.countFrom(until) }
  }
}

function monotonicTime(): bigint {
  return fromMilliseconds(Math.floor(monotonicNowWithSleep()))
}
