import type { LightNode, LightNodeOptions } from '../light-node.ts'
import { startNode } from '../start-node.ts'
import { createMiniHost } from './mini-host.ts'

/**
 * Creates the same light node as `waku-light/node`, but on a smaller network layer that doesn't use
 * `createLibp2p`.
 *
 * The promise resolves without waiting for a connection. You can use the clients right away,
 * because their calls wait for one. {@link LightNode.state} shows the connection status.
 *
 * The node's `streamHost` is not a full libp2p instance: it only has the members that its type
 * declares. There is no debug log, and `newStream` emits no progress events. As with libp2p, the
 * peer id in an address is verified.
 *
 * @throws an {@link InvalidArgumentError} if the options are invalid or conflict with each other
 *
 * @example
 * ```ts
 * import { createLightNode } from 'waku-light/node/mini'
 *
 * const node = await createLightNode({ serviceNodes: ['wss://node.example'] })
 * ```
 */
export async function createLightNode(options: LightNodeOptions): Promise<LightNode> {
  return await startNode(createMiniHost, options)
}
