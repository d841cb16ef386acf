import type { NetworkConfig } from '../message/topics.ts'
import type { ServicePeer } from './service-peers.ts'
import { type Routed, servesTopic } from './shards.ts'

/** History is what the first this many listed nodes of a shard have between them. */
export const MERGED_NODES = 2

/** Returns the nodes that the app has listed, in the app's order, without those that lack the service or must not be used. */
export function inListedOrder(peers: readonly ServicePeer[]): ServicePeer[] {
  return peers
    .filter(({ listIndex, lacksService }) => listIndex !== undefined && !lacksService)
    .sort((a, b) => Number(a.listIndex) - Number(b.listIndex))
}

/**
 * Returns the nodes whose history some shards need: the first listed ones that serve each, in the app's order.
 *
 * @param network - undefined until it is known. Each node then seems to serve every shard
 */
export function findNeeded(
  peers: readonly ServicePeer[],
  shards: readonly Routed[],
  network: NetworkConfig | undefined,
  count = MERGED_NODES
): ServicePeer[] {
  const listed = inListedOrder(peers)
  const needed = shards.flatMap(({ pubsubTopic }) =>
    listed.filter((peer) => !network || servesTopic(peer, pubsubTopic, network)).slice(0, count)
  )
  return listed.filter((peer) => needed.includes(peer))
}
