import { monotonicNow } from '../../base/lib/async/clock.ts'
import type { HedgedAttempt } from '../../base/lib/async/hedge.ts'
import { report } from '../../base/lib/listeners.ts'
import { isNodeError, isRateLimit } from '../../base/lib/verdict.ts'
import { createOutageError, explainFailure } from '../../base/peers/outage.ts'
import type { ServicePeer } from '../../base/peers/service-peers.ts'
import {
  ConnectionError,
  hasErrorCode,
  NoUsablePeerError,
  type PeerFailure,
  UnsupportedError
} from '../../errors.ts'
import { STORE_DEFAULTS } from '../defaults.ts'
import type { LastDelivered, NodePosition, WalkPosition } from '../model/position.ts'
import type { StoreProtocol } from '../model/protocol-version.ts'
import { KeptAnswers } from './answers.ts'
import { findVersion, type RequestContext, type StoreSession, toProtocolIds } from './session.ts'

export interface FailuresInit extends RequestContext {
  /** Time limit for each page, including retries, in milliseconds. Undefined: the default, which starts again with progress. */
  readonly timeoutMs?: number | undefined
}

/** Collects the errors of each node while one page is being fetched. */
export class Failures {
  /** In the order in which they happened, since the last pause. */
  all: readonly PeerFailure[] = []
  readonly #init: FailuresInit
  readonly #startedAtMs = monotonicNow()
  /** The shortest wait at a node that has refused because of its rate limit, in milliseconds. */
  #pauseMs = Infinity
  /** The sum of the pauses since the last new answer. */
  #pausedMs = 0
  /** Undefined until the first pause. */
  #answers: KeptAnswers | undefined
  #mostAnswers = 0

  constructor(init: FailuresInit) {
    this.#init = init
  }

  /**
   * Records and reports a failure.
   *
   * @throws the error, if the node did not cause it
   */
  add(peer: ServicePeer, error: unknown, signal: AbortSignal): void {
    signal.throwIfAborted()
    if (!isNodeError(error)) {
      throw error
    }
    const failure = { peerId: peer.peerId, error }
    this.all = [...this.all, failure]
    if (isRateLimit(error)) {
      this.#pauseMs = Math.min(this.#pauseMs, peer.pace.retryAfterMs)
    } else {
      this.#answers?.forget(peer.peerId) // They may be wrong, or their cursors no longer valid.
    }
    reportFault(this.#init, peer, error)
    report(this.#init.onProgress, { type: 'store:peer-failed', detail: failure })
  }

  /** Makes a request of a session one attempt of a hedged request, and records its failure. */
  toAttempt<T>(session: StoreSession, ask: () => Promise<T>, call: AbortSignal): HedgedAttempt<T> {
    return async (signal, claim) => {
      session.signal = signal
      session.answers = this.#answers
      session.onLargePage = claim
      return await ask().catch((error: unknown) => void this.add(session.peer, error, call))
    }
  }

  /** The errors of one node. */
  of(peer: Pick<ServicePeer, 'hasId'>): readonly Error[] {
    return this.all.filter(({ peerId }) => peer.hasId(peerId)).map(({ error }) => error)
  }

  /** True if the node failed exactly once, with an error that passes the test. */
  hasFailedOnce(peer: ServicePeer, test: (error: Error) => boolean): boolean {
    const [only, ...others] = this.of(peer)
    return only !== undefined && others.length === 0 && test(only)
  }

  /** True if the node failed in a way that invalidates its cursor. */
  isCursorLost(peer: Pick<ServicePeer, 'hasId'>): boolean {
    return this.of(peer).some((error) => !isTransient(error) && !isRateLimit(error))
  }

  /** The only failure, or an error that lists all of them. */
  toError(): Error {
    const [only, ...others] = this.all
    return only !== undefined && others.length === 0
      ? explainFailure(only.error, this.all)
      : createOutageError(this.all)
  }

  /**
   * Forgets the failures if a node only refuses because of its rate limit. The next request then waits for that node's pace.
   *
   * @param error - why no node can be asked now
   * @throws the error, if waiting does not help or takes too long
   */
  backOff(error: unknown): void {
    const { onProgress, timeoutMs = Infinity } = this.#init
    const pauseMs = this.#pauseMs
    this.#answers ??= new KeptAnswers()
    if (this.#answers.size > this.#mostAnswers) {
      this.#mostAnswers = this.#answers.size
      this.#pausedMs = 0
    }
    this.#pausedMs += pauseMs
    const isLate = monotonicNow() + pauseMs >= this.#startedAtMs + timeoutMs
    const maxPausedMs = timeoutMs < Infinity ? timeoutMs : STORE_DEFAULTS.timeoutMs
    if (isLate || this.#pausedMs >= maxPausedMs) {
      throw error
    }
    report(onProgress, { type: 'store:pause', detail: { pauseMs } })
    this.all = []
    this.#pauseMs = Infinity
  }
}

/** Counts an invalid answer against a node. The service peers count failed connections themselves. */
export function reportFault(
  { servicePeers, protocols }: RequestContext,
  peer: ServicePeer,
  error: Error
): void {
  if (!isTransient(error)) {
    servicePeers.reportResult(peer, toProtocolIds(protocols), error)
  }
}

/** The nodes that may continue a walk. */
export interface Choices {
  /** Best first. */
  readonly candidates: readonly ServicePeer[]
  readonly protocols: readonly StoreProtocol[]
  /** The only node that may be asked. */
  readonly peerId?: string
  /** Digest of the requests that the criteria are split into. */
  readonly split: string
}

/** The node that continues a walk, and how. */
export interface Choice {
  readonly peer: ServicePeer
  /** The node's own cursors; undefined to continue by time, or to start. */
  readonly node: NodePosition | undefined
  readonly protocols: readonly StoreProtocol[]
}

/**
 * Chooses the node that continues a walk. In this order:
 *
 * 1. the node whose cursors the position holds, also after one broken connection
 * 2. a node that refused its cursor, by time
 * 3. a node that has not failed
 * 4. a node that could not be reached, once more
 *
 * @throws a {@link NoUsablePeerError} or the only failure, if no node is left
 * @throws an {@link UnsupportedError} if only the node with the cursors could continue, and it is
 * gone
 */
export function chooseNode(
  { candidates, protocols, peerId, split }: Choices,
  { node, last }: WalkPosition,
  failures: Failures
): Choice {
  const usable = candidates.filter((peer) => peerId === undefined || peer.hasId(peerId))
  if (usable.length === 0 && peerId !== undefined) {
    const error = new ConnectionError('this peer is not one of the service nodes')
    throw new NoUsablePeerError([{ peerId, error }])
  }
  const version = findVersion(protocols, node?.protocol)
  const hasCursor = (peer: ServicePeer): boolean =>
    version !== undefined &&
    peer.peerId === node?.peerId &&
    node.split === split &&
    !failures.isCursorLost(peer)
  const isFresh = (peer: ServicePeer): boolean => failures.of(peer).length === 0
  const peer =
    usable.find(
      (one) => hasCursor(one) && (isFresh(one) || failures.hasFailedOnce(one, isBroken))
    ) ??
    usable.find((one) => last !== undefined && failures.hasFailedOnce(one, isRefusedCursor)) ??
    usable.find(isFresh) ??
    usable.find((one) => failures.hasFailedOnce(one, isTransient))
  if (peer === undefined) {
    throw failures.toError()
  }
  return version !== undefined && hasCursor(peer)
    ? { peer, node, protocols: [version] }
    : { peer, node: undefined, protocols: selectVersionsWithoutCursor(protocols, last, failures) }
}

/** True if timestamps are enough to separate the delivered messages from the remaining ones. */
export function canContinueByTime(
  version: StoreProtocol | undefined,
  { time }: LastDelivered
): boolean {
  return version?.filtersByTime === true && (time !== 0n || version.strictOrder)
}

/** The versions in which a walk can continue without a cursor. */
function selectVersionsWithoutCursor(
  protocols: readonly StoreProtocol[],
  last: LastDelivered | undefined,
  failures: Failures
): readonly StoreProtocol[] {
  if (last === undefined) {
    return protocols
  }
  const isKnown = canContinueByTime(findVersion(protocols, last.protocol), last)
  // If too many messages share the last timestamp to remember their hashes, only the sort order of the same version
  // shows which of them were delivered.
  const byTime = protocols.filter(
    ({ protocol, filtersByTime }) =>
      isKnown && filtersByTime && (last.hashes !== undefined || protocol === last.protocol)
  )
  if (byTime.length > 0) {
    return byTime
  }
  throw failures.all.length > 0
    ? failures.toError()
    : new UnsupportedError('this query can only be resumed on the node that started it')
}

function isTransient(error: Error): boolean {
  return hasErrorCode(error, 'ERR_CONNECTION', 'ERR_TIMEOUT')
}

function isBroken(error: Error): boolean {
  return hasErrorCode(error, 'ERR_CONNECTION')
}

function isRefusedCursor(error: Error): boolean {
  return (
    (hasErrorCode(error, 'ERR_REMOTE_STATUS') && !isRateLimit(error)) ||
    (hasErrorCode(error, 'ERR_PROTOCOL_VIOLATION') && error.detail === 'position')
  )
}
