import { hasErrorCode } from '../errors.ts'
import type { NetworkConfig } from '../message/topics.ts'
import { hasId, type ServicePeer } from '../peers/service-peers.ts'
import { createUnservedError, rankByShards, servesTopic } from '../peers/shards.ts'
import { isRefusedForGood, toCause } from './attempt.ts'
import type { AttemptLog } from './attempt-log.ts'
import type { PushQueue } from './push-queue.ts'
import type { PushAttempt } from './result.ts'

/** How many nodes of other shards a push asks at most, if another node may serve its own. */
const MAX_OTHERS = 4

/** The order in which nodes are asked. Those with the same cost keep their general ranking. */
const COSTS = { working: 0, other: 1, failing: 2, wrongShard: 3 }

/** The shard of one push, and the nodes that may take it. */
export class Route {
  readonly pubsubTopic: string
  readonly #network: NetworkConfig
  readonly #queue: PushQueue
  readonly #log: AttemptLog
  /** True if some node may have served the shard when the last one was chosen. */
  #hasServers = false
  /** True if the best node of the general ranking had to give way then, because it has other shards. */
  #hasPassedBest = false

  constructor(pubsubTopic: string, network: NetworkConfig, queue: PushQueue, log: AttemptLog) {
    this.pubsubTopic = pubsubTopic
    this.#network = network
    this.#queue = queue
    this.#log = log
  }

  /** True if some of the nodes may serve the shard, and some do not. */
  isSplit(peers: readonly ServicePeer[]): boolean {
    const { length } = peers.filter((peer) => this.#states(peer))
    return length > 0 && length < peers.length
  }

  /**
   * Puts the working nodes of the shard first. A node can also relay on a shard that it does not state, so a few of the others follow. They
   * come before the right nodes that fail, and so an app that allows one attempt does not stay at a node that is down.
   */
  select(peers: readonly ServicePeer[]): readonly ServicePeer[] {
    const others = peers.filter((peer) => !this.#serves(peer))
    this.#hasServers = others.length < peers.length
    this.#hasPassedBest = others[0] === peers[0]
    if (!this.#hasServers || peers.every((peer) => this.#states(peer))) {
      return peers
    }
    const ranked = rankByShards(
      peers,
      (peer) => Number(!others.includes(peer)),
      (peer) => !peer.isFailing && (this.#queue.paceOf(peer).isLimited || !!peer.retryAfterMs)
    ).sort((a, b) => this.#toCost(a) - this.#toCost(b))
    const isAsked = (peer: ServicePeer): boolean => this.#log.at(peer).length > 0
    let left = MAX_OTHERS - others.filter(isAsked).length
    return ranked.filter((peer) => !others.includes(peer) || isAsked(peer) || left-- > 0)
  }

  /**
   * Remembers what a node does with this shard. Failures are left to the general ranking, which forgets them. A refusal may concern only
   * one message, so it costs a node nothing but the lead that its shard has given it.
   */
  record(peer: ServicePeer, attempt: PushAttempt): void {
    const losesLead = this.#hasPassedBest && this.#states(peer) && isRefusedForGood(attempt)
    if (attempt.status === 'published') {
      this.#queue.outcomes.set(this.#toKey(peer), 'published')
    } else if (attempt.statusCode === 421 || losesLead) {
      this.#queue.outcomes.set(this.#toKey(peer), 'refused')
    }
    if (this.#hasServers && !this.#serves(peer) && this.#log.at(peer).length === 1) {
      this.#log.probes.add(attempt)
    }
  }

  /** Returns why the message is not published. What a node of other shards says counts only if no node states this one. */
  toCause(peers: readonly ServicePeer[]): unknown {
    const { ended } = this.#log
    const others = peers.filter((peer) => !this.#serves(peer))
    const findOther = (peerId: string): ServicePeer | undefined =>
      others.find((peer) => hasId(peer, peerId))
    const atServers = toCause(ended.filter(({ peerId }) => !findOther(peerId)))
    const isStated = peers.some((peer) => peer.shards?.length && !others.includes(peer))
    const error = (isStated && atServers) || toCause(ended)
    const peer = hasErrorCode(error, 'ERR_REMOTE_STATUS') ? findOther(error.peerId) : undefined
    if (peer === undefined || !this.#log.at(peer).some(mayLackShard)) {
      return error
    }
    const cause = createUnservedError(peer, [this], this.#network)
    if (atServers instanceof Error) {
      cause.message += `; another node has failed: ${atServers.message}`
    }
    const { message } = error as Error
    return Object.assign(error as Error, { message: `${message}; ${cause.message}`, cause })
  }

  /** Also true for a node that has stated no shards. */
  #states(peer: ServicePeer): boolean {
    return servesTopic(peer, this.pubsubTopic, this.#network)
  }

  #serves(peer: ServicePeer): boolean {
    return this.#states(peer) || this.#queue.outcomes.get(this.#toKey(peer)) === 'published'
  }

  #toCost(peer: ServicePeer): number {
    if (this.#queue.outcomes.get(this.#toKey(peer)) === 'refused') {
      return this.#states(peer) ? COSTS.failing : COSTS.wrongShard
    }
    if (peer.isFailing) {
      return COSTS.failing
    }
    return this.#serves(peer) ? COSTS.working : COSTS.other
  }

  #toKey({ peerId }: ServicePeer): string {
    return `${peerId} ${this.pubsubTopic}`
  }
}

/** logos-delivery has no status of its own for that, and says that it has no relay peers. */
function mayLackShard({ statusCode, reason }: PushAttempt): boolean {
  return statusCode === 421 || reason === 'not-relayed'
}
