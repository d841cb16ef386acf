import type { Connection } from '@libp2p/interface'
import { ConnectionError, type PeerFailure } from '../../../errors.ts'
import { holdsWithin, until, withDeadline } from '../../lib/async/deadline.ts'
import { Listeners } from '../../lib/listeners.ts'
import type { ServiceAddress } from '../model/addresses.ts'
import { Peer, type Service, servicesOf } from '../model/peer.ts'
import type { DialingLibp2p } from '../options.ts'
import { createOutageError } from '../outage.ts'
import type { KnownPeer, RequestQueue } from '../service-peers.ts'
import { hooksOf } from '../transport/connection-hooks.ts'
import { type Link, linkOf } from '../transport/link.ts'

/** How long a node may take to list its protocols, in milliseconds. */
const IDENTIFY_TIMEOUT_MS = 5_000

/** Once the list has this many nodes, a new node replaces an unusable one. */
const MAX_PEERS = 200

/** Limits the reasons in one error, because a network may list hundreds of nodes. */
export const MAX_FAILURES = 20

/** The service nodes: which are connected, which protocols they speak, and in which order to try them. */
export class PeerList {
  readonly #libp2p: DialingLibp2p
  readonly #peers: Peer[]
  /** Ids of the nodes that the app has removed, which a search must not add again. */
  readonly #removed = new Set<string>()
  readonly #listeners = new Listeners<void>()
  readonly #sameHistory: boolean
  #listedCount = 0

  constructor(libp2p: DialingLibp2p, peers: readonly Peer[], sameHistory = false) {
    this.#libp2p = libp2p
    this.#peers = [...peers]
    this.#sameHistory = sameHistory
    peers.forEach((peer) => this.#list(peer))
  }

  /** Readers need particular nodes only if these have a place in the list. */
  #list(peer: Peer): void {
    peer.listIndex ??= this.#sameHistory ? undefined : this.#listedCount++
  }

  /** Follows libp2p's events until the signal is aborted. */
  listen(signal: AbortSignal): void {
    signal.addEventListener('abort', () => this.#listeners.clear())
    this.#libp2p.addEventListener(
      'peer:identify',
      ({ detail }) => {
        const peer = this.ownerOf(detail.connection)
        if (peer !== undefined) {
          peer.protocols = detail.protocols
          peer.lastProtocols = detail.protocols
          peer.hasAnswered = true
          this.emitChange()
        }
      },
      { signal }
    )
    this.#libp2p.addEventListener(
      'connection:open',
      ({ detail }) => {
        linkOf(detail) // Its age counts from now.
        this.emitChange()
      },
      { signal }
    )
    this.#libp2p.addEventListener(
      'connection:close',
      ({ detail }) => {
        const peer = this.ownerOf(detail)
        if (peer !== undefined && !this.#isConnected(peer)) {
          peer.protocols = undefined // it may come back with another version
          if (hooksOf(detail).isInDoubt !== true) {
            peer.drops.add(linkOf(detail).ageMs, hooksOf(detail).findRefusal?.())
          }
        }
        this.emitChange()
      },
      { signal }
    )
  }

  /** Returns the node that a connection leads to. */
  ownerOf(connection: Connection): Peer | undefined {
    return this.#peers.find((peer) => peer.matches(connection))
  }

  /** Adds a node that was found. It replaces the one with the same id and, if the list is full, one that cannot be used. */
  add(peer: Peer): void {
    if (peer.source !== undefined && this.#removed.has(peer.peerId)) {
      return
    }
    const isUnusable = ({ source, refusal, dialScore }: Peer): boolean =>
      source !== undefined && (refusal !== undefined || dialScore.value < 0)
    const same = this.#peers.findIndex((other) => other.hasId(peer.peerId))
    const index =
      same >= 0 || this.#peers.length < MAX_PEERS ? same : this.#peers.findIndex(isUnusable)
    if (index >= 0) {
      this.#peers.splice(index, 1)
    }
    this.#peers.push(peer)
    this.emitChange()
  }

  /** Adds an address that the app has given, to its node if that is known. */
  addAddress({ multiaddr, peerId = multiaddr.toString() }: ServiceAddress, given: string): Peer {
    const peer = this.usable.find((known) => known.hasId(peerId)) ?? new Peer(peerId)
    peer.source = undefined
    this.#list(peer)
    peer.addAddress(multiaddr, given)
    if (!this.#peers.includes(peer)) {
      this.add(peer)
    }
    return peer
  }

  /** Forgets a node and disconnects it. Returns false if it is not known. */
  remove(peerId: string): boolean {
    const peers = this.#peers.filter((peer) => peer.hasId(peerId))
    for (const peer of peers) {
      this.#peers.splice(this.#peers.indexOf(peer), 1)
      this.#removed.add(peer.peerId)
      peer.refusal = new ConnectionError('the node was removed from the list of service nodes')
      for (const connection of this.#libp2p.getConnections()) {
        if (peer.matches(connection)) {
          connection.abort(peer.refusal)
        }
      }
      this.emitChange()
    }
    return peers.length > 0
  }

  /** Tells whether a connected node may speak one of the protocols. Waits briefly for new nodes whose services are unknown. */
  async mayOffer(protocols: readonly string[], signal: AbortSignal): Promise<boolean> {
    const offering = (): Peer[] => this.connected.filter((peer) => peer.mayOffer(protocols))
    const isSure = (peer: Peer): boolean =>
      (peer.protocols ?? peer.listedServices) !== undefined ||
      linkOf(peer.connectionIn(this.#libp2p) as Connection).ageMs > IDENTIFY_TIMEOUT_MS
    const isKnown = (): boolean => offering().length === 0 || offering().some(isSure)
    if (!isKnown()) {
      await holdsWithin(this, isKnown, IDENTIFY_TIMEOUT_MS, signal)
    }
    return offering().length > 0
  }

  /** All nodes, in the order in which they were added. */
  get all(): readonly Peer[] {
    return this.#peers
  }

  /** See {@link ManagedServicePeers.peers}. */
  get known(): readonly KnownPeer[] {
    return this.#peers.map((peer) => {
      const error = peer.refusal ?? peer.dialError ?? peer.drops.error
      const { health } = peer
      return {
        peerId: peer.peerId,
        multiaddrs: peer.multiaddrs.map(String),
        source: peer.source ?? 'app',
        isConnected: this.#isConnected(peer),
        services: peer.protocols === undefined ? peer.listedServices : servicesOf(peer.protocols),
        ...(error && { error }),
        ...(health && { health })
      }
    })
  }

  /** Tells why none of some nodes is connected. Undefined if one is, or if none has failed yet. */
  explainOutage(peers = this.usable): Error | undefined {
    const failures = peers.flatMap(({ peerId, dialError, drops }) => {
      const error = dialError ?? drops.error
      return error === undefined ? [] : [{ peerId, error }]
    })
    const works = (peer: Peer): boolean => this.#isConnected(peer) && !peer.drops.refusal
    return failures.length === 0 || peers.some(works)
      ? undefined
      : createOutageError(failures.slice(0, MAX_FAILURES))
  }

  /** Finds a node by its peer id or address. */
  find(peerId: string): Peer | undefined {
    return this.#peers.find((peer) => peer.hasId(peerId))
  }

  /**
   * Returns all nodes, best first, see {@link ServicePeers.candidates}.
   *
   * @param protocols - the protocols that the nodes should speak; empty to accept any node
   */
  ranked(protocols: readonly string[] = []): readonly Peer[] {
    const peers = this.#peers.filter(
      ({ source, refusal }) => source === undefined || refusal === undefined
    )
    return rank(peers, protocols, (peer) => this.#isConnected(peer))
  }

  /** The usable nodes, best first. Omits discovered nodes that were never reachable. */
  get promising(): readonly Peer[] {
    return this.ranked().filter(({ refusal, isGivenUp }) => refusal === undefined && !isGivenUp)
  }

  /** The nodes that may be used. */
  get usable(): readonly Peer[] {
    return this.#peers.filter(({ refusal }) => refusal === undefined)
  }

  /** The nodes that may be used and are connected. */
  get connected(): readonly Peer[] {
    return this.usable.filter((peer) => this.#isConnected(peer))
  }

  /** Returns the links to the connected nodes other than this one. */
  linksExcept(peer: Peer): Link[] {
    return this.usable
      .flatMap((other) => (other === peer ? [] : (other.connectionIn(this.#libp2p) ?? [])))
      .map(linkOf)
  }

  /** See {@link ManagedServicePeers.isSettled}. */
  get isSettled(): boolean {
    const { connected, usable, services = [] } = this
    return connected.length > 0 && (services.length > 0 || connected.length === usable.length)
  }

  /** See {@link ManagedServicePeers.services}. */
  get services(): readonly Service[] | undefined {
    const listed = this.connected.map(({ protocols }) => protocols)
    const services = servicesOf(listed.flatMap((protocols) => protocols ?? []))
    const isKnown = listed.length > 0 && !listed.includes(undefined)
    return services.length > 0 || isKnown ? services : undefined
  }

  /** See {@link ManagedServicePeers.refusals}. */
  get refusals(): readonly PeerFailure[] | undefined {
    return this.usable.length > 0
      ? undefined
      : this.#peers.flatMap((peer) => (peer.refusal ? peer.toFailures(peer.refusal) : []))
  }

  /** See {@link ManagedServicePeers.queues}. */
  get queues(): readonly RequestQueue[] {
    return this.#peers.flatMap(({ peerId, services }) =>
      Array.from(services, ([service, { pace }]) => {
        return { peerId, service, running: pace.sending, waiting: pace.waiting }
      }).filter(({ running, waiting }) => running + waiting > 0)
    )
  }

  /** See {@link ManagedServicePeers.onChange}. */
  onChange(listener: () => void): () => void {
    return this.#listeners.add(listener)
  }

  /** Notifies the listeners. Call it whenever the state of a node may have changed. */
  emitChange(): void {
    this.#listeners.emit()
  }

  /** Waits until a node has listed its protocols. Returns none if the connection ends first. */
  async waitForProtocols(
    peer: Peer,
    connection: Connection,
    signal: AbortSignal
  ): Promise<readonly string[]> {
    const isOver = (): boolean => peer.protocols !== undefined || connection.status !== 'open'
    await withDeadline('identify', { signal }, IDENTIFY_TIMEOUT_MS, (inner) =>
      until(this, isOver, inner)
    )
    return peer.protocols ?? []
  }

  #isConnected(peer: Peer): boolean {
    return peer.connectionIn(this.#libp2p) !== undefined
  }
}

/** Outweighs a success at another node, but not a failure at this one. */
const CONNECTED = 1.5

/** A node that keeps dropping us counts as one that has failed once. */
const DROPPING = 2

/** Penalties in the ranking. Each one outweighs all smaller ones together. */
const RATE_LIMITED = 100
const UNSUPPORTED = 2 * RATE_LIMITED
const REFUSED = 2 * UNSUPPORTED

/** Sorts nodes, best first, see {@link ServicePeers.candidates}. */
export function rank(
  peers: readonly Peer[],
  protocols: readonly string[],
  isConnected: (peer: Peer) => boolean
): readonly Peer[] {
  if (peers.length < 2) {
    return peers
  }
  const costOf = (peer: Peer): number => {
    const { score, pace } = peer.forService(protocols)
    const reachability = isConnected(peer) ? CONNECTED : Math.min(0, peer.dialScore.value)
    return (
      (peer.refusal === undefined ? 0 : REFUSED) +
      (peer.mayOffer(protocols) ? 0 : UNSUPPORTED) +
      (peer.drops.areFrequent ? DROPPING : 0) +
      (pace.retryAfterMs > 0
        ? RATE_LIMITED + Math.min(pace.retryAfterMs / 50, RATE_LIMITED / 2)
        : 0) -
      (reachability + score.value)
    )
  }
  return peers
    .map((peer) => ({ peer, cost: costOf(peer) }))
    .sort((a, b) => a.cost - b.cost)
    .map(({ peer }) => peer)
}
