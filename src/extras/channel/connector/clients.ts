import { createPusher, type Pusher } from '../../../light-push/pusher.ts'
import type { LightNode } from '../../../node/light-node.ts'
import { createStoreReader, type StoreReader } from '../../../store/store-reader.ts'
import type { FilterNodes } from '../../filter/filter-nodes.ts'
import { createSubscribe, type Subscribe } from '../../filter/subscribe.ts'
import { withLimitOfUsers } from './node-users.ts'

/** A node, and the clients with which channels use it. */
export interface Clients {
  readonly node: LightNode
  readonly lightPush: Pusher
  readonly store: StoreReader
  readonly filter: { readonly subscribe: Subscribe }
}

/** Tells the service nodes which connection wants the pushes, in case another tab has connected with the same peer id. */
export function pingSubscriptions(node: LightNode | undefined): void {
  const filterNodes = node?.filterHost?.receiver as FilterNodes | undefined
  filterNodes?.all.forEach((one) => one.confirmSince(Infinity))
}

export function createClients(node: LightNode): Clients {
  const reader = withLimitOfUsers(node)
  // Each channel has checked its own limit.
  const { maxMessageBytes = Infinity } = node.servicePeers
  return {
    node,
    lightPush: createPusher(node, { maxMessageBytes }),
    store: createStoreReader(reader),
    filter: { subscribe: createSubscribe(reader) }
  }
}
