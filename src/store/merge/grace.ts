import { every, monotonicNow } from '../../base/lib/async/clock.ts'
import { Deadline } from '../../base/lib/async/deadline.ts'
import { judge } from '../../base/lib/verdict.ts'
import { inListedOrder } from '../../base/peers/listed.ts'
import { BRIEF_MS } from '../../base/peers/patience.ts'
import type { ServicePeer } from '../../base/peers/service-peers.ts'
import type { FailuresInit } from '../session/failover.ts'
import { candidatesOf, type RequestContext } from '../session/session.ts'
import { excuse, isStalled } from './device-outage.ts'
import { CHECK_MS, DOWN_MS, GRACE_MS, isBehind, isOccupied, lagOf, showsDoubt } from './lag.ts'
import type { Source } from './source.ts'
import type { Patience, SourceSet } from './source-set.ts'

/** How many of the other node's answers a call has to leave time for, after it has given up on a node. */
const RESERVED_ANSWERS = 4

/** The patience of default reads. Calls that can show doubt go on without a late node, and the others only without one that is down. */
export const GRACE: Patience = { skips, wait, excuse, review }

/** True if a call throws without the first listed node. */
export function needsFirst(init: RequestContext): boolean {
  return init.policy?.needs === 'first' && inListedOrder(candidatesOf(init)).length > 1
}

function skips(peer: ServicePeer, sources: SourceSet): boolean {
  const { init } = sources
  if (!init.servicePeers.isConnected) {
    return false // Any node may be the first that is back.
  }
  if (showsDoubt(init)) {
    const lag = lagOf(peer)
    lag.isStuck &&= peer.isDownloading
    const isStuck = lag.isStuck && isOccupied(peer, init)
    return lag.ms >= GRACE_MS || isStuck || isTooBusy(peer, init)
  }
  const isNeeded = (needsFirst(init) || init.timeoutMs !== undefined) && sources.isFirst(peer)
  const isUnwilling = init.policy?.needs === 'willing' && peer.pace.keepsRefusing
  return (isDown(peer, init) || isUnwilling) && !isNeeded
}

/** With `timeoutMs`, a node is down only if it has failed. */
function isDown(peer: ServicePeer, { timeoutMs }: FailuresInit): boolean {
  return lagOf(peer).ms >= (timeoutMs === undefined ? DOWN_MS : Infinity)
}

async function wait(
  slow: readonly Source[],
  sources: SourceSet,
  signal: AbortSignal | undefined
): Promise<void> {
  const { ready, init } = sources
  const usualMs = findUsualMs(ready)
  const overdue = Promise.withResolvers<void>()
  const watches = slow
    .filter(({ peer }) => !sources.fillsGap(peer, ready))
    .map((source) => {
      const silentMs = Math.max(0, measureSilence(source, usualMs, init))
      const limitMs = chooseLimit(source, sources, silentMs, signal)
      return { source, limitMs, lagMs: 0, wasOver: false }
    })
  let stalledMs = 0
  const stopChecking = every(CHECK_MS, () => {
    // If the device's link stalls and then recovers, that time is not the slow node's.
    const isStalledNow = isStalled(sources)
    stalledMs += isStalledNow ? CHECK_MS : 0
    const excusedMs = isStalledNow ? 0 : stalledMs
    for (const watch of watches.filter(({ source }) => source.isPending)) {
      const { source, limitMs, wasOver } = watch
      const silentMs = measureSilence(source, usualMs, init) - excusedMs
      // The time on a slow link is not the node's.
      const isSuspect = silentMs >= Math.min(limitMs, BRIEF_MS)
      const isSending = isSuspect && source.peer.mayBeSending(source.askedAtMs)
      if (isSuspect && !showsDoubt(init)) {
        ready.forEach(({ peer }) => peer.ping())
      }
      watch.lagMs = isSending ? Math.min(watch.lagMs, silentMs) : silentMs
      const isStuck = isBehindDownload(source, sources, usualMs, limitMs)
      const isBusy = showsDoubt(init)
        ? isTooBusy(source.peer, init)
        : pausesTooLong(source.peer, Deadline.timeLeftMs(signal) - toReserveMs(usualMs))
      watch.wasOver = watch.lagMs >= limitMs || isStuck || isBusy
      // If our own thread was blocked, the answer may be waiting behind the first check.
      if ((wasOver && watch.wasOver) || source.refusal !== undefined) {
        source.error ??= lagOf(source.peer).toError(limitMs)
        source.isLate = true
        lagOf(source.peer).isStuck = isStuck
        overdue.resolve()
      }
    }
  })
  const arrivals = slow.flatMap(({ arrival }) => arrival ?? [])
  await Promise.race([overdue.promise, ...arrivals]).finally(stopChecking)
  for (const { source, lagMs } of watches) {
    const lag = lagOf(source.peer)
    lag.ms = source.isPending ? Math.max(lag.ms, lagMs) : lagMs
  }
}

/** Probes the nodes that failed or were left behind, also by a call that was aborted or that found its messages elsewhere. */
function review({ all, init }: SourceSet): void {
  const answered = all.filter(({ page }) => page)
  const usualMs = findUsualMs(answered)
  for (const source of answered.length > 0 ? all : []) {
    const { peer, isPending, failure, isLate } = source
    const lag = lagOf(peer)
    const silentMs = isPending && !failure ? measureSilence(source, usualMs, init) : 0
    const hasFailed = failure && judge(failure.error) === 'later'
    if (hasFailed && !isLate) {
      lag.fail(failure.error)
    } else if (silentMs > lag.ms) {
      lag.ms = silentMs
    }
    const mayProbe = !peer.isDownloading && (!peer.pace.isLimited || peer.pace.keepsRefusing)
    if ((hasFailed || silentMs >= BRIEF_MS) && mayProbe) {
      lag.probe(usualMs).catch(() => {})
    }
  }
}

/** True if a call should go on without a list of hashes that waits behind another call's download. */
function isBehindDownload(
  { peer, role, askedAtMs }: Source,
  sources: SourceSet,
  usualMs: number,
  limitMs: number
): boolean {
  const isOver = role === 'lists' && monotonicNow() - askedAtMs - usualMs >= limitMs
  // A call that is a download itself would gain little, and two of them would push each other's nodes out.
  const isQuick = usualMs < GRACE_MS
  return isOver && isQuick && isOccupied(peer, sources.init)
}

function findUsualMs(answered: readonly Source[]): number {
  return Math.min(...answered.map(({ answerMs }) => answerMs))
}

/** True if a node says "too many requests" more than this call puts up with, and another node is better off. */
function isTooBusy(peer: ServicePeer, init: FailuresInit): boolean {
  const { retryAfterMs, keepsRefusing, isOverloaded } = peer.pace
  const isOverLimit = init.policy?.needs === 'willing' ? keepsRefusing : isOverloaded
  const isBusy = showsDoubt(init) ? retryAfterMs > 0 : isOverLimit && init.timeoutMs === undefined
  return isBusy && !inListedOrder(candidatesOf(init)).every(isBehind)
}

/** True if a node has said "too many requests", and won't be asked again in this time. */
function pausesTooLong({ pace }: ServicePeer, leftMs: number): boolean {
  return pace.isPausing && pace.running === 0 && pace.retryAfterMs > leftMs
}

function toReserveMs(usualMs: number): number {
  return RESERVED_ANSWERS * (usualMs + CHECK_MS)
}

/** Returns for how long a node has been silent since its answer was due. Otherwise, two equally slow nodes would push each other out. */
function measureSilence(
  { peer, running, askedAtMs }: Source,
  usualMs: number,
  init: FailuresInit
): number {
  const { deadline } = running
  if (peer.pace.retryAfterMs > 0 || peer.pace.isWorkingOff) {
    deadline.allow()
  }
  // A dial that is on time and a pause for a rate limit count as progress, but not at a node that keeps refusing.
  const movedAtMs =
    peer.isRedialing || isTooBusy(peer, init) ? -Infinity : deadline.movedAtMs(Infinity)
  return monotonicNow() - Math.max(askedAtMs + usualMs, movedAtMs, peer.reachedAtMs)
}

/** Returns how long a node may be silent in all. The call keeps enough of its `timeoutMs` to go on without the node. */
function chooseLimit(
  { peer }: Source,
  sources: SourceSet,
  silentMs: number,
  signal: AbortSignal | undefined
): number {
  const { init, ready } = sources
  const leftMs = Deadline.timeLeftMs(signal)
  if (init.policy?.takesFirstAnswer) {
    return ready.some(({ role, page }) => role !== 'lists' && page?.messages[0]) ? 0 : BRIEF_MS
  }
  if (showsDoubt(init) || isDown(peer, init)) {
    return Math.min(GRACE_MS, silentMs + leftMs / 2)
  }
  if (init.timeoutMs === undefined) {
    return DOWN_MS
  }
  const reserveMs = toReserveMs(findUsualMs(ready))
  // The limit of `count` covers all of its further pages too.
  const callMs = sources.isFirst(peer) ? Infinity : Deadline.timeLeftMs(init.signal)
  return silentMs + Math.min(Math.max(leftMs / 2, leftMs - reserveMs), callMs / 2)
}
