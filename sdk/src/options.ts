import {
  DefaultNetworkConfig,
  type NetworkConfig,
  type CreateLibp2pOptions as SdkLibp2pOptions,
  type CreateNodeOptions as SdkOptions
} from '@waku/interfaces'
import type { SdkNodeOptions } from 'waku-light/internal'
import { parsePubsubTopic } from 'waku-light/internal'
import type { RateLimitProver } from 'waku-light/light-push'
import { type Network, WAKU_NETWORK } from 'waku-light/networks'
import type { LightNodeOptions } from 'waku-light/node'
import { getShared } from './bootstrap.ts'
import { MAX_WIRE_BYTES } from './proto.ts'
import type { Sharding } from './routing.ts'
import { NAME_NODES, OWN_LIBP2P, warn, warnAboutOthers, warnUnsupported } from './unsupported.ts'

type Modules =
  | 'peerDiscovery'
  | 'privateKey'
  | 'transports'
  | 'streamMuxers'
  | 'connectionEncrypters'
  | 'services'

/**
 * Options for libp2p. The module options are loosely typed, because an app's modules are written
 * for libp2p v2, while the installed types may be for v3.
 */
export type CreateLibp2pOptions = Omit<SdkLibp2pOptions, Modules> & Partial<Record<Modules, any>> // eslint-disable-line @typescript-eslint/no-explicit-any

/** Options for {@link createLightNode}. */
export type CreateNodeOptions = Omit<SdkOptions, 'libp2p'> &
  Pick<LightNodeOptions, 'websocketsOnly'> & { libp2p?: CreateLibp2pOptions }

/** The `@waku/sdk` options, converted to waku-light settings. */
export interface Settings {
  readonly node: SdkNodeOptions & { readonly serviceNodes: readonly string[] }
  readonly sharding: Sharding
  /** Factory functions for libp2p peer discovery modules. */
  readonly peerDiscovery: readonly unknown[]
  readonly storePeers: readonly string[]
  /** The number of service nodes to stay connected to. */
  readonly peerCount: number
  /** The number of service nodes to send each message to. */
  readonly pushCount: number
  /** The number of service nodes to use for each subscription. */
  readonly filterCount: number
  readonly lightPush: NonNullable<SdkOptions['lightPush']>
  readonly proof: RateLimitProver | undefined
}

/** Translates options, and warns about those that have no effect. Like the SDK, it refuses no value. */
export function toSettings(
  options: SdkOptions & Pick<LightNodeOptions, 'websocketsOnly'>
): Settings {
  warnAboutOptions(options)
  const { defaultBootstrap, discovery, libp2p, lightPush } = options
  const shared = getShared()
  const { serviceNodes, network, proof } = shared.bootstrap
  const isDefault = defaultBootstrap || discovery?.dns
  const isReplaced = isDefault && (serviceNodes ?? network) !== undefined
  const isPublic = isDefault && !isReplaced && discovery?.dns !== false
  const config = options.networkConfig ?? (DefaultNetworkConfig as NetworkConfig)
  const replacement = isReplaced ? network : undefined
  const used = replacement ?? toNetwork(config, isPublic ? WAKU_NETWORK.discovery : undefined)
  // Libraries name public nodes in these places, too.
  const own = <T>(list: readonly T[] | undefined): T[] =>
    isReplaced ? [] : ([] as T[]).concat(list || [])
  const storePeers = own(options.store?.peers).map(String)
  const bootstrapPeers = own(options.bootstrapPeers).map(String)
  const peerDiscovery = own(libp2p?.peerDiscovery)
  const count = toCount(options.numPeersToUse) ?? 2
  const pushCount = Math.max(count, toCount(lightPush?.numPeersToUse) ?? 0)
  const filterCount = toCount(options.filter?.numPeersToUse) ?? count
  shared.isPublicInUse ||= isPublic
  const log = (text: string, data?: Readonly<Record<string, unknown>>): void => {
    // The app has not asked for a log, so it only hears of faults in its set-up, and not of outages. Its own key can be such a fault.
    const isOutage = data?.['durationMs'] !== undefined
    if (!isOutage || String(data?.['reason']).includes('privateKey')) {
      warn(`${text}: ${String(data?.['reason'])}`)
    }
  }
  return {
    node: {
      network: used,
      serviceNodes: isReplaced ? (serviceNodes ?? []) : [...bootstrapPeers, ...storePeers],
      // `defaultBootstrap` asks for discovery, unless `setBootstrap` has named nodes instead.
      discover: !(isReplaced && serviceNodes),
      // Only addresses that strangers list are suspect.
      allowPrivateAddresses:
        libp2p?.filterMultiaddrs === false || (!used.discovery && peerDiscovery.length === 0),
      nodeStorage:
        discovery?.peerCache === false ? { getItem: () => null, setItem() {} } : undefined,
      privateKey: libp2p?.privateKey,
      websocketsOnly: options.websocketsOnly ? true : undefined,
      logger: { debug() {}, info() {}, warn: log, error: log }
    },
    sharding: replacement ? toSharding(replacement) : { networkConfig: config },
    peerDiscovery,
    storePeers,
    peerCount: Math.max(pushCount, filterCount),
    pushCount,
    filterCount,
    lightPush: { ...lightPush, retryIntervalMs: toCount(lightPush?.retryIntervalMs) ?? 0 },
    proof: isDefault || used.clusterId === (network ?? WAKU_NETWORK).clusterId ? proof : undefined
  }
}

/** Rounds down. Returns undefined for less than 1 and for what is no number, so that the default applies. */
export function toCount(value: unknown): number | undefined {
  return Number(value) >= 1 ? Math.floor(Math.min(Number(value), 2 ** 31 - 1)) : undefined
}

function toNetwork({ clusterId }: NetworkConfig, discovery: Network['discovery']): Network {
  return {
    // With an impossible id, the node starts as in the SDK, and finds that its peers are in another cluster.
    clusterId: Math.min((clusterId ?? 1) >>> 0, 0xffff),
    // Each call names its pubsub topic, so the shards do not matter.
    shards: [0],
    discovery,
    // The limit of other networks is unknown, so their nodes decide. waku-light counts 5 bytes more than the SDK.
    maxMessageBytes: discovery && clusterId === 1 ? undefined : MAX_WIRE_BYTES + 5
  }
}

function toSharding(network: Network): Sharding {
  const {
    clusterId,
    shards,
    pubsubTopics = []
  } = network as Network & {
    shards?: readonly number[]
    pubsubTopics?: readonly string[]
  }
  return {
    networkConfig: { clusterId, ...(shards && { numShardsInCluster: shards.length }) },
    shards,
    // Several topics in one string are no shard.
    onlyShard: parsePubsubTopic(pubsubTopics.join())?.shard
  }
}

function warnAboutOptions(options: SdkOptions): void {
  const { discovery, libp2p, filter, connectionManager } = options
  const known = [
    'autoStart',
    'networkConfig',
    'numPeersToUse',
    'defaultBootstrap',
    'bootstrapPeers',
    'websocketsOnly'
  ]
  const groups = ['discovery', 'libp2p', 'connectionManager', 'filter', 'store', 'lightPush']
  warnAboutOthers('', options, [...known, ...groups], 'see waku-light-sdk/README.md#options')
  if (libp2p?.transports) {
    warnUnsupported(
      'the libp2p.transports option',
      'WebSocket is built in, and so is TCP outside browsers'
    )
  }
  warnAboutOthers(
    'libp2p.',
    libp2p,
    ['privateKey', 'peerDiscovery', 'filterMultiaddrs', 'hideWebSocketInfo', 'transports'],
    OWN_LIBP2P
  )
  const automatic = 'connections are managed automatically (see numPeersToUse)'
  warnAboutOthers('filter.', filter, ['numPeersToUse'], automatic)
  warnAboutOthers('connectionManager.', connectionManager, [], automatic)
  if (discovery?.peerExchange) {
    warnUnsupported('peer exchange', NAME_NODES)
  }
}
