import { isSame } from '../../../base/lib/bytes.ts'
import { assertLimit } from '../../../base/wire/sync-bytes.ts'
import {
  compareSyncIds,
  type FingerprintRange,
  type ItemSetRange,
  type RangeBounds,
  type SyncId,
  type SyncPayload,
  type SyncRange
} from '../../../base/wire/sync-payload.ts'
import type { SyncIndex } from './sync-index.ts'

/** How to reply to a peer. */
export interface ReplyOptions {
  /** The most parts into which a range is split if its fingerprints differ. */
  readonly maxParts: number
  /** Whether to tell the peer which messages it lacks, so that it can fetch them. */
  readonly tellAll: boolean
  /** Whether to tell it even if it has marked its item set as `reconciled`, and so expects no list in return. */
  readonly tellAgain: boolean
}

const USUAL_REPLIES: ReplyOptions = { maxParts: 16, tellAll: true, tellAgain: false }

/**
 * Returns the options for replies to a reference node. That lists up to 100 messages where we would split a range, so smaller parts
 * save bandwidth. Before v0.40 it has no use for knowing what it lacks. Since then, it accepts only messages that it was told about.
 */
export function referenceNodeOptions(layout: SyncPayload['scope']['layout']): ReplyOptions {
  const mustBeTold = layout === 'spec'
  return { maxParts: 128, tellAll: mustBeTold, tellAgain: mustBeTold }
}

/** A differing range with at most this many of our messages is listed instead of split. */
const MAX_LISTED_ITEMS = 12

/** Once a reply is longer than this, each remaining range gets a single fingerprint and is reconciled in the next round. */
const MAX_REPLY_BYTES = 1024 * 1024

/** The most messages that only one side has, in one payload. */
const MAX_DIFFERENCES = 250_000

/**
 * The narrowest range that may have a fingerprint, in nanoseconds. The reference node omits a narrower range from its reply if
 * the fingerprints differ, which looks as if they were equal.
 */
export const MIN_FINGERPRINT_SPAN = 8n

/** The approximate size of a fingerprint or an item, with its time. */
const ITEM_BYTES = 40

/** A list of our items that can still be extended. */
type OpenItemSet = Omit<ItemSetRange, 'upper' | 'items'> & {
  upper: bigint
  readonly items: SyncId[]
}

/**
 * Builds the reply to one payload.
 *
 * It prefers fingerprints to lists. It replies to the peer's list with our own items at the times at which the two differ, and
 * marks them as reconciled: the peer learns what each side lacks and need not answer. Everything in between is skipped.
 *
 * All bounds have hash 0, because the reference node does not keep other hashes.
 */
export class Reply {
  readonly ranges: SyncRange[] = []
  /** Messages that the peer lacks. */
  readonly toSend: SyncId[] = []
  /** Messages that we lack. */
  readonly toFetch: SyncId[] = []
  readonly #index: SyncIndex
  readonly #options: ReplyOptions
  #sizeBytes = 0

  constructor(index: SyncIndex, options = USUAL_REPLIES) {
    this.#index = index
    this.#options = options
  }

  /** Replies to a range. Call it with the ranges of a payload in their order. */
  add(range: SyncRange): void {
    if (range.type === 'fingerprint') {
      this.#addFingerprint(range)
    } else if (range.type === 'item-set') {
      this.#addItemSet(range)
    } else {
      this.skip(range)
    }
  }

  /** Marks a range as reconciled. A range within a single time needs no reply: the next range starts at that time again. */
  skip({ lower, upper }: RangeBounds): void {
    const last = this.ranges.at(-1)
    if (last?.type === 'skip') {
      this.ranges.pop()
      this.ranges.push({ ...last, upper })
    } else if (lower < upper) {
      this.ranges.push({ type: 'skip', lower, upper })
    }
  }

  #addFingerprint(range: FingerprintRange): void {
    const { count, fingerprint } = this.#index.summarize(range)
    if (isSame(fingerprint, range.fingerprint)) {
      this.skip(range)
    } else if (this.#canPostpone(range)) {
      this.#sendFingerprints(range)
    } else {
      const parts = Math.min(this.#options.maxParts, Math.ceil(Math.sqrt(count)))
      const cuts = count > MAX_LISTED_ITEMS ? splitRange(this.#index, range, parts) : []
      if (cuts.length > 0) {
        this.#sendFingerprints(range, cuts)
      } else {
        this.#openItemSet(range, false, [...this.#index.entries(range)])
      }
    }
  }

  #addItemSet(range: ItemSetRange): void {
    const { reconciled, upper, upperHash } = range
    const { tellAll, tellAgain } = this.#options
    let done = range.lower
    /** Our items at the differing times since the last time without a difference. */
    let list: OpenItemSet | undefined
    for (const time of compareByTime(this.#index.entries(range), range.items)) {
      const { timestamp: lower, items, toSend, toFetch } = time
      if (!reconciled && this.#canPostpone({ lower, upper })) {
        this.skip({ lower: done, upper: lower })
        this.#sendFingerprints({ lower, upper })
        return
      }
      append(this.toSend, toSend)
      append(this.toFetch, toFetch)
      assertLimit(this.toSend.length + this.toFetch.length, MAX_DIFFERENCES, 'differences')
      const isKnown = reconciled && !(tellAgain && toSend.length > 0)
      if (isKnown || (toFetch.length === 0 && (toSend.length === 0 || !tellAll))) {
        list = undefined
      } else {
        if (list === undefined) {
          this.skip({ lower: done, upper: lower })
          list = this.#openItemSet({ lower, upper: lower, upperHash }, true, [])
        }
        done = upperHash === undefined ? lower + 1n : lower
        list.upper = done
        append(list.items, items)
        this.#sizeBytes += items.length * ITEM_BYTES
      }
    }
    this.skip({ lower: done, upper })
  }

  /** True if the reply is long enough to leave a range for the next round. Skips do not count, so every round makes progress. */
  #canPostpone({ lower, upper }: RangeBounds): boolean {
    return this.#sizeBytes > MAX_REPLY_BYTES && upper - lower >= MIN_FINGERPRINT_SPAN
  }

  #sendFingerprints(bounds: RangeBounds, cuts: readonly bigint[] = []): void {
    let { lower } = bounds
    for (const upper of [...cuts, bounds.upper]) {
      const { fingerprint } = this.#index.summarize({ lower, upper })
      this.ranges.push({ type: 'fingerprint', lower, upper, fingerprint })
      this.#sizeBytes += ITEM_BYTES
      lower = upper
    }
  }

  #openItemSet(
    { lower, upper, upperHash }: RangeBounds,
    reconciled: boolean,
    items: SyncId[]
  ): OpenItemSet {
    const range: OpenItemSet = { type: 'item-set', lower, upper, upperHash, items, reconciled }
    this.ranges.push(range)
    this.#sizeBytes += (items.length + 1) * ITEM_BYTES
    return range
  }
}

/** True if every range is reconciled. */
export function isSettled(ranges: readonly SyncRange[]): boolean {
  return ranges.every(({ type }) => type === 'skip')
}

/**
 * Splits a range into parts with about the same number of our entries. No part is narrower than {@link MIN_FINGERPRINT_SPAN}.
 *
 * @returns the times at which to cut, ascending; empty if our entries are too close together
 */
export function splitRange(
  index: SyncIndex,
  { lower, upper }: RangeBounds,
  maxParts: number
): bigint[] {
  const first = index.rank(lower)
  const last = index.rank(upper) - 1
  const latest = upper - MIN_FINGERPRINT_SPAN
  const cuts: bigint[] = []
  if (last < first || index.timeAt(last) - index.timeAt(first) < MIN_FINGERPRINT_SPAN) {
    return cuts
  }
  let earliest = lower + MIN_FINGERPRINT_SPAN
  const cutAt = (time: bigint): void => {
    if (time >= earliest && time <= latest) {
      cuts.push(time)
      earliest = time + MIN_FINGERPRINT_SPAN
    }
  }
  for (let part = 1; part < maxParts; part++) {
    cutAt(index.timeAt(first + Math.floor(((last + 1 - first) * part) / maxParts)))
  }
  if (cuts.length === 0) {
    // Nearly all entries share one time at one end of the range. Separate them from the others.
    const time = index.timeAt(index.rank(earliest))
    cutAt(time < latest ? time : latest)
  }
  return cuts
}

/** The items of both sides at one timestamp. */
interface TimeComparison {
  readonly timestamp: bigint
  /** All of our items. */
  readonly items: readonly SyncId[]
  /** Our items that the peer lacks. */
  readonly toSend: readonly SyncId[]
  /** The peer's items that we lack. */
  readonly toFetch: readonly SyncId[]
}

/** Sorts after every item. */
const END: SyncId = { timestamp: 2n ** 64n, hash: /* @__PURE__ */ new Uint8Array() }

/** Compares two ascending lists. Yields one comparison for each time at which either list has an item. */
function* compareByTime(
  ours: Iterator<SyncId, unknown>,
  theirs: readonly SyncId[]
): Generator<TimeComparison, void, undefined> {
  const next = (): SyncId => (ours.next().value as SyncId | undefined) ?? END
  let our = next()
  for (let index = 0; ;) {
    let their = theirs[index] ?? END
    const { timestamp } = compareSyncIds(our, their) < 0 ? our : their
    if (timestamp === END.timestamp) {
      return
    }
    const items: SyncId[] = []
    const toSend: SyncId[] = []
    const toFetch: SyncId[] = []
    while (our.timestamp === timestamp || their.timestamp === timestamp) {
      const order = compareSyncIds(our, their)
      if (order < 0) {
        toSend.push(our)
      } else if (order > 0) {
        toFetch.push(their)
      }
      if (order <= 0) {
        items.push(our)
        our = next()
      }
      if (order >= 0) {
        their = theirs[++index] ?? END
      }
    }
    yield { timestamp, items, toSend, toFetch }
  }
}

/** Appends without spreading: a call with 100,000 arguments overflows the stack. */
function append(list: SyncId[], ids: readonly SyncId[]): void {
  for (const id of ids) {
    list.push(id)
  }
}
