import { InvalidArgumentError } from 'waku-light/errors'
import type { RateLimitProver } from 'waku-light/light-push'
import { assertNetworkConfig } from 'waku-light/message'
import type { Network } from 'waku-light/networks'
import { warn } from './unsupported.ts'

/** What `defaultBootstrap: true` stands for. */
export interface DefaultBootstrap {
  /** Multiaddrs or `wss://` URLs. @default the nodes that the network lists */
  readonly serviceNodes?: readonly string[] | undefined
  /** Replaces the caller's `networkConfig`. Needs `serviceNodes`, unless it has a `discovery`. @default The Waku Network */
  readonly network?: Network | undefined
  /** Creates the rate limit proof of each message that is sent to this network. */
  readonly proof?: RateLimitProver | undefined
}

interface Shared {
  bootstrap: DefaultBootstrap
  /** A node has been created for the public network. */
  isPublicInUse?: boolean
}

/** The setting is global, because a package manager may give the app and a library two copies of this package. */
export function getShared(): Shared {
  const globals = globalThis as Record<symbol, Shared | undefined>
  return (globals[Symbol.for('waku-light-sdk')] ??= { bootstrap: {} })
}

/**
 * Sets the nodes and the prover for every later `createLightNode({ defaultBootstrap: true })`, whichever library calls it.
 *
 * @throws an {@link InvalidArgumentError} for a wrong or unknown field. A slip must not send
 * messages to the public network
 *
 * @example
 * ```ts
 * setDefaultBootstrap({ serviceNodes: ['wss://node.example'], network: { clusterId: 66, shards: [0] } })
 * ```
 */
export function setDefaultBootstrap(bootstrap: DefaultBootstrap): void {
  const { serviceNodes, network, proof, ...others } = bootstrap ?? {}
  if (typeof bootstrap !== 'object' || bootstrap === null || Object.keys(others).length > 0) {
    throw new InvalidArgumentError('bootstrap', 'must be { serviceNodes, network, proof }')
  }
  if (network !== undefined) {
    assertNetworkConfig(network)
  }
  const needsNodes = 'serviceNodes' in bootstrap || (network && !network.discovery)
  if (needsNodes && !(Array.isArray(serviceNodes) && serviceNodes.length > 0)) {
    throw new InvalidArgumentError('serviceNodes', 'must be an array with at least one address')
  }
  if (proof !== undefined && typeof proof !== 'function') {
    throw new InvalidArgumentError('proof', 'must be a function; if it is a promise, await it')
  }
  const shared = getShared()
  if (shared.isPublicInUse) {
    warn('setDefaultBootstrap came too late for a node that exists; call it before createLightNode')
  }
  shared.bootstrap = { serviceNodes: serviceNodes?.slice(), network, proof }
}
