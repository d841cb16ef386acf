import { Deadline } from '../../base/lib/async/deadline.ts'
import {
  causeOf,
  isNodeError,
  isUnsupported,
  judge,
  REFUSAL_RETRY_MS
} from '../../base/lib/verdict.ts'
import { STORE_QUERY_3_PROTOCOL } from '../../base/wire/store-query-3.ts'
import { hasErrorCode, NoUsablePeerError, type PeerFailure, TimeoutError } from '../../errors.ts'
import type { ResumeNode, ResumeSettings } from './options.ts'

/** Longest time with one node, because a node can invent messages endlessly. Messages read before that stay stored. */
const NODE_TIMEOUT_MS = 600_000
/** While somebody waits for all nodes, one that answers nothing for this long counts as dead. */
const SILENCE_MS = 10_000

/** How to ask a store node. */
export interface NodeRequest {
  /** Without it, the store client chooses a node. */
  readonly peerId?: string | undefined
  readonly signal: AbortSignal
}

type Ask<T> = (request: NodeRequest) => Promise<T>

/** Chooses the store nodes to ask, and collects their failures. */
export class StoreNodes {
  /** The nodes that forbid these topics. They are not asked for a while. */
  readonly refusals = new Map<string | undefined, { error: Error; untilMs: number }>()
  readonly #node: ResumeNode | undefined
  readonly #settings: ResumeSettings
  #onForbidden: (() => void) | undefined

  constructor(node: ResumeNode | undefined, settings: ResumeSettings) {
    this.#node = node
    this.#settings = settings
  }

  /** The same nodes for one group of topics, since a node may forbid only some. */
  forGroup(onForbidden: (() => void) | undefined): StoreNodes {
    const nodes = new StoreNodes(this.#node, this.#settings)
    nodes.#onForbidden = onForbidden
    return nodes
  }

  /**
   * Asks one node after the other until one succeeds.
   *
   * @param turn - selects the first node. Vary it, because a node may lack messages
   */
  async askAny<T>(turn: number, ask: Ask<T>, signal: AbortSignal): Promise<T> {
    const peerIds = this.#peerIds()
    const start = turn % (peerIds.length || 1)
    const failures: PeerFailure[] = []
    for (const peerId of [...peerIds.slice(start), ...peerIds.slice(0, start)]) {
      try {
        return await this.#ask(peerId, ask, false, signal)
      } catch (error) {
        failures.push(...toFailures(peerId, toPeerError(error, signal)))
      }
    }
    throw toError(failures)
  }

  /**
   * Asks all nodes at once.
   *
   * @param isUrgent - do not wait long for a silent node
   * @returns false if a node has failed that may answer later
   * @throws {@link NoUsablePeerError} if all have failed
   */
  async askAll(ask: Ask<unknown>, isUrgent: boolean, signal: AbortSignal): Promise<boolean> {
    const results = await Promise.all(
      this.#peerIds().map((peerId) =>
        this.#ask(peerId, ask, isUrgent, signal).then(
          () => undefined,
          (error: unknown) => toFailures(peerId, toPeerError(error, signal))
        )
      )
    )
    const failures = results.flatMap((result) => result ?? [])
    if (!results.includes(undefined)) {
      throw toError(failures)
    }
    return results.every((result) => result?.some(({ error }) => isUnsupported(error)) ?? true)
  }

  #peerIds(): readonly (string | undefined)[] {
    return (
      this.#node?.servicePeers
        .candidates([STORE_QUERY_3_PROTOCOL])
        .slice(0, this.#settings.maxNodes)
        .map(({ peerId }) => peerId) ?? [undefined]
    )
  }

  async #ask<T>(
    peerId: string | undefined,
    ask: Ask<T>,
    isUrgent: boolean,
    outer: AbortSignal
  ): Promise<T> {
    const { monotonicNow } = this.#settings
    const refusal = this.refusals.get(peerId)
    if (refusal !== undefined && refusal.untilMs > monotonicNow()) {
      throw refusal.error
    }
    const ended = new Deadline([outer])
    const limit = (ms: number, isOver: () => boolean): void => {
      this.#settings.sleep(ms, ended.signal).then(
        () => isOver() && ended.abort(new TimeoutError('resume', ms)),
        () => {}
      )
    }
    limit(NODE_TIMEOUT_MS, () => true)
    if (isUrgent) {
      limit(SILENCE_MS, () => ended.movedAtMs(Infinity) === -Infinity)
    }
    try {
      return await ended.run(({ signal }) => ask({ peerId, signal }))
    } catch (error) {
      if (judge(error) === 'login') {
        this.refusals.set(peerId, {
          error: error as Error,
          untilMs: monotonicNow() + REFUSAL_RETRY_MS
        })
        this.#onForbidden?.()
      }
      throw error
    } finally {
      ended.abort(outer.reason)
    }
  }
}

/** Counts an answer as work of its request. A store client that an app brings does not do that. */
export function reportAnswer({ signal }: NodeRequest): void {
  const step = new Deadline([signal])
  step.renew()
  step.close()
}

/** Says why no node could be asked. If all forbid it, that is the error. */
function toError(failures: readonly PeerFailure[]): Error {
  const refusal = failures.every(({ error }) => judge(error) === 'login') ? failures[0] : undefined
  return refusal?.error ?? new NoUsablePeerError(failures)
}

/** One failure for each node, although the store client may have tried twice. */
function toFailures(peerId: string | undefined, error: Error): PeerFailure[] {
  return hasErrorCode(error, 'ERR_NO_USABLE_PEER')
    ? [...new Map(error.failures.map((failure) => [failure.peerId, failure])).values()]
    : [{ peerId: peerId ?? '', error }]
}

/** Returns the reason why a node failed. Throws errors that asking another node would not fix. */
export function toPeerError(error: unknown, signal: AbortSignal): Error {
  signal.throwIfAborted()
  const cause = causeOf(error)
  if (!isNodeError(cause)) {
    throw cause
  }
  return cause
}
