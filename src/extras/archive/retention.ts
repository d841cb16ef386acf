import { wallNow } from '../../base/lib/async/clock.ts'
import { delay } from '../../base/lib/async/deadline.ts'
import { isSame, toHex } from '../../base/lib/bytes.ts'
import { cutRanges, later, subtractRanges, type TimeRange } from '../../base/lib/ranges.ts'
import { replayId } from '../../base/message/identity.ts'
import { compareMessages } from '../../base/message/order.ts'
import type { ArchivedMessage, Coverage } from './archive.ts'
import type { ChannelArchive, Receipt } from './channel-archive.ts'
import { cutCoverage, mapRanges } from './input.ts'
import { byTopic, isKept } from './receipts.ts'
import { isCompared, type Need, planRetention, type RetentionLimits } from './retention-plan.ts'

export { isAwaited, MAX_NEEDED_MESSAGES, type Need, toSparedBytes } from './retention-plan.ts'

/** Lets the app open its channels, which say what they need, before anything is removed. */
const START_MS = 10_000
const PAUSE_MS = 1_000
const RETRY_MS = 10_000
/** While needed messages exceed a limit, a consumer may free them. The pause doubles whenever that has not happened. */
const OVER_LIMIT_MS = 60_000
/** Messages also grow too old while nothing arrives. */
const IDLE_MS = 3_600_000
/** A run reads all receipts, so a full storage may grow by this factor before the next one. */
const SLACK = 1.05
/** Limits the time for which a transaction holds up new messages. */
const STEP_RECEIPTS = 500

/** Options of {@link runRetention}. */
export interface RetentionOptions extends RetentionLimits {
  /** The time in milliseconds. */
  readonly now: () => number
  readonly needs: () => Promise<readonly Need[]>
  /** Called before a topic loses messages that a reader needs. */
  readonly onOverflow: (contentTopic: string) => void
  /** Called after a topic has lost its oldest messages, and that part of its coverage. */
  readonly onPruned?: ((contentTopic: string) => void) | undefined
}

/** Keeps an archive within its limits until the signal is aborted. Never rejects. */
export async function runRetention(
  archive: ChannelArchive,
  options: RetentionOptions,
  signal: AbortSignal
): Promise<void> {
  const { maxMessages, maxBytes = Infinity } = options
  const toRoom = (used: number, limit: number): number => Math.max(limit, used * SLACK) - used
  let due = new AbortController()
  // What may arrive until the next run.
  let room = { count: 0, bytes: 0 }
  let overLimitMs = OVER_LIMIT_MS
  const changeRoom = (count: number, bytes: number): void => {
    room = { count: room.count + count, bytes: room.bytes + bytes }
    if (room.count < 0 || room.bytes < 0) {
      due.abort()
    }
  }
  const remove = archive.onArrival((_, receipts) => changeRoom(-receipts.length, -sizeOf(receipts)))
  const sleep = (ms: number, ...others: AbortSignal[]): Promise<void> =>
    delay(ms, AbortSignal.any([signal, ...others])).catch(() => {})
  for (await sleep(START_MS); !signal.aborted; await sleep(PAUSE_MS)) {
    room = { count: 0, bytes: 0 }
    try {
      const { count, bytes, isWaiting, hasPruned } = await applyRetention(archive, options, signal)
      due = new AbortController()
      changeRoom(toRoom(count, maxMessages), toRoom(bytes, maxBytes))
      const isOver = count > maxMessages || bytes > maxBytes
      overLimitMs = hasPruned || !isOver ? OVER_LIMIT_MS : overLimitMs
      await sleep(isWaiting ? RETRY_MS : isOver ? overLimitMs : IDLE_MS, due.signal)
      // A burst of arrivals causes many runs, in which nobody has had the time to free anything.
      if (isOver && !isWaiting && !due.signal.aborted) {
        overLimitMs = Math.min(2 * overLimitMs, IDLE_MS)
      }
    } catch {
      await sleep(RETRY_MS) // Whoever writes messages meets the same failure, and reports it.
    }
  }
  remove()
}

/** Removes what {@link planRetention} selects, and cuts the coverage of those topics. Returns how much is left. */
export async function applyRetention(
  archive: ChannelArchive,
  options: RetentionOptions,
  signal?: AbortSignal
): Promise<{
  readonly count: number
  readonly bytes: number
  readonly isWaiting: boolean
  readonly hasPruned: boolean
}> {
  const needs = await options.needs() // First: a consumer marks what it could not decode before it moves on.
  const receipts = await archive.receipts()
  const prunedAtMs = wallNow()
  const plan = planRetention(receipts, options, needs, options.now(), prunedAtMs)
  for (const topic of plan.overflowed) {
    options.onOverflow(topic)
  }
  for (const step of inSteps(plan.dropped, signal)) {
    await archive.updateReceipts(step, (receipt) =>
      receipt.isDecoded ? receipt : { ...receipt, prunedAtMs, isDropped: true }
    )
  }
  for (const [topic, pruned] of byTopic(plan.pruned)) {
    for (const step of inSteps(pruned, signal)) {
      const start = (step.at(-1) as Receipt).timestamp + 1n
      await archive.updateReceipts(
        step,
        (receipt) => ({
          ...receipt,
          prunedAtMs: wallNow(), // A consumer may have started since the plan was made.
          ...(receipt.isDecoded !== false && isCompared(needs, receipt) && { isDropped: true })
        }),
        (coverage, name) => (isCoverageOf(topic, name) ? cutCoverage(coverage, start) : coverage)
      )
    }
    options.onPruned?.(topic)
  }
  for (const [topic, forgotten] of byTopic(plan.forgotten)) {
    for (const step of inSteps(forgotten, signal)) {
      const start = step.map(({ timestamp }) => timestamp + 1n).reduce(later)
      await archive.updateReceipts(
        step,
        () => undefined,
        (coverage, name) => (isCoverageOf(topic, name) ? cutUnverified(coverage, start) : coverage)
      )
    }
  }
  await archive.scrub?.() // Also if nothing has gone now: an earlier run may have ended before this.
  const removed = new Set([...plan.dropped, ...plan.pruned])
  const left = receipts.filter((receipt) => isKept(receipt) && !removed.has(receipt))
  return {
    count: left.length,
    bytes: sizeOf(left),
    isWaiting: plan.isWaiting,
    hasPruned: plan.pruned.length > 0
  }
}

/** A message that a channel has tried to decode. */
export interface TriedMessage extends ArchivedMessage {
  readonly receipt?: Receipt | undefined
  /** What the codec wants to have saved. */
  readonly memo?: Uint8Array | undefined
  readonly isUndecodable?: boolean | undefined
}

/** Records which messages a channel could decode, and their memos. A message that was ever decoded never counts as undecodable. */
export async function reportDecoding(
  archive: ChannelArchive,
  tried: readonly TriedMessage[]
): Promise<void> {
  for (const [topic, messages] of byTopic(tried)) {
    const results = new Map(messages.map((one) => [toHex(one.messageHash), !one.isUndecodable]))
    const resultOf = ({ isDecoded, messageHash }: Receipt): boolean | undefined =>
      isDecoded || (results.get(toHex(messageHash)) ?? isDecoded)
    const memos = new Map(messages.map(({ messageHash, memo }) => [toHex(messageHash), memo]))
    const newMemoOf = (receipt: Receipt): Pick<Receipt, 'memo'> | undefined => {
      const memo = memos.get(toHex(receipt.messageHash))
      return memo && !isSame(memo, receipt.memo) ? { memo } : undefined
    }
    const ids = messages.flatMap((message) => (message.receipt ? [] : replayId(message)))
    const changed = [
      ...messages.flatMap(({ receipt }) => receipt ?? []),
      ...(ids.length > 0 ? await archive.findReceipts(topic, ids) : [])
    ].filter(
      (receipt) =>
        isKept(receipt) && (resultOf(receipt) !== receipt.isDecoded || newMemoOf(receipt))
    )
    const misjudged = changed.find(({ isDecoded }) => isDecoded === false)
    if (misjudged !== undefined) {
      await undoDrops(archive, misjudged)
    }
    if (changed.length > 0) {
      await archive.updateReceipts(changed, (receipt) => ({
        ...receipt,
        ...newMemoOf(receipt),
        isDecoded: resultOf(receipt),
        ...(receipt.isDecoded === false && resultOf(receipt) && { isDecodedLate: true })
      }))
    }
  }
}

/** A message can be decoded after all, so the key was wrong. Makes a gap of what was dropped, which is then fetched again. */
async function undoDrops(archive: ChannelArchive, misjudged: Receipt): Promise<void> {
  const { contentTopic, arrivedAtMs } = misjudged
  const dropped = (await archive.receipts({ contentTopic })).filter(
    ({ isDropped, isDecoded }) => isDropped && isDecoded === false
  )
  const [first] = dropped.sort(compareMessages)
  // A message that arrived after the drops proves nothing: channels with different keys may share the topic.
  if (first !== undefined && dropped.some(({ prunedAtMs = 0 }) => prunedAtMs >= arrivedAtMs)) {
    const gap = { from: first.timestamp, to: (dropped.at(-1) as Receipt).timestamp + 1n }
    const reopen = (coverage: Coverage & { readonly seen?: Coverage }): Coverage => ({
      ...mapRanges(coverage, (ranges) => subtractRanges(ranges, [gap])),
      ...(coverage.seen && { seen: reopen(coverage.seen) })
    })
    await archive.updateReceipts(
      dropped,
      () => undefined,
      (coverage, name) => (isCoverageOf(contentTopic, name) ? reopen(coverage) : coverage)
    )
  }
}

/** Stops comparing the removed messages before a time. Without their receipts, consumers would get them twice. */
function cutUnverified(
  coverage: Coverage & { readonly seen?: { readonly unverified?: readonly TimeRange[] } },
  start: bigint
): typeof coverage {
  const { seen } = coverage
  return seen?.unverified
    ? { ...coverage, seen: { ...seen, unverified: cutRanges(seen.unverified, start) } }
    : coverage
}

/** Resume names a coverage `[pubsubTopic, ...contentTopics]`, in JSON. Any other may include every topic. */
export function isCoverageOf(contentTopic: string, name: string): boolean {
  return !/^\[.*,".*"\]$/s.test(name) || name.includes(`,${JSON.stringify(contentTopic)}`)
}

function* inSteps(
  receipts: readonly Receipt[],
  signal: AbortSignal | undefined
): Generator<Receipt[]> {
  for (let start = 0; start < receipts.length; start += STEP_RECEIPTS) {
    signal?.throwIfAborted()
    yield receipts.slice(start, start + STEP_RECEIPTS)
  }
}

export function sizeOf(receipts: readonly Receipt[]): number {
  return receipts.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)
}
