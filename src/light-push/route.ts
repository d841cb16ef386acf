import { hasErrorCode } from '../errors.ts'
import type { NetworkConfig } from '../message/topics.ts'
import { hasId, type ServicePeer } from '../peers/service-peers.ts'
import { createUnservedError, rankByShards, servesTopic } from '../peers/shards.ts'
import { toCause } from './attempt.ts'
import type { AttemptLog } from './attempt-log.ts'
import type { PushQueue } from './push-queue.ts'
import type { PushAttempt } from './result.ts'

/** The shard of one push, and the nodes that may take it. */
export class Route {
  readonly pubsubTopic: string
  readonly #network: NetworkConfig
  readonly #queue: PushQueue
  readonly #log: AttemptLog

  constructor(pubsubTopic: string, network: NetworkConfig, queue: PushQueue, log: AttemptLog) {
    this.pubsubTopic = pubsubTopic
    this.#network = network
    this.#queue = queue
    this.#log = log
  }

  /** A node can relay on a shard that it does not state, if it has peers there. */
  readonly #serves = (peer: ServicePeer): boolean =>
    servesTopic(peer, this.pubsubTopic, this.#network) ||
    this.#queue.unstated.has(this.#toKey(peer))

  /** Returns the nodes that may serve the shard, and one of the others in case they fail. More would use up the attempts. */
  select(peers: readonly ServicePeer[]): readonly ServicePeer[] {
    const log = this.#log
    const others = peers.filter((peer) => !this.#serves(peer))
    if (others.length === 0 || others.length === peers.length) {
      return peers
    }
    const wasAsked = (peer: ServicePeer): boolean =>
      log.at(peer).some((attempt) => !log.probes.has(attempt))
    const spare = others.find(wasAsked) ?? others[0]
    const selected = peers.filter((peer) => peer === spare || !others.includes(peer))
    return selected.some((peer) => peer !== spare && !peer.isFailing)
      ? rankByShards(
          selected,
          (peer) => Number(peer !== spare),
          (peer) => !peer.isFailing && (this.#queue.paceOf(peer).isLimited || !!peer.retryAfterMs)
        )
      : selected
  }

  /** @param wasUnknown - true if the node had not stated its shards before the attempt */
  record(peer: ServicePeer, attempt: PushAttempt, wasUnknown: boolean): void {
    if (this.#serves(peer)) {
      return
    }
    if (attempt.status === 'published') {
      this.#queue.unstated.add(this.#toKey(peer))
    } else if (wasUnknown) {
      this.#log.probes.add(attempt)
    }
  }

  /** Returns why the message is not published. What a node of other shards says counts only if no node states this one. */
  toCause(peers: readonly ServicePeer[]): unknown {
    const { ended } = this.#log
    const stating = peers.filter((peer) => peer.shards?.length && this.#serves(peer))
    const isAtOther = ({ peerId }: PushAttempt): boolean =>
      peers.some((peer) => hasId(peer, peerId) && !this.#serves(peer))
    const error =
      (stating.length > 0 && toCause(ended.filter((one) => !isAtOther(one)))) || toCause(ended)
    if (!hasErrorCode(error, 'ERR_REMOTE_STATUS')) {
      return error
    }
    const peer = peers.find((one) => hasId(one, error.peerId))
    if (peer === undefined || this.#serves(peer) || !this.#log.at(peer).some(mayLackShard)) {
      return error
    }
    const cause = createUnservedError(peer, [this], this.#network)
    return Object.assign(error, { message: `${error.message}; ${cause.message}`, cause })
  }

  #toKey({ peerId }: ServicePeer): string {
    return `${peerId} ${this.pubsubTopic}`
  }
}

/** logos-delivery has no status of its own for that, and says that it has no relay peers. */
function mayLackShard({ statusCode, reason }: PushAttempt): boolean {
  return statusCode === 421 || reason === 'not-relayed'
}
