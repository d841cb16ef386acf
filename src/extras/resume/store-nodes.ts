import { monotonicNow } from '../../base/lib/async/clock.ts'
import { Deadline } from '../../base/lib/async/deadline.ts'
import { type HedgedAttempt, hedge } from '../../base/lib/async/hedge.ts'
import {
  causeOf,
  isNodeError,
  isUnsupported,
  judge,
  REFUSAL_RETRY_MS
} from '../../base/lib/verdict.ts'
import { findNeeded, MERGED_NODES } from '../../base/peers/listed.ts'
import { giveUpWhenOverdue, worthWaitingFor } from '../../base/peers/patience.ts'
import { type ReadPolicy, WORKING_NODES } from '../../base/peers/read-policy.ts'
import type { ServicePeer } from '../../base/peers/service-peers.ts'
import { countServed, rankByShards } from '../../base/peers/shards.ts'
import { STORE_QUERY_3_PROTOCOL } from '../../base/wire/store-query-3.ts'
import { hasErrorCode, type PeerFailure, TimeoutError } from '../../errors.ts'
import { DOWN_MS, lagOf } from '../../store/merge/lag.ts'
import { type Criteria, toSubQueries } from '../../store/model/criteria.ts'
import { RESUME_DEFAULTS, type ResumeParts, type ResumeSettings } from './options.ts'
import { type Answers, Round, type Target, toRefusalOrOutage } from './round.ts'

/** Longest time with one node, because a node can invent messages endlessly. Messages read before that stay stored. */
const NODE_TIMEOUT_MS = 600_000
/** While somebody waits for all nodes, one that answers nothing for this long counts as dead, even if no other has answered. */
const SILENCE_MS = 10_000

/** How to ask a store node. It also serves as the options of a read. */
export interface NodeRequest {
  /** Without it, the store client chooses a node. */
  readonly peerId?: string | undefined
  readonly signal: AbortSignal
  readonly policy: ReadPolicy
  /** Counts an answer as progress of this request, and ends the same request at other nodes. */
  readonly onAnswer: () => void
}

/** What the caller of one request hears about it. */
interface Hooks {
  /** Gets the request before it starts. It is aborted when it has ended. */
  readonly watch?: (request: Deadline) => void
  readonly onAnswer?: () => void
}

/** Who waits for the answers of all nodes. */
export interface Waiting {
  /** Tells whether somebody waits. Once a node has answered, a silent one is then given up. */
  readonly isUrgent: () => boolean
  /** Tells whether they want the whole history. The first listed node then gets its time, as long as it is connected. */
  readonly needsFirst?: () => boolean
}

/** Topics that share their requests. */
export interface Group {
  /** Returns one of them, since all are on the same shards. */
  readonly sample: () => Criteria | undefined
  /** Called when a node forbids one of them. */
  readonly onForbidden: (() => void) | undefined
}

/** The nodes for a group of topics. */
interface Candidates {
  /** Best first, and those of other shards last. */
  readonly ranked: readonly ServicePeer[]
  /** The nodes of the shard that the app has listed, in its order. */
  readonly listed: readonly ServicePeer[]
}

type Ask<T> = (request: NodeRequest) => Promise<T>

/** One call of {@link StoreNodes.askAll}. */
interface Question {
  readonly ask: Ask<unknown>
  readonly waiting: Waiting
  readonly round: Round
  readonly signal: AbortSignal
  /** Resolved by the first answer, unless slow nodes get their time. */
  readonly answered: PromiseWithResolvers<void>
}

/** Chooses the store nodes to ask, and collects their failures. */
export class StoreNodes {
  /** The nodes that forbid these topics. They are not asked for a while. */
  readonly refusals = new Map<string | undefined, { error: Error; untilMs: number }>()
  /**
   * Set if no later comparison will make up for a slow node, so that it gets its time even after another has answered. It gets that time
   * only once: this holds the failures of the nodes that have timed out.
   */
  lastChance: Map<Target, PeerFailure[]> | undefined
  readonly #node: ResumeParts['node']
  readonly #settings: ResumeSettings
  /** The nodes for which a whole history has waited in vain, until they answer again. */
  readonly #timedOut = new Set<string | undefined>()
  readonly #group: Group

  /** Each group of topics has its own instance, since a node may forbid only some. */
  constructor(node: ResumeParts['node'], settings: ResumeSettings, group: Group) {
    this.#node = node
    this.#settings = settings
    this.#group = group
  }

  /**
   * Asks one node after the other until one succeeds. While a node is silent, the next one is asked too, and the first answer decides.
   *
   * @param turn - selects the first node. Vary it, because a node may lack messages
   */
  async askAny<T>(turn: number, ask: Ask<T>, signal: AbortSignal): Promise<T> {
    const { maxNodes } = this.#settings
    const all = (await this.#findCandidates(signal))?.ranked
    const inUse = all?.slice(0, maxNodes)
    const working = worthWaitingFor(inUse ?? [])
    const start = turn % (working.length || 1)
    const left = [
      ...new Set([...working.slice(start), ...working.slice(0, start), ...(inUse ?? [undefined])])
    ]
    // An app that has lowered the limit may want to keep its topics from further nodes.
    const spare = maxNodes < RESUME_DEFAULTS.maxNodes ? [] : (all?.slice(maxNodes) ?? [])
    const failures: PeerFailure[] = []
    let latest: ServicePeer | undefined
    const askNext: HedgedAttempt<[T]> = async (inner, claim) => {
      const queue = left.length > 0 ? left : spare
      if (queue.length === 0) {
        return undefined
      }
      const peer = queue.shift()
      latest = peer
      try {
        return [await this.#ask(peer, ask, inner, { onAnswer: claim })]
      } catch (error) {
        if (inner.aborted) {
          queue.push(peer) // The node that has overtaken it may still fail.
        } else if (isUnsupported(error)) {
          left.push(...spare.splice(0, 1)) // It has turned out to lack the shard.
        }
        failures.push(...toFailures(peer?.peerId, toPeerError(error, inner)))
        return undefined
      }
    }
    // No node counts as silent while the first connection is being made.
    const sleep = async (ms: number, inner: AbortSignal): Promise<void> => {
      await this.#node?.servicePeers.waitForConnection(inner)
      await this.#settings.sleep(ms, inner)
    }
    // A page may be on its way, unless the node has no connection or has just refused.
    const isPatient = (): boolean =>
      this.#node?.connectedPeers?.includes(latest?.peerId ?? '') !== false &&
      !latest?.pace.isPausing
    while (left.length > 0) {
      const hasNext = left.length + spare.length > 1
      const answer = await hedge(askNext, hasNext ? askNext : undefined, {
        signal,
        sleep,
        isPatient
      })
      if (answer !== undefined) {
        return answer[0]
      }
    }
    throw toRefusalOrOutage(failures)
  }

  /**
   * Asks the best nodes at once. Unless the app has lowered their number, it also asks as many from the top of the app's list, since one
   * that has failed would never get its rank back. With `sameHistory`, one node answers for all.
   *
   * @throws a {@link NoUsablePeerError} if all have failed
   */
  async askAll(ask: Ask<unknown>, waiting: Waiting, signal: AbortSignal): Promise<Answers> {
    if (this.#node?.servicePeers.sameHistory) {
      await this.askAny(0, ask, signal)
      return { isComplete: true, missing: [] }
    }
    const { maxNodes } = this.#settings
    const { ranked = [undefined], listed = [] } = (await this.#findCandidates(signal)) ?? {}
    const best: Target[] = ranked.slice(0, maxNodes)
    const isLowered = maxNodes < RESUME_DEFAULTS.maxNodes
    const round = new Round(listed.filter((peer) => !isLowered || best.includes(peer)))
    const question = { ask, waiting, round, signal, answered: Promise.withResolvers<void>() }
    let due = [...new Set([...best, ...round.findDue(maxNodes)])]
    while (due.length > 0) {
      await Promise.all(due.map((peer) => this.#askInRound(peer, question)))
      due = round.findDue(maxNodes)
    }
    return round.conclude()
  }

  /** While somebody waits, gives up on a node that is dead, or that is silent after another one has answered. */
  async #askInRound(peer: Target, question: Question): Promise<void> {
    const { ask, waiting, round, signal, answered } = question
    const timedOut = this.lastChance?.get(peer)
    if (timedOut !== undefined) {
      round.outcomes.set(peer, timedOut)
      return
    }
    const { isUrgent, needsFirst } = waiting
    const isNeeded = (): boolean =>
      !!peer && !!needsFirst?.() && round.mayBeFirst(peer) && this.#isOnlySlow(peer)
    const watch = (request: Deadline): void => {
      this.#limit(
        request,
        SILENCE_MS,
        () => isUrgent() && request.movedAtMs(Infinity) === -Infinity
      )
      const mayGiveUp = (): boolean => isUrgent() && !isNeeded()
      const options = { peer, mayGiveUp, signal: request.signal, sleep: this.#settings.sleep }
      answered.promise.then(
        () => request.aborted || giveUpWhenOverdue('resume', request, options),
        () => {}
      )
    }
    round.outcomes.set(peer, 'running')
    try {
      await this.#ask(peer, ask, signal, { watch })
      round.outcomes.set(peer, 'answered')
      if (this.lastChance === undefined) {
        answered.resolve()
      }
    } catch (error) {
      const failures = toFailures(peer?.peerId, toPeerError(error, signal))
      round.outcomes.set(peer, failures)
      if (failures.some((failure) => hasErrorCode(failure.error, 'ERR_TIMEOUT'))) {
        this.lastChance?.set(peer, failures)
      }
      if (isNeeded()) {
        this.#timedOut.add(peer?.peerId)
      }
    }
  }

  /**
   * Asks the listed nodes in their order until two have answered. A node that refuses us or lacks the shard does not count.
   *
   * @param patienceMs - how long a connected node may be silent
   * @returns the failure of the first node, if there are several
   */
  async askListed(
    ask: Ask<unknown>,
    patienceMs: number,
    signal: AbortSignal
  ): Promise<PeerFailure | undefined> {
    const listed = (await this.#findCandidates(signal))?.listed ?? []
    const results: (PeerFailure | undefined)[] = []
    for (const peer of listed.length > 1 ? listed : []) {
      const watch = (request: Deadline): void => {
        const startMs = monotonicNow()
        const mayGiveUp = (): boolean => {
          const silentMs = monotonicNow() - Math.max(startMs, request.movedAtMs(Infinity))
          const isConnected = this.#node?.connectedPeers?.includes(peer.peerId)
          const isDown = !isConnected || (lagOf(peer).ms === Infinity && patienceMs <= DOWN_MS)
          // Only the first node is worth another wait once it is known to be down.
          return isDown && results.length > 0
            ? !peer.isRedialing
            : silentMs >= (isDown ? DOWN_MS : patienceMs)
        }
        giveUpWhenOverdue('synced', request, { peer, mayGiveUp, signal: request.signal })
      }
      try {
        await this.#ask(peer, ask, signal, { watch })
        results.push(undefined)
      } catch (error) {
        const [failure] = toFailures(peer.peerId, toPeerError(error, signal))
        if (!peer.lacksService && !isUnsupported(error) && judge(error) !== 'login') {
          results.push(failure)
          lagOf(peer).fail(error as Error)
        }
      }
      if (results.filter((failure) => failure === undefined).length === MERGED_NODES) {
        break
      }
    }
    return results[0]
  }

  #isOnlySlow({ peerId }: ServicePeer): boolean {
    return this.#node?.connectedPeers?.includes(peerId) === true && !this.#timedOut.has(peerId)
  }

  /** Undefined if the store client chooses. */
  async #findCandidates(signal: AbortSignal): Promise<Candidates | undefined> {
    const servicePeers = this.#node?.servicePeers
    const peers = servicePeers?.candidates([STORE_QUERY_3_PROTOCOL])
    if (peers === undefined) {
      return undefined
    }
    // Once a node has stated its shards, the network is known.
    const criteria = peers.some(({ shards }) => shards?.length) && this.#group.sample()
    const network = criteria && (await servicePeers?.network(signal))
    const requests = criteria && network ? toSubQueries(criteria, network) : [{}]
    const served = (peer: ServicePeer): number =>
      network ? countServed(peer, requests, network) : 1
    // A node that turns out to be unfit makes room for the next, so there is no limit.
    const listed = findNeeded(
      peers,
      peers.some(served) ? requests : [{}],
      network || undefined,
      Infinity
    )
    return { ranked: rankByShards(peers, served), listed }
  }

  #limit(request: Deadline, ms: number, isOver = (): boolean => true): void {
    this.#settings.sleep(ms, request.signal).then(
      () => isOver() && request.abort(new TimeoutError('resume', ms)),
      () => {}
    )
  }

  async #ask<T>(
    peer: Target,
    ask: Ask<T>,
    outer: AbortSignal,
    { watch, onAnswer }: Hooks
  ): Promise<T> {
    const peerId = peer?.peerId
    const now = this.#settings.monotonicNow
    const refusal = this.refusals.get(peerId)
    if (refusal !== undefined && refusal.untilMs > now()) {
      throw refusal.error
    }
    const ended = new Deadline([outer])
    const noteAnswer = (): void => {
      if (!ended.aborted) {
        ended.renew()
        this.#timedOut.delete(peerId)
        onAnswer?.()
      }
    }
    this.#limit(ended, NODE_TIMEOUT_MS)
    watch?.(ended)
    try {
      return await ended.run(({ signal }) =>
        ask({ peerId, signal, onAnswer: noteAnswer, policy: WORKING_NODES })
      )
    } catch (error) {
      if (judge(error) === 'login') {
        this.refusals.set(peerId, { error: error as Error, untilMs: now() + REFUSAL_RETRY_MS })
        this.#group.onForbidden?.()
      }
      throw error
    } finally {
      ended.abort(outer.reason)
    }
  }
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
