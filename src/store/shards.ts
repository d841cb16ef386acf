import { UnsupportedError } from '../errors.ts'
import { formatPubsubTopic, type NetworkConfig } from '../message/topics.ts'
import type { ServicePeer } from '../peers/service-peers.ts'
import type { SubQuery } from './criteria.ts'
import type { StoreSession } from './session.ts'

/** False if a node states its shards, and the pubsub topic is none of them. */
export function servesTopic(
  { shards = [] }: ServicePeer,
  pubsubTopic: string | undefined,
  { clusterId }: NetworkConfig
): boolean {
  return (
    pubsubTopic === undefined ||
    shards.length === 0 ||
    shards.some((shard) => formatPubsubTopic({ clusterId, shard }) === pubsubTopic)
  )
}

/** Counts the requests whose pubsub topic a node may serve. */
export function countServed(
  peer: ServicePeer,
  subQueries: readonly SubQuery[],
  network: NetworkConfig
): number {
  return subQueries.filter(({ pubsubTopic }) => servesTopic(peer, pubsubTopic, network)).length
}

/** Names the pubsub topics that were requested, and the shards that the node states. */
export function createUnservedError(
  { shards = [] }: ServicePeer,
  subQueries: readonly SubQuery[],
  { clusterId }: NetworkConfig
): UnsupportedError {
  const topics = [...new Set(subQueries.map(({ pubsubTopic }) => pubsubTopic))]
  return new UnsupportedError(
    `the node does not serve ${topics.join(', ')}, only shards ${shards.join(', ')} of cluster ${clusterId}`
  )
}

/** True if a node has a message of any time on these topics. Some nodes serve more than they state. */
export async function hasAnyMessage(
  session: StoreSession,
  subQueries: readonly SubQuery[]
): Promise<boolean> {
  for (const subQuery of subQueries) {
    const query = { ...subQuery, forward: false, limit: 1, includeData: false, messageHashes: [] }
    if ((await session.ask(query)).entries.length > 0) {
      return true
    }
  }
  return false
}
