import { compareBytes } from '../lib/bytes.ts'

/** Identifies a message in Waku Sync. Ids are ordered by time, then by hash. */
export interface SyncId {
  /** Nanoseconds since the Unix epoch, 0 to 2^63 - 1. */
  readonly timestamp: bigint
  /** The message hash, 32 bytes. */
  readonly hash: Uint8Array
}

/**
 * The bounds of a range: (`lower`, hash 0) inclusive to (`upper`, `upperHash`) exclusive. Only the hash of an upper bound is
 * encoded, and only if both times are equal, which they never are in payloads of this library.
 */
export interface RangeBounds {
  readonly lower: bigint
  readonly upper: bigint
  /** 32 bytes; present only if `upper` equals `lower`. */
  readonly upperHash?: Uint8Array
}

/** A range that is already reconciled. */
export interface SkipRange extends RangeBounds {
  readonly type: 'skip'
}

/** A range with the XOR of all message hashes that the sender has in it, 32 bytes. */
export interface FingerprintRange extends RangeBounds {
  readonly type: 'fingerprint'
  readonly fingerprint: Uint8Array
}

/** A range with the ids of all messages that the sender has in it. */
export interface ItemSetRange extends RangeBounds {
  readonly type: 'item-set'
  /** Strictly ascending, within the bounds. */
  readonly items: readonly SyncId[]
  /** True if the sender already knows the receiver's items and expects no item set in return. */
  readonly reconciled: boolean
}

/** A range of a payload. */
export type SyncRange = SkipRange | FingerprintRange | ItemSetRange

/** The topics of a session, as reference nodes since v0.37 state them. An empty list means all topics. */
export interface TopicScope {
  readonly layout: 'topics'
  readonly pubsubTopics: readonly string[]
  readonly contentTopics: readonly string[]
}

/**
 * The shards of a session. `spec` is the layout of WAKU-SYNC, which reference nodes use since v0.40: the first range starts at time
 * 0, and a payload without ranges is the scope alone. `shards` is the layout of reference nodes before v0.37.
 */
export interface ShardScope {
  readonly layout: 'shards' | 'spec'
  readonly clusterId: number
  readonly shards: readonly number[]
}

/** A payload of reconciliation. Its ranges are contiguous and strictly ascending. Only the layout `spec` allows an empty list. */
export interface SyncPayload {
  readonly scope: TopicScope | ShardScope
  readonly ranges: readonly SyncRange[]
}

/**
 * A payload without ranges in the layouts `topics` and `shards`. `no-ranges`: nothing is left to reconcile. `mismatch`: the peers have
 * no topic in common.
 */
export type EmptySyncPayload = 'no-ranges' | 'mismatch'

/** Limits for one payload. */
export interface SyncPayloadLimits {
  readonly maxPayloadBytes: number
  readonly maxRanges: number
  /** Items of all item sets together. */
  readonly maxItems: number
  /** Pubsub topics, content topics, or shards: each list on its own. */
  readonly maxTopics: number
  readonly maxTopicBytes: number
}

/** The default limits. 100,000 items take about 4 MB. */
export const SYNC_PAYLOAD_LIMITS: SyncPayloadLimits = {
  maxPayloadBytes: 4 * 1024 * 1024,
  maxRanges: 50_000,
  maxItems: 100_000,
  maxTopics: 1_024,
  maxTopicBytes: 1_024
}

/** Compares two ids by time, then by hash. Returns a negative number, zero or a positive number. */
export function compareSyncIds(a: SyncId, b: SyncId): number {
  if (a.timestamp !== b.timestamp) {
    return a.timestamp < b.timestamp ? -1 : 1
  }
  return compareBytes(a.hash, b.hash)
}
