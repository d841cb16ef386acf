/** The options that `network` has replaced. */
export interface NetworkOptions {
  /** @deprecated Use `network: { clusterId, shards }`. */
  readonly clusterId?: number | undefined
  /** @deprecated Use `network: { clusterId, shards }`. */
  readonly shardCount?: number | undefined
  /** @deprecated Use `network: { clusterId, pubsubTopics }`. */
  readonly pubsubTopics?: readonly string[] | undefined
}

/** The callbacks that `onDelivery` has replaced. */
export interface DeprecatedPeerRequest {
  /** @deprecated Use `onDelivery`, with the state `sent`. */
  readonly onWrite?: (() => void) | undefined
  /** @deprecated Use `onDelivery`, with the state `accepted`. */
  readonly onRead?: (() => void) | undefined
  /** @deprecated Use `onDelivery`, with the state `not-sent`. */
  readonly onUnread?: (() => void) | undefined
}

/** Earlier names of the methods of {@link ServicePeers}. */
export interface DeprecatedServicePeers {
  /** @deprecated Use `waitForConnection`. */
  reach?(signal: AbortSignal): Promise<void>
  /** @deprecated Use `reportResult`. */
  note?(peer: { readonly peerId: string }, protocols: readonly string[], error?: Error): void
}
