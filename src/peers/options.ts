import type { Libp2p } from '@libp2p/interface'
import { InvalidArgumentError } from '../errors.ts'
import { assertInteger, definedOnly } from '../lib/checks.ts'
import { assertTimeoutMs } from '../lib/deadline.ts'
import type { Logger } from '../options.ts'
import type { Network } from './network.ts'
import type { NodeStorage } from './node-cache.ts'

/** Defaults of {@link ServicePeersOptions}; times in milliseconds. */
export const PEER_DEFAULTS = {
  dialTimeoutMs: 10_000,
  metadataTimeoutMs: 5_000,
  maxRequestsPerPeer: 32,
  maxWaitingRequestsPerPeer: 4096
} as const

/** The part of libp2p that {@link createServicePeers} uses. */
export type DialingLibp2p = Pick<
  Libp2p,
  'dial' | 'handle' | 'unhandle' | 'getConnections' | 'addEventListener' | 'removeEventListener'
>

/** Options of {@link createServicePeers}. */
export interface ServicePeersOptions {
  /** The cluster, and how its traffic is sharded. @default as stated by the first service node that answers */
  readonly network?: Network | undefined
  /**
   * Multiaddrs of the service nodes, in order of preference. Addresses with the same peer id belong to one node. Required unless the
   * network has a `discovery`.
   */
  readonly serviceNodes?: readonly string[] | undefined
  /** Where to remember nodes that were found and answered, for the next start. @default `localStorage` in a page, else nowhere */
  readonly nodeStorage?: NodeStorage | undefined
  /** Allows addresses of private networks. Loopback is always allowed. @default false */
  readonly allowPrivateAddresses?: boolean | undefined
  /** Timeout for dialing one address, in milliseconds. @default 10000 */
  readonly dialTimeoutMs?: number | undefined
  /** Timeout for asking a node for its cluster, in milliseconds. A node that does not answer is used. @default 5000 */
  readonly metadataTimeoutMs?: number | undefined
  /** Concurrent requests to one node for one service; others wait. Nodes accept about two hundred streams. @default 32 */
  readonly maxRequestsPerPeer?: number | undefined
  readonly logger?: Logger | undefined
}

/** {@link ServicePeersOptions} with all defaults filled in. */
export type PeerSettings = ServicePeersOptions & {
  readonly serviceNodes: readonly string[]
} & {
  readonly [Name in keyof typeof PEER_DEFAULTS]: number
}

/**
 * Fills in the defaults.
 *
 * @throws {@link InvalidArgumentError} that names the wrong option
 */
export function toPeerSettings(options: ServicePeersOptions): PeerSettings {
  const { network, serviceNodes = network?.discovery && [] } = options ?? {}
  if (!Array.isArray(serviceNodes)) {
    throw new InvalidArgumentError('serviceNodes', 'must be an array of multiaddrs')
  }
  const settings = { ...PEER_DEFAULTS, ...definedOnly(options), serviceNodes }
  assertTimeoutMs(settings.dialTimeoutMs, 'dialTimeoutMs')
  assertTimeoutMs(settings.metadataTimeoutMs, 'metadataTimeoutMs')
  assertInteger('maxRequestsPerPeer', settings.maxRequestsPerPeer, 1)
  return settings
}
