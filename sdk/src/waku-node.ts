import { generateKeyPair } from '@libp2p/crypto/keys'
import { TypedEventEmitter } from '@libp2p/interface'
import { peerIdFromPrivateKey } from '@libp2p/peer-id'
import {
  type CreateDecoderParams,
  type CreateEncoderParams,
  type HealthStatus,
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
import { ClosedError } from 'waku-light/errors'
import { createLightNode as createOurNode } from 'waku-light/node'
import { runDiscovery } from './discovery.ts'
import { Filter } from './filter.ts'
import { healthOf, reportHealth } from './health.ts'
import { Libp2pView } from './libp2p.ts'
import { LightPush } from './light-push.ts'
import { Decoder, Encoder } from './messages.ts'
import { type CreateNodeOptions, type Settings, toSettings } from './options.ts'
import { createStoreEvents, type StoreEvents } from './reliable-channel.ts'
import { toRoutingInfo } from './routing.ts'
import { Session } from './session.ts'
import { Store } from './store.ts'
import { RUN_A_NODE, unsupported } from './unsupported.ts'

const SERVICES: Readonly<Record<string, Service>> = {
  lightpush: 'light-push',
  filter: 'filter',
  store: 'store'
}
const STREAM_TIMEOUT_MS = 10_000

/**
 * Creates a light node with the API of `@waku/sdk`, and starts it unless `autoStart` is false.
 *
 * @throws {@link InvalidArgumentError} for invalid options
 */
export async function createLightNode(options?: CreateNodeOptions): Promise<LightNode> {
  const settings = toSettings(options ?? {})
  const autoStart = options?.autoStart
  const privateKey = settings.node.privateKey ?? (await generateKeyPair('Ed25519'))
  const node = new WakuNode({ ...settings, node: { ...settings.node, privateKey } })
  if (autoStart !== false) {
    await node.start()
  }
  return node
}

/** The same as `waku.waitForPeers`. */
export async function waitForRemotePeer(
  waku: IWaku,
  protocols?: Protocols[],
  timeoutMs?: number
): Promise<void> {
  await waku.waitForPeers(protocols, timeoutMs)
}

/** What {@link createLightNode} creates. */
export class WakuNode implements LightNode {
  readonly [Symbol.toStringTag]: string = 'WakuNode'
  readonly events: LightNode['events'] = new TypedEventEmitter<IWakuEvents>()
  readonly peerId: IWaku['peerId']
  readonly libp2p: Libp2p
  readonly lightPush: LightPush
  readonly filter: Filter
  readonly store: Store
  readonly relay = undefined
  /** Read by `ReliableChannel`. @internal */
  readonly peerManager: { readonly events: StoreEvents }
  readonly #settings: Settings
  readonly #view: Libp2pView
  /** The nodes of the next start: at first the configured ones, later those that were in use. */
  #addresses: readonly string[]
  #session: Session | undefined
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
    reportHealth(this)
  }

  get health(): HealthStatus {
    return healthOf(this.#session?.node)
  }

  get protocols(): string[] {
    return this.#view.getProtocols()
  }

  isStarted(): boolean {
    return this.#session !== undefined
  }

  isConnected(): boolean {
    return this.#view.getConnections().length > 0
  }

  async start(): Promise<void> {
    await this.#change(async () => {
      this.#session ??= await this.#open()
    })
    await this.filter.start()
  }

  /** Ends all subscriptions and connections. The node can be started again. */
  async stop(): Promise<void> {
    this.filter.unsubscribeAll()
    await this.#change(async () => {
      const session = this.#session
      this.#session = undefined
      const own = session?.node.peers.filter(({ source }) => source === 'app')
      this.#addresses = own?.flatMap(({ multiaddrs }) => multiaddrs) ?? this.#addresses
      await session?.close()
    })
  }

  /** Connects to a node, and keeps it among the nodes in use. The stream is closed, because requests open their own. */
  async dial(...[peer, protocols]: Parameters<IWaku['dial']>): ReturnType<IWaku['dial']> {
    const clients = {
      'light-push': this.lightPush,
      filter: this.filter,
      store: this.store,
      sync: undefined
    }
    const codecs = toServices(protocols).flatMap((service) => clients[service]?.multicodec ?? [])
    const connection = await this.#view.dial(peer)
    const signal = AbortSignal.timeout(STREAM_TIMEOUT_MS)
    const stream = await connection.newStream(codecs, { signal })
    await stream.close({ signal })
    return stream
  }

  /** Disconnects a node, and does not use it until it is dialed again. */
  async hangUp(...[peer]: Parameters<IWaku['hangUp']>): Promise<boolean> {
    return await this.#view.hangUp(peer).then(
      () => true,
      () => false
    )
  }

  /** @throws {@link NoUsablePeerError} with a reason for each node, at the timeout or if none of them can ever be used */
  async waitForPeers(protocols?: Protocols[], timeoutMs?: number): Promise<void> {
    const services = toServices(protocols)
    const session = await this.#getSession()
    await Promise.all(
      services.map((service) => session.ready(service, Number(timeoutMs) || Infinity))
    )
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
      throw new ClosedError('call start() first: the node')
    }
    return this.#session
  }
}

function toServices(protocols: readonly string[] | undefined): Service[] {
  return (protocols?.length ? protocols : Object.keys(SERVICES)).map(
    (name) => SERVICES[name] ?? unsupported(`the protocol ${name}`, RUN_A_NODE)()
  )
}
