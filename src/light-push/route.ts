import { hasErrorCode } from '../errors.ts'
import type { NetworkConfig } from '../message/topics.ts'
import { hasId, type ServicePeer } from '../peers/service-peers.ts'
import { createUnservedError, rankByShards, servesTopic } from '../peers/shards.ts'
import { toCause } from './attempt.ts'
import type { AttemptLog } from './attempt-log.ts'
import type { PushQueue } from './push-queue.ts'
import type { PushAttempt } from './result.ts'

/** How many nodes of other shards a push asks at most, if another node may serve its own. */
const MAX_OTHERS = 4

/** The shard of one push, and the nodes that may take it. */
export class Route {
  readonly pubsubTopic: string
  readonly #network: NetworkConfig
  readonly #queue: PushQueue
  readonly #log: AttemptLog
  /** True if some node may have served the shard when the last one was chosen. */
  #hasServers = false

  constructor(pubsubTopic: string, network: NetworkConfig, queue: PushQueue, log: AttemptLog) {
    this.pubsubTopic = pubsubTopic
    this.#network = network
    this.#queue = queue
    this.#log = log
  }

  /** Puts the nodes first that may serve the shard. A few of the others follow, since a node can relay on a shard that it does not state. */
  select(peers: readonly ServicePeer[]): readonly ServicePeer[] {
    const others = peers.filter((peer) => !this.#serves(peer))
    this.#hasServers = others.length < peers.length
    if (others.length === 0 || !this.#hasServers) {
      return peers
    }
    const unasked = others.filter((peer) => this.#log.at(peer).length === 0)
    const omitted = unasked.slice(Math.max(0, MAX_OTHERS - others.length + unasked.length))
    const ranked = rankByShards(
      peers.filter((peer) => !omitted.includes(peer)),
      (peer) => Number(!others.includes(peer)),
      (peer) => !peer.isFailing && (this.#queue.paceOf(peer).isLimited || !!peer.retryAfterMs)
    )
    // An app that allows only one attempt must get past a right node that is down.
    const areDown = ranked.every((peer) => peer.isFailing || others.includes(peer))
    const untested = ranked.filter((peer) => areDown && !peer.isFailing && this.#isUntested(peer))
    return [...new Set([...untested, ...ranked])]
  }

  /** Remembers what a node of other shards does with this one. */
  record(peer: ServicePeer, attempt: PushAttempt): void {
    if (servesTopic(peer, this.pubsubTopic, this.#network)) {
      return
    }
    const isPublished = attempt.status === 'published'
    if (isPublished || attempt.reason === 'refused' || attempt.reason === 'not-relayed') {
      this.#queue.unstated.set(this.#toKey(peer), isPublished)
    }
    if (this.#hasServers && this.#log.at(peer).length === 1) {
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

  #serves(peer: ServicePeer): boolean {
    return (
      servesTopic(peer, this.pubsubTopic, this.#network) ||
      this.#queue.unstated.get(this.#toKey(peer)) === true
    )
  }

  /** True for a node of other shards that has never been asked for this one. */
  #isUntested(peer: ServicePeer): boolean {
    return !this.#serves(peer) && !this.#queue.unstated.has(this.#toKey(peer))
  }

  #toKey({ peerId }: ServicePeer): string {
    return `${peerId} ${this.pubsubTopic}`
  }
}

/** logos-delivery has no status of its own for that, and says that it has no relay peers. */
function mayLackShard({ statusCode, reason }: PushAttempt): boolean {
  return statusCode === 421 || reason === 'not-relayed'
}
