import type { ServiceNode } from 'waku-light-service-node'
import { waitFor } from './wait-for.ts'

/** Waits until each node has a relay peer on all its shards. Before that, a push is not published. */
export async function waitUntilJoined(nodes: readonly ServiceNode[]): Promise<void> {
  await waitFor('the nodes are joined', () =>
    nodes.every((node) => node.pubsubTopics.every((topic) => node.relayPeerCount(topic) > 0))
  )
}
