import { assertInteger } from '../lib/checks.ts'

/** @deprecated Use {@link AutoSharding} instead, which lists the shard ids. */
export interface CountedSharding {
  readonly clusterId: number
  readonly shardCount: number
}

/** Returns the shards 0 to `shardCount` - 1. */
export function listShards(shardCount: number): number[] {
  assertInteger('shardCount', shardCount, 1, 1024)
  return Array.from({ length: shardCount }, (_, shard) => shard)
}

/** Translates `shardCount` to `shards`. */
export function withShardList<Network extends object>(
  network: Network | CountedSharding
): Network | { readonly clusterId: number; readonly shards: readonly number[] } {
  const { clusterId, shardCount } = network as CountedSharding
  return shardCount === undefined || 'shards' in network
    ? (network as Network)
    : { clusterId, shards: listShards(shardCount) }
}
