import type { Connection, Libp2p } from '@libp2p/interface'
import type { Multiaddr } from '@multiformats/multiaddr'
import {
  hasErrorCode,
  InvalidArgumentError,
  type PeerFailure,
  type WakuLightError
} from '../../../errors.ts'
import { monotonicNow, monotonicNowWithSleep } from '../../lib/async/clock.ts'
import type { Work } from '../../lib/async/deadline.ts'
import { Pace } from '../limits/pace.ts'
import { isUsable } from '../transport/connection-hooks.ts'
import type { Link } from '../transport/link.ts'
import { type AddressPolicy, parseServiceAddress } from './addresses.ts'
import { Drops } from './drops.ts'
import type { ServiceHealth } from './node-event.ts'
import { type Probe, Silence } from './silence.ts'

/** A service that a node can offer to clients, regardless of the protocol version. */
export type Service = 'light-push' | 'store' | 'filter' | 'sync'

const SERVICES: readonly (readonly [Service, RegExp])[] = [
  ['light-push', /^\/vac\/waku\/lightpush\//],
  ['store', /^\/vac\/waku\/store(-query)?\//],
  ['filter', /^\/vac\/waku\/filter-subscribe\//],
  ['sync', /^\/vac\/waku\/reconciliation\//]
]

/** Returns the service that a protocol belongs to, or the protocol itself if it belongs to none. */
export function serviceOf(protocol: string): string {
  return SERVICES.find(([, pattern]) => pattern.test(protocol))?.[0] ?? protocol
}

/** Returns the services that some protocols belong to, in a fixed order. */
export function servicesOf(protocols: readonly string[]): readonly Service[] {
  return SERVICES.filter(([, pattern]) => protocols.some((protocol) => pattern.test(protocol))).map(
    ([service]) => service
  )
}

/**
 * Checks the name of a service.
 *
 * @throws an {@link InvalidArgumentError} if there is no such service
 */
export function assertService(service: Service): void {
  const names = SERVICES.map(([name]) => name)
  if (!names.includes(service)) {
    throw new InvalidArgumentError('service', `must be one of ${names.join(', ')}`)
  }
}

/** A score loses half of its weight in this time, in milliseconds. */
const HALF_LIFE_MS = 60_000

/** A failure subtracts this from the score; a success sets the score to 1. */
const FAILURE_COST = 2

/** Lowest score: after some minutes, a node that always failed is as good as one that nobody has tried. */
const MIN_SCORE = -8

/** Recent reliability of a node, decaying with a half-life of one minute. */
export class PeerScore {
  #value = 0
  #scoredAtMs = 0

  /** 1 right after a success, below 0 after failures, 0 if nothing is known. */
  get value(): number {
    const ageMs = monotonicNowWithSleep() - this.#scoredAtMs
    return this.#value * 2 ** (-ageMs / HALF_LIFE_MS)
  }

  succeeded(): void {
    this.#set(1)
  }

  failed(): void {
    this.#set(Math.max(MIN_SCORE, Math.min(this.value, 0) - FAILURE_COST))
  }

  #set(value: number): void {
    this.#value = value
    this.#scoredAtMs = monotonicNowWithSleep()
  }
}

/** How many requests to one service of a node run at a time. A service node accepts about 200 streams. */
export const MAX_REQUESTS = 32

/** Further requests that may wait for their turn. */
const MAX_WAITING_REQUESTS = 4096

/** One service of one node: the queue of requests for it, and how well the node served them. */
export class PeerService implements Work {
  readonly pace = new Pace(MAX_REQUESTS, MAX_WAITING_REQUESTS)
  readonly silence = new Silence(this.pace)
  readonly score = new PeerScore()
  health: ServiceHealth | undefined
  /** Of the latest request. */
  link: Link | undefined
  readonly #peer: Peer
  readonly #name: string

  constructor(peer: Peer, name: string) {
    this.#peer = peer
    this.#name = name
  }

  get peerId(): string {
    return this.#peer.peerId
  }

  get listIndex(): number | undefined {
    return this.#peer.listIndex
  }

  set listIndex(index: number | undefined) {
    this.#peer.listIndex = index
  }

  get lacksService(): boolean {
    const { lastProtocols, listedServices, refusal } = this.#peer
    const services = lastProtocols === undefined ? listedServices : servicesOf(lastProtocols)
    return refusal !== undefined || services?.includes(this.#name as Service) === false
  }

  get isFailing(): boolean {
    const score = Math.min(this.score.value, this.#peer.dialScore.value)
    return this.lacksService || score < -FAILURE_COST / 2
  }

  get isUnresponsive(): boolean {
    return this.silence.isUnresponsive
  }

  get dialRefusal(): { readonly error: Error; readonly atMs: number } | undefined {
    const { isDialPaused, dialError: error, dialFailedAtMs: atMs } = this.#peer
    return hasErrorCode(error, 'ERR_CONNECTION') && isDialPaused?.() ? { error, atMs } : undefined
  }

  get isRedialing(): boolean {
    const { isDialOnTime, dialError } = this.#peer
    return hasErrorCode(dialError, 'ERR_CONNECTION') && isDialOnTime?.() === true
  }

  get reachedAtMs(): number {
    return this.#peer.reachedAtMs
  }

  get isDownloading(): boolean {
    return this.link?.isDownloading === true
  }

  get isCutOff(): boolean {
    return this.link?.isCutOff ?? true
  }

  ping(): void {
    this.link?.keepPinging()
  }

  disconnectIfSilent(sinceMs: number): boolean {
    return this.link?.endIfSilent(sinceMs) === true
  }

  recheck(once?: Probe): void {
    this.silence.recheck(once)
  }

  mayBeSending(requestAtMs: number): boolean {
    return this.link?.mayBeCarrying(requestAtMs) === true
  }

  probe(): Promise<unknown> {
    return this.silence.probe()
  }

  mayOffer(protocols: readonly string[]): boolean {
    return this.#peer.mayOffer(protocols)
  }

  demote(reason: 'silent' | 'lacking'): void {
    this.score.failed()
    if (reason === 'silent') {
      this.silence.note(true)
      this.recheck()
    }
  }

  /** A dial that is on time counts as progress for those who would turn to another node. It extends no time limit. */
  movedAtMs(cutoffMs: number): number {
    const isOnTime = this.#peer.isDialOnTime?.() && !this.isUnresponsive
    return cutoffMs === Infinity && isOnTime ? monotonicNow() : -Infinity
  }

  get dropError(): Error | undefined {
    return this.#peer.drops.error
  }

  get [Symbol.toStringTag](): string {
    return 'ServicePeer'
  }

  get shards(): readonly number[] | undefined {
    return this.#peer.shards
  }

  hasId(peerId: string): boolean {
    return this.#peer.hasId(peerId)
  }
}

/** A service node and what is known about it. */
export class Peer {
  /** Where the node was found: the name of a {@link NodeSource}, or `cache`. Undefined if the app configured it. */
  source: string | undefined
  /** See {@link ServicePeer.listIndex}. */
  listIndex: number | undefined
  /** The services that its source lists. */
  listedServices: readonly Service[] | undefined
  /** True once the node has listed its protocols. */
  hasAnswered = false
  /** Why and when the last dial failed. */
  dialError: Error | undefined
  dialFailedAtMs = -Infinity
  /** Tells whether it is too early to expect an answer over the connection that was dialed last. */
  isDialOnTime: (() => boolean) | undefined
  /** Tells whether the next dial has to wait, because the last one has failed. */
  isDialPaused: (() => boolean) | undefined
  /** See {@link ServicePeer.reachedAtMs}. */
  reachedAtMs = -Infinity
  /** The first usable address, as the app wrote it. */
  givenAddress: string | undefined
  /** The addresses that may be dialed, in the order given. */
  readonly multiaddrs: Multiaddr[] = []
  /** How reliably the node could be dialed. */
  readonly dialScore = new PeerScore()
  readonly drops = new Drops()
  /** By name, see {@link serviceOf}. */
  readonly services = new Map<string, PeerService>()
  /** The shards that the node listed in its metadata. */
  shards: readonly number[] | undefined
  /** Why addresses are not used. */
  readonly skipped: WakuLightError[] = []
  /** Why the node must not be used. */
  refusal: WakuLightError | undefined
  /** The protocols that the node listed in identify. */
  protocols: readonly string[] | undefined
  /** The same, but kept when the connection ends. */
  lastProtocols: readonly string[] | undefined
  readonly #key: string
  #remoteId: string | undefined

  /** @param key - the peer id, or the address if that names none */
  constructor(key: string) {
    this.#key = key
  }

  /** The peer id, or the address as long as no peer id is known. */
  get peerId(): string {
    return this.#remoteId ?? this.#key
  }

  /** The first address, without the peer id. */
  get address(): string {
    return withoutPeerId(this.multiaddrs[0] ?? '')
  }

  /** True while a request to the node is running. */
  get isBusy(): boolean {
    return [...this.services.values()].some(({ pace }) => pace.running > 0)
  }

  /** See {@link KnownPeer.health}. */
  get health(): Partial<Record<Service, ServiceHealth>> | undefined {
    const entries = SERVICES.flatMap(([name]) => {
      const health = this.services.get(name)?.health
      return health === undefined ? [] : [[name, health] as const]
    })
    return entries.length > 0 ? Object.fromEntries(entries) : undefined
  }

  addAddress(multiaddr: Multiaddr, given: string): void {
    this.givenAddress ??= given
    if (!this.multiaddrs.some((known) => known.equals(multiaddr))) {
      this.multiaddrs.push(multiaddr)
    }
  }

  /** Returns an error of the node, and one for each address that was skipped. */
  toFailures(error: Error): PeerFailure[] {
    const errors = new Set([error, ...this.skipped])
    return Array.from(errors, (each) => ({ peerId: this.peerId, error: each }))
  }

  /** True for a node that was found, and cannot be used or reached. Only a further search tries it again. */
  get isGivenUp(): boolean {
    const hasFailed = this.refusal !== undefined || this.dialScore.value < 0
    return this.source !== undefined && !this.hasAnswered && hasFailed
  }

  /** False if the node is known not to speak any of the protocols. */
  mayOffer(protocols: readonly string[]): boolean {
    if (protocols.length === 0) {
      return true
    }
    return this.protocols === undefined
      ? this.listedServices?.some((service) => protocols.map(serviceOf).includes(service)) !== false
      : this.protocols.some((protocol) => protocols.includes(protocol))
  }

  /** Accepts the peer id, and the address by which the node was known before. */
  hasId(peerId: string): boolean {
    return peerId === this.#key || peerId === this.#remoteId
  }

  /** Returns the service that the protocols belong to. */
  forService([protocol = '']: readonly string[]): PeerService {
    const name = serviceOf(protocol)
    const service = this.services.get(name) ?? new PeerService(this, name)
    this.services.set(name, service)
    return service
  }

  /** Tells whether a connection leads to this node, and learns the peer id from it if the address names none. */
  matches({ remotePeer, remoteAddr }: Connection): boolean {
    const remoteId = remotePeer.toString()
    const isMatch =
      remoteId === this.#key ||
      this.multiaddrs.some((address) => address.toString() === withoutPeerId(remoteAddr))
    if (isMatch) {
      this.#remoteId = remoteId
    }
    return isMatch
  }

  /** Returns the usable connection to this node, if there is one. */
  connectionIn(libp2p: Pick<Libp2p, 'getConnections'>): Connection | undefined {
    return libp2p
      .getConnections()
      .find((connection) => isUsable(connection) && this.matches(connection))
  }
}

/**
 * Parses the configured addresses. Addresses with the same peer id belong to one node.
 *
 * @returns the nodes, and why each unusable address was skipped
 */
export function toPeers(
  serviceNodes: readonly string[],
  policy: AddressPolicy
): { readonly peers: readonly Peer[]; readonly skipped: readonly PeerFailure[] } {
  const peers = new Map<string, Peer>()
  const skipped: PeerFailure[] = []
  const peerOf = (key: string): Peer => {
    const peer = peers.get(key) ?? new Peer(key)
    peers.set(key, peer)
    return peer
  }
  for (const address of serviceNodes) {
    try {
      const { multiaddr, peerId } = parseServiceAddress(address, policy, 'serviceNodes')
      const peer = peerOf(peerId ?? multiaddr.toString())
      peer.refusal = undefined
      peer.addAddress(multiaddr, address)
    } catch (error) {
      if (!hasErrorCode(error, 'ERR_ADDRESS')) {
        throw error
      }
      const peerId = /\/p2p\/(\w+)$/.exec(error.address)?.[1] ?? error.address
      const peer = peerOf(peerId)
      if (peer.multiaddrs.length === 0) {
        peer.refusal ??= error
      }
      peer.skipped.push(error)
      skipped.push({ peerId, error })
    }
  }
  return { peers: [...peers.values()], skipped }
}

export function withoutPeerId(address: Multiaddr | string): string {
  return address.toString().replace(/\/p2p\/\w+$/, '')
}
