import { createStoreReader, STORE_DEFAULTS, type StoreReader } from 'waku-light/internal'
import { STORE_QUERY_3 } from 'waku-light/store'
import { Access } from './access/access.ts'
import type { FaultLog } from './admin/fault-log.ts'
import { Metrics } from './admin/metrics.ts'
import { StorageWatch } from './admin/storage-watch.ts'
import type { Archive } from './archive/archive.ts'
import { Dropped } from './archive/dropped.ts'
import { FilterSubscriptions } from './filter/subscriptions.ts'
import type { ConnectionLimits } from './limits/connection-limits.ts'
import type { ResolvedOptions } from './options.ts'
import { MetadataGuard } from './protocols/metadata.ts'
import { ServiceHost } from './protocols/service-host.ts'
import { SLOW_SUBSCRIBER } from './protocols/warnings.ts'
import { Backlog } from './relay/backlog.ts'
import { Fleet } from './relay/fleet.ts'
import { relayWithNamedPeersOnly } from './relay/named-peers-only.ts'
import { PeerDialer } from './relay/peer-dialer.ts'
import { PeerWatch } from './relay/peer-watch.ts'
import { Publisher } from './relay/publisher.ts'
import { Relay } from './relay/relay.ts'
import type { RelayNode } from './relay/relay-node.ts'
import { repairRelay } from './relay/relay-repair.ts'
import { Resender } from './relay/resender.ts'
import { NodeResume } from './resume/node-resume.ts'
import { PeerRemovals } from './resume/peer-removals.ts'
import { StorePeers } from './resume/store-peers.ts'

/** A subscription outlives its connection, so an address needs more of them. */
const SUBSCRIBERS_PER_CONNECTION = 5

/** What has to be opened before the other parts can be created. */
export interface Base {
  readonly options: ResolvedOptions
  readonly archive: Archive
  readonly node: RelayNode
  readonly limits: ConnectionLimits
  readonly faults: FaultLog
}

/** The parts of a service node. */
export interface Parts extends Base {
  /** The options for the parts in which a client can cause a line in the log. */
  readonly forClients: ResolvedOptions
  readonly access: Access
  readonly dialer: PeerDialer
  readonly dropped: Dropped
  readonly fleet: Fleet
  readonly guard: MetadataGuard
  readonly host: ServiceHost
  readonly metrics: Metrics
  readonly peerRemovals: PeerRemovals
  readonly publisher: Publisher
  readonly relay: Relay
  readonly resume: NodeResume
  readonly storageWatch: StorageWatch
  readonly store: StoreReader
  readonly subscriptions: FilterSubscriptions
  readonly watch: PeerWatch
}

/** Creates the parts of a node and joins them to each other. It starts none of them. */
export function createParts(base: Base): Parts {
  const { options, archive, node, limits, faults } = base
  const { clusterId, shards, applications, now } = options
  const forClients = { ...options, logger: faults }
  const nowMs = (): number => Number(now() / 1_000_000n)
  const dropped = new Dropped(options)
  const storageWatch = new StorageWatch(archive, faults, options.now)
  const metrics: Metrics = new Metrics({
    connectionCount: () => node.getConnections().length,
    closedConnections: () => limits.counts,
    messageCount: () => archive.count,
    archiveBytes: async () => await archive.measureBytes(),
    filterSubscriberCount: () => subscriptions.subscriberCount,
    filterCriteriaCount: () => subscriptions.criteriaCount,
    relayPeerCounts: () => relay.peerCounts(),
    meshPeerCounts: () => relay.meshPeerCounts()
  })
  const access: Access = new Access({
    options: forClients,
    nowMs,
    isPeerUnreachable: () => dialer.isFailing,
    onRefused: (reason) => metrics.refusals.inc({ reason })
  })
  relayWithNamedPeersOnly(node.services.pubsub, access)
  repairRelay(node, options.pubsubTopics, access.namedPeers)
  const watch = new PeerWatch(node, access.namedPeers, faults)
  const relay = new Relay(
    node.services.pubsub,
    options.pubsubTopics,
    options.maxMessageBytes,
    (peer) => watch.isSilent(peer)
  )
  const subscriptions = new FilterSubscriptions({
    limits: options.filter,
    idleTimeoutMs: options.idleTimeoutMs,
    nowMs,
    connectionTo: (peer) => node.getConnections(peer).findLast(({ status }) => status === 'open'),
    check: options.authorize && ((caller, topic) => access.check(caller, 'subscribe', [topic])),
    replacesAbsent: access.isRestricted,
    maxPerNetwork: SUBSCRIBERS_PER_CONNECTION * options.maxConnectionsPerAddress,
    onPushed: () => metrics.filterPushes.inc(),
    onDropped: (reason, peer) => {
      metrics.filterDrops.inc({ reason })
      if (reason === 'buffer-full' && node.getConnections(peer).length > 0) {
        faults.warn({}, SLOW_SUBSCRIBER)
      }
    }
  })
  const guard = new MetadataGuard({
    clusterId,
    shards,
    timeLimit: options.timeLimits.metadata,
    hangUp: (peerId) => node.hangUp(peerId)
  })
  const fleet = new Fleet({ options, archive, node, namedPeers: access.namedPeers })
  const storePeers = new StorePeers({
    node,
    watch,
    network: { clusterId, pubsubTopics: options.pubsubTopics },
    maxMessageBytes: options.maxMessageBytes,
    hasConfiguredPeers: options.peers.length > 0,
    configuredPeerIds: access.namedPeers,
    check: (connection) => guard.check(connection),
    sharesDatabase: (peerId) => fleet.has(peerId)
  })
  const store = createStoreReader(storePeers, {
    protocols: [STORE_QUERY_3],
    requestTimeoutMs: Math.min(options.requestTimeoutMs, STORE_DEFAULTS.requestTimeoutMs)
  })
  const resume = new NodeResume({
    options,
    faults,
    archive,
    dropped,
    store,
    peers: storePeers,
    metrics
  })
  const dialer = new PeerDialer({
    options,
    node,
    watch,
    access,
    check: (connection) => guard.check(connection),
    onConnected: (peerId) => storePeers.markConfigured(peerId)
  })
  const backlog = new Backlog(now)
  const publisher = new Publisher(
    {
      access,
      applications,
      archive,
      backlog,
      dropped,
      fleet,
      relay,
      resender: new Resender(node, backlog, now),
      subscriptions,
      now,
      onRelayed: () => metrics.published.inc()
    },
    options.standalone
  )
  const host = new ServiceHost({ node, metrics, options: forClients, nowMs })
  return {
    ...base,
    forClients,
    access,
    dialer,
    dropped,
    fleet,
    guard,
    host,
    metrics,
    peerRemovals: new PeerRemovals({ options, faults, archive, peers: storePeers }),
    publisher,
    relay,
    resume,
    storageWatch,
    store,
    subscriptions,
    watch
  }
}
