import { toHex } from '../lib/bytes.ts'
import { earlier } from '../lib/ranges.ts'
import { fromMilliseconds } from '../lib/time.ts'
import type { StoredMessage } from '../message/message.ts'

/** The time range that the next query of `follow` repeats, and the messages already delivered from it. */
export class FollowWindow {
  /** Never moves back, because the messages before it are forgotten. */
  start: bigint
  /** Time of the newest delivered message. */
  newest: bigint | undefined
  readonly #now: () => number
  readonly #overlap: bigint
  /** Timestamps by message hash. */
  readonly #delivered = new Map<string, bigint>()
  /** When the latest query of the whole window began. It may miss messages that reach the node after that. */
  #checkedAt = 0n

  constructor(start: bigint, overlapMs: number, now: () => number) {
    this.start = start
    this.#now = now
    this.#overlap = fromMilliseconds(overlapMs)
  }

  /** Notes that a query of the whole window begins, and returns the time at which it starts. */
  beginCheck(): bigint {
    this.#checkedAt = fromMilliseconds(this.#now())
    return this.start
  }

  /** True if a message would be delivered. */
  lacks(key: string, timestamp: bigint): boolean {
    return timestamp >= this.start && !this.#delivered.has(key)
  }

  /**
   * Records a message. Returns false if it was delivered before.
   *
   * @param isCheck - whether the query has read the whole window up to this message. Only then may the window move on
   */
  add({ messageHash, timestamp }: StoredMessage, isCheck: boolean): boolean {
    const key = toHex(messageHash)
    const isNew = !this.#delivered.has(key)
    if (isNew) {
      // Nodes find messages without a timestamp by the time of their arrival.
      this.#delivered.set(key, timestamp || fromMilliseconds(this.#now()))
    }
    if (timestamp && (this.newest === undefined || timestamp > this.newest)) {
      this.newest = timestamp
      if (isCheck) {
        this.advance()
      }
    }
    return isNew
  }

  /** Moves the start to one overlap before the newest message, or before the beginning of the query if that is earlier. */
  advance(): void {
    const start = earlier(this.newest ?? 0n, this.#checkedAt) - this.#overlap
    if (start <= this.start) {
      return
    }
    this.start = start
    for (const [key, time] of this.#delivered) {
      if (time < start) {
        this.#delivered.delete(key)
      } else if (time <= this.#checkedAt) {
        break // The map is nearly sorted. Late messages behind this one are forgotten in a later call.
      }
    }
  }
}
