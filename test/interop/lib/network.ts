/** Cluster of the interop tests and of the recorded frames; not that of a public network. */
export const CLUSTER_ID = 42

/** A different cluster. */
export const OTHER_CLUSTER_ID = 43

/** The public networks also have eight shards. */
const SHARD_COUNT = 8

/** All of them. */
export const SHARDS = Array.from({ length: SHARD_COUNT }, (_, shard) => shard)

/** Network options for the clients in most tests. */
export const NETWORK = { clusterId: CLUSTER_ID, shards: SHARDS } as const

/** The same network for our service node, with autosharding. */
export const SERVICE_NETWORK = { clusterId: CLUSTER_ID, shardCount: SHARD_COUNT } as const

let topicCount = 0

/**
 * Payload size that every implementation accepts with any topic: the whole message stays below 149
 * KiB.
 */
export const LARGE_PAYLOAD_BYTES = 152_000

/** Returns a unique content topic; `application` determines its shard. */
export function freshTopic(application = 'interop'): string {
  return `/${application}/1/case-${++topicCount}/proto`
}

/** Returns the current time in nanoseconds. */
export function now(): bigint {
  return BigInt(Date.now()) * 1_000_000n
}

/** Sorts hashes by timestamp, then hash, as store-query 3.0.0 does; returns them in hexadecimal. */
export function inStoreOrder(
  messages: readonly { readonly timestamp?: bigint; readonly hash: string }[]
): string[] {
  return [...messages]
    .sort((a, b) => Number((a.timestamp ?? 0n) - (b.timestamp ?? 0n)) || (a.hash < b.hash ? -1 : 1))
    .map(({ hash }) => hash)
}
