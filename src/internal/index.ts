// `waku-light/internal`: what our other packages share with the library. It is not for apps, and can change in any release.

export { assertKnownKeys } from '../base/lib/checks.ts'
export { unwrap } from '../base/lib/input.ts'
export { addRange, cutRanges, earlier, later, subtractRanges } from '../base/lib/ranges.ts'
export { fromMilliseconds, NANOSECONDS_PER_MS, toNanoseconds } from '../base/lib/time.ts'
export { parseAnchor } from '../base/message/anchor.ts'
export { assertMessage, MESSAGE_HASH_BYTES, messageSizeBytes } from '../base/message/message.ts'
export {
  assertNetworkConfig,
  formatPubsubTopic,
  parsePubsubTopic,
  type Shard
} from '../base/message/topics.ts'
export { Pace } from '../base/peers/limits/pace.ts'
export { parseAddress } from '../base/peers/model/addresses.ts'
export type {
  PeerPool,
  PeerRequest,
  PeerResponse,
  ServicePeer
} from '../base/peers/service-peers.ts'
export { readLines } from '../cli/read-lines.ts'
export { parseTime } from '../cli/times.ts'
export { createSubscriber } from '../extras/filter/subscribe.ts'
export { openReceiver } from '../extras/resume/receiver.ts'
export { openResume } from '../extras/resume/resume.ts'
export { openSync } from '../extras/sync/sync.ts'
export { createPusher } from '../light-push/pusher.ts'
export { STORE_DEFAULTS } from '../store/defaults.ts'
export { createMergingReader, createStoreReader, type StoreReader } from '../store/store-reader.ts'
export {
  findDefect,
  listFirst,
  type NodeSyncOptions,
  poolOf,
  type SdkNodeOptions,
  type ShardLookupOptions
} from './hidden-members.ts'
