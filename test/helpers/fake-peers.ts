import type { ClientComponents, KnownPeer, NetworkConfig, ServicePeers } from 'waku-light'
import {
  LimitExceededError,
  RemoteStatusError,
  UnsupportedError,
  type WakuLightError
} from 'waku-light/errors'
import { Listeners } from '../../src/base/lib/listeners.ts'
import { Pace } from '../../src/base/peers/limits/pace.ts'
import { serviceOf } from '../../src/base/peers/model/peer.ts'
import { NewestStored } from '../../src/base/peers/newest-stored.ts'
import type { ConnectionChange, PushHost } from '../../src/base/peers/push-host.ts'
import type { OwnPush, ServicePeer } from '../../src/base/peers/service-peers.ts'

type ExchangeRequest = Parameters<ServicePeers['request']>[1]
type ExchangeReply = Awaited<ReturnType<ServicePeers['request']>>

/** A request that a fake peer received. */
export interface FakeRequest {
  /** Number of the request, counted from 0 over all peers. */
  readonly index: number
  readonly peerId: string
  readonly protocol: string
  readonly bytes: Uint8Array<ArrayBuffer>
  readonly signal: AbortSignal
}

/** A scripted peer. */
export interface FakePeer {
  readonly peerId: string
  /** Protocols that it supports. */
  readonly protocols: readonly string[]
  /** Shards that it serves; undefined if it does not report them. */
  readonly shards?: readonly number[]
  /** Its place among the nodes that the app has listed; undefined if it was discovered. */
  readonly listIndex?: number
  /** Returns the response. An error breaks the stream after the request was sent. */
  readonly answer: (request: FakeRequest) => Uint8Array | Promise<Uint8Array>
  /** Called before the request is sent. An error makes the dial fail. */
  readonly dial?: (signal: AbortSignal) => void | Promise<void>
}

/** The default network. */
export const NETWORK: NetworkConfig = { clusterId: 1, shards: [0, 1, 2, 3, 4, 5, 6, 7] }

/** A peer that is only listed, for tests that send the requests in another way. */
export function listedPeer(peerId: string): FakePeer {
  return { peerId, protocols: [], answer: () => new Uint8Array() }
}

/** A node as clients see it. It has a real request queue, and never counts as failing or silent. */
export function createPeer(node: Pick<FakePeer, 'peerId' | 'shards' | 'listIndex'>): ServicePeer {
  const pace = new Pace(32, Infinity)
  return {
    peerId: node.peerId,
    listIndex: node.listIndex,
    pace,
    get shards() {
      return node.shards
    },
    lacksService: false,
    isFailing: false,
    isUnresponsive: false,
    dialRefusal: undefined,
    isRedialing: false,
    isDownloading: false,
    isCutOff: false,
    reachedAtMs: -Infinity,
    dropError: undefined,
    hasId: (peerId) => peerId === node.peerId,
    mayOffer: () => true,
    mayBeSending: () => false,
    ping() {},
    disconnectIfSilent: () => false,
    probe: async () => {},
    recheck() {},
    demote() {}
  }
}

/** Service peers with scripted responses. Records all requests. */
export class FakePeers implements ServicePeers, ClientComponents {
  readonly requests: FakeRequest[] = []
  /** Results that the client reported for each response: `good`, or the code of the error. */
  readonly notes: string[] = []
  /** Number of requests that were neither answered nor aborted. */
  pending = 0
  networkCalls = 0
  closing = new AbortController().signal
  isConnected = true
  peers: readonly KnownPeer[] = []
  /** The listeners of `onChange`. */
  readonly changes = new Listeners<void>()
  readonly connectionChanges = new Listeners<ConnectionChange>()
  readonly clusterId = undefined
  readonly ownPushes = new Listeners<OwnPush>()
  readonly newestStored = new NewestStored()
  readonly pushHost = {
    connections: [],
    connectedPeers: [],
    open: async () => true,
    onConnectionChange: (listener) => this.connectionChanges.add(listener)
  } satisfies Partial<PushHost> as unknown as PushHost
  maxMessageBytes: number | undefined
  readonly #peers: readonly FakePeer[]
  /** By peer id and service. */
  readonly #services = new Map<string, ServicePeer>()
  readonly #network: (signal: AbortSignal) => NetworkConfig | Promise<NetworkConfig>

  constructor(
    peers: readonly FakePeer[],
    network:
      | NetworkConfig
      | ((signal: AbortSignal) => NetworkConfig | Promise<NetworkConfig>) = NETWORK
  ) {
    this.#peers = peers
    this.#network = typeof network === 'function' ? network : () => network
  }

  /** The service peers to pass to a client. */
  get servicePeers(): ServicePeers {
    return this
  }

  get [Symbol.toStringTag](): 'ServicePeers' {
    return 'ServicePeers'
  }

  onChange(listener: () => void): () => void {
    return this.changes.add(listener)
  }

  async waitForConnection(): Promise<void> {}

  async connect(): Promise<void> {}

  async dial(): Promise<void> {}

  findNetworkError(): undefined {}

  traceStream(): undefined {}

  async openStream(): Promise<never> {
    throw new UnsupportedError('scripted peers open no streams')
  }

  async network(signal: AbortSignal): Promise<NetworkConfig> {
    this.networkCalls++
    return await this.#network(signal)
  }

  /** Returns the peers in the given order, with rate-limited ones last. */
  candidates([protocol = '']: readonly string[] = []): readonly ServicePeer[] {
    return this.#peers
      .map((peer) => {
        const key = `${peer.peerId} ${serviceOf(protocol)}`
        const service = this.#services.get(key) ?? createPeer(peer)
        this.#services.set(key, service)
        return service
      })
      .sort((a, b) => Number(a.pace.retryAfterMs > 0) - Number(b.pace.retryAfterMs > 0))
  }

  reportResult({ peerId }: ServicePeer, protocols: readonly string[], error?: Error): void {
    const status = error instanceof RemoteStatusError ? ` ${error.statusCode}` : ''
    const verdict = error === undefined ? 'good' : `${(error as WakuLightError).code}${status}`
    this.notes.push(`${peerId}: ${verdict}`)
    this.#services.get(`${peerId} ${serviceOf(protocols[0] ?? '')}`)?.pace.report(error)
    if (protocols.length === 0) {
      throw new Error('a note for nothing')
    }
  }

  async request(
    { peerId }: ServicePeer,
    { protocols, encode, maxResponseBytes, onDelivery }: ExchangeRequest,
    signal: AbortSignal
  ): Promise<ExchangeReply> {
    const peer = this.#peers.find((candidate) => candidate.peerId === peerId)
    if (peer === undefined) {
      throw new Error(`the test asked a peer that it did not make: ${peerId}`)
    }
    this.pending++
    try {
      await peer.dial?.(signal)
      const protocol = protocols.find((candidate) => peer.protocols.includes(candidate))
      if (protocol === undefined) {
        throw new UnsupportedError(`the peer speaks none of ${protocols.join(', ')}`)
      }
      const request: FakeRequest = {
        index: this.requests.length,
        peerId,
        protocol,
        bytes: new Uint8Array(encode(protocol)),
        signal
      }
      signal.throwIfAborted()
      onDelivery?.('sent')
      this.requests.push(request)
      const bytes = new Uint8Array(await peer.answer(request))
      if (bytes.length > maxResponseBytes) {
        throw new LimitExceededError('the answer is too long', maxResponseBytes)
      }
      return { protocol, bytes, peerId }
    } finally {
      this.pending--
    }
  }
}

/** A response that never arrives; rejects when the request is aborted. */
export function never(signal: AbortSignal): Promise<never> {
  return new Promise((_resolve, reject) => {
    signal.addEventListener('abort', () => reject(signal.reason as Error), { once: true })
  })
}
