import { createPusher, type Pusher } from '../../../light-push/pusher.ts'
import type { LightNode } from '../../../node/light-node.ts'
import { createStoreReader, type StoreReader } from '../../../store/store-reader.ts'
import type { FilterNodes } from '../../filter/filter-nodes.ts'
import { createSubscriber, type Subscriber } from '../../filter/subscribe.ts'
import { findLargestLimit } from './node-users.ts'

/** A node, and the clients with which channels use it. */
export interface Clients {
  readonly node: LightNode
  readonly lightPush: Pusher
  readonly store: StoreReader
  readonly filter: Subscriber
}

/** Tells the service nodes which connection wants the pushes, in case another tab has connected with the same peer id. */
export function pingSubscriptions(node: LightNode | undefined): void {
  const filterNodes = node?.servicePeers.pushHost.receiver as FilterNodes | undefined
  filterNodes?.all.forEach((one) => one.confirmSince(Infinity))
}

export function createClients(node: LightNode): Clients {
  const { servicePeers } = node
  const limit = { maxMessageBytes: () => findLargestLimit(node) }
  // Each channel has checked its own limit.
  const { maxMessageBytes = Infinity } = servicePeers
  return {
    node,
    lightPush: createPusher(servicePeers, { maxMessageBytes }),
    store: createStoreReader(servicePeers, limit),
    filter: createSubscriber(servicePeers, limit)
  }
}
