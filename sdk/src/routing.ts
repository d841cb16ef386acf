import type { IRoutingInfo, NetworkConfig as SdkNetworkConfig } from '@waku/interfaces'
import { InvalidArgumentError } from 'waku-light/errors'
import { formatPubsubTopic, parsePubsubTopic, toPubsubTopic } from 'waku-light/message'

/** A network in our terms. With neither list, the app names the shard of each topic. */
export interface Sharding {
  readonly clusterId: number
  readonly shards?: readonly number[]
  readonly pubsubTopics?: readonly string[]
}

/** What a shard is derived from. */
export interface Route {
  contentTopic?: string | undefined
  shardId?: number | undefined
  pubsubTopic?: string | undefined
}

/** @throws {@link InvalidArgumentError} */
export function toSharding(config: SdkNetworkConfig): Sharding {
  const { clusterId, numShardsInCluster: count } = { numShardsInCluster: undefined, ...config }
  if (count === undefined) {
    return { clusterId }
  }
  if (!(Number.isInteger(count) && count > 0 && count <= 1024)) {
    throw new InvalidArgumentError('numShardsInCluster', 'must be an integer from 1 to 1024')
  }
  return { clusterId, shards: [...Array(count).keys()] }
}

/**
 * Finds the shard of a topic. As in the SDK, automatic sharding ignores `shardId`.
 *
 * @throws {@link InvalidArgumentError}
 */
export function toRoutingInfo(
  { clusterId, shards, pubsubTopics }: Sharding,
  { contentTopic = '', shardId, pubsubTopic }: Route
): IRoutingInfo {
  const named =
    shardId === undefined
      ? (pubsubTopic ?? (pubsubTopics?.length === 1 ? pubsubTopics[0] : ''))
      : formatPubsubTopic({ clusterId, shard: shardId })
  const topic = shards ? toPubsubTopic(contentTopic, { clusterId, shards }) : (named ?? '')
  const parsed = parsePubsubTopic(topic)
  if (parsed === undefined || parsed.clusterId !== clusterId) {
    throw new InvalidArgumentError('shardId', 'is needed without numShardsInCluster')
  }
  return { clusterId, shardId: parsed.shard, pubsubTopic: topic }
}
