/**
 * `waku-light/node`: the light node, which connects to service nodes. This is the only entry point
 * that bundles all of libp2p.
 *
 * @packageDocumentation
 */
export { createLightNode } from './create-light-node.ts'
export {
  type ConnectionChange,
  type LightNode,
  type LightNodeOptions,
  NODE_DEFAULTS
} from './light-node.ts'
