import type { ServicePeer } from './service-peers.ts'

/** History is what the first this many listed nodes of a shard have between them. */
export const MERGED_NODES = 2

/** Returns the nodes that the app has listed, in the app's order, without those that lack the service or must not be used. */
export function inListedOrder(peers: readonly ServicePeer[]): ServicePeer[] {
  return peers
    .filter(({ listIndex, lacksService }) => listIndex !== undefined && !lacksService)
    .sort((a, b) => Number(a.listIndex) - Number(b.listIndex))
}
