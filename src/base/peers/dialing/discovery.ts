import {
  ClusterMismatchError,
  ConnectionError,
  type PeerFailure,
  UnsupportedError
} from '../../../errors.ts'
import type { Logger } from '../../../options.ts'
import { monotonicNow } from '../../lib/async/clock.ts'
import { Deadline, delay, until } from '../../lib/async/deadline.ts'
import { type AddressPolicy, isWebSocket } from '../model/addresses.ts'
import type { FoundNode, Network, NodeSource } from '../model/network.ts'
import { NodeCache, type NodeStorage } from '../model/node-cache.ts'
import { Peer, servicesOf, toPeers } from '../model/peer.ts'
import { createOutageError } from '../outage.ts'
import type { PeerList } from './peer-list.ts'

/** A search for further nodes runs while fewer nodes than this answer. */
const ENOUGH_NODES = 2

/** A search pauses while this many nodes are still to be tried. */
const MAX_UNTRIED = 4

const SEARCH_TIMEOUT_MS = 60_000

/** Shortest time between two searches, in milliseconds. */
const SEARCH_INTERVAL_MS = 5_000

/** Shortest time between two searches while a node is connected, in milliseconds. */
const IDLE_SEARCH_INTERVAL_MS = 600_000

/** Delays the search for a second node, so that it does not slow down the first requests. In milliseconds. */
const IDLE_DELAY_MS = 2_000

/** A source from `waku-light/networks`. It brings the class, so that other apps don't bundle that. */
export interface BundledSource extends NodeSource {
  readonly Discovery: typeof Discovery
}

/** Dependencies of {@link Discovery}. */
export interface DiscoveryInit {
  readonly network: Network
  readonly nodeStorage: NodeStorage | undefined
  readonly policy: AddressPolicy
  readonly peers: PeerList
  readonly logger: Logger
  /** Ends all searches. */
  readonly signal: AbortSignal
}

/** Adds nodes to the peer list while too few answer: first from the cache, then from the network's sources. */
export class Discovery {
  /** Why sources could not be read in the last search. */
  failures: readonly PeerFailure[] = []
  readonly #init: DiscoveryInit
  readonly #sources: readonly NodeSource[]
  readonly #cache: NodeCache
  readonly #cached = new WeakSet<Peer>()
  #isCacheRead = false
  #isSearching = false
  #isPlanned = false
  #searchedAtMs = -Infinity
  /** Calls of {@link Discovery.withMore} that have not ended. */
  #demand = 0

  constructor(init: DiscoveryInit) {
    this.#init = init
    this.#sources = init.network.discovery ?? []
    const names = this.#sources.map(({ name }) => name)
    this.#cache = new NodeCache(`waku-light:${names.join()}`, init.nodeStorage)
    init.peers.onChange(() => this.#onChange())
  }

  /**
   * Waits until there are nodes besides the known ones, then runs a task that tries them. The search goes on until the task ends.
   *
   * @throws a {@link NoUsablePeerError} if no further node is found, what the task throws, or the
   * signal's own reason
   */
  async withMore<T>(
    known: readonly Peer[],
    task: () => Promise<T>,
    signal: AbortSignal
  ): Promise<T> {
    const { peers } = this.#init
    const isFound = (): boolean => peers.promising.some((peer) => !known.includes(peer))
    this.#demand++
    try {
      this.#start(SEARCH_INTERVAL_MS)
      await until(peers, () => isFound() || !this.#isSearching, signal)
      if (isFound()) {
        return await task()
      }
    } finally {
      this.#demand--
      peers.emitChange()
    }
    const error = new ConnectionError('discovery found no other usable nodes')
    const ends = this.#sources.map(({ name }) => ({ peerId: name, error }))
    throw createOutageError(this.failures.length > 0 ? this.failures : ends)
  }

  /** Adds the nodes that answered recently. */
  async readCache(): Promise<void> {
    this.#isCacheRead = true
    // A network may have had only its first list, as WAKU_NETWORK did.
    for (const node of await this.#cache.load(`waku-light:${this.#sources[0]?.name}`)) {
      this.#add(node, 'cache')
    }
  }

  /** Allows the next search at once: the network may have changed. */
  reset(): void {
    this.#searchedAtMs = -Infinity
  }

  #onChange(): void {
    const { peers, signal } = this.#init
    for (const peer of peers.connected) {
      if (peer.source !== undefined && peer.hasAnswered && !this.#cached.has(peer)) {
        this.#cached.add(peer)
        this.#cache.add(
          peer.peerId,
          peer.multiaddrs.map(String),
          peer.protocols && servicesOf(peer.protocols)
        )
      }
    }
    if (!this.#isPlanned && !this.#isSearching && peers.connected.length > 0 && this.#isWanted) {
      this.#isPlanned = true
      delay(IDLE_DELAY_MS, signal).then(
        () => {
          this.#isPlanned = false
          this.#start(IDLE_SEARCH_INTERVAL_MS)
        },
        () => undefined
      )
    }
  }

  /** Nodes that were not tried yet, or are being tried. */
  get #untried(): readonly Peer[] {
    return this.#init.peers.promising.filter(
      ({ hasAnswered, dialScore }) => !hasAnswered && dialScore.value === 0
    )
  }

  get #hasTooFew(): boolean {
    const answering = this.#init.peers.promising.filter(
      ({ hasAnswered, dialScore }) => hasAnswered && dialScore.value >= 0
    )
    return answering.length < ENOUGH_NODES
  }

  /** True if a call waits for a node, or if too few nodes answer and none is left to be tried. */
  get #isWanted(): boolean {
    return this.#demand > 0 || (this.#hasTooFew && this.#untried.length === 0)
  }

  #start(intervalMs: number): void {
    const isDue = monotonicNow() - this.#searchedAtMs >= intervalMs
    if (!this.#isSearching && isDue && this.#isWanted) {
      this.#isSearching = true
      this.#search().then(this.#onSearched, this.#onSearched)
    }
  }

  readonly #onSearched = (): void => {
    this.#isSearching = false
    this.#init.peers.emitChange()
  }

  async #search(): Promise<void> {
    if (!this.#isCacheRead) {
      await this.readCache()
      if (this.#untried.length > 0) {
        return
      }
    }
    this.#searchedAtMs = monotonicNow()
    const failures = await Promise.all(this.#sources.map((source) => this.#read(source)))
    this.failures = failures.flat()
  }

  /** Adds the nodes of a source until there are enough. Returns why it cannot be read. */
  async #read(source: NodeSource): Promise<PeerFailure[]> {
    const { logger, signal } = this.#init
    const hadFailed = this.failures.some(({ peerId }) => peerId === source.name)
    const search = Deadline.start('discovery', { signal }, SEARCH_TIMEOUT_MS)
    try {
      await search.run(async ({ signal: inner }) => {
        for await (const node of source.find(inner)) {
          this.#add(node, source.name)
          if (await this.#hasEnough(inner)) {
            this.reset() // there is more to read
            return
          }
        }
      })
      if (hadFailed) {
        logger.info('discovery works again', { source: source.name })
      }
      return []
    } catch (reason) {
      const error = reason as Error
      if (!signal.aborted && !hadFailed) {
        logger.warn('discovery failed', { source: source.name, reason: error.message })
      }
      return [{ peerId: source.name, error }]
    } finally {
      search.abort()
    }
  }

  /** Waits while a call tries the nodes that were found, so that only a few are tried at a time. */
  async #hasEnough(signal: AbortSignal): Promise<boolean> {
    const isFull = (): boolean =>
      this.#untried.filter((peer) => peer.source !== undefined).length >= MAX_UNTRIED
    await until(this.#init.peers, () => this.#demand === 0 || !isFull(), signal)
    return this.#demand === 0 && (isFull() || !this.#hasTooFew)
  }

  /** Adds a node, unless it is known. One that could not be reached before is tried again. */
  #add(found: FoundNode, source: string): void {
    const { network, policy, peers } = this.#init
    const { clusterId } = network
    const [peer = new Peer(found.peerId)] = toPeers(found.multiaddrs, policy).peers
    if (found.error !== undefined) {
      peer.refusal = new UnsupportedError(found.error.message, { cause: found.error })
    } else if (found.multiaddrs.length === 0) {
      peer.refusal = new UnsupportedError("the node's discovery record contains no address")
    } else if ((found.clusterId ?? clusterId) !== clusterId) {
      peer.refusal = new ClusterMismatchError(clusterId, found.clusterId, found.peerId)
    }
    const known = peers.find(peer.peerId)
    if (known?.isGivenUp === false) {
      // One list may have the websockets of a node, and another its TCP port.
      const kinds = known.multiaddrs.map(isWebSocket)
      if (known.source !== undefined && peer.refusal === undefined) {
        known.multiaddrs.push(...peer.multiaddrs.filter((one) => !kinds.includes(isWebSocket(one))))
      }
      return
    }
    peer.source = source
    peer.shards = found.shards
    peer.listedServices = found.services
    peers.add(peer)
  }
}
