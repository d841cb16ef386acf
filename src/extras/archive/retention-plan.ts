import { groupBy } from '../../base/lib/group-by.ts'
import { isWithin, type TimeRange } from '../../base/lib/ranges.ts'
import { fromMilliseconds } from '../../base/lib/time.ts'
import { compareMessages } from '../../base/message/order.ts'
import type { Receipt } from './channel-archive.ts'
import { byTopic, isKept } from './receipts.ts'

/** A topic keeps at most this many messages for its readers, unless its share of `maxMessages` is larger. */
export const MAX_NEEDED_MESSAGES = 100_000
const MIN_SPARED_BYTES = 2 ** 26
const MAX_SPARED_BYTES = 2 ** 30
/** The receipts of removed messages are kept for 90 days. */
const REMEMBER_MS = 7_776_000_000
/** Counted separately for undecodable messages, deletions and the rest, so that a flood of one kind does not make us forget the others. */
const MAX_REMEMBERED = 50_000
/** The newest undecodable messages of a topic stay. If a channel can decode one later, the key was wrong. */
const UNDECODABLE_SAMPLES = 10
/** This many of a topic's newest messages that a consumer could not decode wait for its next start, on top of the limits. */
const MAX_REFUSED = 1_000
/** How long an open channel may take to try a new message. */
const TRY_MS = 600_000

/** The limits of a storage. */
export interface RetentionLimits {
  readonly maxMessages: number
  readonly maxAgeMs: number
  /** Of all payloads together. */
  readonly maxBytes?: number | undefined
  /** @default {@link MAX_NEEDED_MESSAGES} */
  readonly maxNeeded?: number | undefined
}

/** Messages that a reader needs, and that stay although a limit is passed. */
export interface Need {
  readonly contentTopic: string
  /** This many of the newest messages, until they are too old. Infinity keeps all, of any age. */
  readonly newest?: number | undefined
  /** All that arrived after this {@link Receipt.seq}. */
  readonly afterArrival?: number | undefined
  /** Except the arrivals with these numbers. */
  readonly handled?: readonly TimeRange[] | undefined
  /** Messages from this time on are still compared with store nodes, even if they are removed. */
  readonly unsettledSince?: bigint | undefined
  /** So are the messages in these ranges, but only while their receipts last, because a node may never return. */
  readonly unverified?: readonly TimeRange[] | undefined
  /** The reader has stayed away for too long, so no message stays for it. */
  readonly isExpired?: boolean | undefined
}

/** How many bytes all topics together keep for their readers on top of the limits: `maxBytes` again, from 64 MiB to 1 GiB. */
export function toSparedBytes(maxBytes = Infinity): number {
  return Math.min(Math.max(maxBytes, MIN_SPARED_BYTES), MAX_SPARED_BYTES)
}

/** Whether a reader has yet to handle an arrival. */
export function isAwaited({ afterArrival = Infinity, handled = [] }: Need, seq: number): boolean {
  return seq > afterArrival && !handled.some((range) => isWithin(range, BigInt(seq)))
}

/** Whether a message would be fetched again if the archive forgot it. */
export function isCompared(needs: readonly Need[], receipt: Receipt): boolean {
  const isUnverified = ({ contentTopic, unverified = [] }: Need): boolean =>
    contentTopic === receipt.contentTopic &&
    unverified.some((range) => isWithin(range, receipt.timestamp))
  return isUnsettled(needs, receipt) || needs.some(isUnverified)
}

function isUnsettled(needs: readonly Need[], receipt: Receipt): boolean {
  return needs.some(
    ({ contentTopic, unsettledSince = Infinity }) =>
      contentTopic === receipt.contentTopic && receipt.timestamp >= unsettledSince
  )
}

/** What has to go. */
export interface RetentionPlan {
  /** Undecodable messages, from anywhere in the history. */
  readonly dropped: readonly Receipt[]
  /** The oldest messages of some topics, in order. */
  readonly pruned: readonly Receipt[]
  /** Receipts of messages that were removed long ago. */
  readonly forgotten: readonly Receipt[]
  /** Topics that lose messages which a reader needs. */
  readonly overflowed: readonly string[]
  /** Some messages stay for now, because a channel is about to decode them. */
  readonly isWaiting: boolean
}

/**
 * Decides what goes: what is too old, and then, while a limit is passed, undecodable messages, and the oldest of the largest topic.
 * What readers need stays on top of the limits, so that it costs other topics nothing, up to a ceiling in count and in bytes.
 *
 * Timestamps are compared with `nowMs`, the time of the network, and the times in receipts with `localMs`.
 */
export function planRetention(
  receipts: readonly Receipt[],
  { maxMessages, maxAgeMs, maxBytes = Infinity, maxNeeded = MAX_NEEDED_MESSAGES }: RetentionLimits,
  needs: readonly Need[],
  nowMs: number,
  localMs = nowMs
): RetentionPlan {
  const needsByTopic = byTopic(needs.filter(({ isExpired }) => !isExpired))
  const before = fromMilliseconds(Math.max(0, nowMs - maxAgeMs))
  const kept = receipts.filter(isKept).sort(compareMessages)
  const young = kept.filter(({ timestamp }) => timestamp >= before)
  const undecodable = byTopic(young.filter(isUndecodable))
  const awaitsChannel = ({ contentTopic, isDecoded, arrivedAtMs }: Receipt): boolean =>
    isDecoded === undefined &&
    Math.abs(localMs - arrivedAtMs) < TRY_MS &&
    needsByTopic.has(contentTopic)
  const isUntried = (receipt: Receipt): boolean =>
    awaitsChannel(receipt) && undecodable.has(receipt.contentTopic)
  const isNeeded = ({ contentTopic, seq }: Receipt): boolean =>
    needsByTopic.get(contentTopic)?.some((need) => isAwaited(need, seq)) === true
  const refused = new Set(
    [...byTopic(young.filter(({ refusedBy }) => refusedBy?.length)).values()].flatMap((topic) =>
      topic.slice(-MAX_REFUSED)
    )
  )
  shrink(refused, [], maxBytes, toBytes)

  // What stays if no reader needs anything.
  const fitting = new Set(young.filter((receipt) => !isUntried(receipt) && !refused.has(receipt)))
  const droppable = [...undecodable.values()]
    .flatMap((topic) => topic.slice(0, -UNDECODABLE_SAMPLES))
    .sort(compareMessages)
  shrink(fitting, droppable, maxMessages, () => 1)
  shrink(fitting, droppable, maxBytes, toBytes)
  const dropped = new Set(
    droppable.filter(
      (receipt) => !fitting.has(receipt) && !refused.has(receipt) && !isNeeded(receipt)
    )
  )

  // Anybody can send undecodable messages, so they get a smaller ceiling, and push out no others.
  const sparedBytes = toSparedBytes(maxBytes)
  const samples = new Set(
    [...undecodable.values()].flatMap((topic) => topic.slice(-UNDECODABLE_SAMPLES))
  )
  const junk = kept.filter(
    (one) => isUndecodable(one) && ![fitting, refused, dropped, samples].some((set) => set.has(one))
  )
  const sparedJunk = new Set(junk)
  shrink(sparedJunk, [], Math.min(maxBytes, sparedBytes), toBytes)
  shrink(sparedJunk, [], maxNeeded / 2, () => 1)
  junk.forEach((receipt) => sparedJunk.has(receipt) || dropped.add(receipt))

  const topics = byTopic(kept.filter((receipt) => !dropped.has(receipt) && !refused.has(receipt)))
  const cuts = [...topics].map(([topic, all]) => {
    const newest = Math.max(0, ...(needsByTopic.get(topic) ?? []).map((need) => need.newest ?? 0))
    const readable = all.filter(
      ({ isDecoded, timestamp }) => isDecoded !== false && timestamp >= before
    )
    const firstShown =
      newest === Infinity ? all[0] : readable[Math.max(0, readable.length - newest)]
    const excess = countUntil(all, (receipt) => fitting.has(receipt))
    const unneeded = countUntil(
      all,
      (receipt) => receipt === firstShown || isNeeded(receipt) || isUntried(receipt)
    )
    const ceiling = Math.max(maxNeeded, all.filter((receipt) => fitting.has(receipt)).length)
    // An open channel has to see each message, to count it and to obey a deletion.
    const seen = countUntil(
      all,
      (one) => newest > 0 && one.timestamp >= before && awaitsChannel(one)
    )
    const count = Math.max(Math.min(excess, unneeded, seen), all.length - ceiling)
    return { topic, all, count, unneeded, isWaiting: seen < Math.min(excess, unneeded) }
  })

  const extra = cuts
    .flatMap(({ all, count }) => all.slice(count))
    .filter((one) => !fitting.has(one) && !isUndecodable(one) && !isUntried(one))
  const spared = new Set(extra)
  shrink(spared, [], sparedBytes, toBytes)
  const surplus = new Set(extra.filter((receipt) => !spared.has(receipt)))
  const overflowed: string[] = []
  const pruned = cuts.flatMap(({ topic, all, count, unneeded }) => {
    const end = Math.max(count, all.findLastIndex((receipt) => surplus.has(receipt)) + 1)
    if (end > unneeded) {
      overflowed.push(topic)
    }
    return all.slice(0, end)
  })
  const forgotten = selectForgotten(receipts, needs, localMs)
  const isWaiting = young.some(isUntried) || cuts.some((cut) => cut.isWaiting)
  return { dropped: [...dropped], pruned, forgotten, overflowed, isWaiting }
}

/** A message that was stored before there were receipts may have been decoded then. */
function isUndecodable({ isDecoded, arrivedAtMs }: Receipt): boolean {
  return isDecoded === false && arrivedAtMs > 0
}

function toBytes({ sizeBytes }: Receipt): number {
  return sizeBytes
}

/** Removes receipts from a sorted set until it is within a limit: those in `first`, then always the oldest of the heaviest topic. */
function shrink(
  receipts: Set<Receipt>,
  first: readonly Receipt[],
  limit: number,
  weigh: (receipt: Receipt) => number
): void {
  let total = [...receipts].reduce((sum, receipt) => sum + weigh(receipt), 0)
  const remove = (receipt: Receipt): void => {
    if (total > limit && receipts.delete(receipt)) {
      total -= weigh(receipt)
    }
  }
  first.forEach(remove)
  // What the topic of a message weighs once that message is its oldest.
  const weights = new Map<string, number>()
  const ranked = [...receipts].reverse().map((receipt) => {
    const weight = (weights.get(receipt.contentTopic) ?? 0) + weigh(receipt)
    weights.set(receipt.contentTopic, weight)
    return { receipt, weight }
  })
  for (const { receipt } of ranked.reverse().sort((a, b) => b.weight - a.weight)) {
    remove(receipt)
  }
}

function selectForgotten(
  receipts: readonly Receipt[],
  needs: readonly Need[],
  nowMs: number
): Receipt[] {
  const ageOf = ({ prunedAtMs = 0 }: Receipt): number => nowMs - prunedAtMs
  const isNeeded = ({ contentTopic, seq }: Receipt): boolean =>
    needs.some((need) => need.contentTopic === contentTopic && isAwaited(need, seq))
  // Without the receipt of what the user has removed, a consumer would count it as missed.
  const removed = receipts.filter(
    (receipt) => !isKept(receipt) && !(receipt.isRemoved && isNeeded(receipt))
  )
  removed.sort((a, b) => ageOf(a) - ageOf(b) || b.seq - a.seq)
  return [
    ...groupBy(removed, (one) => (one.isDeletion ? 'deletion' : isUndecodable(one))).values()
  ].flatMap((kind) =>
    kind.filter(
      (receipt, index) =>
        (index >= MAX_REMEMBERED && !(receipt.isDecoded && isUnsettled(needs, receipt))) ||
        ageOf(receipt) > REMEMBER_MS
    )
  )
}

function countUntil(receipts: readonly Receipt[], stops: (receipt: Receipt) => boolean): number {
  const index = receipts.findIndex(stops)
  return index === -1 ? receipts.length : index
}
