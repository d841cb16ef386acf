import type { Libp2p, Stream } from '@libp2p/interface'
import type { PeerFailure } from '../../errors.ts'
import type { NetworkConfig } from '../message/topics.ts'
import type { DeprecatedPeerRequest, DeprecatedServicePeers } from './deprecated-types.ts'
import type { RequestTrace } from './events/request-trace.ts'
import type { ResponseStatus } from './events/results.ts'
import type { Pace, Turn } from './limits/pace.ts'
import type { ServiceHealth } from './model/node-event.ts'
import type { Service } from './model/peer.ts'
import type { Probe } from './model/silence.ts'
import type { PushHost } from './push-host.ts'

/** A service node as a client sees it. */
export interface ServicePeer {
  /** Peer id, or the address as long as no peer id is known. */
  readonly peerId: string
  /** How long the next request has to wait because the node has answered that there were too many, in milliseconds. @default 0 */
  readonly retryAfterMs?: number | undefined
  /** The queue that all clients share. @internal */
  readonly pace?: Pace | undefined
  /** The shards that the node says it serves. Undefined or empty: it does not say. */
  readonly shards?: readonly number[] | undefined
  /** The node's place among those that the app has listed. Undefined if it was discovered. @internal */
  readonly listIndex?: number | undefined
  /** True if the node was last known not to offer the service, or must not be used, as one of another cluster. @internal */
  readonly lacksService?: boolean | undefined
  /** True if the node lacks the service, or has failed in the last minute or so. @internal */
  readonly isFailing?: boolean | undefined
  /** True if the node has left its last request unanswered while another one could be reached, or keeps refusing as busy. @internal */
  readonly isUnresponsive?: boolean | undefined
  /** True while a dial is on time, and the one before it was refused. The node is back from a restart, or will soon refuse again. @internal */
  readonly isRedialing?: boolean | undefined
  /**
   * Finds out in the background when an unresponsive node is back. Probes it once a minute, for a quarter of an hour.
   *
   * @param once - a probe that is valid only now, instead of {@link PeerRequest.probe}
   * @internal
   */
  recheck?(once?: Probe): void
  /** Moves the node back in the ranking: a call has given up on it, or it lacks a message that another node has. @internal */
  demote?(reason: 'silent' | 'lacking'): void
  /** The likely cause, while the node keeps ending its connections. */
  readonly dropError?: Error | undefined
  /** Tells whether this node was ever known by an id: its peer id, or its address. @default compares `peerId` */
  hasId?(peerId: string): boolean
}

/** Checks whether an id refers to a node. The id may be the address that the node was known by before its peer id. */
export function hasId(peer: ServicePeer, peerId: string): boolean {
  return peer.hasId?.(peerId) ?? peer.peerId === peerId
}

/**
 * How far a request got. `not-sent`: the node has read nothing. `sent`: bytes have left, but the node might not read them.
 * `accepted`: the node has agreed to read them.
 */
export type DeliveryState = 'not-sent' | 'sent' | 'accepted'

/** A request on a stream of its own. */
export interface PeerRequest extends DeprecatedPeerRequest {
  /** Protocol ids, in order of preference. */
  readonly protocols: readonly string[]
  /** Encodes the request for one of the protocols; called again with the next one if the node does not speak the first. */
  readonly encode: (protocol: string) => Uint8Array
  /** Largest response that is read, in bytes. */
  readonly maxResponseBytes: number
  /** Allows sending the request a second time if its stream breaks, although the node may have read it. @default false */
  readonly isIdempotent?: boolean | undefined
  /**
   * Called whenever the state changes. It starts at `not-sent`, and returns to it if the node turns out to have read nothing.
   */
  readonly onDelivery?: ((state: DeliveryState) => void) | undefined
  /** Learns how the link carries the request. @internal */
  readonly turn?: Turn | undefined
  /** Decodes the response for the request's event. What it throws only shows in that event. @internal */
  readonly readStatus?: ((response: PeerResponse & ServicePeer) => ResponseStatus) | undefined
  /** The topics that the node has to allow. They tell the log when a 403 is over, and are in no event. @internal */
  readonly contentTopics?: readonly string[] | undefined
  /** Counts the bytes for the request's event. @internal */
  readonly trace?: RequestTrace | undefined
  /** Returns true while no other node could be asked instead. @internal */
  readonly isOnlyNode?: (() => boolean) | undefined
  /** Sends a small request of the same kind, for {@link ServicePeer.recheck}. @internal */
  readonly probe?: Probe | undefined
  /** True if the response may take long on a slow link. @internal */
  readonly isResponseLarge?: boolean | undefined
  /** True if the request asks for the page after the one before. @internal */
  readonly isContinued?: boolean | undefined
  /** True if a round trip less is not worth the filler of `node/nagle.ts`. @internal */
  readonly savesBytes?: boolean | undefined
  /** Called for each part of the response, with the time since the first. `totalBytes` is 0 until it is known. Throw to end the request. @internal */
  readonly onReceive?: ((bytes: number, totalBytes: number, ms: number) => void) | undefined
}

/** The response to a {@link PeerRequest}. */
export interface PeerResponse {
  /** The protocol that was spoken. */
  readonly protocol: string
  readonly bytes: Uint8Array<ArrayBuffer>
  /** True if the request was sent twice, so the node may have treated it as a duplicate. @default false */
  readonly isRepeated?: boolean | undefined
}

/** Lets {@link PeerRequest.readStatus} and the client share the work of decoding. An app's wrapper may replace the bytes in between. */
export function decodeOnce<T>(
  decode: (response: PeerResponse & ServicePeer) => T
): (response: PeerResponse & ServicePeer) => T {
  let last: { readonly bytes: Uint8Array; readonly decoded: T } | undefined
  return (response) => {
    if (last?.bytes !== response.bytes) {
      last = { bytes: response.bytes, decoded: decode(response) }
    }
    return last.decoded
  }
}

/**
 * The service nodes that clients send their requests to. A light node has them, and {@link createServicePeers} creates them over
 * any libp2p.
 */
export interface ServicePeers extends DeprecatedServicePeers {
  /** Largest encoded message that the network relays, in bytes. Undefined: 149 KiB. */
  readonly maxMessageBytes?: number | undefined
  /** Aborted with a {@link ClosedError} by `close()`, for calls that wait for something other than a node. @internal */
  readonly closing?: AbortSignal | undefined
  /** Lets filter receive messages. @internal */
  readonly pushHost?: PushHost | undefined
  /** Begins the event of an exchange on a stream of its own. Undefined if the peer is no service node. @internal */
  traceStream?(peerId: string, protocol: string): RequestTrace | undefined
  /**
   * Returns the network in use. If it was not configured, the first node that answers decides. Waits until a node is known.
   *
   * @throws a {@link NoUsablePeerError} if it was not configured and no node answers, or no node
   * can be found
   */
  network(signal: AbortSignal): Promise<NetworkConfig>
  /**
   * Resolves once a node is connected, or no node can be reached. While the platform is offline, it waits. Call it before
   * {@link ServicePeers.candidates}, so that a silent node does not delay the request.
   *
   * @param protocols - if no connected node speaks one of these, the network's lists are searched for one that does
   * @throws the signal's own reason, {@link ClosedError}
   */
  waitForConnection?(signal: AbortSignal, protocols?: readonly string[]): Promise<void>
  /**
   * Returns all nodes, best first: connected nodes, then those that served well recently, then untried ones. Recent failures move
   * a node back for some minutes. Last come nodes that are rate limited, then those that lack the protocols, then those that
   * cannot be used at all.
   *
   * @param protocols - the protocols that the node should speak; omit them to accept any node
   */
  candidates(protocols?: readonly string[]): readonly ServicePeer[]
  /**
   * Reports whether a node's response was good, for the ranking in {@link ServicePeers.candidates}. Failures of
   * {@link ServicePeers.request} itself are counted already.
   *
   * @param protocols - the protocols of the request
   * @param error - omit it if the response was good
   */
  reportResult?(peer: ServicePeer, protocols: readonly string[], error?: Error): void
  /**
   * Sends a request to a node and returns its response. Dials the node first if it is not connected. Unlike the calls of the clients,
   * it does not slow down for a busy node.
   *
   * @throws a {@link ConnectionError}, {@link AddressError}, {@link ClusterMismatchError},
   * {@link UnsupportedError}, {@link LimitExceededError}, {@link ProtocolViolationError},
   * {@link ClosedError}, or the signal's own reason
   */
  request(
    peer: ServicePeer,
    request: PeerRequest,
    signal: AbortSignal
  ): Promise<PeerResponse & ServicePeer>
  /** Calls a listener when nodes were added or their state may have changed. Returns a function that removes the listener. */
  onChange?(listener: () => void): () => void
  /**
   * Opens a stream for protocols that exchange more than one request and response. Dials the node first if it is not connected.
   *
   * @param signal - ends the opening, not the stream
   * @returns the stream. If there is only one protocol, the first write may travel with its negotiation: a node that does not
   * speak it then resets the stream with an `UnsupportedProtocolError`
   * @throws as {@link ServicePeers.request}
   */
  openStream?(peer: ServicePeer, protocols: readonly string[], signal: AbortSignal): Promise<Stream>
}

/** Dependencies of a client. A light node provides them. */
export interface ClientComponents {
  readonly servicePeers: ServicePeers
}

/** The part of libp2p that serves protocols in which nodes open streams to us, such as sync and filter. */
export type StreamHost = Pick<Libp2p, 'handle' | 'unhandle' | 'getConnections' | 'peerStore'>

/** A service node that is known, and whether it is used. */
export interface KnownPeer {
  /** The peer id; its address as long as no peer id is known; or the name of a record that cannot be read. */
  readonly peerId: string
  /** The addresses that may be dialed. */
  readonly multiaddrs: readonly string[]
  /** `app`: it was given. `cache`: it has answered on an earlier visit. Otherwise the name of the {@link NodeSource}. */
  readonly source: string
  readonly isConnected: boolean
  /** The services that the node offers, according to its source until it is connected. Undefined if they are unknown. */
  readonly services: readonly Service[] | undefined
  /** Why it is not used, such as an address that cannot be opened from here, or the last failed dial. */
  readonly error?: Error
  /** The last outcome and the recent duration of each service that was used. Undefined until one was. */
  readonly health?: Readonly<Partial<Record<Service, ServiceHealth>>>
}

/** Requests to one node for one service. */
export interface RequestQueue {
  readonly peerId: string
  /** `light-push`, `store`, `sync`, or a protocol id. */
  readonly service: string
  /** Running requests. */
  readonly running: number
  /** Waiting requests, at most 4096; further ones reject with {@link LimitExceededError}. Of the new pushes, only the oldest 16 are counted. */
  readonly waiting: number
}

/** Service peers over a libp2p, with their state. Close them when they are no longer needed. */
export interface ManagedServicePeers extends ServicePeers {
  /** All known nodes: where each comes from, and why it is or is not used. */
  readonly peers: readonly KnownPeer[]
  /** Why the last search for nodes could not read a source of the network. */
  readonly discoveryError: Error | undefined
  /** See {@link NodeState.networkError}. */
  readonly networkError?: Error | undefined
  /** The queues that are not empty. */
  readonly queues: readonly RequestQueue[]
  /** True while a usable node is connected. */
  readonly isConnected: boolean
  /** True while a node that offers a service is connected, or all usable nodes are. */
  readonly isSettled: boolean
  /** The services that the connected nodes offer. Undefined as long as none is known and a node may still list some. */
  readonly services: readonly Service[] | undefined
  /** Why each node cannot be used. Undefined as long as one can. */
  readonly refusals: readonly PeerFailure[] | undefined
  /**
   * Connects to nodes until {@link ManagedServicePeers.isSettled}.
   *
   * @throws a {@link NoUsablePeerError}, {@link ClosedError}, or the signal's own reason
   */
  connect(signal: AbortSignal): Promise<void>
  /**
   * Connects to a node that offers a service.
   *
   * @param onFailure - called when a node fails
   * @throws as {@link ManagedServicePeers.connect}
   */
  find(
    service: Service,
    signal: AbortSignal,
    onFailure: (failure: PeerFailure) => void
  ): Promise<ServicePeer>
  /** See {@link LightNode.addServiceNode}. */
  add(address: string): void
  /** See {@link LightNode.dial}. */
  dial(address: string, signal: AbortSignal): Promise<ServicePeer>
  /** See {@link LightNode.removeServiceNode}. */
  remove(node: string): boolean
  /** Restarts the running dials, because the network may have changed. */
  redial(): void
  onChange(listener: () => void): () => void
  /** Rejects all running calls with {@link ClosedError}. Safe to call again. */
  close(): Promise<void>
}
