import { after } from '../base/lib/async/clock.ts'
import { withDeadline, withSignals } from '../base/lib/async/deadline.ts'
import { isOffline, Listeners, onOnline } from '../base/lib/listeners.ts'
import type { NetworkConfig } from '../base/message/topics.ts'
import type { Libp2pServicePeers } from '../base/peers/libp2p-service-peers.ts'
import { assertService, type Service } from '../base/peers/model/peer.ts'
import { createOutageError } from '../base/peers/outage.ts'
import type {
  ConnectedPeer,
  KnownPeer,
  RequestQueue,
  StreamHost
} from '../base/peers/service-peers.ts'
import { ClosedError, hasErrorCode, NoUsablePeerError, type PeerFailure } from '../errors.ts'
import type { CallOptions } from '../options.ts'
import type { Host } from './host.ts'
import { KeepAlive } from './keep-alive.ts'
import {
  type ConnectionChange,
  type LightNode,
  NODE_DEFAULTS,
  type NodeState
} from './light-node.ts'
import { Reconnector } from './reconnect.ts'
import type { ClosingWebSockets } from './websockets.ts'

/** The parts of a light node. */
interface StartedNodeParts {
  readonly host: Host
  readonly servicePeers: Libp2pServicePeers
  readonly sockets: ClosingWebSockets
}

/** Timings of a light node, see {@link LightNodeOptions}. */
type StartedNodeTimings = Readonly<
  Record<'pingIntervalMs' | 'pingTimeoutMs' | 'minRedialMs' | 'maxRedialMs', number>
>

/** A light node over a host that has started. */
export class StartedNode implements LightNode {
  readonly servicePeers: Libp2pServicePeers
  readonly peerId: string
  readonly streamHost: StreamHost
  readonly #host: Host
  readonly #sockets: ClosingWebSockets
  readonly #connectionListeners = new Listeners<ConnectionChange>()
  readonly #stateListeners = new Listeners<NodeState>()
  readonly #keepAlive: KeepAlive
  readonly #reconnector: Reconnector
  readonly #reconnecting: Promise<unknown>
  readonly #closing = new AbortController()
  #closed: Promise<void> | undefined
  #state: NodeState = { status: 'connecting', services: [] }
  #connectedPeers: readonly string[] = []
  #reportedState: NodeState
  #isReporting = false

  constructor({ host, servicePeers, sockets }: StartedNodeParts, timings: StartedNodeTimings) {
    this.#host = host
    this.#sockets = sockets
    this.streamHost = host
    this.servicePeers = servicePeers
    this.peerId = host.peerId.toString()
    this.#keepAlive = new KeepAlive({
      intervalMs: timings.pingIntervalMs,
      timeoutMs: timings.pingTimeoutMs,
      openSocket: sockets.prepare,
      mayGetPushes: () => servicePeers.pushHost.receiver !== undefined
    })
    this.#reconnector = new Reconnector({
      peers: servicePeers,
      onChange: this.#reportState,
      minBackoffMs: timings.minRedialMs,
      maxBackoffMs: timings.maxRedialMs
    })
    this.#reportedState = this.#currentState
    const { signal } = this.#closing
    host.addEventListener('connection:open', ({ detail }) => this.#keepAlive.watch(detail))
    servicePeers.pushHost.onConnectionChange((change) => this.#connectionListeners.emit(change))
    servicePeers.onChange(this.#reportState)
    onOnline(() => this.reconnect(), signal)
    globalThis.addEventListener?.(
      'offline',
      () => {
        this.#keepAlive.check() // connections on the same machine still work
        this.#reportState()
      },
      { signal }
    )
    this.#reconnecting = this.#reconnector.run(signal).catch(() => undefined)
  }

  get [Symbol.toStringTag](): string {
    return 'LightNode'
  }

  get state(): NodeState {
    const state = this.#currentState
    if (!isSameState(this.#state, state)) {
      this.#state = state
    }
    return this.#state
  }

  get #currentState(): NodeState {
    if (this.#closing.signal.aborted) {
      return { status: 'closed', services: [] }
    }
    const { discoveryError, networkError } = this.servicePeers
    return {
      ...this.#connectionState,
      ...(discoveryError && { discoveryError }),
      ...(networkError && { networkError })
    }
  }

  get #connectionState(): NodeState {
    const { isSettled, services, refusals } = this.servicePeers
    if (isSettled && services !== undefined) {
      return { status: services.length > 0 ? 'ready' : 'incompatible', services }
    }
    if (refusals !== undefined) {
      return { status: 'incompatible', services: [], lastError: new NoUsablePeerError(refusals) }
    }
    const dropping = this.servicePeers.candidates().find(({ dropError }) => dropError !== undefined)
    const { lastError = dropping?.dropError, nextRetryAtMs } = this.#reconnector
    return {
      status: isOffline() ? 'offline' : 'connecting',
      services: [],
      ...(lastError && { lastError }),
      ...(nextRetryAtMs !== undefined && { nextRetryAtMs })
    }
  }

  get peers(): readonly KnownPeer[] {
    return this.servicePeers.peers
  }

  get queues(): readonly RequestQueue[] {
    return this.servicePeers.queues
  }

  get connectedPeers(): readonly string[] {
    const { connectedPeers } = this.servicePeers.pushHost
    if (connectedPeers.join() !== this.#connectedPeers.join()) {
      this.#connectedPeers = connectedPeers
    }
    return this.#connectedPeers
  }

  async network(options: CallOptions = {}): Promise<NetworkConfig> {
    return await withDeadline('network', options, NODE_DEFAULTS.networkTimeoutMs, ({ signal }) =>
      this.servicePeers.network(signal)
    )
  }

  async ready(service: Service, options: CallOptions = {}): Promise<ConnectedPeer> {
    assertService(service)
    const failures = new Map<string, PeerFailure>()
    const onFailure = (failure: PeerFailure): void => {
      failures.set(failure.peerId, failure)
    }
    try {
      return await withDeadline('ready', options, NODE_DEFAULTS.readyTimeoutMs, (signal) =>
        withSignals([this.#closing.signal, signal], (either) =>
          this.#reconnector.find(service, either, onFailure)
        )
      )
    } catch (error) {
      if (!hasErrorCode(error, 'ERR_TIMEOUT') || error.operation !== 'ready') {
        throw error
      }
      const peers = this.servicePeers.candidates()
      const causeAt = (peerId: string): Error | undefined =>
        this.peers.find((peer) => peer.peerId === peerId && !peer.isConnected)?.error
      throw createOutageError(
        peers.map(
          ({ peerId }) => failures.get(peerId) ?? { peerId, error: causeAt(peerId) ?? error }
        )
      )
    }
  }

  addServiceNode(address: string): void {
    this.servicePeers.add(address)
    this.#reconnector.retryNow()
  }

  async dial(address: string, options: CallOptions = {}): Promise<ConnectedPeer> {
    return await withDeadline('dial', options, NODE_DEFAULTS.readyTimeoutMs, ({ signal }) =>
      this.servicePeers.dial(address, signal)
    )
  }

  removeServiceNode(node: string): boolean {
    return this.servicePeers.remove(node)
  }

  reconnect(): void {
    this.#keepAlive.check()
    this.servicePeers.redial()
    this.#reconnector.retryNow()
    this.#reportState()
  }

  onConnectionChange(listener: (change: ConnectionChange) => void): () => void {
    return this.#connectionListeners.add(listener)
  }

  onStateChange(listener: (state: NodeState) => void): () => void {
    return this.#stateListeners.add(listener)
  }

  async close(): Promise<void> {
    this.#closing.abort(new ClosedError())
    this.#closed ??= this.#close()
    this.#reportState()
    await this.#closed
  }

  async #close(): Promise<void> {
    await this.servicePeers.close()
    await this.#reconnecting
    // The host waits for its peers, which may be gone
    const cancel = after(NODE_DEFAULTS.closeTimeoutMs, () => this.#abortConnections())
    try {
      await this.#host.stop()
    } finally {
      cancel()
      this.#abortConnections()
      await this.#sockets.close()
      this.#connectionListeners.clear()
      this.#stateListeners.clear()
    }
  }

  #abortConnections(): void {
    for (const connection of this.#host.getConnections()) {
      connection.abort(new ClosedError())
    }
  }

  /** Reports the state if it has changed. If a listener changes it again, all listeners get the first change before the second. */
  readonly #reportState = (): void => {
    if (this.#isReporting) {
      return
    }
    this.#isReporting = true
    for (let { state } = this; !isSameState(this.#reportedState, state); { state } = this) {
      this.#reportedState = this.#currentState // The app may change `state`, for example by sorting its services.
      this.#stateListeners.emit(state)
    }
    this.#isReporting = false
  }
}

function isSameState(a: NodeState, b: NodeState): boolean {
  return (
    a.status === b.status &&
    a.nextRetryAtMs === b.nextRetryAtMs &&
    a.lastError?.message === b.lastError?.message &&
    a.discoveryError?.message === b.discoveryError?.message &&
    a.networkError?.message === b.networkError?.message &&
    a.services.join() === b.services.join()
  )
}
