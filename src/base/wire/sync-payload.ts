import { compareBytes } from '../lib/bytes.ts'

/** Identifies a message in Waku Sync. Ids are ordered by time, then by hash. */
export interface SyncId {
  /** The message's timestamp, in nanoseconds since the Unix epoch. Ranges from 0 to 2^63 - 1. */
  readonly timestamp: bigint
  /** The message hash, 32 bytes. */
  readonly hash: Uint8Array
}

/**
 * The bounds of a range of message ids. The range starts at the timestamp `lower` with an all-zero
 * hash (inclusive), and ends at the timestamp `upper` with the hash `upperHash` (exclusive).
 *
 * The wire format never includes a hash for the lower bound, and includes `upperHash` only if
 * `lower` equals `upper`. This library never sends a range with equal timestamps, except in reply
 * to such a range from a peer.
 */
export interface RangeBounds {
  readonly lower: bigint
  readonly upper: bigint
  /**
   * The message hash (32 bytes) that, together with the timestamp `upper`, marks the end of the
   * range. Present only if `upper` equals `lower`.
   */
  readonly upperHash?: Uint8Array
}

/** A range that is already reconciled. */
export interface SkipRange extends RangeBounds {
  readonly type: 'skip'
}

/**
 * A range summarised by a 32-byte fingerprint, which is the XOR of the hashes of all the sender's
 * messages in that range.
 */
export interface FingerprintRange extends RangeBounds {
  readonly type: 'fingerprint'
  readonly fingerprint: Uint8Array
}

/** A range that lists the ids of all the sender's messages within its bounds. */
export interface ItemSetRange extends RangeBounds {
  readonly type: 'item-set'
  /** The message ids, in strictly ascending order. All of them lie within the range's bounds. */
  readonly items: readonly SyncId[]
  /** True if the sender already knows the receiver's items and expects no item set in return. */
  readonly reconciled: boolean
}

/** A range of message ids in a reconciliation payload. */
export type SyncRange = SkipRange | FingerprintRange | ItemSetRange

/**
 * The topics that a sync session covers, in the payload format that logos-delivery (the reference
 * service node) introduced in v0.37. An empty list means all topics.
 */
export interface TopicScope {
  readonly layout: 'topics'
  readonly pubsubTopics: readonly string[]
  readonly contentTopics: readonly string[]
}

/**
 * The shards that a sync session covers. `layout` selects the wire format of the session's
 * reconciliation payloads (see {@link SyncPayload}):
 *
 * - `spec`: the format defined by WAKU-SYNC, which logos-delivery has used since v0.40. On the
 *   wire, a payload's first time range starts at time 0. A payload without ranges contains only the
 *   cluster id and the shards.
 * - `shards`: the format that logos-delivery used before v0.37.
 */
export interface ShardScope {
  readonly layout: 'shards' | 'spec'
  readonly clusterId: number
  readonly shards: readonly number[]
}

/**
 * A Waku Sync reconciliation payload. Its ranges are contiguous and strictly ascending. The list of
 * ranges can be empty only if `scope.layout` is `'spec'` (see {@link ShardScope}).
 */
export interface SyncPayload {
  readonly scope: TopicScope | ShardScope
  readonly ranges: readonly SyncRange[]
}

/**
 * A reconciliation payload that has no ranges, in the `topics` or `shards` wire format (see
 * {@link TopicScope} and {@link ShardScope}).
 *
 * - `no-ranges`: there is nothing left to reconcile.
 * - `mismatch`: the peers have no topic in common.
 */
export type EmptySyncPayload = 'no-ranges' | 'mismatch'

/** Limits on the size of a single reconciliation payload. */
export interface SyncPayloadLimits {
  readonly maxPayloadBytes: number
  readonly maxRanges: number
  /** The maximum total number of items across all item sets in a payload. */
  readonly maxItems: number
  /**
   * The maximum number of pubsub topics, content topics or shards. The limit applies to each list
   * separately.
   */
  readonly maxTopics: number
  readonly maxTopicBytes: number
}

/** The default limits for a reconciliation payload. For scale, 100,000 items take up about 4 MB. */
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
