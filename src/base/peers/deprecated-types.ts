/** Deprecated options that were replaced by `network`. */
export interface NetworkOptions {
  /** @deprecated Use `network: { clusterId, shards }`. */
  readonly clusterId?: number | undefined
  /** @deprecated Use `network: { clusterId, shards }`. */
  readonly shardCount?: number | undefined
  /** @deprecated Use `network: { clusterId, pubsubTopics }`. */
  readonly pubsubTopics?: readonly string[] | undefined
}

/** Deprecated callbacks that were replaced by `onDelivery`. */
export interface DeprecatedPeerRequest {
  /** @deprecated Use `onDelivery` instead, and check for the `sent` state. */
  readonly onWrite?: (() => void) | undefined
  /** @deprecated Use `onDelivery` instead, and check for the `accepted` state. */
  readonly onRead?: (() => void) | undefined
  /** @deprecated Use `onDelivery` instead, and check for the `not-sent` state. */
  readonly onUnread?: (() => void) | undefined
}

/** Deprecated names for methods of {@link ServicePeers}. */
export interface DeprecatedServicePeers {
  /** @deprecated Use `waitForConnection`. */
  reach?(signal: AbortSignal): Promise<void>
  /** @deprecated Use `reportResult`. */
  note?(peer: { readonly peerId: string }, protocols: readonly string[], error?: Error): void
}
