import type { NetworkConfig } from '../../message/topics.ts'
import type { Service } from './peer.ts'

/**
 * Describes a Waku network: its cluster and shards, and optionally its message size limit and how
 * to discover service nodes.
 */
export type Network = NetworkConfig & {
  /**
   * The maximum size of an encoded message that the network relays, in bytes. Defaults to 152576
   * (149 KiB).
   */
  readonly maxMessageBytes?: number | undefined
  /**
   * The sources to discover service nodes from, such as {@link dnsList}. If you pass
   * `serviceNodes`, the sources are used only with `discover: true`.
   */
  readonly discovery?: readonly NodeSource[] | undefined
}

/** A source for discovering service nodes. Create your own with {@link nodeSource}. */
export interface NodeSource {
  /** The name of the source, such as its URL. It is shown in {@link LightNode.peers}. */
  readonly name: string
  /**
   * Yields service nodes one at a time. The light node stops iterating once it has enough.
   *
   * @throws the signal's reason if the search is aborted, or the underlying error if the search
   * can't continue
   */
  find(signal: AbortSignal): AsyncIterable<FoundNode>
}

/** A node that a {@link NodeSource} has found. */
export interface FoundNode {
  /**
   * The node's peer id. If the node's discovery record is unreadable, this is the name of that
   * record instead.
   */
  readonly peerId: string
  /** Multiaddrs that end with the peer id. */
  readonly multiaddrs: readonly string[]
  /** The node's cluster, if the source knows it. */
  readonly clusterId?: number | undefined
  /** The shards that the node serves, if the {@link NodeSource} that found it knows them. */
  readonly shards?: readonly number[] | undefined
  /** The services that the node offers, if the {@link NodeSource} that found it knows them. */
  readonly services?: readonly Service[] | undefined
  /** The reason why the node must not be used, such as a forged record. */
  readonly error?: Error | undefined
}
