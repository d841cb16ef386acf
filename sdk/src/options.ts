import {
  DefaultNetworkConfig,
  type NetworkConfig,
  type CreateLibp2pOptions as SdkLibp2pOptions,
  type CreateNodeOptions as SdkOptions
} from '@waku/interfaces'
import { InvalidArgumentError } from 'waku-light/errors'
import type { RateLimitProver } from 'waku-light/light-push'
import { assertNetworkConfig } from 'waku-light/message'
import { type Network, WAKU_NETWORK } from 'waku-light/networks'
import type { LightNodeOptions } from 'waku-light/node'
import { getShared } from './bootstrap.ts'
import { type Sharding, toSharding } from './routing.ts'
import { NAME_NODES, OWN_LIBP2P, warn, warnAboutOthers, warnUnsupported } from './unsupported.ts'

type Modules =
  | 'peerDiscovery'
  | 'privateKey'
  | 'transports'
  | 'streamMuxers'
  | 'connectionEncrypters'
  | 'services'

/** Options for libp2p. An app's modules are for version 2, and the types that are installed may be those of version 3. */
export type CreateLibp2pOptions = Omit<SdkLibp2pOptions, Modules> & Partial<Record<Modules, any>> // eslint-disable-line @typescript-eslint/no-explicit-any

/** Options of {@link createLightNode}. */
export type CreateNodeOptions = Omit<SdkOptions, 'libp2p'> & { libp2p?: CreateLibp2pOptions }

/** The SDK's options in our terms. */
export interface Settings {
  readonly node: LightNodeOptions & { readonly serviceNodes: readonly string[] }
  readonly sharding: Sharding
  /** Factories of libp2p's discovery modules. */
  readonly peerDiscovery: readonly unknown[]
  readonly storePeers: readonly string[]
  /** How many nodes to keep connected, and to subscribe at. */
  readonly peerCount: number
  readonly lightPush: NonNullable<SdkOptions['lightPush']>
  readonly proof: RateLimitProver | undefined
}

/** The SDK sends up to 1 MiB, which some networks relay. */
const MAX_MESSAGE_BYTES = 1023 * 1024

/**
 * Translates options, and warns about those that have no effect.
 *
 * @throws {@link InvalidArgumentError}
 */
export function toSettings(options: SdkOptions): Settings {
  warnAboutOptions(options)
  const { defaultBootstrap, discovery, libp2p, lightPush = {} } = options
  const shared = getShared()
  const { serviceNodes, network, proof } = shared.bootstrap
  const isDefault = defaultBootstrap || discovery?.dns
  const isReplaced = isDefault && (serviceNodes ?? network) !== undefined
  const isPublic = isDefault && !isReplaced && discovery?.dns !== false
  const config = options.networkConfig ?? (DefaultNetworkConfig as NetworkConfig)
  const replacement = isReplaced ? network : undefined
  const used = replacement ?? toNetwork(config, isPublic ? WAKU_NETWORK.discovery : undefined)
  // Libraries name public nodes in these places, too.
  const own = <T>(name: string, list: readonly T[] | undefined): readonly T[] => {
    if (!Array.isArray(list ?? [])) {
      throw new InvalidArgumentError(name, 'must be an array')
    }
    return isReplaced ? [] : [...(list ?? [])]
  }
  const storePeers = own('store.peers', options.store?.peers).map(String)
  const bootstrapPeers = own('bootstrapPeers', options.bootstrapPeers).map(String)
  const peerDiscovery = own('libp2p.peerDiscovery', libp2p?.peerDiscovery)
  const peerCount = options.filter?.numPeersToUse ?? options.numPeersToUse ?? 2
  if (!(Number.isInteger(peerCount) && peerCount > 0)) {
    throw new InvalidArgumentError('numPeersToUse', 'must be an integer of at least 1')
  }
  shared.isPublicInUse ||= isPublic
  const log = (text: string, data?: Readonly<Record<string, unknown>>): void =>
    warn(`${text}: ${String(data?.['reason'])}`)
  return {
    node: {
      network: used,
      serviceNodes: isReplaced ? (serviceNodes ?? []) : [...bootstrapPeers, ...storePeers],
      // Only addresses that strangers list are suspect.
      allowPrivateAddresses:
        libp2p?.filterMultiaddrs === false || (!used.discovery && peerDiscovery.length === 0),
      nodeStorage:
        discovery?.peerCache === false ? { getItem: () => null, setItem() {} } : undefined,
      privateKey: libp2p?.privateKey,
      logger: { debug() {}, info() {}, warn: log, error: log }
    },
    sharding: replacement ?? toSharding(config),
    peerDiscovery,
    storePeers,
    peerCount,
    lightPush: { ...lightPush },
    proof: isDefault || used.clusterId === (network ?? WAKU_NETWORK).clusterId ? proof : undefined
  }
}

function toNetwork(config: NetworkConfig, discovery: Network['discovery']): Network {
  // Each call names its pubsub topic, so the shards do not matter.
  const network = { clusterId: config.clusterId, shards: [0], discovery }
  assertNetworkConfig(network)
  return network.clusterId === WAKU_NETWORK.clusterId
    ? network
    : { ...network, maxMessageBytes: MAX_MESSAGE_BYTES }
}

function warnAboutOptions(options: SdkOptions): void {
  const { discovery, libp2p, filter, connectionManager } = options
  const known = [
    'autoStart',
    'networkConfig',
    'numPeersToUse',
    'defaultBootstrap',
    'bootstrapPeers'
  ]
  const groups = ['discovery', 'libp2p', 'connectionManager', 'filter', 'store', 'lightPush']
  warnAboutOthers('', options, [...known, ...groups], 'see "Options" in from-waku-sdk.md')
  warnAboutOthers(
    'libp2p.',
    libp2p,
    ['privateKey', 'peerDiscovery', 'filterMultiaddrs', 'hideWebSocketInfo'],
    OWN_LIBP2P
  )
  const automatic = 'nodes are checked and dialed as needed, see numPeersToUse'
  warnAboutOthers('filter.', filter, ['numPeersToUse'], automatic)
  warnAboutOthers('connectionManager.', connectionManager, [], automatic)
  if (discovery?.peerExchange) {
    warnUnsupported('peer exchange', NAME_NODES)
  }
}
