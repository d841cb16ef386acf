import type { ServicePeer } from './service-peers.ts'

/** The option that holds a {@link ReadPolicy}. A symbol passes through a wrapper's `...options`, but is left out of a clone for a worker. */
export const POLICY: unique symbol = /* @__PURE__ */ Symbol('policy')

/** How the library's own readers steer a call of the store client. */
export interface ReadPolicy {
  /** True for the recurring queries of `follow`. */
  readonly isPoll?: boolean
  /** Takes a spare node's word for where history begins and ends. For reads that ask what one node has. */
  readonly trustsSpares?: boolean | undefined
  /** Asks only the first listed node of each shard. For a feed, if a spare node's page may have skipped messages. */
  readonly skipsSpares?: boolean
  /** The node to ask first. Its answers do not change the ranking. */
  readonly firstPeerId?: string | undefined
  /** Chooses the nodes of a look-up with `exceptPeerIds`. It gets those of the shard, including the excepted ones. */
  readonly select?: (peers: readonly ServicePeer[]) => readonly ServicePeer[]
  /** Gets the node and the size of each answer. */
  readonly onAnswer?: (peerId: string, bytes: number) => void
  /** Gets the number of bytes that have yet to arrive. If it throws, the query ends with that error. */
  readonly onPending?: (bytes: number) => void
}
