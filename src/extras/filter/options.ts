import type { StoredMessage } from '../../base/message/message.ts'
import type { FilterHost } from '../../base/peers/push-host.ts'
import type { ClientComponents, StreamHost } from '../../base/peers/service-peers.ts'
import type { CallOptions, ProgressEvent } from '../../options.ts'

/** Default options of {@link FilterClient.subscribe}. */
export const FILTER_DEFAULTS = {
  timeoutMs: 10_000,
  redundancy: 2
} as const

/** The dependencies of a {@link FilterClient}. A light node provides all of them. */
export interface FilterComponents extends ClientComponents {
  readonly filterHost: FilterHost
  /** The peer ids of the connected nodes. One of them stands in at once for a node whose connection has ended. */
  readonly connectedPeers?: readonly string[] | undefined
  /** Reports when a service node disconnects, so that its subscription can be renewed at once. */
  onConnectionChange?(
    listener: (change: { readonly peerId: string; readonly connected: boolean }) => void
  ): () => void
}

/** What a {@link FilterClient} needs of an app that has its own libp2p: the result of `createServicePeers`. */
export type OwnFilterComponents = ClientComponents &
  Partial<FilterComponents> & {
    /** Not used. It is allowed so that one object serves filter and sync. */
    readonly streamHost?: StreamHost
  }

/** Which messages to receive. */
export interface FilterCriteria {
  /** Messages with one of these topics. There is no limit to their number. */
  readonly contentTopics: readonly string[]
  /** @default derived from each content topic */
  readonly pubsubTopic?: string | undefined
}

/** Progress events of an open subscription. Later versions may add new kinds. */
export type FilterProgress =
  /** A node accepted topics. */
  | ProgressEvent<'filter:subscribed', FilterNodeTopics>
  /** A node refused topics. Another node is asked for them. */
  | ProgressEvent<'filter:refused', FilterNodeTopics & { readonly error: Error }>
  /** A node cannot be reached, does not answer, or does not push. Another node takes its place. */
  | ProgressEvent<'filter:node-failed', { readonly peerId: string; readonly error: Error }>
  /** A node pushed something that does not decode or was not subscribed to, or a stream broke in the middle of a message. */
  | ProgressEvent<'filter:push-rejected', { readonly peerId: string; readonly error: Error }>

/** The topics that a node accepted or refused. */
export interface FilterNodeTopics {
  readonly peerId: string
  readonly contentTopics: readonly string[]
}

/** Options of {@link FilterClient.subscribe}. */
export interface FilterOptions extends CallOptions<FilterProgress> {
  /** Number of nodes that push each topic at the same time, if enough nodes are available. @default 2 */
  readonly redundancy?: number | undefined
}

/** Which nodes serve a subscription. */
export interface FilterState {
  /** The nodes that push at least one of the topics. */
  readonly peerIds: readonly string[]
  /** Content topics that no node pushes now. That includes a topic whose nodes state only other shards, until they push a message of it. */
  readonly missingTopics: readonly string[]
}

/** An open subscription. */
export interface FilterSubscription {
  /** The current state. It stays the same object until it changes. */
  readonly state: FilterState
  /** Calls a listener whenever {@link FilterSubscription.state} changes. Returns a function that removes the listener. */
  onStateChange(listener: (state: FilterState) => void): () => void
  /**
   * Reports fresh messages that a store node has. A node that did not push several of them in a row is replaced: some nodes answer
   * pings and deliver nothing.
   */
  reportStored(messages: readonly Omit<StoredMessage, 'payload'>[]): void
  /** Asks the nodes again that have forbidden a topic, for example after a login. Otherwise that happens after five minutes. */
  retryForbidden?(): void
  /** Ends the subscription. No message is delivered afterwards. Safe to call more than once. */
  close(): Promise<void>
}
