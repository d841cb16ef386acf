// The SDK's namespace `utils`.
import type { AutoSharding, IRoutingInfo, NetworkConfig, StaticSharding } from '@waku/interfaces'
import { InvalidArgumentError } from 'waku-light/errors'
import {
  formatPubsubTopic as formatShard,
  parseContentTopic,
  parsePubsubTopic,
  type Shard
} from 'waku-light/message'
import { type Route, toRoutingInfo, toSharding } from './routing.ts'
import { unsupported } from './unsupported.ts'

/** Where the messages of a topic go. */
export interface RoutingInfo extends IRoutingInfo {
  readonly networkConfig: NetworkConfig
  readonly isAutoSharding: boolean
  readonly isStaticSharding: boolean
}

/** Finds the shard: by `contentTopic` under automatic sharding, otherwise by `shardId` or `pubsubTopic`. */
export function createRoutingInfo(networkConfig: NetworkConfig, route: Route): RoutingInfo {
  return {
    ...toRoutingInfo(toSharding(networkConfig), route),
    networkConfig,
    isAutoSharding: isAutoSharding(networkConfig),
    isStaticSharding: isStaticSharding(networkConfig)
  }
}

export const AutoShardingRoutingInfo = {
  fromContentTopic: (contentTopic: string, config: AutoSharding): RoutingInfo =>
    createRoutingInfo(config, { contentTopic })
}

export const StaticShardingRoutingInfo = {
  fromShard: (shardId: number, { clusterId }: StaticSharding): RoutingInfo =>
    createRoutingInfo({ clusterId }, { shardId }),
  fromPubsubTopic: (pubsubTopic: string, { clusterId }: StaticSharding): RoutingInfo =>
    createRoutingInfo({ clusterId }, { pubsubTopic })
}

export function isAutoSharding(config: NetworkConfig): config is AutoSharding {
  return toSharding(config).shards !== undefined
}

export function isStaticSharding(config: NetworkConfig): config is StaticSharding {
  return !isAutoSharding(config)
}

export function isAutoShardingRoutingInfo(info: RoutingInfo): boolean {
  return info.isAutoSharding
}

export function isStaticShardingRoutingInfo(info: RoutingInfo): boolean {
  return info.isStaticSharding
}

export function formatPubsubTopic(clusterId: number, shard: number): string {
  return formatShard({ clusterId, shard })
}

/** @throws {@link InvalidArgumentError} */
export function pubsubTopicToSingleShardInfo(pubsubTopic: string): Shard {
  const shard = parsePubsubTopic(pubsubTopic)
  if (shard === undefined) {
    throw new InvalidArgumentError('pubsubTopic', 'must have the form /waku/2/rs/{cluster}/{shard}')
  }
  return shard
}

/** @throws {@link InvalidArgumentError} */
export function ensureValidContentTopic(
  contentTopic: string
): Record<'application' | 'version' | 'topicName' | 'encoding', string> & { generation: number } {
  contentTopicToShardIndex(contentTopic) // refuses other generations
  const { name, ...parts } = parseContentTopic(contentTopic)
  return { ...parts, topicName: name }
}

export function contentTopicToShardIndex(contentTopic: string, numShardsInCluster = 8): number {
  return createRoutingInfo({ clusterId: 0, numShardsInCluster }, { contentTopic }).shardId
}

export function contentTopicToPubsubTopic(
  contentTopic: string,
  clusterId = 1,
  numShardsInCluster = 8
): string {
  return createRoutingInfo({ clusterId, numShardsInCluster }, { contentTopic }).pubsubTopic
}

export function contentTopicsByPubsubTopic(
  contentTopics: string[],
  clusterId: number,
  numShardsInCluster: number
): Map<string, string[]> {
  return Map.groupBy(contentTopics, (topic) =>
    contentTopicToPubsubTopic(topic, clusterId, numShardsInCluster)
  )
}

export function groupByContentTopic<T extends { contentTopic: string }>(
  values: readonly T[]
): Map<string, T[]> {
  return Map.groupBy(values, ({ contentTopic }) => contentTopic)
}

export function isDefined<T>(value: T | undefined): value is T {
  return Boolean(value)
}

export async function delay(ms: number): Promise<void> {
  await new Promise((resolve) => setTimeout(resolve, ms))
}

const other = /* @__PURE__ */ unsupported('this helper', 'import it from @waku/utils')

export {
  other as BaseRoutingInfo,
  other as decodeRelayShard,
  other as encodeRelayShard,
  other as getPseudoRandomSubset,
  other as isMessageSizeUnderCap,
  other as isWireSizeUnderCap,
  other as Logger,
  other as MockWakuNode,
  other as pushOrInitMapSet,
  other as shuffle,
  other as toAsyncIterator
}
