import type { SubscriptionChangeData } from '@libp2p/gossipsub'
import type { Connection, IdentifyResult, PeerId } from '@libp2p/interface'
import { ConnectionError } from 'waku-light/errors'
import type { PeerPool, PeerRequest, PeerResponse, ServicePeer } from 'waku-light/internal'
import type { StaticSharding } from 'waku-light/message'
import { STORE_QUERY_3_PROTOCOL } from 'waku-light/wire'
import { ask } from '../protocols/exchange.ts'
import type { PeerWatch } from '../relay/peer-watch.ts'
import { USER_AGENT } from '../relay/rejoin-delay.ts'
import { RELAY_PROTOCOL } from '../relay/relay.ts'
import type { RelayNode } from '../relay/relay-node.ts'
import { createStorePeer } from './store-peer.ts'

export interface StorePeersInit {
  readonly node: RelayNode
  readonly watch: PeerWatch
  readonly network: StaticSharding
  readonly maxMessageBytes: number
  /** True if the options name peers to connect to. */
  readonly hasConfiguredPeers: boolean
  /** The peer ids in their addresses. These peers count as configured whichever side has dialed. */
  readonly configuredPeerIds: Iterable<string>
  /** Resolves for a connection to a peer of the same cluster. */
  check(connection: Connection): Promise<void>
  /** Whether a peer uses this node's database. Never rejects. */
  sharesDatabase(peerId: string): Promise<boolean>
}

/** `own` runs this software, and `sibling` also uses this node's database. */
export type PeerKind = 'foreign' | 'own' | 'sibling'

/** Called when a peer connects or disconnects. */
export type PeerListener = (change: {
  readonly peerId: string
  readonly connected: boolean
}) => void

/** The connected peers that serve a store and relay to this node. Requests use existing connections; it never dials. */
export class StorePeers implements PeerPool {
  readonly #init: StorePeersInit
  /** Peers of the same cluster with a store. */
  readonly #stores = new Map<string, PeerKind>()
  /** The store peers that share a pubsub topic with this node, so that new messages arrive by relay. */
  readonly #ready = new Map<string, { readonly id: PeerId; readonly peer: ServicePeer }>()
  readonly #configured: Set<string>
  readonly #listeners = new Set<PeerListener>()

  /** Create it before the node starts, so that it sees every peer. */
  constructor(init: StorePeersInit) {
    const { node } = init
    this.#init = init
    this.#configured = new Set(init.configuredPeerIds)
    node.addEventListener('peer:identify', ({ detail }: CustomEvent<IdentifyResult>) => {
      const { protocols } = detail
      if (protocols.includes(STORE_QUERY_3_PROTOCOL) && protocols.includes(RELAY_PROTOCOL)) {
        this.#add(detail).catch(() => {}) // The first check has logged why the peer was disconnected.
      }
    })
    node.services.pubsub.addEventListener(
      'subscription-change',
      ({ detail }: CustomEvent<SubscriptionChangeData>) => this.#update(detail.peerId)
    )
    node.addEventListener('peer:disconnect', ({ detail }: CustomEvent<PeerId>) => {
      this.#stores.delete(detail.toString())
      this.#update(detail)
    })
    init.watch.on('silent', (peer) => this.#update(peer))
    init.watch.on('back', (peer) => {
      this.#update(peer, false) // Resume then fetches what has arrived too late for the archive, or not at all.
      this.#update(peer)
    })
  }

  get maxMessageBytes(): number {
    return this.#init.maxMessageBytes
  }

  get isConnected(): boolean {
    return this.#ready.size > 0
  }

  candidates(): readonly ServicePeer[] {
    return Array.from(this.#ready.values(), ({ peer }) => peer)
  }

  /** Returns the peers whose store counts as complete: the configured peers, or all peers if none is configured. */
  trusted(): readonly ServicePeer[] {
    const isOpen = !this.#init.hasConfiguredPeers && this.#configured.size === 0
    return this.candidates().filter(
      ({ peerId }) =>
        (isOpen || this.#configured.has(peerId)) && this.#stores.get(peerId) !== 'sibling'
    )
  }

  ofKind(kind: PeerKind): readonly ServicePeer[] {
    return this.candidates().filter(({ peerId }) => this.#stores.get(peerId) === kind)
  }

  /** Returns the configured peers of one kind. */
  configured(kind: PeerKind): readonly ServicePeer[] {
    return this.ofKind(kind).filter(({ peerId }) => this.#configured.has(peerId))
  }

  get hasSibling(): boolean {
    return [...this.#stores.values()].includes('sibling')
  }

  /** Marks a peer as configured: it is in the `peers` option, or was passed to `connect()`. */
  markConfigured(peerId: string): void {
    this.#configured.add(peerId)
    if (this.#ready.has(peerId)) {
      this.#notify({ peerId, connected: true }) // The peer is trusted now.
    }
  }

  network(): Promise<StaticSharding> {
    return Promise.resolve(this.#init.network)
  }

  /** Doesn't wait, because resume tries again when a peer connects. */
  async waitForConnection(): Promise<void> {}

  /** Only checks that the peer is connected. */
  dial(peerId: string): Promise<Connection> {
    const { id } = this.#ready.get(peerId) ?? {}
    const connection = id && this.#connection(id)
    return connection
      ? Promise.resolve(connection)
      : Promise.reject(new ConnectionError('the peer is not connected'))
  }

  /** The peers keep their order. */
  reportResult(): void {}

  async request(
    { peerId }: Pick<ServicePeer, 'peerId'>,
    request: PeerRequest,
    signal: AbortSignal
  ): Promise<PeerResponse> {
    return { peerId, ...(await ask(await this.dial(peerId), request, signal)) }
  }

  /** Calls a listener when a peer connects or disconnects. Returns a function that removes it. */
  onChange(listener: PeerListener): () => void {
    this.#listeners.add(listener)
    return () => {
      this.#listeners.delete(listener)
    }
  }

  async #add({ connection, peerId, agentVersion }: IdentifyResult): Promise<void> {
    await this.#init.check(connection)
    const isOwn = agentVersion === USER_AGENT
    const isSibling = isOwn && (await this.#init.sharesDatabase(peerId.toString()))
    if (connection.status === 'open') {
      this.#stores.set(peerId.toString(), isSibling ? 'sibling' : isOwn ? 'own' : 'foreign')
      this.#update(peerId)
    }
  }

  #update(peer: PeerId, isRelaying = this.#relays(peer)): void {
    const peerId = peer.toString()
    const connected = this.#stores.has(peerId) && isRelaying
    if (connected === this.#ready.has(peerId)) {
      return
    }
    if (connected) {
      this.#ready.set(peerId, { id: peer, peer: createStorePeer(peerId) })
    } else {
      this.#ready.delete(peerId)
    }
    this.#notify({ peerId, connected })
  }

  #notify(change: Parameters<PeerListener>[0]): void {
    for (const listener of this.#listeners) {
      listener(change)
    }
  }

  #relays(peer: PeerId): boolean {
    const { node, network } = this.#init
    return (
      this.#connection(peer) !== undefined &&
      network.pubsubTopics.some((pubsubTopic) =>
        node.services.pubsub.getSubscribers(pubsubTopic).some((other) => other.equals(peer))
      )
    )
  }

  #connection(peer: PeerId): Connection | undefined {
    const { node, watch } = this.#init
    return node.getConnections(peer).find((connection) => watch.isUsable(connection))
  }
}
