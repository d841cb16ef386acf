import type { LightNode, LightNodeOptions } from '../light-node.ts'
import { startNode } from '../start-node.ts'
import { createMiniHost } from './mini-host.ts'

/**
 * Creates the same light node as `waku-light/node`, without `createLibp2p`. Resolves without waiting for the connection:
 * {@link LightNode.state} shows when it is there, and calls wait for it.
 *
 * `streamHost` has only what its type lists. There is no debug log, and `newStream` has no progress events. Like libp2p, the host checks
 * the peer id in an address.
 *
 * @throws an {@link InvalidArgumentError} for options that are invalid or conflict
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
