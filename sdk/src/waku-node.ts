import { generateKeyPair } from '@libp2p/crypto/keys'
import { TypedEventEmitter } from '@libp2p/interface'
import { peerIdFromPrivateKey } from '@libp2p/peer-id'
import {
  type CreateDecoderParams,
  type CreateEncoderParams,
  HealthStatus,
  type IDecodedMessage,
  type IDecoder,
  type IEncoder,
  type IWaku,
  type IWakuEvents,
  type Libp2p,
  type LightNode,
  type Protocols
} from '@waku/interfaces'
import type { Service } from 'waku-light'
import { ClosedError, UnsupportedError } from 'waku-light/errors'
import { createLightNode as createOurNode } from 'waku-light/node'
import { runDiscovery } from './discovery.ts'
import { Filter } from './filter.ts'
import { reportHealth } from './health.ts'
import { Libp2pView } from './libp2p.ts'
import { LightPush } from './light-push.ts'
import { Decoder, Encoder } from './messages.ts'
import { type CreateNodeOptions, type Settings, toSettings } from './options.ts'
import { createStoreEvents, type StoreEvents } from './reliable-channel.ts'
import { reword } from './reword.ts'
import { toRoutingInfo } from './routing.ts'
import { Session } from './session.ts'
import { Store } from './store.ts'
import { RUN_A_NODE, unsupported, warn } from './unsupported.ts'

const SERVICES: Readonly<Record<string, Service>> = {
  lightpush: 'light-push',
  filter: 'filter',
  store: 'store'
}
const STREAM_TIMEOUT_MS = 10_000
/** How long `waitForPeers` waits at most if a node is connected, in milliseconds. */
const CONNECTED_WAIT_MS = 10_000

/**
 * Creates a light node with the API of `@waku/sdk`, and starts it unless `autoStart` is false.
 *
 * @throws an {@link InvalidArgumentError} for invalid options
 */
export async function createLightNode(options?: CreateNodeOptions): Promise<LightNode> {
  const settings = toSettings(options ?? {})
  const autoStart = options?.autoStart
  const privateKey = settings.node.privateKey ?? (await generateKeyPair('Ed25519'))
  const isKeyGenerated = privateKey !== settings.node.privateKey
  const node = new WakuNode({ ...settings, node: { ...settings.node, privateKey, isKeyGenerated } })
  if (autoStart !== false) {
    await node.start()
  }
  return node
}

/** Waits for service nodes that support the given protocols. Equivalent to `waku.waitForPeers`. */
export async function waitForRemotePeer(
  waku: IWaku,
  protocols?: Protocols[],
  timeoutMs?: number
): Promise<void> {
  await waku.waitForPeers(protocols, timeoutMs)
}

/** The light node returned by {@link createLightNode}. */
export class WakuNode implements LightNode {
  readonly [Symbol.toStringTag]: string = 'WakuNode'
  readonly events: LightNode['events'] = new TypedEventEmitter<IWakuEvents>()
  readonly peerId: IWaku['peerId']
  readonly libp2p: Libp2p
  /** The light push client, which publishes messages. */
  readonly lightPush: LightPush
  /** The filter client, which subscribes to live messages. */
  readonly filter: Filter
  /** The store client, which reads message history. */
  readonly store: Store
  readonly relay = undefined
  /** Read by `ReliableChannel`. @internal */
  readonly peerManager: { readonly events: StoreEvents }
  readonly #settings: Settings
  readonly #view: Libp2pView
  /** The nodes of the next start: at first the configured ones, later those that were in use. */
  #addresses: readonly string[]
  #session: Session | undefined
  #getHealth: (() => HealthStatus) | undefined
  /** The calls of `start` and `stop`, one after the other. */
  #changing: Promise<unknown> = Promise.resolve()

  constructor(settings: Settings) {
    const privateKey =
      settings?.node?.privateKey ?? unsupported('new WakuNode', 'use createLightNode')()
    this.#settings = settings
    this.#addresses = settings.node.serviceNodes
    this.peerId = peerIdFromPrivateKey(privateKey)
    this.#view = new Libp2pView(this.peerId, this.#getSession)
    this.libp2p = this.#view as unknown as Libp2p
    this.lightPush = new LightPush(this.#getSession, settings, this.#view)
    this.filter = new Filter(() => this.#changing.then(() => this.#session))
    this.store = new Store(this.#getSession)
    this.peerManager = { events: createStoreEvents(this.libp2p, () => this.filter.areLive()) }
  }

  get health(): HealthStatus {
    return (this.#session && this.#getHealth?.()) ?? HealthStatus.Unhealthy
  }

  get protocols(): string[] {
    return this.#view.getProtocols()
  }

  isStarted(): boolean {
    return this.#session !== undefined
  }

  isConnected(): boolean {
    return globalThis.navigator?.onLine !== false && this.#view.getConnections().length > 0
  }

  async start(): Promise<void> {
    await this.#change(async () => {
      this.#session ??= await this.#open()
    })
    await this.filter.start()
  }

  /** Closes all connections. If you start the light node again, its subscriptions resume. */
  async stop(): Promise<void> {
    this.filter.carryOver() // at once, because an app may subscribe anew without waiting
    await this.#change(async () => {
      this.filter.suspend()
      const session = this.#session
      this.#session = undefined
      const own = session?.node.peers.filter(({ source }) => source === 'app')
      this.#addresses = own?.flatMap(({ multiaddrs }) => multiaddrs) ?? this.#addresses
      await session?.close()
    })
  }

  /**
   * Connects to a service node and adds it to the nodes that this light node uses. Returns a stream
   * that is closed after 10 s. Requests don't need this stream, because they open their own.
   */
  async dial(...[peer, protocols]: Parameters<IWaku['dial']>): ReturnType<IWaku['dial']> {
    const clients = { store: this.store, lightpush: this.lightPush, filter: this.filter }
    const codecs = Object.entries(clients).flatMap(([name, { multicodec }]) =>
      protocols?.length && !protocols.includes(name as Protocols) ? [] : multicodec
    )
    if (codecs.length === 0) {
      unsupported('dialing a peer for Waku Relay', RUN_A_NODE)()
    }
    const connection = await this.#view.dial(peer)
    if (protocols?.length) {
      // A stream opens before the node has agreed to its protocol, so the node's own list has to tell.
      await this.waitForPeers([], STREAM_TIMEOUT_MS)
      const offered = (await this.#view.peerStore.get(connection.remotePeer)).protocols
      if (offered.length > 0 && !codecs.some((codec) => offered.includes(codec))) {
        throw new UnsupportedError('protocol selection failed')
      }
    }
    const signal = AbortSignal.timeout(STREAM_TIMEOUT_MS)
    const stream = await connection.newStream(codecs, { signal })
    signal.addEventListener('abort', () => stream.abort(signal.reason as Error))
    return stream
  }

  /**
   * Disconnects from a service node. As in `@waku/sdk`, the light node may reconnect to it later
   * unless you delete it from `libp2p.peerStore`.
   */
  async hangUp(...[peer]: Parameters<IWaku['hangUp']>): Promise<boolean> {
    return await this.#view.hangUp(peer).then(
      () => true,
      () => false
    )
  }

  /**
   * Waits until each of the given protocols is supported by a connected service node.
   *
   * If a service node is already connected when you call this method, it waits only for the
   * protocols that you specify explicitly, and for at most 10 s. The promise then resolves even if
   * no node supports those protocols. This matches the behaviour of `@waku/sdk`.
   *
   * @throws a {@link NoUsablePeerError} if no service node was connected when you called the method
   * and the timeout expires. The error's `failures` property lists the reason for each service
   * node.
   */
  async waitForPeers(protocols?: Protocols[], timeoutMs?: number): Promise<void> {
    const session = await this.#getSession().catch((error) => {
      throw reword(error, 'Waku node is not started')
    })
    const names: string[] = protocols?.length ? protocols : Object.keys(SERVICES)
    if (names.includes('relay')) {
      throw new UnsupportedError(`Cannot wait for Relay peer: protocol not mounted; ${RUN_A_NODE}`)
    }
    const services = names.flatMap((name) => SERVICES[name] ?? [])
    const { node } = session
    const endMs = performance.now() + (Number(timeoutMs) || Infinity)
    const leftMs = (): number => endMs - performance.now()
    if (node.connectedPeers.length > 0) {
      const isIdentified = (): boolean =>
        node.peers.every((one) => !one.isConnected || one.services)
      const limitMs = Math.min(leftMs(), CONNECTED_WAIT_MS)
      const named = protocols?.length ? services : []
      await Promise.allSettled([
        session.until(isIdentified, limitMs),
        ...named.map((service) => session.ready(service, limitMs))
      ])
      return session.signal.throwIfAborted()
    }
    const waitFor = async (service: Service): Promise<void> => {
      for (;;) {
        try {
          return await session.ready(service, leftMs())
        } catch (error) {
          session.signal.throwIfAborted()
          warn(String(error))
          // None of the nodes can be used, but the app may dial another.
          await session.until(() => session.mayConnect, leftMs())
          if (leftMs() <= 1) {
            throw reword(error, 'Timed out waiting for a remote peer.')
          }
        }
      }
    }
    await Promise.all(services.map(waitFor))
  }

  async getConnectedPeers(): ReturnType<IWaku['getConnectedPeers']> {
    const peers = await this.#view.peerStore.all()
    return peers.filter(({ id }) => this.#view.getConnections(id).length > 0)
  }

  createEncoder(params: CreateEncoderParams): IEncoder {
    return new Encoder(
      params.contentTopic,
      params.ephemeral,
      toRoutingInfo(this.#settings.sharding, params)
    )
  }

  createDecoder(params: CreateDecoderParams): IDecoder<IDecodedMessage> {
    return new Decoder(params.contentTopic, toRoutingInfo(this.#settings.sharding, params))
  }

  async #open(): Promise<Session> {
    const settings = this.#settings
    const node = await createOurNode({ ...settings.node, serviceNodes: this.#addresses })
    try {
      const session = new Session(node, settings)
      this.#view.attach(node)
      this.#getHealth = reportHealth(this, session)
      settings.peerDiscovery.forEach((factory) => runDiscovery(factory, session))
      return session
    } catch (error) {
      await node.close()
      throw error
    }
  }

  async #change(task: () => Promise<void>): Promise<void> {
    const changed = this.#changing.then(task)
    this.#changing = changed.catch(() => {})
    await changed
  }

  readonly #getSession = async (): Promise<Session> => {
    await this.#changing
    if (this.#session === undefined) {
      throw reword(new ClosedError('the node'), 'the node is not running; call start() first')
    }
    return this.#session
  }
}
