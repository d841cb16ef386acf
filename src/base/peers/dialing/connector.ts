import type { Connection } from '@libp2p/interface'
import {
  hasErrorCode,
  type NoUsablePeerError,
  type PeerFailure,
  UnsupportedError
} from '../../../errors.ts'
import { race, SharedTask } from '../../lib/async/concurrency.ts'
import { until, withSignals } from '../../lib/async/deadline.ts'
import { isOffline, onOnline } from '../../lib/listeners.ts'
import type { NetworkConfig } from '../../message/topics.ts'
import type { Cluster } from '../cluster.ts'
import { type Peer, type Service, servicesOf } from '../model/peer.ts'
import type { DialingLibp2p } from '../options.ts'
import { createOutageError } from '../outage.ts'
import type { ReadyConnection } from '../requests/request.ts'
import type { ConnectedPeer } from '../service-peers.ts'
import { hooksOf, optimisticStreamsOf } from '../transport/connection-hooks.ts'
import { type Dialer, firstOf } from './dialer.ts'
import type { Discovery } from './discovery.ts'
import { MAX_FAILURES, type PeerList } from './peer-list.ts'

/** How long the known nodes are tried before a search for further ones starts as well, in milliseconds. */
const SEARCH_HEAD_START_MS = 1_000

/** Dependencies of a {@link Connector}. */
export interface ConnectorComponents {
  readonly libp2p: DialingLibp2p
  readonly peers: PeerList
  readonly dialer: Dialer
  readonly cluster: Cluster
  readonly discovery: Discovery | undefined
}

/** Gets a connection to a node of the right cluster: to a certain one, to any, or to one that offers a service. */
export class Connector {
  readonly #libp2p: DialingLibp2p
  readonly #peers: PeerList
  readonly #dialer: Dialer
  readonly #cluster: Cluster
  readonly #discovery: Discovery | undefined
  /** Asks the nodes for their cluster and shards; the first answer decides. */
  readonly #learning = new SharedTask((signal) =>
    firstOf(this.#peers.ranked(), (peer, inner) => this.#learn(peer, inner), signal)
  )
  readonly #connecting = new SharedTask((signal) =>
    this.#firstOf((peer, inner) => this.connectTo(peer, inner), signal)
  )

  constructor({ libp2p, peers, dialer, cluster, discovery }: ConnectorComponents) {
    this.#libp2p = libp2p
    this.#peers = peers
    this.#dialer = dialer
    this.#cluster = cluster
    this.#discovery = discovery
  }

  /** See {@link ServicePeers.network}. */
  async network(signal: AbortSignal): Promise<NetworkConfig> {
    if (this.#peers.promising.length === 0) {
      await this.#discovery?.withMore([], async () => undefined, signal)
    }
    // A call that comes just after the app has added its first node must not join an attempt without any.
    if (this.#cluster.network === undefined && this.#peers.all.length === 0) {
      throw createOutageError([])
    }
    return this.#cluster.network ?? (await this.#learning.join(signal))
  }

  /** See {@link ServicePeers.waitForConnection}. */
  async waitForConnection(signal: AbortSignal, protocols: readonly string[]): Promise<void> {
    const hasChoice = (): boolean => this.#peers.usable.length > 1 || this.#discovery !== undefined
    while (!this.#isConnected && (hasChoice() || isOffline())) {
      try {
        await this.#connecting.join(signal)
        break
      } catch (error) {
        if (!hasErrorCode(error, 'ERR_NO_USABLE_PEER')) {
          throw error
        }
      }
      if (!isOffline() || (this.#discovery === undefined && this.#peers.refusals !== undefined)) {
        return
      }
      await this.#untilOnline(signal)
    }
    const [service] = this.#discovery === undefined ? [] : servicesOf(protocols)
    if (service !== undefined && !(await this.#peers.mayOffer(protocols, signal))) {
      // If there is none, the caller's requests say why.
      await this.findService(service, signal).catch(() => signal.throwIfAborted())
    }
  }

  /** See {@link ManagedServicePeers.connect}. */
  async settle(signal: AbortSignal): Promise<void> {
    if (!this.#isConnected) {
      const { checked } = await this.#connecting.join(signal)
      await checked
    }
    if (!this.#peers.isSettled) {
      await this.findService(undefined, signal)
    }
  }

  /** Connects to the first of some nodes that answers. */
  async dial(peers: readonly Peer[], signal: AbortSignal): Promise<ConnectedPeer> {
    const connect = async (peer: Peer, inner: AbortSignal): Promise<ConnectedPeer> => {
      const { checked } = await this.connectTo(peer, inner)
      await checked
      return { peerId: peer.peerId }
    }
    return await firstOf(peers, connect, signal)
  }

  get #isConnected(): boolean {
    return this.#peers.connected.length > 0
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
  async connectTo(peer: Peer, signal: AbortSignal): Promise<ReadyConnection> {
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
      await until(this.#peers, () => this.#isConnected || !isOffline(), signal)
    } finally {
      ended.abort()
    }
  }

  /** Connects to a node that offers the service, or any service if none is named. */
  async findService(
    service: Service | undefined,
    signal: AbortSignal,
    onFailure?: (failure: PeerFailure) => void
  ): Promise<ConnectedPeer> {
    const check = async (peer: Peer, inner: AbortSignal): Promise<ConnectedPeer> => {
      const { connection, checked } = await this.connectTo(peer, inner)
      await withSignals([inner], () => checked)
      const services = servicesOf(await this.#peers.waitForProtocols(peer, connection, inner))
      if (service === undefined ? services.length === 0 : !services.includes(service)) {
        const refusal = hooksOf(connection).findRefusal?.()
        throw refusal ?? new UnsupportedError(`the node does not offer ${service ?? 'any service'}`)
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
      throw createOutageError(errors.flatMap(({ failures }) => failures).slice(-MAX_FAILURES))
    }
  }

  /** Asks once more if the connection ends, as other requests do. Only the second end tells a refusal from a broken link. */
  async #learn(peer: Peer, signal: AbortSignal): Promise<NetworkConfig> {
    for (let isRepeated = false; ; isRepeated = true) {
      const connection = await this.#connectionTo(peer, signal)
      try {
        return await withSignals([signal], () => this.#cluster.learn(connection, peer))
      } catch (error) {
        if (isRepeated || connection.status === 'open' || !hasErrorCode(error, 'ERR_CONNECTION')) {
          throw error
        }
      }
    }
  }
}
