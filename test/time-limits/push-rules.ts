// The rules about what becomes of pushed messages.
import { describe, isOwn } from './call-rules.ts'
import {
  type Call,
  type Exchange,
  endOf,
  isLarge,
  LARGE_BYTES,
  type Records,
  toSeconds,
  type Violation
} from './records.ts'

/** How long a small message may wait while the link is idle. */
const MAX_IDLE_MS = 3_000

/** A timestamp that was not used within this time is replaced. */
const EXPIRY_MS = 14_000

/** How long a timestamp that was used is kept. */
const MAX_AGE_MS = 18_000

/** This long after a refusal, the client may take the rate limit for over. */
const MEMORY_MS = 60_000

/** Each push that is published, and not reported as late, is stored. None is stored twice. */
export function* findWrongCounts(records: Records): Generator<Violation> {
  const pushes = records.calls.filter(({ payload }) => payload !== undefined)
  for (const [tag, calls] of Map.groupBy(pushes, ({ payload }) => payload?.tag)) {
    const sent = records.exchanges.filter(({ message }) => message?.tag === tag)
    const stored = new Set(sent.flatMap(({ message }) => (message?.isStored ? message.hash : [])))
      .size
    const published = calls.filter(({ outcome }) => outcome?.kind === 'ok').length
    const { fromMs, toMs } = spanOf(calls, records)
    // A client cannot know that its clock is wrong, unless the nodes say so.
    const isFarOff = records.steps.some((atMs) => atMs <= toMs)
    const isExcused = (one: Exchange): boolean =>
      isFarOff || (records.skewMs < 0 && hadToBeOld(one, records))
    const mayBeDropped = !records.reportsClock && sent.filter(isDropped).some(isExcused)
    if (stored > calls.length || (stored < published && !mayBeDropped)) {
      const text = `of ${calls.length} pushes of ${tag}, ${published} were published and ${stored} stored`
      yield { rule: '6 count', text, fromMs, toMs }
    }
  }
}

/** The pushes of a topic are stored in the order of their calls, also under a limit on their number and at several nodes. */
export function* findWrongOrders(records: Records): Generator<Violation> {
  const pushes = records.calls.filter(({ payload }) => payload?.tag.endsWith('same') === false)
  for (const calls of Map.groupBy(pushes, ({ payload }) => payload?.burst).values()) {
    const { fromMs, toMs } = spanOf(calls, records)
    if (records.steps.some((atMs) => atMs >= fromMs && atMs <= toMs)) {
      continue // Stores sort by the timestamp.
    }
    const { reportsClock, exchanges } = records
    if (reportsClock && exchanges.some((one) => isDropped(one) && one.sentAtMs <= toMs)) {
      continue // Once the client knows that its clock costs messages, being stored comes first.
    }
    // Once a node refuses messages for their size, smaller ones pass those that wait.
    const mayPass = records.exchanges.some(
      ({ refusedBy, sentAtMs }) => refusedBy === 'bytes' && sentAtMs <= toMs
    )
    const ordered = calls.filter(({ payload }) => !mayPass || payload!.bytes < LARGE_BYTES)
    const sent = ordered.map((call) => records.exchanges.filter((one) => isOwn(one, call)))
    const taken = sent.flatMap((attempts) => attempts.find(isStored) ?? [])
    const stored = taken.map(({ message }) => message!)
    // A message that was overtaken may need a new timestamp before a node takes it. docs/reference/limits.md describes this exception.
    const hasExpired = taken.some((one, index) =>
      taken.slice(index + 1).some((later) => hadToFollow(one, later, records))
    )
    if (hasExpired && (mayPass || hasOutage(records, fromMs, toMs) || !jumpsQueue(sent, calls))) {
      continue
    }
    const swapped = stored.find(
      ({ timestamp }, index) =>
        timestamp <= (stored[index - 1]?.timestamp ?? 0n) &&
        !followsExpiry(taken[index - 1]!, taken[index]!, sent)
    )
    if (swapped !== undefined) {
      const text = `${swapped.tag} is not stored after the push before it`
      yield { rule: '6 order', text, fromMs, toMs }
    }
  }
}

/** True if a push has given up its place before a timestamp, because it might have arrived too late. A large upload counts towards that. */
function hadToFollow(push: Exchange, later: Exchange, { exchanges }: Records): boolean {
  const { timestamp } = later.message!
  const own = push.message!
  const previous = exchanges.findLast(
    ({ message }) => message?.tag === own.tag && message.timestamp < timestamp
  )
  const ageMs = Number(own.timestamp - (previous?.message?.timestamp ?? timestamp)) / 1e6
  const ageAtArrivalMs =
    Math.max(ageMs, push.sentAtMs - later.sentAtMs) + endOf(push) - push.sentAtMs
  return own.timestamp > timestamp && (isLarge(push) ? ageAtArrivalMs : ageMs) > EXPIRY_MS
}

/** True if the timestamp of an earlier push expired while `later` was on its way. That renews those after it that no node has accepted. */
function followsExpiry(push: Exchange, later: Exchange, sent: readonly Exchange[][]): boolean {
  const index = sent.findIndex((attempts) => attempts.includes(push))
  const expiredBefore = push.message!.timestamp - BigInt(MAX_AGE_MS) * 1_000_000n
  return sent
    .slice(0, index)
    .flat()
    .some(
      (one) =>
        one.message!.timestamp < expiredBefore &&
        endOf(one) > later.sentAtMs &&
        one.sentAtMs < endOf(later)
    )
}

function hasOutage({ sockets, incidents }: Records, fromMs: number, toMs: number): boolean {
  return (
    sockets.some(
      ({ diedAtMs = Infinity, closedAtMs = Infinity }) => diedAtMs <= toMs && closedAtMs >= fromMs
    ) ||
    incidents.some(
      ({ kind, atMs, untilMs = atMs }) => kind === 'death' && atMs <= toMs && untilMs >= fromMs
    )
  )
}

/**
 * True if a push took the place of an earlier one, although the client knew that a node had refused that one. While no answer has come,
 * the client cannot know that a node will refuse the first and take the second.
 *
 * @param sent - the attempts of each push, in the order of the calls
 */
function jumpsQueue(sent: readonly Exchange[][], calls: Call[]): boolean {
  // A request leaves only after the dial and the negotiation, but the client has decided on it before.
  const beganAtMs = (push: Exchange): number => {
    const { attemptsAtMs } = calls.find((call) => isOwn(push, call))!.payload!
    return attemptsAtMs.findLast((atMs) => atMs <= push.sentAtMs)!
  }
  const taken = sent.map((attempts) => attempts.find(isStored))
  const standsRefused = (attempts: Exchange[], atMs: number): boolean => {
    const before = attempts.filter(({ sentAtMs }) => sentAtMs <= atMs)
    return (
      before.some((one) => endOf(one) > atMs - MEMORY_MS) &&
      before.every((one) => one.status === 429 && endOf(one) < atMs)
    )
  }
  return sent.some((attempts, index) =>
    taken
      .slice(index + 1)
      .some(
        (later) =>
          later !== undefined &&
          later.message!.timestamp < (taken[index]?.message?.timestamp ?? 0n) &&
          standsRefused(attempts, beganAtMs(later))
      )
  )
}

/** A small message does not wait because a node has refused a large one. */
export function* findHeldUpMessages(records: Records): Generator<Violation> {
  for (const call of records.calls) {
    const { payload, startedAtMs: fromMs, endedAtMs = records.endMs } = call
    if (payload === undefined || payload.bytes >= LARGE_BYTES) {
      continue
    }
    const toMs = records.exchanges.find((one) => isOwn(one, call))?.sentAtMs ?? endedAtMs
    const before = records.exchanges.filter(({ sentAtMs }) => sentAtMs < toMs)
    const refusals = before.flatMap(
      ({ service, refusedBy }) => (service === 'push' && refusedBy) || []
    )
    const isOnlyReason =
      refusals.length > 0 &&
      refusals.every((by) => by === 'bytes') &&
      !records.incidents.some(
        ({ kind, atMs }) => atMs <= toMs && (kind === 'death' || kind === 'sleep')
      )
    const freeAtMs = Math.max(fromMs, findEndOfDoubt(records, call, before))
    const idleMs = isOnlyReason ? countIdleMs(before, freeAtMs, toMs) : 0
    if (idleMs > MAX_IDLE_MS) {
      const text = `${describe(call)} waited for ${toSeconds(idleMs)} on an idle link`
      yield { rule: '6 held up', text, fromMs: fromMs - 10_000, toMs }
    }
  }
}

/**
 * The nodes give no reason for a refusal. So for a minute after one has taken a large message, it may as well limit their number, and a
 * small message stays behind the earlier ones of its own topic. Returns when that ends.
 */
function findEndOfDoubt({ calls, endMs }: Records, call: Call, exchanges: Exchange[]): number {
  const earlier = calls.slice(0, call.id).filter(({ app, payload }) => payload && app === call.app)
  const taken = exchanges.filter(
    ({ service, status, requestBytes }) =>
      service === 'push' && status === 200 && requestBytes >= LARGE_BYTES
  )
  return Math.min(
    Math.max(...earlier.map(({ endedAtMs = endMs }) => endedAtMs)),
    Math.max(...taken.map(endOf)) + 60_000
  )
}

function countIdleMs(exchanges: Exchange[], fromMs: number, toMs: number): number {
  let idleMs = 0
  let busyUntilMs = fromMs
  for (const exchange of exchanges.toSorted((a, b) => a.sentAtMs - b.sentAtMs)) {
    idleMs += Math.max(0, exchange.sentAtMs - busyUntilMs)
    busyUntilMs = Math.max(busyUntilMs, endOf(exchange))
  }
  return idleMs + Math.max(0, toMs - busyUntilMs)
}

/** True if a push is large or follows a large one, may have left before, or has kept its timestamp because a later one has overtaken it. */
function hadToBeOld(push: Exchange, { exchanges }: Records): boolean {
  const { tag, timestamp } = push.message!
  const position = exchanges.indexOf(push) // They are in the order of arrival, which can differ between nodes.
  const before = exchanges.filter(
    (one, index) => one.app === push.app && (index < position || one.sentAtMs < push.sentAtMs)
  )
  return (
    exchanges.some(
      (one) =>
        one.requestBytes >= LARGE_BYTES &&
        one.sentAtMs <= push.sentAtMs &&
        endOf(one) >= push.sentAtMs
    ) ||
    before.some(({ message, status, answeredAtMs = Infinity }) => {
      const mayBeRead = status === 200 || answeredAtMs > push.sentAtMs
      return (
        mayBeRead &&
        message !== undefined &&
        (message.tag === tag ? message.timestamp === timestamp : message.timestamp > timestamp)
      )
    })
  )
}

function isStored({ message }: Exchange): boolean {
  return message?.isStored === true
}

function isDropped({ status, message }: Exchange): boolean {
  return status === 200 && message?.isStored === false
}

function spanOf(calls: Call[], { endMs }: Records): { fromMs: number; toMs: number } {
  return {
    fromMs: Math.min(...calls.map(({ startedAtMs }) => startedAtMs)),
    toMs: Math.max(...calls.map(({ endedAtMs = endMs }) => endedAtMs))
  }
}
