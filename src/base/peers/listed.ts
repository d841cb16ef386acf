import type { ServicePeer } from './service-peers.ts'

/**
 * Returns the nodes that the app has listed, in the app's order, without those that lack the service or must not be used. Only the first
 * one that serves a shard can say where its history begins. A spare may have been added later, or keep messages for less time.
 */
export function inListedOrder(peers: readonly ServicePeer[]): ServicePeer[] {
  return peers
    .filter(({ listIndex, lacksService }) => listIndex !== undefined && !lacksService)
    .sort((a, b) => Number(a.listIndex) - Number(b.listIndex))
}
