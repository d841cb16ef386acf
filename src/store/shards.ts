import { UnsupportedError } from '../errors.ts'
import { groupBy } from '../lib/group-by.ts'
import { warnOnce } from '../lib/input.ts'
import { formatPubsubTopic, type NetworkConfig, parsePubsubTopic } from '../message/topics.ts'
import type { ServicePeer } from '../peers/service-peers.ts'
import { type Criteria, type SubQuery, toSubQueries } from './criteria.ts'
import type { MessagePage } from './page.ts'
import type { StoreSession } from './session.ts'

const UNSERVED = 'the node does not serve'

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

/** Leaves out the nodes that state only other shards, if some node states this one. */
export function withoutOtherShards(
  peers: readonly ServicePeer[],
  pubsubTopic = ''
): readonly ServicePeer[] {
  const { shard = -1 } = parsePubsubTopic(pubsubTopic) ?? {}
  return peers.some(({ shards }) => shards?.includes(shard))
    ? peers.filter(({ shards = [] }) => shards.length === 0 || shards.includes(shard))
    : peers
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
    `${UNSERVED} ${topics.join(', ')}, only shards ${shards.join(', ')} of cluster ${clusterId}`
  )
}

/** True for an error of {@link createUnservedError}. */
export function isUnservedError({ message }: Error): boolean {
  return message.startsWith(UNSERVED)
}

/** Splits criteria into one for each shard, so that each can go to a node that serves it. Criteria without topics match every shard. */
export function splitByShard(criteria: Criteria, network: NetworkConfig): Criteria[] {
  if (!hasTopics(criteria)) {
    const pubsubTopics =
      'shards' in network
        ? network.shards.map((shard) => formatPubsubTopic({ ...network, shard }))
        : network.pubsubTopics
    return pubsubTopics.map((pubsubTopic) => ({ ...criteria, pubsubTopic }))
  }
  const shards = groupBy(toSubQueries(criteria, network), ({ pubsubTopic }) => pubsubTopic)
  return Array.from(shards, ([pubsubTopic, parts]) => ({
    ...criteria,
    pubsubTopic,
    contentTopics: parts.flatMap(({ contentTopics }) => contentTopics)
  }))
}

export function hasTopics({ contentTopics, pubsubTopic }: Criteria): boolean {
  return contentTopics.length > 0 || pubsubTopic !== undefined
}

/**
 * Returns the nodes whose shards a query has to include. Many networks use only some of their shards, so a node that has not stated its
 * own counts only if the app has named topics.
 */
export function selectServers(
  peers: readonly ServicePeer[],
  criteria: Criteria
): readonly ServicePeer[] {
  return hasTopics(criteria) ? peers : peers.filter(({ shards }) => shards?.length)
}

/** Marks a page of criteria without topics as unverifiable, and warns, if a node that was never reached may serve further shards. */
export function withDoubt<Page extends MessagePage>(
  page: Page,
  peers: readonly ServicePeer[],
  criteria: Criteria,
  network: NetworkConfig
): Page {
  const known = peers.filter(({ shards, peerId }) => shards !== undefined || peerId === page.peerId)
  const isInDoubt =
    !hasTopics(criteria) &&
    known.length < peers.length &&
    findUnserved(known, splitByShard(criteria, network), network).length > 0
  if (isInDoubt) {
    warnOnce(
      'history may lack some shards, because a node has not answered in time; name the contentTopics that you need'
    )
  }
  const completeness = page.completeness === 'more' ? 'more' : 'unverifiable'
  return isInDoubt ? { ...page, completeness, isUnverifiable: true } : page
}

/** Returns the shards that none of these nodes may serve. */
export function findUnserved(
  peers: readonly ServicePeer[],
  shards: readonly SubQuery[],
  network: NetworkConfig
): SubQuery[] {
  return shards.filter(
    ({ pubsubTopic }) => !peers.some((peer) => servesTopic(peer, pubsubTopic, network))
  )
}

/** A page says that it is unverifiable, but `query` and `last` have no other way to say that a topic is missing. */
export function warnAboutUnserved({ pubsubTopic }: SubQuery): void {
  warnOnce(
    `history may lack some topics, because no node says that it serves ${pubsubTopic}; add a node that does, or correct the option network`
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
