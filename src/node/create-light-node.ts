import { createLibp2p } from 'libp2p'
import { assertCustomEvent } from '../base/lib/platform.ts'
import type { CreateHost } from './host.ts'
import type { LightNode, LightNodeOptions } from './light-node.ts'
import { startNode } from './start-node.ts'

const createHost: CreateHost = (init, addressDialTimeout) =>
  createLibp2p({
    ...init,
    start: false,
    addresses: { listen: [] },
    connectionGater: { denyDialMultiaddr: () => false }, // createServicePeers checks the addresses
    connectionMonitor: { enabled: false }, // replaced by KeepAlive
    connectionManager: { reconnectRetries: 0, addressDialTimeout }
  })

/**
 * Creates a light node, which connects to one of its service nodes and stays connected.
 *
 * The promise resolves without waiting for a connection. You can use the clients right away,
 * because their calls wait for one. {@link LightNode.state} shows the connection status.
 *
 * @throws an {@link InvalidArgumentError} if the options are invalid or conflict with each other
 * @throws an {@link UnsupportedError} if the browser is too old, or the runtime lacks `CustomEvent`
 *
 * @example
 * ```ts
 * const node = await createLightNode({ serviceNodes: ['wss://node.example'] })
 * const lightPush = new LightPushClient(node)
 * ```
 */
export async function createLightNode(options: LightNodeOptions): Promise<LightNode> {
  return await startNode(createHost, options, assertCustomEvent)
}
