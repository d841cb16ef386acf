// The SDK's namespace `utils`.
import type {
  AutoSharding,
  IEncoder,
  IMessage,
  NetworkConfig,
  StaticSharding
} from '@waku/interfaces'
import { formatPubsubTopic as formatShard } from 'waku-light/internal'
import { MAX_WIRE_BYTES } from './proto.ts'
import { isAutoSharding, type Route, type RoutingInfo, refuse, toRoutingInfo } from './routing.ts'
import { unsupported } from './unsupported.ts'

export {
  contentTopicToShardIndex,
  ensureValidContentTopic,
  isAutoSharding,
  pubsubTopicToSingleShardInfo,
  type RoutingInfo
} from './routing.ts'

/** Finds the shard: by `contentTopic` under automatic sharding, otherwise by `shardId` or `pubsubTopic`. */
export function createRoutingInfo(networkConfig: NetworkConfig, route: Route): RoutingInfo {
  return toRoutingInfo({ networkConfig }, route)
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

export function contentTopicToPubsubTopic(
  contentTopic: string,
  clusterId = 1,
  numShardsInCluster = 8
): string {
  if (!contentTopic) {
    refuse('contentTopic', 'Content topic must be specified')
  }
  return createRoutingInfo({ clusterId, numShardsInCluster }, { contentTopic }).pubsubTopic
}

export function contentTopicsByPubsubTopic(
  contentTopics: string[],
  clusterId: number,
  numShardsInCluster: number
): Map<string, string[]> {
  return groupBy(contentTopics, (topic) =>
    contentTopicToPubsubTopic(topic, clusterId, numShardsInCluster)
  )
}

export function groupByContentTopic<T extends { contentTopic: string }>(
  values: readonly T[]
): Map<string, T[]> {
  return groupBy(values, ({ contentTopic }) => contentTopic)
}

/** `Map.groupBy`, which older browsers lack. */
function groupBy<T>(values: Iterable<T>, keyOf: (value: T) => string): Map<string, T[]> {
  const groups = new Map<string, T[]>()
  for (const value of values) {
    const key = keyOf(value)
    if (!groups.has(key)) {
      groups.set(key, [])
    }
    groups.get(key)?.push(value)
  }
  return groups
}

export function isWireSizeUnderCap(wire: Uint8Array): boolean {
  return wire.length <= MAX_WIRE_BYTES
}

export async function isMessageSizeUnderCap(
  encoder: IEncoder,
  message: IMessage
): Promise<boolean> {
  const wire = await encoder.toWire(message)
  return wire !== undefined && isWireSizeUnderCap(wire)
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
  other as Logger,
  other as MockWakuNode,
  other as pushOrInitMapSet,
  other as shuffle,
  other as toAsyncIterator
}
