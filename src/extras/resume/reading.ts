import { toHex } from '../../base/lib/bytes.ts'
import { earlier, isWithin, later } from '../../base/lib/ranges.ts'
import type { StoredMessage } from '../../base/message/message.ts'
import { type StoreContext, toQuery } from './context.ts'
import { NO_END, type Part, type Scope } from './scope.ts'
import type { NodeRequest } from './store-nodes.ts'
import type { Compared } from './updater.ts'

/** A topic's share of a walk with others. Then it continues alone, so that it does not delay them. */
const SHARE = 100
/** The fraction of a scope's `maxMessages` that is read oldest first. Of a longer gap, only the newest messages may be kept. */
const OLDEST_FIRST = 0.1

/** What a walk still has to read for a scope: a range, or at least `count` messages of it. */
interface Wanted extends Compared {
  from: bigint
  to: bigint
  count: number
}

/** Reads the newest page of each scope, and more for a first fill that is limited by count. After a long absence, that leaves a gap. */
export async function catchUp(
  context: StoreContext,
  scopes: readonly Scope[],
  request: NodeRequest
): Promise<void> {
  const wanted = scopes.map((scope): Wanted => {
    scope.reachedLimit = undefined
    const { recent, tail } = scope
    // The instant of a first fill was claimed before it had propagated, and the walk below may stop short of it.
    const open = tail.from - 1n === scope.coverage?.firstFrom ? [{ ...recent, to: tail.from }] : []
    scope.forget([tail, ...open])
    scope.note('tail', open)
    const source = scope.coverage === undefined ? 'older' : 'missed'
    return { ...recent, source, count: scopes.length > 1 ? SHARE : 0 }
  })
  await read(context, wanted, 'backward', request)
  const rest = wanted.flatMap(({ scope, source, count }): Wanted | [] => {
    const left = count + scope.firstCount
    const from = scope.coverage?.since ?? 0n
    return source === 'older' && left > 0
      ? { scope, source, from, to: scope.skippedUntil, count: left }
      : []
  })
  await read(context, rest, 'backward', request)
}

/** Reads at least a number of messages before each scope's newest range. */
export async function readOlder(
  context: StoreContext,
  counts: ReadonlyMap<Scope, number>,
  request: NodeRequest
): Promise<void> {
  const wanted = [...counts].map(
    ([scope, count]): Wanted => ({
      source: 'older',
      scope,
      count,
      from: scope.saved?.compared.at(-2)?.to ?? 0n,
      to: scope.saved?.compared.at(-1)?.from ?? NO_END
    })
  )
  await read(context, wanted, 'backward', request)
}

/** True if a scope has a gap that should be filled without being asked. */
export function needsFilling({ gaps, reachedLimit, maxMessages, isClosed }: Scope): boolean {
  return !isClosed && gaps.length > 0 && reachedLimit !== maxMessages
}

/**
 * Fills gaps, oldest messages first, because nodes delete those first. Leaves out what exceeds a scope's `maxMessages`, and pauses
 * while its backlog has no room.
 *
 * @param isFirst - false when it continues after it has stopped
 * @param mustYield - asked after each page whether to stop
 */
export async function fillGaps(
  context: StoreContext,
  scopes: readonly Scope[],
  request: NodeRequest,
  isFirst: boolean,
  mustYield: () => boolean
): Promise<void> {
  for (let isStart = isFirst; scopes.some(needsFilling); isStart = false) {
    const wanted = { forward: [] as Wanted[], backward: [] as Wanted[] }
    for (const scope of scopes.filter(needsFilling)) {
      const { backlog, maxMessages: limit } = scope // It may be raised while the messages are counted.
      const free = (await backlog?.room()) ?? Infinity
      const { maxMessages } = backlog && free <= 0 ? backlog : scope
      const isLimited = maxMessages < Infinity
      const isForward = (isStart && !backlog) || !isLimited
      const room = isLimited
        ? maxMessages - (await countNewest(context, scope, maxMessages, request))
        : free
      const gap = scope.gaps.at(isForward ? 0 : -1)
      if (room <= 0) {
        scope.reachedLimit = limit
        scope.needsRecount ||= backlog !== undefined
      } else if (gap !== undefined) {
        scope.needsRecount = true
        const count = Math.min(
          isForward && isLimited ? room * OLDEST_FIRST : room,
          backlog?.step ?? Infinity
        )
        wanted[isForward ? 'forward' : 'backward'].push({ ...gap, scope, source: 'missed', count })
      }
    }
    await read(context, wanted.backward, 'backward', request, mustYield)
    await read(context, wanted.forward, 'forward', request, mustYield)
    if (mustYield()) {
      return
    }
  }
}

/** Counts the archived messages after the newest gap, except undecodable ones, which retention removes first. */
async function countNewest(
  { archive }: StoreContext,
  scope: Scope,
  maxMessages: number,
  { signal }: NodeRequest
): Promise<number> {
  const contentTopic = scope.contentTopics?.[0] ?? ''
  const arrived = await archive.lastSeq?.(contentTopic)
  if (arrived !== undefined && arrived < maxMessages / 2) {
    return arrived // An upper bound is enough while the limit is far away.
  }
  const receipts = await archive.receipts?.({ contentTopic })
  const undecodable = new Set(
    receipts?.filter(({ isDecoded }) => isDecoded === false).map((one) => toHex(one.messageHash))
  )
  const keys = archive.walkKeys(scope.toCriteria(scope.newest?.from), { signal })
  let count = 0
  for await (const { messageHash } of keys) {
    count += Number(!undecodable.has(toHex(messageHash)))
  }
  return count
}

/** Reads the ranges of several scopes in one walk, and records each page. */
async function read(
  context: StoreContext,
  wanted: readonly Wanted[],
  direction: 'forward' | 'backward',
  request: NodeRequest,
  mustYield?: () => boolean
): Promise<void> {
  const { store, time, updater } = context
  const isForward = direction === 'forward'
  let open = wanted.filter(({ from, to }) => from < to)
  if (open.length === 0) {
    return
  }
  const received = new Map(open.map((one) => [one, 0]))
  const isBusy = (one: Wanted): boolean => (received.get(one) ?? 0) >= SHARE
  let { propagated } = time
  /** Messages whose timestamp the next page may share. Stored again with that page, because they may have been pruned meanwhile. */
  let edge: readonly StoredMessage[] = []
  for await (const page of store.queryPages(toQuery(context, open), { direction, ...request })) {
    request.onAnswer()
    propagated = later(propagated, time.observe(page.messages))
    const isLast = page.completeness !== 'more'
    const passed = {
      from: isLast || isForward ? 0n : (page.messages[0]?.timestamp ?? NO_END) + 1n,
      to: isLast || !isForward ? NO_END : (page.messages.at(-1)?.timestamp ?? 0n)
    }
    const steps = open.map((one) => {
      const { scope, count } = one
      const from = later(one.from, passed.from)
      // A first fill that is full within a burst records one instant, from which the comparisons go on.
      const isFull = !scope.newest && -count >= scope.firstCount && from <= time.newest + 1n
      const end = isFull ? later(propagated, from + 1n) : propagated
      // Older messages are wanted although they were compared before, because they have been pruned.
      const hasJoined =
        one.to === NO_END && passed.from <= (one.source === 'older' ? 0n : scope.tail.from)
      return {
        one,
        ...one,
        from,
        to: earlier(one.to === NO_END ? end : one.to, passed.to),
        hasJoined
      }
    })
    const messages = [...page.messages, ...edge].filter((message) =>
      open.some((one) => isWanted(one, message))
    )
    await updater.record(steps, messages, request)
    edge = messages.filter(({ timestamp = 0n }) => !isWithin(passed, timestamp))
    for (const [one, count] of received) {
      received.set(
        one,
        count + page.messages.filter((message) => one.scope.matches(message)).length
      )
      one.count -= page.messages.filter((message) => isWanted(one, message)).length
    }
    open = steps.flatMap(({ one, scope, from, to, hasJoined }) => {
      const hasMoved = from < to
      if (one.to === NO_END && (hasMoved || hasJoined)) {
        scope.propagated = later(scope.propagated, propagated)
        scope.isEmpty = from === 0n && !hasMoved
        scope.noteAbsence(later(from, to), request.peerId)
      }
      if (hasMoved) {
        Object.assign(one, isForward ? { from: to } : { to: from })
      }
      const isPruned = one.source === 'missed' && one.to <= (scope.coverage?.since ?? 0n)
      const isDone = isLast || hasJoined || isPruned || one.from >= one.to
      return isDone || (hasMoved && one.count <= 0) ? [] : one
    })
    if (steps.some(({ from, to }) => from < to) && mustYield?.()) {
      return
    }
    if (open.length === 0 || (received.size > 1 && [...received.keys()].some(isBusy))) {
      break
    }
  }
  if (received.size > 1) {
    const walks = [open.filter((one) => !isBusy(one)), ...open.filter(isBusy).map((one) => [one])]
    await Promise.all(walks.map((some) => read(context, some, direction, request, mustYield)))
  }
}

/** A shared walk also returns messages that a scope has already, or that were pruned. */
function isWanted(part: Part, message: StoredMessage): boolean {
  return part.scope.matches(message) && isWithin(part, message.timestamp ?? part.from)
}
