import { createServiceNode } from 'waku-light-service-node'
import { waitUntilJoined } from '../helpers/joined.ts'

/** Two local service nodes, connected by relay, for specs that need a real peer. */
export interface ServiceNodes {
  /** The cluster of the nodes. */
  readonly clusterId: number
  /** The shard ids of the network. */
  readonly shards: readonly number[]
  /** The websocket multiaddrs of each node. */
  readonly addresses: readonly (readonly string[])[]
  /** The plain TCP multiaddr of the first node, unless they were already running. */
  readonly tcpAddress?: string | undefined
  /** Stops the nodes, unless they were already running. */
  close(): Promise<void>
}

// not a public cluster, because clients know the shards of those
const CLUSTER_ID = 66
const SHARDS = [0, 1, 2, 3, 4, 5, 6, 7]

/**
 * Starts the nodes on loopback, on free ports, with archives in memory. To use running nodes instead, set
 * `WAKU_SERVICE_NODES` to their websocket multiaddrs, one per node, separated by commas, and `WAKU_CLUSTER_ID` and
 * `WAKU_SHARDS` (`0,1`) to their network.
 */
export async function startServiceNodes(): Promise<ServiceNodes> {
  const { WAKU_SERVICE_NODES: given, WAKU_CLUSTER_ID, WAKU_SHARDS } = process.env
  if (given !== undefined && given !== '') {
    return {
      clusterId: Number(WAKU_CLUSTER_ID ?? CLUSTER_ID),
      shards: WAKU_SHARDS?.split(',').map(Number) ?? SHARDS,
      addresses: given.split(',').map((address) => [address.trim()]),
      close: async () => {}
    }
  }
  const options = { clusterId: CLUSTER_ID, shards: SHARDS }
  const first = await createServiceNode(options)
  const second = await createServiceNode({ ...options, peers: first.multiaddrs.map(String) })
  const nodes = [first, second]
  await waitUntilJoined(nodes)
  return {
    ...options,
    addresses: nodes.map(({ multiaddrs }) =>
      multiaddrs.map(String).filter((address) => /\/ws(\/|$)/.test(address))
    ),
    tcpAddress: first.multiaddrs.find((address) => !address.includes('/ws')),
    close: async () => {
      await Promise.all(nodes.map(async (node) => await node.close()))
    }
  }
}
