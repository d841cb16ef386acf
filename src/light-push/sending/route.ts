import { isNodeError } from '../../base/lib/verdict.ts'
import type { NetworkConfig } from '../../base/message/topics.ts'
import { takePlace } from '../../base/peers/limits/pace.ts'
import type { ServicePeer } from '../../base/peers/service-peers.ts'
import { createUnservedError, rankByShards, servesTopic } from '../../base/peers/shards.ts'
import { hasErrorCode } from '../../errors.ts'
import type { PushQueue } from '../queues/push-queue.ts'
import type { PushAttempt } from '../result.ts'
import { isRefusedForGood, toCause } from './attempt.ts'
import type { AttemptLog } from './attempt-log.ts'

/** How many nodes of other shards a push asks at most, if another node may serve its own. */
const MAX_OTHERS = 4

/** The order of the nodes that have not failed on this shard. Those that have come after them, and the latest failure comes last. */
const COSTS = { working: -3, other: -2, doubtful: -1 }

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
   * take turns with the right nodes that fail, and so an app that allows one attempt does not stay at a node that is down.
   */
  select(peers: readonly ServicePeer[]): readonly ServicePeer[] {
    const others = peers.filter((peer) => !this.#serves(peer))
    this.#hasServers = others.length < peers.length
    this.#hasPassedBest = others[0] === peers[0]
    if (!this.#hasServers || peers.every((peer) => this.#states(peer))) {
      return peers
    }
    const otherFailedAt = Math.max(...others.map((peer) => this.#toCost(peer)))
    const ranked = rankByShards(
      peers,
      (peer) => Number(!others.includes(peer)),
      ({ isFailing, pace }) => !isFailing && (pace.isLimited || pace.retryAfterMs > 0)
    ).sort((a, b) => this.#toCost(a, otherFailedAt) - this.#toCost(b, otherFailedAt))
    const isAsked = (peer: ServicePeer): boolean => this.#log.at(peer).length > 0
    let left = MAX_OTHERS - others.filter(isAsked).length
    return ranked.filter((peer) => !others.includes(peer) || isAsked(peer) || left-- > 0)
  }

  /** Remembers what a node does with this shard. */
  record(peer: ServicePeer, attempt: PushAttempt): void {
    const { outcomes } = this.#queue
    const key = this.#toKey(peer)
    const isAborted = attempt.error !== undefined && !isNodeError(attempt.error)
    if (attempt.status === 'published') {
      outcomes.set(key, 'published')
    } else if (this.#serves(peer) && isRefusedForGood(attempt) && !mayLackShard(attempt)) {
      // A refusal may concern only this message. So it counts only if the node was chosen for its shard alone, and has yet to take one.
      if (this.#hasPassedBest && !outcomes.has(key)) {
        outcomes.set(key, 'refused')
      }
    } else if (!isAborted && attempt.reason !== 'rate-limited') {
      outcomes.set(key, takePlace())
    }
    if (this.#hasServers && !this.#serves(peer) && this.#log.at(peer).length === 1) {
      this.#log.probes.add(attempt)
    }
  }

  /** Returns why the message is not published. What a node of other shards says counts only if no node states this one. */
  toCause(peers: readonly ServicePeer[]): Error | undefined {
    const { ended } = this.#log
    const others = peers.filter((peer) => !this.#serves(peer))
    const findOther = (peerId: string): ServicePeer | undefined =>
      others.find((peer) => peer.hasId(peerId))
    const atServers = toCause(ended.filter(({ peerId }) => !findOther(peerId)))
    const isStated = peers.some((peer) => peer.shards?.length && !others.includes(peer))
    const error = (isStated && atServers) || toCause(ended)
    const peer = hasErrorCode(error, 'ERR_REMOTE_STATUS') ? findOther(error.peerId) : undefined
    if (peer === undefined || !this.#log.at(peer).some(mayLackShard)) {
      return error
    }
    const cause = createUnservedError(peer, [this], this.#network)
    if (atServers instanceof Error) {
      cause.message += `; another node failed: ${atServers.message}`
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

  /** @param otherFailedAt - the latest failure at a node of other shards */
  #toCost(peer: ServicePeer, otherFailedAt = 0): number {
    const outcome = this.#queue.outcomes.get(this.#toKey(peer))
    if (typeof outcome === 'number') {
      const isDueAgain = !peer.isFailing || outcome < otherFailedAt
      return isDueAgain && peer.shards?.length && this.#states(peer) ? COSTS.working : outcome
    }
    if (!this.#serves(peer)) {
      return COSTS.other
    }
    // A node also counts as failing after a message of a shard that it lacks, so its answer on this one says more.
    const isDoubtful = outcome === undefined ? peer.isFailing : outcome === 'refused'
    return isDoubtful ? COSTS.doubtful : COSTS.working
  }

  #toKey({ peerId }: ServicePeer): string {
    return `${peerId} ${this.pubsubTopic}`
  }
}

/** logos-delivery has no status of its own for that, and says that it has no relay peers. */
function mayLackShard({ statusCode, reason }: PushAttempt): boolean {
  return statusCode === 421 || reason === 'not-relayed'
}
