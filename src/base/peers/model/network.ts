import type { NetworkConfig } from '../../message/topics.ts'
import type { Service } from './peer.ts'

/** A network: its cluster and shards, and optionally the size of its messages and where to find service nodes. */
export type Network = NetworkConfig & {
  /** Largest encoded message that the nodes relay, in bytes. @default 152576, 149 KiB */
  readonly maxMessageBytes?: number | undefined
  /** Where to look for service nodes, such as {@link dnsList}. @default only the given `serviceNodes` are used */
  readonly discovery?: readonly NodeSource[] | undefined
}

/** Finds service nodes. */
export interface NodeSource {
  /** Where the nodes come from, such as a URL. Shown in {@link LightNode.peers}. */
  readonly name: string
  /**
   * Yields nodes one after the other. The light node stops reading when it has enough.
   *
   * @throws the signal's own reason, or why no further nodes can be read
   */
  find(signal: AbortSignal): AsyncIterable<FoundNode>
}

/** A node that a {@link NodeSource} has found. */
export interface FoundNode {
  /** The peer id, or the name of the record if it cannot be read. */
  readonly peerId: string
  /** Multiaddrs that end with the peer id. */
  readonly multiaddrs: readonly string[]
  /** The cluster that it belongs to, if the source knows it. */
  readonly clusterId?: number | undefined
  /** The shards that it serves, if the source knows them. */
  readonly shards?: readonly number[] | undefined
  /** The services that it offers, if the source knows them. */
  readonly services?: readonly Service[] | undefined
  /** Why the node must not be used, such as a forged record. */
  readonly error?: Error | undefined
}
