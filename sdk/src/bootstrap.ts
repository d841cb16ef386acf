import { InvalidArgumentError } from 'waku-light/errors'
import { assertNetworkConfig } from 'waku-light/internal'
import type { RateLimitProver } from 'waku-light/light-push'
import type { Network } from 'waku-light/networks'
import { warn } from './unsupported.ts'

/** The settings that `createLightNode` uses when it is called with `defaultBootstrap: true`. */
export interface DefaultBootstrap {
  /**
   * The addresses of the service nodes to use, as multiaddrs or `wss://` URLs. Defaults to the
   * nodes that the network lists for discovery.
   */
  readonly serviceNodes?: readonly string[] | undefined
  /**
   * The network to use, which overrides any `networkConfig` passed to `createLightNode`. If the
   * network has no `discovery`, you must also set `serviceNodes`. Defaults to The Waku Network.
   */
  readonly network?: Network | undefined
  /**
   * The prover that generates a rate limit proof for each message sent to the default bootstrap
   * network.
   */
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
 * Sets the service nodes and the prover for all subsequent calls to
 * `createLightNode({ defaultBootstrap: true })`, including calls made by libraries.
 *
 * @throws an {@link InvalidArgumentError} if a field is invalid or unknown, so that a typo can't
 * send your messages to the public network
 *
 * @example
 * ```ts
 * setDefaultBootstrap({
 *   serviceNodes: ['wss://node.example'],
 *   network: { clusterId: 66, shards: [0] }
 * })
 * ```
 */
export function setDefaultBootstrap(bootstrap: DefaultBootstrap): void {
  const { serviceNodes, network, proof, ...others } = bootstrap ?? {}
  if (typeof bootstrap !== 'object' || bootstrap === null || Object.keys(others).length > 0) {
    throw new InvalidArgumentError(
      'bootstrap',
      'must be an object with no properties other than `serviceNodes`, `network` and `proof`'
    )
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
    warn('setDefaultBootstrap does not affect existing nodes; call it before createLightNode')
  }
  shared.bootstrap = { serviceNodes: serviceNodes?.slice(), network, proof }
}
