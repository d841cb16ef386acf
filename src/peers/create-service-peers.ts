import type { Connection, Stream } from '@libp2p/interface'
import {
  ClosedError,
  ConnectionError,
  hasErrorCode,
  NoUsablePeerError,
  type PeerFailure,
  UnsupportedError
} from '../errors.ts'
import { assertMethod } from '../lib/checks.ts'
import { race, SharedTask } from '../lib/concurrency.ts'
import { until, withSignals } from '../lib/deadline.ts'
import { isOffline, onOnline, toLogger } from '../lib/listeners.ts'
import type { NetworkConfig } from '../message/topics.ts'
import { METADATA_PROTOCOL } from '../wire/metadata.ts'
import {
  type AddressPolicy,
  parseServiceAddress,
  type ServiceAddress,
  splitAddresses
} from './addresses.ts'
import { Cluster, copyNetwork } from './cluster.ts'
import { optimisticStreamsOf } from './connection-hooks.ts'
import { addEarlierNames, upgradeRequest, withShardCount } from './deprecated.ts'
import { Dialer, firstOf } from './dialer.ts'
import { Discovery } from './discovery.ts'
import {
  type DialingLibp2p,
  type PeerSettings,
  type ServicePeersOptions,
  toPeerSettings
} from './options.ts'
import { isFault, type Peer, type Service, servicesOf, toPeers } from './peer.ts'
import { PeerList } from './peer-list.ts'
import { type ReadyConnection, sendRequest } from './request.ts'
import type {
  KnownPeer,
  ManagedServicePeers,
  PeerRequest,
  PeerResponse,
  RequestQueue,
  ServicePeer
} from './service-peers.ts'
import { openStream } from './streams.ts'

/**
 * Creates service peers over a libp2p that the caller made and keeps. Registers the metadata handler, without which the
 * reference nodes disconnect a client, so call it before the first dial.
 *
 * In browsers, libp2p's default connection gater refuses loopback and plain ws. Addresses are checked here, so yours may allow
 * all of them.
 *
 * @throws {@link InvalidArgumentError} for options that are invalid or conflict
 *
 * @example
 * ```ts
 * const servicePeers = await createServicePeers(libp2p, { serviceNodes })
 * const store = new StoreClient({ servicePeers })
 * ```
 */
export async function createServicePeers(
  libp2p: DialingLibp2p,
  options: ServicePeersOptions
): Promise<ManagedServicePeers> {
  assertMethod('libp2p', libp2p, 'handle')
  return await openServicePeers(libp2p, toPeerSettings(options))
}

/** Creates service peers from options that were checked. */
export async function openServicePeers(
  libp2p: DialingLibp2p,
  settings: PeerSettings
): Promise<ManagedServicePeers> {
  const peers = new Libp2pServicePeers(libp2p, settings)
  addEarlierNames(peers)
  await peers.open()
  return peers
}

/** How long the known nodes are tried before a search for further ones starts as well, in milliseconds. */
const SEARCH_HEAD_START_MS = 1_000

/** Limits the reasons in one error, because a network may list hundreds of nodes. */
const MAX_FAILURES = 20

class Libp2pServicePeers implements ManagedServicePeers {
  readonly maxMessageBytes: number | undefined
  readonly #libp2p: DialingLibp2p
  readonly #peers: PeerList
  readonly #settings: PeerSettings
  readonly #policy: AddressPolicy
  readonly #dialer: Dialer
  readonly #cluster: Cluster
  readonly #discovery: Discovery | undefined
  readonly #closing = new AbortController()
  readonly #learning = new SharedTask((signal) => this.#learnNetwork(signal))
  readonly #connecting = new SharedTask((signal) =>
    this.#firstOf((peer, inner) => this.#connect(peer, inner), signal)
  )

  constructor(libp2p: DialingLibp2p, settings: PeerSettings) {
    const { network } = settings
    const { signal } = this.#closing
    const logger = toLogger(settings.logger)
    const policy = {
      secureContextOnly: /^https:/.test(globalThis.location?.origin ?? ''),
      allowPrivateAddresses: settings.allowPrivateAddresses ?? false
    }
    const { peers, skipped } = toPeers(settings.serviceNodes, policy, settings)
    for (const { peerId, error } of skipped) {
      logger.warn('address skipped', { peerId, reason: error.message })
    }
    this.#libp2p = libp2p
    this.#settings = settings
    this.#policy = policy
    this.#peers = new PeerList(libp2p, peers)
    this.#dialer = new Dialer(libp2p, settings.dialTimeoutMs)
    this.#cluster = new Cluster({
      network: network && copyNetwork(network),
      logger,
      timeoutMs: settings.metadataTimeoutMs,
      signal
    })
    this.maxMessageBytes = network?.maxMessageBytes
    if (network?.discovery !== undefined && network.discovery.length > 0) {
      const init = { network, settings, policy, peers: this.#peers, logger, signal }
      this.#discovery = new Discovery(init)
    }
  }

  async open(): Promise<void> {
    await this.#libp2p.handle(METADATA_PROTOCOL, async (stream, connection) => {
      await this.#cluster.answer(stream, connection, this.#peers.ownerOf(connection))
    })
    this.#peers.listen(this.#closing.signal)
    if (this.#peers.usable.length === 0) {
      await this.#discovery?.readCache() // so that the first dial starts as early as with a configured node
    }
  }

  async close(): Promise<void> {
    if (!this.#closing.signal.aborted) {
      this.#closing.abort(new ClosedError())
      await this.#libp2p.unhandle(METADATA_PROTOCOL)
    }
  }

  get [Symbol.toStringTag](): string {
    return 'ServicePeers'
  }

  get queues(): readonly RequestQueue[] {
    return this.#peers.queues
  }

  get isConnected(): boolean {
    return this.#peers.connected.length > 0
  }

  get isSettled(): boolean {
    return this.#peers.isSettled
  }

  get services(): readonly Service[] | undefined {
    return this.#peers.services
  }

  get refusals(): readonly PeerFailure[] | undefined {
    return this.#discovery === undefined ? this.#peers.refusals : undefined
  }

  get peers(): readonly KnownPeer[] {
    return this.#peers.known
  }

  get discoveryError(): Error | undefined {
    return this.#discovery?.failures[0]?.error
  }

  onChange(listener: () => void): () => void {
    return this.#peers.onChange(listener)
  }

  add(address: string): readonly Peer[] {
    this.#closing.signal.throwIfAborted()
    return this.#parse(address).map((parsed) => this.#peers.addAddress(parsed, this.#settings))
  }

  async dial(address: string, signal: AbortSignal): Promise<ServicePeer> {
    const connect = async (peer: Peer, inner: AbortSignal): Promise<ServicePeer> => {
      const { checked } = await this.#connect(peer, inner)
      await checked
      return { peerId: peer.peerId }
    }
    const known = this.#peers.usable.find((peer) => peer.hasId(address))
    return await this.#whileOpen(signal, (linked) =>
      firstOf(known ? [known] : this.add(address), connect, linked)
    )
  }

  remove(node: string): boolean {
    const ids =
      this.#peers.find(node) !== undefined || !String(node).includes('/')
        ? splitAddresses(String(node))
        : this.#parse(node).map(({ peerId, multiaddr }) => peerId ?? multiaddr.toString())
    return ids.filter((id) => this.#peers.remove(id)).length > 0
  }

  #parse(text: string): ServiceAddress[] {
    return splitAddresses(text).map((address) => parseServiceAddress(address, this.#policy))
  }

  redial(): void {
    this.#discovery?.reset()
    this.#dialer.redial(this.#peers.all)
  }

  candidates(protocols: readonly string[] = []): readonly ServicePeer[] {
    return this.#peers.ranked(protocols).map((peer) => peer.forService(protocols))
  }

  reportResult({ peerId }: ServicePeer, protocols: readonly string[], error?: Error): void {
    const score = this.#peers.find(peerId)?.forService(protocols).score
    if (error === undefined) {
      score?.succeeded()
    } else if (hasErrorCode(error, 'ERR_REMOTE_STATUS') && error.statusCode === 429) {
      score?.rateLimited()
    } else if (isFault(error)) {
      score?.failed()
    }
  }

  async request(
    { peerId }: ServicePeer,
    request: PeerRequest,
    signal: AbortSignal
  ): Promise<PeerResponse & ServicePeer> {
    return await this.#whileOpen(signal, async (linked) => {
      const peer = this.#find(peerId)
      const { semaphore, score } = peer.forService(request.protocols)
      const connect = (): Promise<ReadyConnection> => this.#connect(peer, linked)
      try {
        await connect() // before queueing, so that requests to a node that is down fail at once
        return await semaphore.run(
          () => sendRequest(connect, upgradeRequest(request), linked),
          linked
        )
      } catch (error) {
        // A response that is too long may be correct: the store client then asks for a smaller page.
        if (isFault(error) && !hasErrorCode(error, 'ERR_LIMIT_EXCEEDED') && !isOffline()) {
          score.failed()
        }
        throw error
      }
    })
  }

  async openStream(
    { peerId }: ServicePeer,
    protocols: readonly string[],
    signal: AbortSignal
  ): Promise<Stream> {
    return await this.#whileOpen(signal, async (linked) => {
      const { connection, checked } = await this.#connect(this.#find(peerId), linked)
      await withSignals([linked], () => checked)
      return await openStream(connection, protocols, linked)
    })
  }

  async network(signal: AbortSignal): Promise<NetworkConfig> {
    return await this.#whileOpen(signal, async (linked) => {
      if (this.#peers.promising.length === 0) {
        await this.#discovery?.withMore([], async () => undefined, linked)
      }
      return withShardCount(this.#cluster.network ?? (await this.#learning.join(linked)))
    })
  }

  async waitForConnection(signal: AbortSignal, protocols: readonly string[] = []): Promise<void> {
    await this.#whileOpen(signal, async (linked) => {
      const hasChoice = (): boolean =>
        this.#peers.usable.length > 1 || this.#discovery !== undefined
      while (!this.isConnected && (hasChoice() || isOffline())) {
        try {
          await this.#connecting.join(linked)
          break
        } catch (error) {
          if (!hasErrorCode(error, 'ERR_NO_USABLE_PEER')) {
            throw error
          }
        }
        if (!isOffline() || this.refusals !== undefined) {
          return
        }
        await this.#untilOnline(linked)
      }
      const [service] = this.#discovery === undefined ? [] : servicesOf(protocols)
      if (service !== undefined && !(await this.#peers.mayOffer(protocols, linked))) {
        // If there is none, the caller's requests say why.
        await this.#findService(service, linked).catch(() => linked.throwIfAborted())
      }
    })
  }

  async connect(signal: AbortSignal): Promise<void> {
    await this.network(signal)
    await this.#whileOpen(signal, async (linked) => {
      if (!this.isConnected) {
        const { checked } = await this.#connecting.join(linked)
        await checked
      }
      if (!this.isSettled) {
        await this.#findService(undefined, linked)
      }
    })
  }

  async find(
    service: Service,
    signal: AbortSignal,
    onFailure: (failure: PeerFailure) => void
  ): Promise<ServicePeer> {
    return await this.#whileOpen(signal, (linked) => this.#findService(service, linked, onFailure))
  }

  /** Runs a task that the caller's signal and `close()` both abort. */
  async #whileOpen<T>(signal: AbortSignal, run: (linked: AbortSignal) => Promise<T>): Promise<T> {
    return await withSignals([this.#closing.signal, signal], run)
  }

  #find(peerId: string): Peer {
    const peer = this.#peers.find(peerId)
    if (peer === undefined) {
      throw new ConnectionError('this peer is not among the service nodes')
    }
    return peer
  }

  /** Returns the open connection to a node, or opens one. Throws the reason if the node cannot be used. */
  async #connectionTo(peer: Peer, signal: AbortSignal): Promise<Connection> {
    if (peer.refusal !== undefined) {
      throw peer.refusal
    }
    try {
      return peer.connectionIn(this.#libp2p) ?? (await this.#dialer.dial(peer, signal))
    } catch (error) {
      this.#peers.emitChange() // a search continues when nodes have failed
      throw error
    }
  }

  /**
   * Finds or opens a connection and checks the node's cluster. If negotiation is optimistic, requests do not wait for the check
   * but run at the same time.
   */
  async #connect(peer: Peer, signal: AbortSignal): Promise<ReadyConnection> {
    const connection = await this.#connectionTo(peer, signal)
    const checked = this.#cluster.check(connection, peer)
    checked.catch(() => this.#peers.emitChange())
    if (optimisticStreamsOf(connection) === undefined) {
      await checked
    }
    return { connection, checked }
  }

  /** Resolves when the platform is online again, or a node is connected. */
  async #untilOnline(signal: AbortSignal): Promise<void> {
    const ended = new AbortController()
    onOnline(() => this.#peers.emitChange(), ended.signal)
    try {
      await until(this, () => this.isConnected || !isOffline(), signal)
    } finally {
      ended.abort()
    }
  }

  /** Connects to a node that offers the service, or any service if none is named. */
  async #findService(
    service: Service | undefined,
    signal: AbortSignal,
    onFailure?: (failure: PeerFailure) => void
  ): Promise<ServicePeer> {
    const check = async (peer: Peer, inner: AbortSignal): Promise<ServicePeer> => {
      const { connection, checked } = await this.#connect(peer, inner)
      await withSignals([inner], () => checked)
      const services = servicesOf(await this.#peers.waitForProtocols(peer, connection, inner))
      if (service === undefined ? services.length === 0 : !services.includes(service)) {
        throw new UnsupportedError(`the node does not offer ${service ?? 'any service'}`)
      }
      return { peerId: peer.peerId }
    }
    return await this.#firstOf(check, signal, onFailure)
  }

  /**
   * Tries all nodes until one succeeds, including nodes that are discovered meanwhile. See {@link firstOf}.
   *
   * @param tried - nodes not to try
   */
  async #firstOf<T>(
    run: (peer: Peer, signal: AbortSignal) => Promise<T>,
    signal: AbortSignal,
    onFailure?: (failure: PeerFailure) => void,
    tried: readonly Peer[] = []
  ): Promise<T> {
    const discovery = this.#discovery
    if (discovery === undefined) {
      return await firstOf(this.#peers.ranked(), run, signal, onFailure)
    }
    const peers = this.#peers.promising.filter((peer) => !tried.includes(peer))
    const known = [...tried, ...peers]
    const tryFurther = (inner: AbortSignal): Promise<T> =>
      discovery.withMore(known, () => this.#firstOf(run, inner, onFailure, known), inner)
    try {
      const tryKnown = (inner: AbortSignal): Promise<T> => firstOf(peers, run, inner, onFailure)
      return await race([tryKnown, tryFurther], SEARCH_HEAD_START_MS, signal)
    } catch (reason) {
      signal.throwIfAborted()
      const errors = (reason as AggregateError).errors as NoUsablePeerError[]
      throw new NoUsablePeerError(errors.flatMap(({ failures }) => failures).slice(-MAX_FAILURES))
    }
  }

  /** Asks the nodes for their cluster and shards; the first answer decides. */
  async #learnNetwork(signal: AbortSignal): Promise<NetworkConfig> {
    return await firstOf(
      this.#peers.ranked(),
      async (peer, inner) => {
        const connection = await this.#connectionTo(peer, inner)
        return await withSignals([inner], () => this.#cluster.learn(connection, peer))
      },
      signal
    )
  }
}
