/**
 * `waku-light`: light push, store, codecs, messages and errors. The light node and all other parts have their own subpaths.
 *
 * @packageDocumentation
 */

export {
  byHistoryOrder,
  bytes,
  type Codec,
  type DecodedMessage,
  type DecodeProgress,
  fromHex,
  type HashedFields,
  type InputOf,
  json,
  messageHash,
  type NetworkConfig,
  type OutputOf,
  protobuf,
  type TimeInput,
  text,
  toDate,
  toHex,
  toPubsubTopic,
  type WakuMessage
} from './base/message/index.ts'
export { createServicePeers } from './base/peers/create-service-peers.ts'
export { type ExchangeReply, type ExchangeRequest, joinWrites } from './base/peers/deprecated.ts'
export { parseAddress } from './base/peers/model/addresses.ts'
export type { NodeStorage } from './base/peers/model/node-cache.ts'
export type {
  BaseNodeEvent,
  NodeConnectionEvent,
  NodeEvent,
  NodeOutcome,
  NodeRequestEvent,
  NodeResult,
  ServiceHealth
} from './base/peers/model/node-event.ts'
export type { Service } from './base/peers/model/peer.ts'
export {
  type Dialer,
  type DialingLibp2p,
  PEER_DEFAULTS,
  type ServicePeersOptions
} from './base/peers/options.ts'
export type { FilterHost } from './base/peers/push-host.ts'
export type {
  ClientComponents,
  DeliveryState,
  KnownPeer,
  ManagedServicePeers,
  PeerRequest,
  PeerResponse,
  RequestQueue,
  ServicePeer,
  ServicePeers,
  StreamHost
} from './base/peers/service-peers.ts'
export {
  adaptWindows,
  batchWrites,
  type CreateEncrypter,
  type CreateMuxer
} from './base/peers/transport/adapters.ts'
export {
  AddressError,
  ClosedError,
  ClusterMismatchError,
  ConnectionError,
  ERROR_CODES,
  type ErrorCode,
  hasErrorCode,
  IncompleteHistoryError,
  InvalidArgumentError,
  InvalidMessageError,
  isWakuLightError,
  LimitExceededError,
  MessageTooLargeError,
  NoUsablePeerError,
  type PeerFailure,
  ProtocolViolationError,
  RemoteStatusError,
  ShardMismatchError,
  StorageError,
  StorageFullError,
  TimeoutError,
  UnsupportedError,
  WakuLightError
} from './errors.ts'
export {
  LIGHT_PUSH_2,
  LIGHT_PUSH_3,
  LightPushClient,
  type LightPushClientInit,
  type LightPushComponents,
  type LightPushGeneration,
  type LightPushProtocol,
  type OutgoingData,
  type OutgoingMessage,
  type PreparedMessage,
  type PresenceStore,
  type ProofContext,
  type PushAttempt,
  type PushOptions,
  type PushOutcome,
  type PushProgress,
  type PushReason,
  type PushResult,
  type PushStatus,
  type PushVerdict,
  type RateLimitProver,
  type SealedMessage
} from './light-push/index.ts'
export type { NodeState, NodeStatus } from './node/light-node.ts'
export type { CallOptions, Logger, ProgressEvent } from './options.ts'
export {
  type Completeness,
  type CountOptions,
  createFeed,
  type DecodedPage,
  type Feed,
  type FeedOptions,
  type FeedState,
  type FollowOptions,
  type FollowProgress,
  type HistoryPage,
  type LastOptions,
  type LookupOptions,
  type MessagePage,
  type OrderKey,
  type PageOptions,
  type PageTarget,
  type RejectedEntry,
  type RejectionReason,
  STORE_BETA4,
  STORE_QUERY_3,
  StoreClient,
  type StoreClientInit,
  type StoreCriteria,
  type StoredMessage,
  type StoreGeneration,
  type StoreProgress,
  type StoreProtocol,
  type TwoWayFeed,
  type TwoWayFeedState,
  type WalkOptions
} from './store/index.ts'
