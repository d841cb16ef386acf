// Decides which nodes are worth waiting for, in calls that want the answers of several nodes. `hedge` serves those that need only one.

import { TimeoutError } from '../../errors.ts'
import { type Deadline, delay, type Work } from '../lib/async/deadline.ts'
import { MAX_HEDGED_NODES, PATIENCE_MS } from '../lib/async/hedge.ts'
import type { ServicePeer } from './service-peers.ts'

/** How long an unresponsive node may go without progress, and how often progress is checked, in milliseconds. */
export const BRIEF_MS = 250

/** Leaves out the unresponsive nodes, unless no other one offers the service. The best of those are rechecked in the background. */
export function worthWaitingFor(peers: readonly ServicePeer[]): readonly ServicePeer[] {
  if (!peers.some(isWorking)) {
    return peers
  }
  peers.slice(0, MAX_HEDGED_NODES).forEach((peer) => peer.recheck())
  return peers.filter(({ isUnresponsive }) => !isUnresponsive)
}

/** True if nothing speaks against a node. */
export function isWorking({ isUnresponsive, lacksService }: ServicePeer): boolean {
  return !isUnresponsive && !lacksService
}

/** Options of {@link untilOverdue}. */
export interface PatienceOptions {
  /** The node that is being asked, if it is known. */
  readonly peer?: ServicePeer | undefined
  /** Tells whether the call can do without the answer. @default it can */
  readonly mayGiveUp?: (() => boolean) | undefined
  /** How long the request may go without progress, in milliseconds. @default 2500 */
  readonly patienceMs?: number | undefined
  /** Has to be aborted when the request has ended. */
  readonly signal: AbortSignal
  readonly sleep?: (ms: number, signal: AbortSignal) => Promise<void>
}

/**
 * Waits until a request is no longer worth waiting for, and counts that against its node.
 *
 * @returns for how long the request has made no progress, in milliseconds
 * @throws the signal's own reason
 */
export async function untilOverdue(
  request: Work,
  { peer, mayGiveUp = () => true, patienceMs = PATIENCE_MS, signal, sleep = delay }: PatienceOptions
): Promise<number> {
  const wasUnresponsive = peer?.isUnresponsive
  const limitMs = (): number => (wasUnresponsive && peer.isUnresponsive ? BRIEF_MS : patienceMs)
  peer?.recheck()
  let silentMs = 0
  while (silentMs < limitMs() || !mayGiveUp()) {
    const seenAtMs = request.movedAtMs(Infinity)
    await sleep(BRIEF_MS, signal)
    silentMs = request.movedAtMs(Infinity) > seenAtMs ? 0 : silentMs + BRIEF_MS
  }
  peer?.demote('silent')
  return silentMs
}

/** Aborts a request with a {@link TimeoutError} when it is overdue. */
export function giveUpWhenOverdue(
  operation: string,
  request: Deadline,
  options: PatienceOptions
): void {
  untilOverdue(request, options).then(
    (ms) => request.abort(new TimeoutError(operation, ms)),
    () => {}
  )
}
