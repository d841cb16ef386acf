/**
 * `waku-light/node/mini`: the light node of `waku-light/node` on a small host that only dials, for a smaller download.
 *
 * @packageDocumentation
 */
export {
  type ConnectionChange,
  type LightNode,
  type LightNodeOptions,
  NODE_DEFAULTS
} from '../light-node.ts'
export { createLightNode } from './create-mini-node.ts'
