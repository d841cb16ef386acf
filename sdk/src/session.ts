import type { Service } from 'waku-light'
import { ClosedError } from 'waku-light/errors'
import {
  createMergingReader,
  createPusher,
  createSubscriber,
  listFirst,
  openReceiver,
  type PeerPool,
  poolOf
} from 'waku-light/internal'
import { LIGHT_PUSH_2 } from 'waku-light/light-push'
import type { LightNode } from 'waku-light/node'
import type { Receiver } from 'waku-light/resume'
import type { Settings } from './options.ts'

/** Pause before a node is dialed again only to have enough connections, in milliseconds. */
const REDIAL_MS = 30_000
const MAX_TIMER_MS = 2 ** 31 - 1

/**
 * Returns the current session, after waiting for any pending `start()` or `stop()` call. Rejects
 * with a {@link ClosedError} if the light node isn't started.
 */
export type GetSession = () => Promise<Session>

/** Holds a light node and its clients between `start()` and `stop()`. */
export class Session {
  readonly node: LightNode
  readonly lightPush: ReturnType<typeof createPusher>
  readonly legacyPush: ReturnType<typeof createPusher>
  readonly store: ReturnType<typeof createMergingReader>
  readonly receiver: Receiver
  readonly #settings: Settings
  readonly #closing = new AbortController()

  constructor(node: LightNode, settings: Settings) {
    const filter = createSubscriber(node.servicePeers)
    const redundancy = settings.filterCount
    const minBackoffMs = settings.lightPush.retryIntervalMs || undefined
    const servicePeers = prefer(poolOf(node), settings.storePeers)
    this.node = node
    this.#settings = settings
    this.lightPush = createPusher(node.servicePeers, { minBackoffMs })
    this.legacyPush = createPusher(node.servicePeers, { minBackoffMs, protocols: [LIGHT_PUSH_2] })
    this.store = createMergingReader(servicePeers)
    this.receiver = openReceiver({
      node: {
        servicePeers,
        onConnectionChange: (listener) => node.onConnectionChange(listener),
        get connectedPeers() {
          return node.connectedPeers
        }
      },
      store: this.store,
      filter: {
        subscribe: (criteria, onMessage, options) =>
          filter.subscribe(criteria, onMessage, { ...options, redundancy })
      }
    })
    this.#keepConnected().catch(() => {}) // Only closing ends it.
  }

  /** Aborted when the session is closed. */
  get signal(): AbortSignal {
    return this.#closing.signal
  }

  /** Whether a usable service node is known or may still be discovered. */
  get mayConnect(): boolean {
    return this.node.state.status !== 'incompatible' || this.#settings.peerDiscovery.length > 0
  }

  /** True if a connected node offers the service. */
  offers(service: Service): boolean {
    return this.node.state.services.includes(service)
  }

  /**
   * Returns whether more connections are needed, either because too few service nodes are connected
   * or because none of them offers one of the given services.
   */
  needs(services: readonly Service[] = []): boolean {
    return (
      this.node.connectedPeers.length < this.#settings.peerCount ||
      !services.every((service) => this.offers(service))
    )
  }

  /**
   * Waits until `isMet` returns true or the timeout expires. The condition is checked again
   * whenever the state of the service nodes changes.
   *
   * @throws a {@link ClosedError} if the session is closed
   */
  async until(isMet: () => boolean, timeoutMs: number): Promise<void> {
    const { signal } = this
    if (!signal.aborted && !isMet()) {
      await new Promise<void>((resolve) => {
        const end = (): void => {
          clearTimeout(timer)
          removeListeners.forEach((remove) => remove())
          resolve()
        }
        const check = (): unknown => (signal.aborted || isMet()) && end()
        const timer = setTimeout(end, Math.min(Math.max(0, timeoutMs), MAX_TIMER_MS))
        const removeListeners = [poolOf(this.node).onChange(check), this.node.onStateChange(check)]
      })
    }
    signal.throwIfAborted()
  }

  /**
   * Waits until a service is available. Unlike `node.ready`, it also waits for service nodes that
   * the app or peer discovery hasn't added yet.
   */
  async ready(service: Service, timeoutMs: number): Promise<void> {
    const { node } = this
    const endMs = performance.now() + timeoutMs
    const leftMs = (): number => Math.max(1, endMs - performance.now())
    const isHopeless = (): boolean => !this.mayConnect && node.peers.length > 0
    while (!this.offers(service)) {
      await this.until(() => node.state.status !== 'incompatible' || isHopeless(), leftMs())
      try {
        await node.ready(service, { timeoutMs: leftMs() })
        return
      } catch (error) {
        if (leftMs() === 1 || isHopeless()) {
          throw error
        }
      }
    }
  }

  async close(): Promise<void> {
    this.#closing.abort(new ClosedError())
    this.receiver.close()
    await this.node.close()
  }

  /** A light node keeps one connection by itself. Apps expect more, and show their number as the health. */
  async #keepConnected(): Promise<never> {
    const { node } = this
    const dialedAtMs = new Map<string, number>()
    const findNext = (): { readonly peerId: string } | undefined => {
      const { connectedPeers } = node
      return connectedPeers.length > 0 && connectedPeers.length < this.#settings.peerCount
        ? poolOf(node)
            .candidates()
            .find(
              (peer) =>
                !connectedPeers.includes(peer.peerId) &&
                performance.now() - (dialedAtMs.get(peer.peerId) ?? -Infinity) > REDIAL_MS
            )
        : undefined
    }
    for (;;) {
      await this.until(() => findNext() !== undefined, REDIAL_MS / 3)
      const peer = findNext()
      if (peer !== undefined) {
        dialedAtMs.set(peer.peerId, performance.now())
        await node.dial(peer.peerId).catch(() => {}) // The next one is tried.
      }
    }
  }
}

/** Puts the nodes with these addresses first. */
function prefer(peers: PeerPool, addresses: readonly string[]): PeerPool {
  const ids = addresses.map((address) => address.split('/p2p/')[1] ?? address)
  listFirst(ids.flatMap((id) => peers.candidates().find((peer) => peer.hasId(id)) ?? []))
  return {
    maxMessageBytes: peers.maxMessageBytes,
    network: peers.network.bind(peers),
    request: peers.request.bind(peers),
    waitForConnection: peers.waitForConnection.bind(peers),
    reportResult: peers.reportResult.bind(peers),
    dial: peers.dial.bind(peers),
    onChange: peers.onChange.bind(peers),
    get isConnected() {
      return peers.isConnected
    },
    candidates(protocols) {
      const all = peers.candidates(protocols)
      return [...new Set([...all.filter((peer) => ids.some((id) => peer.hasId(id))), ...all])]
    }
  }
}
