import { monotonicNowWithSleep } from '../../base/lib/async/clock.ts'
import { toHex } from '../../base/lib/bytes.ts'
import { earlier, later, type TimeRange } from '../../base/lib/ranges.ts'
import { messageHash, type StoredMessage } from '../../base/message/message.ts'
import type { SortKey } from '../../base/message/order.ts'

/** How many of the newest messages are compared with the nodes. */
export const NEWEST = 100

/** The most messages that are remembered, at about 200 bytes each. */
const MAX_HELD = 100_000

/** The pause between two comparisons doubles from the first value to the second while nothing changes. */
const [MIN_PAUSE_MS, MAX_PAUSE_MS] = [60_000, 300_000]

/** A message, of which only the key is required. */
export type Entry = SortKey & Partial<Omit<StoredMessage, keyof SortKey>>

interface Held extends Pick<Entry, 'pubsubTopic' | 'meta'> {
  readonly timestamp: bigint
  /** When `follow` got it. -Infinity if it came with a page. */
  readonly arrivedAtMs: number
}

/** A part of history that a reader has read without a node. */
export interface Doubt extends TimeRange {
  /** Undefined for an initial page, whose server may know the nodes by other names. */
  readonly peerId: string | undefined
  /** False if the node has not been asked yet, or doesn't count because it refuses us. */
  isMissing: boolean
  /** Set if it is a page of a feed. */
  readonly page?: { readonly before?: string | undefined }
}

/** What a reader has, and what it has yet to read at some node. A feed keeps it from one call of `follow` to the next. */
export class Ledger {
  /** By hash, including junk. */
  readonly held = new Map<string, Held>()
  /** Messages before this time are unwanted or forgotten. */
  floor: bigint
  doubts: readonly Doubt[] = []
  /** True while one of the first two listed nodes is missing from a part of history. */
  isPartial = false
  /** True once messages were forgotten because they were too many. */
  hasOverflowed = false
  /** True if a doubt could not be settled for that reason. */
  hasGap = false
  /** True once a node that can't list hashes has answered. */
  hasOldNode = false
  /** Called when a page adds a doubt. */
  onDoubt: (() => void) | undefined
  #comparedAtMs = monotonicNowWithSleep()
  #pauseMs = MIN_PAUSE_MS
  #trimAt: number

  /** @param trims - false for a feed, which keeps its messages anyway */
  constructor(floor: bigint, trims = true) {
    this.floor = floor
    this.#trimAt = trims ? 2 * NEWEST : Infinity
  }

  /** Records a message. Returns false if the reader has it already. */
  add(message: Entry, timestamp: bigint, arrivedAtMs = -Infinity): boolean {
    const key = toHex(message.messageHash)
    if (this.held.has(key)) {
      return false
    }
    const isCopy = this.hasOldNode && this.#hasCopy(message)
    // A view would keep the whole answer in memory.
    const meta = message.meta?.length ? message.meta.slice() : undefined
    this.held.set(key, { timestamp, pubsubTopic: message.pubsubTopic, meta, arrivedAtMs })
    this.hurry(MIN_PAUSE_MS)
    if (this.held.size > MAX_HELD) {
      this.#forget(this.findNewest(0.9 * MAX_HELD))
      this.hasOverflowed = true
    }
    return !isCopy
  }

  /** The time of the oldest message. */
  get oldest(): bigint | undefined {
    const times = Array.from(this.held.values(), ({ timestamp }) => timestamp)
    return times.length > 0 ? times.reduce(earlier) : undefined
  }

  /** Returns the time from which on there are this many messages, or else the floor. */
  findNewest(count: number): bigint {
    const times = BigInt64Array.from(this.held.values(), ({ timestamp }) => timestamp)
    return later(this.floor, times.sort().at(-count) ?? this.floor)
  }

  /** True if it is time to trim. */
  get isCrowded(): boolean {
    return this.held.size >= this.#trimAt
  }

  /** Forgets the messages before a time, unless a comparison will list them. */
  trim(before: bigint): void {
    const needed = [before, this.findNewest(NEWEST), ...this.doubts.map(({ from }) => from)]
    this.#forget(needed.reduce(earlier))
    this.#trimAt = 2 * Math.max(NEWEST, this.held.size)
  }

  /** True if nothing has changed for a whole pause between two comparisons. */
  get isQuiet(): boolean {
    return this.#pauseMs > MIN_PAUSE_MS
  }

  /** Makes the next comparison of the newest messages due at most this long after the last one. */
  hurry(pauseMs: number): void {
    this.#pauseMs = Math.min(this.#pauseMs, pauseMs)
  }

  /** Returns true if the newest messages have to be compared now. A busy node gets the longest pause, unless there is a reason to hurry. */
  takeComparison(isBusy: boolean): boolean {
    const nowMs = monotonicNowWithSleep()
    const pauseMs = isBusy && this.#pauseMs >= MIN_PAUSE_MS ? MAX_PAUSE_MS : this.#pauseMs
    const isDue = nowMs >= this.#comparedAtMs + pauseMs
    if (isDue) {
      this.#comparedAtMs = nowMs
      this.#pauseMs = Math.min(Math.max(MIN_PAUSE_MS, 2 * this.#pauseMs), MAX_PAUSE_MS)
    }
    return isDue
  }

  #forget(before: bigint): void {
    this.floor = later(this.floor, before)
    for (const [key, { timestamp }] of this.held) {
      if (timestamp < before) {
        this.held.delete(key)
      }
    }
  }

  /** go-waku's old store drops `meta`, so it has the same message under another hash. */
  #hasCopy(message: Entry): boolean {
    const metas = message.meta?.length
      ? [undefined]
      : [...this.held.values()].flatMap(({ timestamp, meta }) =>
          meta && timestamp === message.timestamp ? [meta] : []
        )
    const { pubsubTopic, payload } = message
    const toKey = (meta: Held['meta']): string =>
      toHex(messageHash(pubsubTopic as string, { ...(message as StoredMessage), meta }))
    return payload !== undefined && metas.some((meta) => this.held.has(toKey(meta)))
  }
}
