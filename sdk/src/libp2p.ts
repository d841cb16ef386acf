import { type Connection, type Peer, type PeerId, TypedEventEmitter } from '@libp2p/interface'
import { peerIdFromString } from '@libp2p/peer-id'
import { multiaddr } from '@multiformats/multiaddr'
import { type IWaku, Tags } from '@waku/interfaces'
import type { KnownPeer } from 'waku-light'
import { ConnectionError, hasErrorCode } from 'waku-light/errors'
import { poolOf } from 'waku-light/internal'
import type { LightNode } from 'waku-light/node'
import { FILTER_PUSH_PROTOCOL, METADATA_PROTOCOL } from 'waku-light/wire'
import { reword } from './reword.ts'
import type { GetSession } from './session.ts'
import { OWN_LIBP2P, unsupported, warnUnsupported } from './unsupported.ts'

/** A peer id or an address, from any version of libp2p. */
type Target = Parameters<IWaku['dial']>[0]

const PING_PROTOCOL = '/ipfs/ping/1.0.0'
const PING_BYTES = 32
const PING_TIMEOUT_MS = 10_000
/** How long a node that was hung up is not used, and how long if no other is connected. */
const HANG_UP_MS = 5_000
const LAST_HANG_UP_MS = 1_000

/**
 * The subset of the libp2p API that apps use, available as `node.libp2p`. Unlike the underlying
 * light node, it also exists before `start()` and after `stop()`.
 */
export class Libp2pView extends TypedEventEmitter<Record<string, CustomEvent>> {
  readonly peerId: PeerId
  readonly services = { ping: { ping: (target: Target): Promise<number> => this.#ping(target) } }
  readonly peerStore = {
    all: (): Promise<Peer[]> => Promise.all(this.#known.map((peer) => this.#toPeer(peer))),
    has: async (id: PeerId): Promise<boolean> => this.#find(id) !== undefined,
    get: async (id: PeerId): Promise<Peer> => this.#toPeer(this.#find(id) ?? notKnown()),
    delete: async (id: PeerId): Promise<void> => {
      this.#node?.removeServiceNode(toText(id))
      this.#hungUp.delete(toText(id))
    },
    ...refuse('libp2p.peerStore', ['save', 'patch', 'merge', 'forEach'])
  }
  readonly #getSession: GetSession
  /** The nodes that were hung up and are not in use again, by their peer ids. */
  readonly #hungUp = new Map<string, KnownPeer>()
  #node: LightNode | undefined

  constructor(peerId: PeerId, getSession: GetSession) {
    super()
    this.peerId = peerId
    this.#getSession = getSession
    Object.assign(
      this,
      refuse('libp2p', ['start', 'stop', 'dialProtocol', 'handle', 'unhandle', 'register'])
    )
  }

  get status(): string {
    return this.#node && this.#node.state.status !== 'closed' ? 'started' : 'stopped'
  }

  getConnections(peerId?: PeerId): Connection[] {
    return (this.#node?.streamHost.getConnections() ?? []).filter(
      ({ status, remotePeer }) =>
        status === 'open' && (!peerId || remotePeer.toString() === peerId.toString())
    )
  }

  getPeers(): PeerId[] {
    return (this.#node?.connectedPeers ?? []).map((peerId) => peerIdFromString(peerId))
  }

  /** Always returns an empty array, because a light node doesn't listen for connections. */
  getMultiaddrs(): never[] {
    return []
  }

  getProtocols(): string[] {
    return [
      '/ipfs/id/1.0.0',
      '/ipfs/id/push/1.0.0',
      PING_PROTOCOL,
      FILTER_PUSH_PROTOCOL,
      METADATA_PROTOCOL
    ]
  }

  async dial(target: Target): Promise<Connection> {
    const { node } = await this.#getSession()
    const text = toText(target)
    const { peerId } = await node
      .dial(this.#hungUp.get(text)?.multiaddrs.join() ?? text)
      .catch((error) => {
        const isDown =
          hasErrorCode(error, 'ERR_NO_USABLE_PEER') &&
          hasErrorCode(error.failures[0]?.error, 'ERR_CONNECTION')
        throw isDown ? reword(error, `Could not connect to ${text}`) : error
      })
    this.#hungUp.delete(peerId)
    return this.getConnections(peerIdFromString(peerId))[0] ?? notKnown()
  }

  /**
   * Disconnects from a service node. As in `@waku/sdk`, the light node reconnects to it after a
   * delay if more connections are needed.
   */
  async hangUp(target: Target): Promise<void> {
    const text = toText(target)
    const known = this.#known
    this.#node?.removeServiceNode(text)
    for (const peer of known.filter(({ peerId }) => !this.#find(peerId))) {
      this.#hungUp.set(peer.peerId, peer)
      this.#restore(peer).catch(() => {}) // The node was stopped.
    }
  }

  async #restore(peer: KnownPeer): Promise<void> {
    const session = await this.#getSession()
    const isHungUp = (): boolean => this.#hungUp.get(peer.peerId) === peer
    const isDue = (): boolean => !isHungUp() || session.needs(peer.services)
    // A node that is not needed stays away. Otherwise subscriptions would return to it when the app replaces its nodes again.
    do {
      await session.until(isDue, Infinity)
      await session.until(() => false, this.getPeers().length > 0 ? HANG_UP_MS : LAST_HANG_UP_MS)
    } while (!isDue())
    if (isHungUp()) {
      this.#hungUp.delete(peer.peerId)
      session.node.addServiceNode(peer.multiaddrs.join())
    }
  }

  override addEventListener(...args: Parameters<EventTarget['addEventListener']>): void {
    if (!/^(peer:(discovery|connect|identify|disconnect)|connection:(open|close))$/.test(args[0])) {
      warnUnsupported(`the libp2p ${args[0]} event`, 'use peer:connect and peer:disconnect')
    }
    super.addEventListener(...args)
  }

  /**
   * Attaches this view to a light node. From then on, the node's state changes are emitted as
   * libp2p events.
   */
  attach(node: LightNode): void {
    const discovered = new Set<string>()
    const opened = new WeakSet<Connection>()
    const identified = new WeakSet<Connection>()
    const emit = (type: string, detail: unknown): unknown =>
      this.safeDispatchEvent(type, { detail })
    const report = async (): Promise<void> => {
      for (const { peerId, multiaddrs } of this.#known.filter(
        ({ peerId }) => !discovered.has(peerId)
      )) {
        discovered.add(peerId)
        emit('peer:discovery', {
          id: peerIdFromString(peerId),
          multiaddrs: multiaddrs.map((one) => multiaddr(one))
        })
      }
      for (const connection of this.getConnections()) {
        const peerId = connection.remotePeer
        if (!opened.has(connection)) {
          opened.add(connection)
          connection.addEventListener('close', () => emit('connection:close', connection), {
            once: true
          })
          emit('connection:open', connection)
        }
        const { protocols } = await this.#readIdentity(peerId)
        if (protocols.length > 0 && !identified.has(connection)) {
          identified.add(connection)
          emit('peer:identify', { peerId, protocols, listenAddrs: [], connection })
        }
      }
    }
    this.#node = node
    poolOf(node).onChange(() => {
      report().catch(() => {}) // A source has listed something that is not a peer id.
    })
    node.onConnectionChange(({ peerId, connected }) =>
      emit(connected ? 'peer:connect' : 'peer:disconnect', peerIdFromString(peerId))
    )
  }

  /** The nodes that have an address and a peer id. */
  get #known(): KnownPeer[] {
    const peers = [...(this.#node?.peers ?? []), ...this.#hungUp.values()]
    return peers.filter(({ peerId, multiaddrs }) => multiaddrs.length > 0 && !peerId.includes('/'))
  }

  #find(id: PeerId | string): KnownPeer | undefined {
    return this.#known.find(({ peerId }) => peerId === id.toString())
  }

  async #toPeer({ peerId, multiaddrs, source }: KnownPeer): Promise<Peer> {
    const id = peerIdFromString(peerId)
    return {
      ...(await this.#readIdentity(id)),
      id,
      addresses: multiaddrs.map((one) => ({ multiaddr: multiaddr(one), isCertified: false })),
      tags: new Map([[source === 'cache' ? Tags.PEER_CACHE : Tags.BOOTSTRAP, { value: 50 }]])
    }
  }

  /** What a node has said about itself on its open connection. */
  async #readIdentity(id: PeerId): Promise<Pick<Peer, 'protocols' | 'metadata'>> {
    const peer = await this.#node?.streamHost.peerStore.get(id).catch(() => undefined)
    return peer ?? { protocols: [], metadata: new Map() }
  }

  /** Returns the round trip time in milliseconds. */
  async #ping(target: Target): Promise<number> {
    const open = this.getConnections().find(
      ({ remoteAddr }) => toText(remoteAddr) === toText(target)
    )
    const signal = AbortSignal.timeout(PING_TIMEOUT_MS)
    const stream = await (open ?? (await this.dial(target))).newStream(PING_PROTOCOL, { signal })
    signal.addEventListener('abort', () => stream.abort(signal.reason as Error))
    const startMs = performance.now()
    let missing = PING_BYTES
    stream.send(crypto.getRandomValues(new Uint8Array(missing)))
    for await (const { byteLength } of stream) {
      missing -= byteLength
      if (missing <= 0) {
        await stream.close()
        return performance.now() - startMs
      }
    }
    throw new ConnectionError('the peer did not respond to the ping')
  }
}

/** Several addresses become a list with commas, which a light node reads. */
function toText(target: Target): string {
  return (
    (target instanceof Uint8Array ? multiaddr(target) : (target as PeerId | null))?.toString() ?? ''
  )
}

function notKnown(): never {
  throw new ConnectionError('the peer is not a known service node')
}

function refuse(owner: string, names: readonly string[]): object {
  return Object.fromEntries(
    names.map((name) => [name, unsupported(`${owner}.${name}`, OWN_LIBP2P)])
  )
}
