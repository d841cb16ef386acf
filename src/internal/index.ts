// `waku-light/internal`: what our other packages share with the library. It is not for apps, and can change in any release.

export { assertKnownKeys } from '../base/lib/checks.ts'
export { unwrap } from '../base/lib/input.ts'
export { addRange, cutRanges, earlier, later, subtractRanges } from '../base/lib/ranges.ts'
export { fromMilliseconds, NANOSECONDS_PER_MS, toNanoseconds } from '../base/lib/time.ts'
export { parseAnchor } from '../base/message/anchor.ts'
export { MESSAGE_HASH_BYTES, messageSizeBytes } from '../base/message/message.ts'
export {
  assertNetworkConfig,
  formatPubsubTopic,
  parsePubsubTopic,
  type Shard
} from '../base/message/topics.ts'
export { parseAddress } from '../base/peers/model/addresses.ts'
export { parseTime } from '../cli/times.ts'
export { createPusher } from '../light-push/pusher.ts'
export { STORE_DEFAULTS } from '../store/defaults.ts'
export { createMergingReader } from '../store/store-reader.ts'
export {
  findDefect,
  listFirst,
  type NodeSyncOptions,
  type SdkNodeOptions,
  type ShardLookupOptions
} from './hidden-members.ts'
