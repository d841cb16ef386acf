import { sha256 } from '@noble/hashes/sha2.js'
import type { AutoSharding, IRoutingInfo, NetworkConfig } from '@waku/interfaces'
import { InvalidArgumentError } from 'waku-light/errors'
import { formatPubsubTopic, type Shard } from 'waku-light/internal'

/**
 * The sharding configuration, taken from the app's `networkConfig` or from the network passed to
 * `setDefaultBootstrap`.
 */
export interface Sharding {
  readonly networkConfig: NetworkConfig
  /** The shard ids. Defaults to consecutive ids starting at 0. */
  readonly shards?: readonly number[] | undefined
  /** The shard id, if the network uses static sharding and has only one shard. */
  readonly onlyShard?: number | undefined
}

/** What a shard is derived from. */
export interface Route {
  contentTopic?: string | undefined
  shardId?: number | undefined
  pubsubTopic?: string | undefined
}

/** Where the messages of a topic go. */
export interface RoutingInfo extends IRoutingInfo {
  readonly networkConfig: NetworkConfig
  readonly isAutoSharding: boolean
  readonly isStaticSharding: boolean
  /** Only under automatic sharding. */
  readonly contentTopic?: string
}

type ContentTopicParts = Record<'application' | 'version' | 'topicName' | 'encoding', string> & {
  generation: number
}

/** Throws an {@link InvalidArgumentError} with the SDK's text, which apps may match. */
export function refuse(parameter: string, message: string): never {
  throw Object.assign(new InvalidArgumentError(parameter, ''), { message })
}

export function isAutoSharding(config: NetworkConfig): config is AutoSharding {
  return (config as Partial<AutoSharding>).numShardsInCluster !== undefined
}

/**
 * Parses a content topic by the SDK's rules, which allow more than those of waku-light.
 *
 * @throws an {@link InvalidArgumentError}
 */
export function ensureValidContentTopic(contentTopic: string): ContentTopicParts {
  const check = (isValid: unknown, problem: string): unknown =>
    isValid || refuse('contentTopic', `${problem}: ${contentTopic}`)
  const parts = contentTopic.split('/')
  const generation = parts.length === 6 ? Number.parseInt(parts[1] as string, 10) : 0
  check(parts.length === 5 || parts.length === 6, 'Content topic format is invalid')
  check(!Number.isNaN(generation), 'Invalid generation field in content topic')
  check(generation <= 0, 'Generation greater than 0 is not supported')
  const fields = parts.slice(-4)
  const empty = ['Application', 'Version', 'Topic name', 'Encoding'][fields.indexOf('')]
  check(!empty, `${empty} field cannot be empty`)
  const [application, version, topicName, encoding] = fields
  return { generation, application, version, topicName, encoding } as ContentTopicParts
}

/**
 * Derives the index of a topic's shard (51/WAKU2-RELAY-SHARDING), for any number of shards.
 *
 * @throws an {@link InvalidArgumentError}, or a `RangeError` for 0 shards
 */
export function contentTopicToShardIndex(contentTopic: string, numShardsInCluster = 8): number {
  const { application, version } = ensureValidContentTopic(contentTopic)
  const digest = sha256(new TextEncoder().encode(application + version))
  return Number(new DataView(digest.buffer).getBigUint64(24) % BigInt(numShardsInCluster))
}

/** @throws an {@link InvalidArgumentError} */
export function pubsubTopicToSingleShardInfo(pubsubTopic: string): Shard {
  const match = /^[^/]*\/waku\/2\/rs\/([^/]*)\/([^/]*)$/.exec(pubsubTopic)
  const [clusterId = Number.NaN, shard = Number.NaN] = (
    match ?? refuse('pubsubTopic', 'Invalid pubsub topic')
  )
    .slice(1)
    .map((part) => Number.parseInt(part, 10))
  return Number.isNaN(clusterId + shard)
    ? refuse('pubsubTopic', 'Invalid clusterId or shard')
    : { clusterId, shard }
}

/**
 * Finds the shard of a topic. As in the SDK, automatic sharding ignores `shardId`.
 *
 * @throws as {@link contentTopicToShardIndex}
 */
export function toRoutingInfo(
  { networkConfig, shards, onlyShard }: Sharding,
  { contentTopic, shardId = onlyShard, pubsubTopic }: Route
): RoutingInfo {
  const clusterId = networkConfig.clusterId ?? 1
  const isAuto = isAutoSharding(networkConfig)
  if (isAuto) {
    const index = contentTopicToShardIndex(
      contentTopic || refuse('contentTopic', 'AutoSharding requires contentTopic'),
      networkConfig.numShardsInCluster
    )
    shardId = shards?.[index] ?? index
  }
  if (shardId === undefined || shardId === null) {
    const named = pubsubTopicToSingleShardInfo(
      pubsubTopic || refuse('shardId', 'StaticSharding requires shardId or pubsubTopic')
    )
    if (named.clusterId !== Number(clusterId)) {
      refuse('pubsubTopic', "Pubsub topic does not match network config's cluster id")
    }
    return {
      ...toRoutingInfo({ networkConfig }, { shardId: named.shard }),
      pubsubTopic: String(pubsubTopic)
    }
  }
  return {
    networkConfig,
    clusterId,
    shardId,
    pubsubTopic: formatPubsubTopic({ clusterId, shard: shardId }),
    isAutoSharding: isAuto,
    isStaticSharding: !isAuto,
    ...(isAuto && { contentTopic })
  }
}
