import type { Connection, Stream } from '@libp2p/interface'
import {
  ClusterMismatchError,
  hasErrorCode,
  ProtocolViolationError,
  ShardMismatchError,
  UnsupportedError
} from '../../errors.ts'
import type { Logger } from '../../options.ts'
import { type Deadline, withDeadline } from '../lib/async/deadline.ts'
import { SET_NETWORK } from '../lib/shared-texts.ts'
import {
  assertNetworkConfig,
  formatPubsubTopic,
  MAX_CLUSTER_ID,
  MAX_SHARD,
  type NetworkConfig,
  toShard
} from '../message/topics.ts'
import {
  decodeMetadata,
  encodeClusterId,
  MAX_METADATA_BYTES,
  METADATA_PROTOCOL,
  type Metadata
} from '../wire/metadata.ts'
import type { Monitor } from './events/monitor.ts'
import type { Peer } from './model/peer.ts'
import { answer, exchange } from './requests/request.ts'
import { hooksOf } from './transport/connection-hooks.ts'
import { linkOf } from './transport/link.ts'

/** Options of {@link Cluster}. */
export interface ClusterInit {
  /** If undefined, the network is learnt from the first node that answers. */
  readonly network: NetworkConfig | undefined
  /** Timeout for one exchange of metadata, in milliseconds. */
  readonly timeoutMs: number
  readonly logger: Logger
  readonly monitor?: Monitor
  /** Ends all exchanges. */
  readonly signal: AbortSignal
  /** Called when a node's shards or the network have become known. */
  readonly onChange?: () => void
}

/**
 * The cluster in use. Exchanges metadata with each node, and disconnects those of other clusters.
 *
 * @see 66/WAKU2-METADATA
 */
export class Cluster {
  readonly #init: ClusterInit
  readonly #metadata = new WeakMap<Connection, Promise<Metadata>>()
  #network: NetworkConfig | undefined
  /** The shards of the node from which the network was learnt. Undefined if it was given. */
  #firstShards: readonly number[] | undefined
  /** The address of that node. */
  #learntFrom: string | undefined

  constructor(init: ClusterInit) {
    this.#init = init
    this.#network = init.network
  }

  /** Undefined until it is known. */
  get network(): NetworkConfig | undefined {
    return this.#network
  }

  /**
   * Tells how one of the nodes contradicts a network that was learnt. Users who hear from that node first use another one.
   *
   * @param contentTopic - ignores nodes that put this topic on the same shard
   */
  findDisagreement(peers: readonly Peer[], contentTopic?: string): Error | undefined {
    const first = this.#firstShards
    if (first === undefined) {
      return undefined
    }
    const isKnown = KNOWN_SHARDS[this.#network?.clusterId ?? 0] !== undefined
    for (const { refusal, shards = [], peerId } of peers) {
      if (hasErrorCode(refusal, 'ERR_CLUSTER_MISMATCH')) {
        return refusal
      }
      if (
        !isKnown &&
        shards.length > 0 &&
        toRouting(shards, contentTopic) !== toRouting(first, contentTopic)
      ) {
        return new ShardMismatchError(first, shards, peerId)
      }
    }
    return undefined
  }

  /**
   * Resolves if a node belongs to the cluster, or does not answer.
   *
   * @throws a {@link ClusterMismatchError} after closing the connection; the node is not dialed
   * again
   */
  async check(connection: Connection, peer: Peer): Promise<void> {
    try {
      this.#assertCluster(connection, peer, await this.#request(connection, peer))
    } catch {
      this.#init.signal.throwIfAborted()
      if (peer.refusal !== undefined) {
        throw peer.refusal
      }
    }
  }

  /** Requests a node's metadata, as {@link Cluster.check} does. Returns false if the stream breaks. */
  async responds(connection: Connection, peer: Peer): Promise<boolean> {
    return await this.#request(connection, peer).then(
      () => true,
      (error: unknown) => !hasErrorCode(error, 'ERR_CONNECTION')
    )
  }

  /**
   * Takes the network from a node's metadata if it is not known yet.
   *
   * @throws a {@link ClusterMismatchError}, {@link UnsupportedError}, and what the exchange throws
   */
  async learn(connection: Connection, peer: Peer): Promise<NetworkConfig> {
    const metadata = await this.#request(connection, peer)
    this.#assertCluster(connection, peer, metadata)
    if (this.#network === undefined) {
      this.#network = toNetworkConfig(metadata)
      this.#firstShards = metadata.shards
      this.#learntFrom = peer.address
      this.#init.onChange?.()
      this.#init.logger.info('network learnt', { peerId: peer.peerId, ...this.#network })
    }
    return this.#network
  }

  /**
   * Answers a node's metadata request; the reference nodes disconnect clients that do not. As long as the cluster is not known,
   * the answer repeats the cluster of the node. Never rejects.
   */
  async answer(stream: Stream, connection: Connection, peer: Peer | undefined): Promise<void> {
    hooksOf(connection).onAsked?.()
    let remote: Metadata = { shards: [] }
    const respond = (request: Uint8Array): Uint8Array => {
      remote = decodeMetadata(request)
      return encodeClusterId(this.#network?.clusterId ?? remote.clusterId ?? 0)
    }
    try {
      // The request may be late because our agreement to the protocol waits behind an upload.
      await this.#withTimeout((deadline) =>
        linkOf(connection).carry(
          deadline,
          () => answer(stream, MAX_METADATA_BYTES, respond, deadline.signal),
          { isInbound: true }
        )
      )
      this.#assertCluster(connection, peer, remote)
    } catch (error) {
      const peerId = connection.remotePeer.toString()
      this.#init.logger.debug('no response to the metadata request', {
        peerId,
        reason: String(error)
      })
    }
  }

  #assertCluster(connection: Connection, peer: Peer | undefined, remote: Metadata): void {
    const network = this.#network
    if (network === undefined || (remote.clusterId ?? 0) === network.clusterId) {
      return
    }
    const peerId = connection.remotePeer.toString()
    let refusal = peer?.refusal // set if another call or connection was first
    if (refusal === undefined) {
      refusal = new ClusterMismatchError(network.clusterId, remote.clusterId, peerId)
      this.#init.logger.warn('service node disconnected', {
        peerId,
        address: peer?.address,
        errorCode: refusal.code,
        reason: refusal.message,
        ...(this.#learntFrom && { clusterLearntFrom: this.#learntFrom })
      })
    }
    if (peer !== undefined) {
      peer.refusal = refusal
    }
    connection.abort(refusal)
    throw refusal
  }

  /** Requests the metadata once for each connection, or again after a failure if the network must be learnt. */
  async #request(connection: Connection, peer: Peer): Promise<Metadata> {
    const known = this.#metadata.get(connection)
    if (known !== undefined) {
      return await known
    }
    const trace = this.#init.monitor?.trace(peer, METADATA_PROTOCOL)
    const request = {
      trace,
      protocols: [METADATA_PROTOCOL],
      encode: () => encodeClusterId(this.#network?.clusterId),
      maxResponseBytes: MAX_METADATA_BYTES
    }
    const requested = this.#withTimeout(async (signal) =>
      decodeMetadata((await exchange(connection, request, signal)).bytes)
    )
    this.#metadata.set(connection, requested)
    try {
      const metadata = await requested
      trace?.end()
      peer.shards = metadata.shards
      if (this.#network?.clusterId === (metadata.clusterId ?? 0)) {
        this.#init.onChange?.() // A node of another cluster is about to be refused.
      }
      return metadata
    } catch (error) {
      trace?.fail(error, hooksOf(connection).isInDoubt === true) // The dial's event says why.
      if (this.#network === undefined) {
        this.#metadata.delete(connection)
      }
      throw error
    }
  }

  async #withTimeout<T>(run: (deadline: Deadline) => Promise<T>): Promise<T> {
    const { signal, timeoutMs } = this.#init
    return await withDeadline('metadata', { signal }, timeoutMs, run)
  }
}

const EIGHT_SHARDS = [0, 1, 2, 3, 4, 5, 6, 7] as const

/** Shards of public networks by cluster id. Their nodes may serve only some of these, or also others. */
const KNOWN_SHARDS: Readonly<Record<number, readonly number[]>> = {
  1: EIGHT_SHARDS,
  2: EIGHT_SHARDS,
  3: EIGHT_SHARDS,
  16: [32]
}

/**
 * Derives the network from a node's metadata. Metadata lists the shards that the node serves, not those of the network. So the
 * shards of a known cluster are used instead; otherwise the node is assumed to serve all shards from `0` to `n - 1`. Any other list
 * is treated as static sharding.
 *
 * @throws an {@link UnsupportedError} if the node states no cluster or no shards
 * @throws a {@link ProtocolViolationError} if its cluster or a shard is out of range
 */
export function toNetworkConfig({ clusterId, shards }: Metadata): NetworkConfig {
  if (clusterId === undefined) {
    throw new UnsupportedError(`the service node did not report its cluster; ${SET_NETWORK}`)
  }
  if (clusterId > MAX_CLUSTER_ID || shards.some((shard) => shard > MAX_SHARD)) {
    throw new ProtocolViolationError(
      'metadata',
      'the node reported a cluster or shard that is out of range'
    )
  }
  const known = KNOWN_SHARDS[clusterId]
  if (known !== undefined) {
    return { clusterId, shards: known }
  }
  if (shards.length === 0) {
    throw new UnsupportedError(`the service node did not report its shards; ${SET_NETWORK}`)
  }
  return isNumbered(shards)
    ? { clusterId, shards }
    : { clusterId, pubsubTopics: shards.map((shard) => formatPubsubTopic({ clusterId, shard })) }
}

function isNumbered(shards: readonly number[]): boolean {
  return shards.every((shard, index) => shard === index)
}

/** Equal for two lists of shards if {@link toNetworkConfig} routes a topic, or else all topics, in the same way for both. */
function toRouting(shards: readonly number[], contentTopic: string | undefined): string {
  const isDerived = contentTopic !== undefined && isNumbered(shards)
  return String(isDerived ? toShard(contentTopic, shards) : shards.toSorted())
}

/**
 * Checks a network and copies it, because the caller may change its arrays.
 *
 * @throws an {@link InvalidArgumentError} naming the wrong field
 */
export function copyNetwork(network: NetworkConfig): NetworkConfig {
  assertNetworkConfig(network)
  const { clusterId } = network
  // structuredClone fails for the proxies of some frameworks
  return 'shards' in network
    ? { clusterId, shards: [...network.shards] }
    : { clusterId, pubsubTopics: [...network.pubsubTopics] }
}
