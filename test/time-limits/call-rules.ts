// The rules about when a call ends.
import {
  type Call,
  type Exchange,
  endOf,
  isLarge,
  type Records,
  toSeconds,
  type Violation
} from './records.ts'

/** Allows for round trips, and for a client that looks at the link only from time to time. */
const SLACK_MS = 2_000

/** The longest silent attempt: a store request has 15 s, a push and a dial have 10 s. */
const ATTEMPT_MS = 15_000

/** The longest time in which a dead link goes unnoticed, and the longest pause after a refusal or a failed dial. */
const NOTICE_MS = 60_000
const PAUSE_MS = 30_000

/** A request waits at most this long for an answer that is stuck behind other downloads. */
const MAX_BACKLOG_MS = 300_000

/** No call times out while its work or its queue moves, unless nodes refuse it. No limit runs out early. */
export function* findEarlyTimeouts(records: Records): Generator<Violation> {
  for (const call of records.calls) {
    const { startedAtMs, endedAtMs: toMs = Infinity, limitMs, outcome } = call
    if (outcome?.kind !== 'timeout') {
      continue
    }
    const fromMs = toMs - limitMs
    const text = `${describe(call)} timed out`
    const moving = findMoving(records, call, fromMs, toMs)
    if (fromMs < startedAtMs - 100) {
      yield {
        rule: '5 early limit',
        text: `${text} after ${toSeconds(toMs - startedAtMs)}`,
        fromMs,
        toMs
      }
    } else if (moving !== undefined && !isStuck(records, call)) {
      const at = toSeconds(moving.sentAtMs - records.startMs)
      yield {
        rule: '1 timeout',
        text: `${text}, although the request of ${at} moved`,
        fromMs,
        toMs
      }
    }
  }
}

/** True if a request that the call may have waited for was given up behind other downloads. */
function isStuck({ exchanges }: Records, call: Call): boolean {
  const { services, startedAtMs, endedAtMs = Infinity } = call
  return exchanges.some(
    (one) =>
      services.includes(one.service) &&
      endOf(one) > startedAtMs &&
      Math.min(endOf(one), endedAtMs) - one.sentAtMs > MAX_BACKLOG_MS
  )
}

/** Finds a request that must have renewed the limit of a call in this period. */
function findMoving(
  records: Records,
  call: Call,
  fromMs: number,
  toMs: number
): Exchange | undefined {
  const recent = records.exchanges.filter(
    (one) =>
      call.services.includes(one.service) && one.sentAtMs < toMs && endOf(one) > fromMs - PAUSE_MS
  )
  if (recent.some(({ refusedBy }) => refusedBy !== undefined)) {
    return undefined
  }
  const own = recent.filter((one) => isOwn(one, call))
  const earlier = records.calls.slice(0, call.id)
  const isAhead = (one: Exchange): boolean =>
    earlier.some((other) => isOwn(one, other) && endOf(one) <= (other.endedAtMs ?? Infinity))
  const hasSucceeded = ({ status, answeredAtMs = Infinity }: Exchange): boolean =>
    status === 200 && answeredAtMs > fromMs + SLACK_MS && answeredAtMs < toMs
  const isUnderWay = (one: Exchange): boolean =>
    one.sentAtMs < toMs - SLACK_MS && endOf(one) > toMs && one.socket.crawledAtMs < one.sentAtMs
  // A channel also polls and reads pages for reasons of its own.
  const isWork = (one: Exchange): boolean => call.name !== 'flush' || one.service === 'push'
  return (
    own.find((one) => isWork(one) && (hasSucceeded(one) || isUnderWay(one))) ??
    recent.find((one) => isWork(one) && isAhead(one) && hasSucceeded(one))
  )
}

/** A call succeeds if the link is alive and not blocked for minutes, nobody refuses anything, and the clock is right. */
export function* findNeedlessFailures(records: Records): Generator<Violation> {
  const { calls, incidents, steps, skewMs } = records
  for (const call of calls) {
    const { startedAtMs: fromMs, endedAtMs: toMs = Infinity, outcome } = call
    const isDisturbed = incidents.some(
      ({ atMs, untilMs = -Infinity }) => atMs <= toMs && untilMs + NOTICE_MS + PAUSE_MS > fromMs
    )
    // Stores drop the messages of a wrong clock. Reading does not depend on the clock.
    const uploads =
      call.name === 'uploadFile' ||
      (call.name === 'flush' &&
        records.exchanges.some(
          (one) => isOwn(one, call) && isLarge(one) && one.message?.isStored === false
        ))
    const isClockWrong = steps.some((atMs) => atMs <= toMs) || (skewMs < 0 && uploads)
    const mayBeDropped = call.services.includes('push') && isClockWrong
    const hasFailed = outcome?.kind === 'failed' || outcome?.kind === 'timeout'
    // The rules of the link say when a connection may be taken for dead.
    const isCutOff = records.exchanges.some(
      (one) => isOwn(one, call) && one.answeredAtMs === undefined && endOf(one) <= toMs
    )
    if (hasFailed && !isDisturbed && !mayBeDropped && !isCutOff && !isStuck(records, call)) {
      yield { rule: '1 failure', text: `${describe(call)} failed without a fault`, fromMs, toMs }
    }
  }
}

/**
 * Once nothing moves, a call ends within its limit plus the time of one attempt that began before the limit ran out. If such an attempt
 * gets no answer, the call has its limit once more, to try another connection. That can happen a second time, but not a third.
 */
export function* findEndlessCalls(records: Records): Generator<Violation> {
  const refused = new Set(
    records.exchanges.filter((one) => one.refusedBy !== undefined && !isGivenUp(records, one))
  )
  for (const call of records.calls) {
    const { startedAtMs, endedAtMs: toMs = records.endMs } = call
    // Whatever may have moved the call counts: its service, and large transfers, which it may have to wait for.
    const moves = records.exchanges
      .filter((one) => one.sentAtMs < toMs && !refused.has(one))
      .filter((one) => isLarge(one) || (call.services.includes(one.service) && one.status === 200))
      .filter((one) => endOf(one) > one.sentAtMs)
      .sort((a, b) => a.sentAtMs - b.sentAtMs)
    let fromMs = startedAtMs
    for (const move of moves) {
      if (move.sentAtMs > findLatestEnd(records, call, fromMs)) {
        break
      }
      fromMs = Math.max(fromMs, endOf(move))
    }
    const latestMs = findLatestEnd(records, call, fromMs)
    if (toMs > latestMs) {
      const text = `${describe(call)} ran for ${toSeconds(toMs - fromMs)} after the last movement, instead of ${toSeconds(latestMs - fromMs)} at most`
      yield { rule: '2 endless', text, fromMs, toMs }
    }
  }
}

/** True if the call of a push ended during its upload. The client then sees no refusal, and the bytes hold up the calls behind it. */
function isGivenUp({ calls }: Records, exchange: Exchange): boolean {
  const endsMeanwhile = ({ endedAtMs = Infinity }: Call): boolean =>
    endedAtMs >= exchange.sentAtMs && endedAtMs < endOf(exchange)
  return calls.some((call) => isOwn(exchange, call) && endsMeanwhile(call))
}

function findLatestEnd(records: Records, call: Call, movedAtMs: number): number {
  const exchanges = records.exchanges.filter((one) => call.services.includes(one.service))
  const jumps = records.incidents.filter(({ kind }) => kind === 'sleep' || kind === 'step')
  const extend = (dueAtMs: number): number => {
    // After the comparison, a sync waits for the node's transfers as for an answer.
    const unanswered = exchanges
      .filter(
        ({ answeredAtMs, service, socket: { diedAtMs = Infinity } }) =>
          answeredAtMs === undefined || (service === 'sync' && diedAtMs <= dueAtMs)
      )
      .filter(({ sentAtMs }) => sentAtMs <= dueAtMs)
      .map(({ socket }) => socket)
    // After a jump of the clock, an attempt at the only node waits for its negotiation, of which a dead link leaves no record.
    const negotiating = records.sockets.filter(
      ({ establishedAtMs = Infinity, diedAtMs = Infinity, closedAtMs = Infinity }) =>
        records.nodeCount === 1 &&
        diedAtMs <= dueAtMs &&
        jumps.some(({ atMs }) => atMs >= establishedAtMs && atMs <= Math.min(dueAtMs, closedAtMs))
    )
    const lostAtMs = [...unanswered, ...negotiating].map(
      ({ closedAtMs = -Infinity, diedAtMs = -Infinity }) =>
        Math.min(closedAtMs, diedAtMs + NOTICE_MS)
    )
    return Math.max(movedAtMs, ...lostAtMs) + call.limitMs
  }
  const dueAtMs = extend(extend(movedAtMs + call.limitMs))
  const attemptsMs = exchanges
    .filter((one) => one.sentAtMs <= dueAtMs + SLACK_MS)
    .map(({ sentAtMs, answeredAtMs, socket: { closedAtMs = Infinity, diedAtMs = Infinity } }) => {
      // An attempt on a dead link lasts until that is noticed, which has a rule of its own.
      const endMs = answeredAtMs ?? Math.min(closedAtMs, diedAtMs + NOTICE_MS)
      return endMs - Math.max(sentAtMs, movedAtMs)
    })
  return dueAtMs + Math.max(ATTEMPT_MS, ...attemptsMs) + SLACK_MS
}

export function isOwn({ app, message }: Exchange, call: Call): boolean {
  return app === call.app && (call.payload === undefined || call.payload.tag === message?.tag)
}

export function describe({ name, app, payload }: Call): string {
  return payload === undefined ? `${name} ${app}` : `push ${payload.tag} (${payload.bytes} B)`
}
