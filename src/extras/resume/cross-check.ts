import {
  addRange,
  cutRanges,
  intersectRanges,
  later,
  spanRanges,
  subtractRanges,
  type TimeRange
} from '../../base/lib/ranges.ts'
import { fromMilliseconds, MAX_ARRIVAL } from '../../base/lib/time.ts'
import { compare, toBatches } from './comparing.ts'
import type { StoreContext } from './context.ts'
import { needsFilling } from './reading.ts'
import type { Part, Scope } from './scope.ts'
import type { NodeRequest } from './store-nodes.ts'

const DAY = 86_400_000_000_000n
/** More outages than this share a request, which lists the time between them too. */
const MAX_OUTAGES = 5

/** `first` does not wait long for a silent node. `last` settles although a node has failed, but a listed one is still asked later. */
export type Attempt = 'first' | 'again' | 'last'

/** Compares what was read from one node with the other nodes, because that one may have had an outage. */
export async function verify(
  context: StoreContext,
  scopes: readonly Scope[],
  attempt: Attempt,
  signal: AbortSignal
): Promise<void> {
  const parts = scopes.flatMap((scope) =>
    toParts(scope, attempt === 'first' ? scope.untried : scope.unverified)
  )
  await Promise.all(
    toBatches(parts).map((batch) => crossCheck(context, batch, 'verified', attempt, signal))
  )
}

/**
 * Compares ranges once more, with all nodes, when they are so old that no message can still arrive late.
 *
 * @returns false if a node has failed
 */
export async function settle(
  context: StoreContext,
  scopes: readonly Scope[],
  attempt: Attempt,
  signal: AbortSignal
): Promise<boolean> {
  const old = [{ from: 0n, to: context.time.final }]
  const parts = scopes.flatMap((scope) =>
    toParts(scope, intersectRanges(scope.unsettled, old).flatMap(split))
  )
  let isSettled = true
  for (const batch of toBatches(parts)) {
    isSettled = (await crossCheck(context, batch, 'settled', attempt, signal)) && isSettled
  }
  for (const scope of scopes) {
    scope.comparedBefore = scope.compared
  }
  return isSettled
}

/** Compares everything that can still change with all nodes, whatever they have said before. Returns whether all have answered. */
export async function compareUnsettled(
  context: StoreContext,
  scopes: readonly Scope[],
  signal: AbortSignal
): Promise<boolean> {
  const parts = scopes.flatMap((scope) => toParts(scope, addRange(scope.unsettled, scope.tail)))
  const ask = async (request: NodeRequest): Promise<void> => {
    const owed = `owed ${request.peerId}` as const
    parts.forEach((part) => part.scope.note(owed, [part]))
    await compareAll(context, parts, request)
    parts.forEach((part) => part.scope.forget([part], [owed]))
  }
  const { isComplete } = await context.nodes.askAll(
    ask,
    { isUrgent: () => true, needsFirst: () => scopes.some(({ isWhole }) => isWhole) },
    signal
  )
  return isComplete
}

/** Compares the ranges that a node has left unanswered. Usually there are none, and no request is made. */
export async function compareOwed(
  context: StoreContext,
  scope: Scope,
  request: NodeRequest
): Promise<void> {
  const [owed, verified] = [`owed ${request.peerId}`, `verified ${request.peerId}`] as const
  const unverified = subtractRanges(scope.unverified, scope.noted(verified))
  const ranges = unverified.reduce(addRange, scope.noted(owed))
  await compareAll(context, toParts(scope, ranges), request)
  scope.forget(ranges, [owed])
}

/** Asks again about recent times that rest on one node's word. Store sync may have filled a hole of that node since. */
export async function repeatUnverified(
  context: StoreContext,
  scopes: readonly Scope[],
  signal: AbortSignal
): Promise<void> {
  const recent = [toRecent(context)]
  const parts = scopes.flatMap((scope) => {
    scope.comparedBefore = scope.compared
    // No request may reach into a gap.
    const spans = intersectRanges(scope.compared, recent).flatMap((range) => {
      const unverified = intersectRanges(scope.unverified, [range])
      return unverified.length > MAX_OUTAGES ? spanRanges(unverified) : unverified
    })
    return toParts(scope, spans)
  })
  if (parts.length > 0) {
    const ask = (request: NodeRequest): Promise<void> => compareAll(context, parts, request)
    await context.nodes.askAll(ask, { isUrgent: () => scopes.some(needsFilling) }, signal)
  }
}

/** The timestamps that a message can have if it is published by now, and may still reach a store node. */
function toRecent({ settings, skew, time }: StoreContext): TimeRange {
  const nowMs = settings.clock() - (skew.ms ?? 0)
  return {
    from: later(time.final, fromMilliseconds(Math.max(0, nowMs - settings.lateArrivalMs))),
    to: later(time.newest, fromMilliseconds(nowMs)) + MAX_ARRIVAL
  }
}

/** Compares a batch with each node that has not answered for it yet. Records it, and returns true, if all have now. */
async function crossCheck(
  context: StoreContext,
  batch: readonly Part[],
  goal: 'verified' | 'settled',
  attempt: Attempt,
  signal: AbortSignal
): Promise<boolean> {
  const { nodes, updater, time } = context
  const old = [{ from: 0n, to: time.final }]
  /** Without what has been pruned and read again in the meantime. */
  const valid = (part: Part): readonly TimeRange[] => part.scope.noted(part)
  let answers = 0
  const ask = async (request: NodeRequest): Promise<void> => {
    const { peerId } = request
    const parts = batch.flatMap((part) => {
      const done = part.scope.noted(`${goal} ${peerId}`)
      return toParts(part.scope, subtractRanges(valid(part), done))
    })
    await compareAll(context, parts, request)
    answers++
    for (const part of batch) {
      const { scope } = part
      const asked = intersectRanges(
        valid(part),
        parts.filter((one) => one.scope === scope)
      )
      scope.note(`verified ${peerId}`, asked)
      scope.note(`settled ${peerId}`, intersectRanges(asked, old))
    }
  }
  for (const part of batch) {
    part.scope.note(part, cutRanges([part], part.scope.coverage?.since ?? 0n))
  }
  try {
    // In the background, gaps are filled only after this.
    const isUrgent = (): boolean =>
      attempt === 'first' || (attempt === 'again' && batch.some(({ scope }) => needsFilling(scope)))
    const needsFirst = (): boolean =>
      attempt === 'first' && batch.some(({ scope }) => scope.isWhole)
    const { isComplete, missing } = await nodes.askAll(ask, { isUrgent, needsFirst }, signal)
    const isDone = isComplete || attempt === 'last'
    const recent = toRecent(context)
    // One node's word is not enough while it can still get messages from others. And however long we wait, we need the listed nodes.
    const verified = (part: Part): readonly TimeRange[] =>
      missing.length === 0
        ? subtractRanges(valid(part), answers > 1 || goal === 'settled' ? [] : [recent])
        : []
    // Even while we were listening, a missing node may have received messages that the others have not.
    const isOwed = goal === 'settled' && missing.length > 0
    for (const part of isOwed ? batch : []) {
      part.scope.note('tried', valid(part))
      missing.forEach(({ peerId }) => part.scope.forget(valid(part), [`verified ${peerId}`]))
    }
    if (isDone || isOwed) {
      await updater.put(batch, [], signal, (coverage, part) => {
        const settled = isDone && goal === 'settled' ? valid(part) : []
        const owed = isOwed ? intersectRanges(valid(part), coverage?.compared ?? []) : []
        const unverified = owed.reduce(addRange, coverage?.unverified ?? [])
        return (
          coverage && {
            ...coverage,
            settled: intersectRanges(settled.reduce(addRange, coverage.settled), coverage.compared),
            unverified: subtractRanges(unverified, verified(part))
          }
        )
      })
    }
    for (const part of batch) {
      part.scope.note('tried', valid(part))
      // The absence has ended, even if a node has failed.
      const ended = isDone ? verified(part) : cutRanges(valid(part), recent.to)
      part.scope.forget(ended, ['tail'])
      context.onChange(part.scope)
    }
    return isComplete
  } finally {
    for (const part of batch) {
      part.scope.forget([part], [part])
    }
  }
}

async function compareAll(
  context: StoreContext,
  parts: readonly Part[],
  request: NodeRequest
): Promise<void> {
  for (const batch of toBatches(parts)) {
    await compare(context, batch, request)
  }
}

function toParts(scope: Scope, ranges: readonly TimeRange[]): Part[] {
  return ranges.map((range) => ({ ...range, scope }))
}

/** Splits a range into a few parts, so that a crash does not lose all progress. */
function split({ from, to }: TimeRange): TimeRange[] {
  const parts: TimeRange[] = []
  let end = to
  for (let length = DAY; end - length > from && parts.length < 4; length *= 2n) {
    parts.unshift({ from: end - length, to: end })
    end -= length
  }
  return [{ from, to: end }, ...parts]
}
