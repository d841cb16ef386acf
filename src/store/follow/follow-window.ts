import { monotonicNow, monotonicNowWithSleep } from '../../base/lib/async/clock.ts'
import { toHex } from '../../base/lib/bytes.ts'
import { earlier, later } from '../../base/lib/ranges.ts'
import { fromMilliseconds } from '../../base/lib/time.ts'
import type { StoredMessage } from '../../base/message/message.ts'
import type { SortKey } from '../../base/message/order.ts'

/** How many messages are remembered while a source is away. */
const MAX_PASSED = 10_000
/** The least time between two rewinds. It doubles while they get no further, as with a node that is too slow for old messages. */
const REWIND_GAP_MS = 60_000

interface Known {
  readonly timestamp: bigint
  readonly seenAtMs: number
}

/** The time that the window has passed without the answers of some nodes. */
interface Passed {
  readonly from: bigint
  readonly peerIds: Set<string>
  readonly known: Map<string, Known>
}

/** The part of a window that lies more than an overlap before all messages that may still have late neighbours. It exists only if our clock is behind. */
export interface Settled {
  readonly until: bigint
  readonly count: number
}

/** The time range in which `follow` still looks for late messages, and the messages that it knows from there. */
export class FollowWindow {
  /** The messages before it are forgotten, unless the window may have to be rewound. */
  start: bigint
  /** Time of the newest known message. */
  newest: bigint | undefined
  readonly #now: () => number
  readonly #overlapMs: number
  /** By message hash. */
  readonly #known = new Map<string, Known>()
  /** Added to the monotonic clock, it gives a time that has come by the timestamps that we have seen. */
  #offset: bigint | undefined
  #passed: Passed | undefined
  #rewound = { from: -1n, atMs: -Infinity, gapMs: 0 }

  constructor(start: bigint, overlapMs: number, now: () => number) {
    this.start = start
    this.#now = now
    this.#overlapMs = overlapMs
  }

  /** Messages before this time have all reached the node by now. Our clock or a sender's may be ahead, so the earlier one counts. */
  get horizon(): bigint {
    const ours = fromMilliseconds(this.#now())
    const theirs = this.#offset === undefined ? ours : monotonicTime() + this.#offset
    return earlier(ours, theirs) - fromMilliseconds(this.#overlapMs)
  }

  has(key: string): boolean {
    return this.#known.has(key)
  }

  /** True if a message would be delivered. */
  lacks(key: string, timestamp: bigint): boolean {
    return timestamp >= this.start && !this.has(key)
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

  /** Records a message. Returns false if it was known. */
  add({ messageHash, timestamp }: SortKey): boolean {
    const key = toHex(messageHash)
    if (this.has(key)) {
      return false
    }
    this.#known.set(key, {
      // Nodes find messages without a timestamp by the time of their arrival.
      timestamp: timestamp || fromMilliseconds(this.#now()),
      seenAtMs: monotonicNow()
    })
    if (timestamp) {
      this.newest = later(timestamp, this.newest ?? timestamp)
      const offset = timestamp - monotonicTime()
      this.#offset = later(offset, this.#offset ?? offset)
    }
    return true
  }

  /**
   * Moves the start after the window has been read up to a time. It stays one overlap before that time, however quiet the topic is.
   *
   * @param horizon - as it was before the first request of that reading
   * @param dropped - the nodes that `sources` has gone on without
   */
  advance(reached: bigint | undefined, horizon: bigint, dropped: readonly string[] = []): void {
    const start = earlier((reached ?? 0n) - fromMilliseconds(this.#overlapMs), horizon)
    if (start <= this.start) {
      return
    }
    for (const peerId of dropped) {
      this.#passed ??= { from: this.start, peerIds: new Set(), known: new Map() }
      this.#passed.peerIds.add(peerId)
    }
    this.start = start
    for (const [key, known] of this.#known) {
      if (known.timestamp < start) {
        this.#known.delete(key)
        this.#passed?.known.set(key, known)
      }
    }
    if (this.#passed !== undefined && this.#passed.known.size > MAX_PASSED) {
      this.#passed = undefined
    }
  }

  /** Moves the start back to where a node was dropped, and returns true, if that node is no longer among the dropped ones. */
  rewind(dropped: readonly string[]): boolean {
    const passed = this.#passed
    if (
      passed === undefined ||
      [...passed.peerIds].every((peerId) => dropped.includes(peerId)) ||
      monotonicNow() < this.#rewound.atMs + this.#rewound.gapMs
    ) {
      return false
    }
    this.start = passed.from
    passed.known.forEach((known, key) => this.#known.set(key, known))
    this.#passed = undefined
    const gapMs = passed.from === this.#rewound.from ? 2 * this.#rewound.gapMs : REWIND_GAP_MS
    this.#rewound = { from: passed.from, atMs: monotonicNow(), gapMs }
    return true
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
