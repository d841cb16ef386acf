import { groupBy } from '../../base/lib/group-by.ts'
import { warnOnce } from '../../base/lib/input.ts'
import { formatPubsubTopic, type NetworkConfig } from '../../base/message/topics.ts'
import type { ServicePeer } from '../../base/peers/service-peers.ts'
import { findUnserved } from '../../base/peers/shards.ts'
import { type Criteria, type SubQuery, toSubQueries } from '../model/criteria.ts'
import { type MessagePage, toUnverifiable } from '../model/page.ts'
import type { StoreSession } from './session.ts'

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
  return contentTopics !== undefined || pubsubTopic !== undefined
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
      'messages from some shards may be missing because a node did not respond in time; specify the contentTopics you need'
    )
  }
  return isInDoubt ? toUnverifiable(page) : page
}

/** A page says that it is unverifiable, but `query` and `last` have no other way to say that a topic is missing. */
export function warnAboutUnserved({ pubsubTopic }: Criteria): void {
  warnOnce(
    `messages on some topics may be missing because no node reports serving ${pubsubTopic}; add a node that serves it, or correct the \`network\` option`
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
