import type { Connection, Listener } from '@libp2p/interface'
import { ClusterMismatchError } from 'waku-light/errors'
import { STORE_DEFAULTS, STORE_QUERY_3, StoreClient } from 'waku-light/store'
import type { Sync } from 'waku-light/sync'
import { Access } from './access/access.ts'
import { isOfApplications } from './access/applications.ts'
import { AdminServer, type Health } from './admin/admin-server.ts'
import { FaultLog } from './admin/fault-log.ts'
import { Metrics } from './admin/metrics.ts'
import { StorageWatch } from './admin/storage-watch.ts'
import type { Archive } from './archive/archive.ts'
import { Dropped } from './archive/dropped.ts'
import { openArchive } from './archive/open-archive.ts'
import { describeListenError, errorMessage, ServiceNodeError } from './errors.ts'
import { FilterSubscriptions } from './filter/subscriptions.ts'
import { toCertificate } from './input/certificate.ts'
import { generateKey, loadKey } from './input/key-file.ts'
import { resolveOptions } from './input/resolve-options.ts'
import { ConnectionLimits } from './limits/connection-limits.ts'
import { setCertificate } from './limits/transports.ts'
import type { ResolvedOptions, ServiceNodeOptions } from './options.ts'
import { MetadataGuard, PeerLeftError } from './protocols/metadata.ts'
import { ServiceHost } from './protocols/service-host.ts'
import { createServices } from './protocols/services.ts'
import { SLOW_SUBSCRIBER } from './protocols/warnings.ts'
import { Fleet } from './relay/fleet.ts'
import { relayWithNamedPeersOnly } from './relay/named-peers-only.ts'
import { PeerDialer } from './relay/peer-dialer.ts'
import { Publisher } from './relay/publisher.ts'
import { Relay, type RelayResult } from './relay/relay.ts'
import { createRelayNode, type RelayNode } from './relay/relay-node.ts'
import { repairRelay } from './relay/relay-repair.ts'
import { Resender } from './relay/resender.ts'
import { watchRelayPeers } from './relay/watch-relay-peers.ts'
import { NodeResume, type Resumed } from './resume/node-resume.ts'
import { StorePeers } from './resume/store-peers.ts'
import { startSync } from './sync/node-sync.ts'

/** A running service node. */
export interface ServiceNode {
  readonly peerId: string
  /** The addresses that the node listens on, with its peer id. */
  readonly multiaddrs: readonly string[]
  readonly pubsubTopics: readonly string[]
  /** The URL of `GET /health` and `GET /metrics`. */
  readonly adminUrl?: string
  /** The number of peers that relay a pubsub topic with this node. */
  relayPeerCount(pubsubTopic: string): number
  /** The number of messages in the archive. */
  messageCount(): number
  /**
   * The result of the first resume, which fetches the messages that were relayed while the node was down. Never rejects. Later results
   * are in the log and the metrics.
   */
  readonly resumed: Promise<Resumed>
  /**
   * Replaces the certificate of `tls`, for example because it was renewed. Open connections stay.
   *
   * @throws if certificate and key do not match; the old certificate stays in use
   */
  setCertificate(tls: { readonly cert: string; readonly key: string }): void
  /**
   * Limits the archive to a number of database pages. Above the limit, writes fail as on a full disk.
   *
   * @internal for tests
   */
  limitArchivePages(maxPages: number): void
  /**
   * Dials a peer and checks its cluster.
   *
   * @throws {@link ClusterMismatchError}, or {@link ConnectionError} if the peer does not report its cluster
   */
  connect(address: string): Promise<void>
  /** Stops serving and releases everything. Idempotent. */
  close(): Promise<void>
}

const MAINTENANCE_INTERVAL_MS = 60_000
const WATCH_INTERVAL_MS = 1_000

/** A subscription outlives its connection, so an address needs more of them. */
const SUBSCRIBERS_PER_CONNECTION = 5

/**
 * Starts a service node.
 *
 * @throws {@link InvalidArgumentError} naming the invalid option
 * @throws {@link ServiceNodeError} if the archive, the key file or an address cannot be used
 * @example
 * ```ts
 * const node = await createServiceNode({ clusterId: 42, shards: [0], standalone: true })
 * console.log(node.multiaddrs)
 * await node.close()
 * ```
 */
export async function createServiceNode(options: ServiceNodeOptions = {}): Promise<ServiceNode> {
  const resolved = resolveOptions(options)
  const faults = new FaultLog(resolved.logger, () => Number(resolved.now() / 1_000_000n))
  const limits = new ConnectionLimits({ ...resolved, logger: faults })
  const key =
    resolved.privateKey ??
    (await (resolved.keyFile === undefined ? generateKey() : loadKey(resolved.keyFile)))
  const archive = await openArchive(resolved)
  let running: RunningNode | undefined
  try {
    const node = await createRelayNode(resolved, key, limits)
    running = new RunningNode(resolved, archive, node, limits, faults)
    await running.start()
    return running
  } catch (cause) {
    await running?.close()
    await archive.close()
    throw cause instanceof ServiceNodeError
      ? cause
      : new ServiceNodeError('ERR_LISTEN', `cannot start the node: ${describeListenError(cause)}`, {
          cause
        })
  }
}

class RunningNode implements ServiceNode {
  readonly #options: ResolvedOptions
  readonly #archive: Archive
  readonly #dropped: Dropped
  readonly #node: RelayNode
  readonly #relay: Relay
  readonly #resender: Resender
  readonly #metrics: Metrics
  readonly #faults: FaultLog
  readonly #storageWatch: StorageWatch
  readonly #access: Access
  readonly #subscriptions: FilterSubscriptions
  readonly #guard: MetadataGuard
  readonly #dialer: PeerDialer
  readonly #fleet: Fleet
  readonly #storePeers: StorePeers
  readonly #store: StoreClient
  readonly #resume: NodeResume
  #admin: AdminServer | undefined
  #sync: Sync | undefined
  #maintenanceTimer: NodeJS.Timeout | undefined
  #watchTimer: NodeJS.Timeout | undefined
  #archiveMaintenance: Promise<void> | undefined
  #closing: Promise<void> | undefined

  constructor(
    options: ResolvedOptions,
    archive: Archive,
    node: RelayNode,
    limits: ConnectionLimits,
    faults: FaultLog
  ) {
    const { clusterId, shards } = options
    this.#options = options
    this.#archive = archive
    this.#dropped = new Dropped(options)
    this.#node = node
    this.#faults = faults
    this.#storageWatch = new StorageWatch(archive, faults, options.now)
    this.#relay = new Relay(node.services.pubsub, options.pubsubTopics, options.maxMessageBytes)
    this.#resender = new Resender(node, options.now)
    this.#metrics = new Metrics({
      connectionCount: () => node.getConnections().length,
      closedConnections: () => limits.counts,
      messageCount: () => archive.count,
      archiveBytes: async () => await archive.measureBytes(),
      filterSubscriberCount: () => this.#subscriptions.subscriberCount,
      filterCriteriaCount: () => this.#subscriptions.criteriaCount,
      relayPeerCounts: () => this.#relay.peerCounts(),
      meshPeerCounts: () => this.#relay.meshPeerCounts()
    })
    const access = new Access({
      options: this.#forClients,
      nowMs: this.#nowMs,
      onRefused: (reason) => this.#metrics.refusals.inc({ reason })
    })
    this.#access = access
    relayWithNamedPeersOnly(node.services.pubsub, access)
    repairRelay(node, options.pubsubTopics, access.namedPeers)
    watchRelayPeers(node, access.namedPeers, faults)
    this.#subscriptions = new FilterSubscriptions({
      limits: options.filter,
      idleTimeoutMs: options.idleTimeoutMs,
      nowMs: this.#nowMs,
      connectionTo: (peer) => node.getConnections(peer).findLast(({ status }) => status === 'open'),
      check: options.authorize && ((caller, topic) => access.check(caller, 'subscribe', [topic])),
      replacesAbsent: access.isRestricted,
      maxPerNetwork: SUBSCRIBERS_PER_CONNECTION * options.maxConnectionsPerAddress,
      onPushed: () => this.#metrics.filterPushes.inc(),
      onDropped: (reason, peer) => {
        this.#metrics.filterDrops.inc({ reason })
        if (reason === 'buffer-full' && node.getConnections(peer).length > 0) {
          faults.warn({}, SLOW_SUBSCRIBER)
        }
      }
    })
    this.#guard = new MetadataGuard({
      clusterId,
      shards,
      timeLimit: options.timeLimits.metadata,
      hangUp: (peerId) => node.hangUp(peerId)
    })
    this.#storePeers = new StorePeers({
      node,
      network: { clusterId, pubsubTopics: options.pubsubTopics },
      maxMessageBytes: options.maxMessageBytes,
      hasConfiguredPeers: options.peers.length > 0,
      configuredPeerIds: access.namedPeers,
      check: (connection) => this.#guard.check(connection)
    })
    this.#store = new StoreClient(
      { servicePeers: this.#storePeers },
      {
        protocols: [STORE_QUERY_3],
        requestTimeoutMs: Math.min(options.requestTimeoutMs, STORE_DEFAULTS.requestTimeoutMs)
      }
    )
    this.#resume = new NodeResume({
      options,
      faults,
      archive,
      dropped: this.#dropped,
      store: this.#store,
      peers: this.#storePeers,
      metrics: this.#metrics
    })
    this.#fleet = new Fleet({ options, archive, node, namedPeers: access.namedPeers })
    this.#dialer = new PeerDialer({
      options,
      node,
      access,
      check: (connection) => this.#guard.check(connection),
      onConnected: (peerId) => this.#storePeers.markConfigured(peerId)
    })
  }

  /** Keeps Vue from wrapping the node in a proxy, which private fields do not allow. */
  get [Symbol.toStringTag](): string {
    return 'ServiceNode'
  }

  get peerId(): string {
    return this.#node.peerId.toString()
  }

  get multiaddrs(): readonly string[] {
    return this.#node.getMultiaddrs().map(String)
  }

  get pubsubTopics(): readonly string[] {
    return this.#options.pubsubTopics
  }

  get adminUrl(): string | undefined {
    return this.#admin?.url
  }

  relayPeerCount(pubsubTopic: string): number {
    return this.#relay.peerCount(pubsubTopic)
  }

  messageCount(): number {
    return this.#archive.count
  }

  get resumed(): Promise<Resumed> {
    return this.#resume.resumed
  }

  setCertificate(tls: { readonly cert: string; readonly key: string }): void {
    const { components } = this.#node as unknown as {
      components: { transportManager: { getListeners(): Listener[] } }
    }
    setCertificate(components.transportManager.getListeners(), toCertificate(tls))
  }

  limitArchivePages(maxPages: number): void {
    this.#archive.limitPages?.(maxPages)
  }

  async connect(address: string): Promise<void> {
    await this.#dialer.dial(address)
  }

  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  async start(): Promise<void> {
    const faults = this.#faults
    const host = new ServiceHost({
      node: this.#node,
      metrics: this.#metrics,
      options: this.#forClients,
      nowMs: this.#nowMs
    })
    const publisher = await this.#addServices(host)
    this.#node.addEventListener('connection:open', ({ detail }: CustomEvent<Connection>) => {
      this.#guard.check(detail).catch((error: unknown) => {
        if (!(error instanceof PeerLeftError)) {
          faults.info(
            { peerId: detail.remotePeer.toString(), reason: errorMessage(error) },
            error instanceof ClusterMismatchError
              ? 'peer disconnected, because it is in another cluster. If it is yours, check --cluster-id'
              : 'peer disconnected'
          )
        }
      })
    })
    await this.#startSync()
    await this.#fleet.start()
    await this.#node.start()
    this.#relay.start((pubsubTopic, message, encoded, source) => {
      this.#metrics.relayed.inc()
      // Those of other applications would hold up this node's own messages.
      if (isOfApplications(message.contentTopic, this.#options.applications)) {
        this.#resender.add(pubsubTopic, encoded, source)
      }
      publisher.receive(pubsubTopic, message, encoded).catch((error: unknown) => {
        faults.error({ reason: errorMessage(error) }, 'cannot archive a relayed message')
      })
    })
    this.#node.services.pubsub.addEventListener('gossipsub:heartbeat', () => {
      this.#resender.resend() // First, because these messages are older.
      publisher.relayLate().catch((error: unknown) => {
        faults.error({ reason: errorMessage(error) }, 'cannot relay a message')
      })
    })
    this.#resume.start()
    this.#maintenanceTimer = setInterval(() => this.#maintain(host), MAINTENANCE_INTERVAL_MS)
    this.#maintain(host)
    this.#watchTimer = setInterval(() => this.#watch(), WATCH_INTERVAL_MS)
    this.#watch()
    await this.#startAdmin()
    this.#dialer.start()
    const { peerId, multiaddrs, pubsubTopics, adminUrl } = this
    this.#options.logger.info({ peerId, multiaddrs, pubsubTopics, adminUrl }, 'node started')
  }

  async #addServices(host: ServiceHost): Promise<Publisher> {
    const { standalone, now, applications } = this.#options
    const access = this.#access
    const archive = this.#archive
    const publisher = new Publisher(
      {
        access,
        applications,
        archive,
        dropped: this.#dropped,
        fleet: this.#fleet,
        relay: { publish: this.#publish.bind(this) },
        subscriptions: this.#subscriptions,
        now
      },
      standalone
    )
    const services = createServices(this.#forClients, {
      access,
      archive,
      subscriptions: this.#subscriptions,
      serves: this.#relay.serves.bind(this.#relay),
      publish: async (pubsubTopic, message, ...rest) => {
        const outcome = await publisher.publish(pubsubTopic, message, ...rest)
        this.#storageWatch.checkTimestamp(message) // Not for a client that is refused.
        return outcome
      }
    })
    for (const service of services) {
      await host.add(service)
    }
    return publisher
  }

  /** The options for the parts in which a client can cause a line in the log. */
  get #forClients(): ResolvedOptions {
    return { ...this.#options, logger: this.#faults }
  }

  readonly #nowMs = (): number => Number(this.#options.now() / 1_000_000n)

  async #publish(pubsubTopic: string, encoded: Uint8Array): Promise<RelayResult> {
    const result = await this.#relay.publish(pubsubTopic, encoded)
    if (result.status === 'relayed') {
      this.#metrics.published.inc()
      this.#resender.add(pubsubTopic, encoded)
    }
    return result
  }

  /** Sync reads the archive. If the database is down, the next maintenance run tries again. */
  async #startSync(): Promise<void> {
    try {
      this.#sync = await startSync({
        options: this.#forClients,
        access: this.#access,
        archive: this.#archive,
        dropped: this.#dropped,
        node: this.#node,
        store: this.#store,
        metrics: this.#metrics
      })
    } catch (error) {
      if (this.#archive.lastError === undefined) {
        throw error
      }
    }
  }

  async #startAdmin(): Promise<void> {
    const { admin } = this.#options
    if (admin !== undefined) {
      const { host = '127.0.0.1', port } = admin
      this.#admin = await AdminServer.start({
        host,
        port,
        metrics: this.#metrics,
        health: () => this.#health()
      })
    }
  }

  #watch(): void {
    this.#storageWatch.checkArchive()
    this.#faults.flush()
  }

  #maintain(host: ServiceHost): void {
    host.prune()
    this.#access.prune()
    this.#subscriptions.prune()
    this.#archiveMaintenance ??= this.#maintainArchive()
      .catch((error: unknown) => {
        this.#faults.error({ reason: errorMessage(error) }, 'cannot maintain the archive')
      })
      .finally(() => {
        this.#archiveMaintenance = undefined
      })
  }

  async #maintainArchive(): Promise<void> {
    await this.#archive.prune()
    if (this.#sync === undefined) {
      await this.#startSync()
    }
  }

  #health(): Health {
    const reason = this.#archive.lastError?.message
    const meshPeers = this.#relay.meshPeerCounts()
    const isolated = this.pubsubTopics.filter((pubsubTopic) => meshPeers[pubsubTopic] === 0)
    const expectsPeers = !this.#options.standalone || this.#options.peers.length > 0
    const warning = [
      expectsPeers && isolated.length > 0 && `the relay mesh is empty for ${isolated.join(', ')}`,
      this.#storageWatch.warning
    ]
      .filter(Boolean)
      .join('; ')
    return {
      status: reason === undefined ? 'ready' : 'not-ready',
      peerId: this.peerId,
      multiaddrs: this.multiaddrs,
      connections: this.#node.getConnections().length,
      messages: this.#archive.count,
      relayPeers: this.#relay.peerCounts(),
      meshPeers,
      ...(warning !== '' && { warning }),
      ...(reason === undefined ? undefined : { reason })
    }
  }

  async #close(): Promise<void> {
    clearInterval(this.#maintenanceTimer)
    clearInterval(this.#watchTimer)
    this.#faults.close()
    await this.#dialer.close()
    await this.#resume.close()
    await this.#admin?.close()
    await this.#archiveMaintenance // It may start the sync.
    await this.#sync?.close()
    this.#access.close()
    this.#subscriptions.close()
    await this.#node.stop()
    await this.#fleet.close()
    // Last, because running requests may still store messages.
    await this.#archive.close()
    this.#options.logger.info({ peerId: this.peerId }, 'node closed')
  }
}
