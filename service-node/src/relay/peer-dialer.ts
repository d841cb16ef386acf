import type { Connection, PeerId } from '@libp2p/interface'
import { multiaddr } from '@multiformats/multiaddr'
import { type Access, findPeerId } from '../access/access.ts'
import { toPeerAddress } from '../input/addresses.ts'
import type { ResolvedOptions } from '../options.ts'
import { Reconnector } from './reconnector.ts'
import type { RelayNode } from './relay-node.ts'

export interface PeerDialerInit {
  readonly options: Pick<
    ResolvedOptions,
    'peers' | 'pubsubTopics' | 'metadataTimeoutMs' | 'logger' | 'now'
  >
  readonly node: RelayNode
  readonly access: Pick<Access, 'isTrusted' | 'addNamedPeer'>
  /** Resolves for a connection to a peer of the same cluster. */
  check(connection: Connection): Promise<void>
  onConnected(peerId: string): void
}

/** A peer that relays names its pubsub topics within this time. */
const JOIN_MS = 10_000

/** Connects to the peers that the operator names, with `peers` or `connect()`. */
export class PeerDialer {
  readonly #init: PeerDialerInit
  readonly #reconnector: Reconnector

  constructor(init: PeerDialerInit) {
    this.#init = init
    this.#reconnector = new Reconnector({
      logger: init.options.logger,
      now: init.options.now,
      connect: async (address, signal) => {
        const { remotePeer } = await this.dial(address, signal)
        return { disconnected: this.#waitForDisconnect(remotePeer) }
      }
    })
  }

  /** Stays connected to `peers`. */
  start(): void {
    const { options, node } = this.#init
    for (const address of options.peers) {
      // All nodes of a fleet may be given the same list.
      if (findPeerId(address) !== node.peerId.toString()) {
        this.#reconnector.add(address)
      }
    }
  }

  /** Dials a peer once, and checks its cluster. */
  async dial(address: string, signal?: AbortSignal): Promise<Connection> {
    const { options, node, access, check, onConnected } = this.#init
    const connection = await node.dial(multiaddr(toPeerAddress('address', address)), { signal })
    const peer = connection.remotePeer
    const wasTrusted = access.isTrusted(peer)
    access.addNamedPeer(peer)
    if (!wasTrusted && node.getConnections(peer).some((one) => one.direction === 'inbound')) {
      // The peer was refused as a stranger, and gossipsub tries again only after a disconnection.
      await node.hangUp(peer)
      return await this.dial(address, signal)
    }
    await check(connection)
    onConnected(peer.toString())
    const joinMs = Math.min(JOIN_MS, options.metadataTimeoutMs)
    setTimeout(() => this.#warnUnlessRelaying(connection, address), joinMs).unref()
    return connection
  }

  close(): Promise<void> {
    return this.#reconnector.close()
  }

  /** A restricted peer that does not name this node keeps the connection, so nothing else would show the fault here. */
  #warnUnlessRelaying({ status, remotePeer }: Connection, address: string): void {
    const { options, node } = this.#init
    const relays = (pubsubTopic: string): boolean =>
      node.services.pubsub.getSubscribers(pubsubTopic).some((peer) => peer.equals(remotePeer))
    if (node.status === 'started' && status === 'open' && !options.pubsubTopics.some(relays)) {
      const advice = `If it is restricted, give it --peer with the address of this node, which ends in /p2p/${node.peerId.toString()}`
      options.logger.warn(
        { address },
        `the peer does not relay with this node. ${advice}. Otherwise compare the shards`
      )
    }
  }

  #waitForDisconnect(peerId: PeerId): Promise<void> {
    const { node } = this.#init
    return new Promise((resolve) => {
      const onDisconnect = ({ detail }: CustomEvent<PeerId>): void => {
        if (detail.equals(peerId)) {
          node.removeEventListener('peer:disconnect', onDisconnect)
          resolve()
        }
      }
      node.addEventListener('peer:disconnect', onDisconnect)
      if (node.getConnections(peerId).length === 0) {
        onDisconnect(new CustomEvent('peer:disconnect', { detail: peerId }))
      }
    })
  }
}
