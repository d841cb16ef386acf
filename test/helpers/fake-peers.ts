import type { ClientComponents, NetworkConfig, ServicePeer, ServicePeers } from 'waku-light'
import {
  LimitExceededError,
  RemoteStatusError,
  UnsupportedError,
  type WakuLightError
} from 'waku-light/errors'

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

/** Service peers with scripted responses. Records all requests. */
export class FakePeers implements ServicePeers, ClientComponents {
  readonly requests: FakeRequest[] = []
  /** Results that the client reported for each response: `good`, or the code of the error. */
  readonly notes: string[] = []
  /** Number of requests that were neither answered nor aborted. */
  pending = 0
  networkCalls = 0
  readonly #peers: readonly FakePeer[]
  /** When each peer last answered "too many requests". It is then left alone for a second. */
  readonly #refusedAtMs = new Map<string, number>()
  /** Merged reads tell listed peers apart by identity. */
  readonly #listed = new Map<FakePeer, ServicePeer>()
  readonly #now: () => number
  readonly #network: (signal: AbortSignal) => NetworkConfig | Promise<NetworkConfig>

  constructor(
    peers: readonly FakePeer[],
    network:
      | NetworkConfig
      | ((signal: AbortSignal) => NetworkConfig | Promise<NetworkConfig>) = NETWORK,
    now: () => number = Date.now
  ) {
    this.#peers = peers
    this.#now = now
    this.#network = typeof network === 'function' ? network : () => network
  }

  /** The service peers to pass to a client. */
  get servicePeers(): ServicePeers {
    return this
  }

  async network(signal: AbortSignal): Promise<NetworkConfig> {
    this.networkCalls++
    return await this.#network(signal)
  }

  /** Returns the peers in the given order, with rate-limited ones last. */
  candidates(): readonly ServicePeer[] {
    return this.#peers
      .map((peer) => {
        const refusedAtMs = this.#refusedAtMs.get(peer.peerId) ?? -Infinity
        const retryAfterMs = Math.max(0, Math.min(1000, refusedAtMs + 1000 - this.#now()))
        const candidate = this.#listed.get(peer) ?? {
          peerId: peer.peerId,
          listIndex: peer.listIndex,
          get shards() {
            return peer.shards
          }
        }
        if (peer.listIndex !== undefined) {
          this.#listed.set(peer, candidate)
        }
        return Object.assign(candidate, { retryAfterMs })
      })
      .sort((a, b) => Number(a.retryAfterMs > 0) - Number(b.retryAfterMs > 0))
  }

  reportResult({ peerId }: ServicePeer, protocols: readonly string[], error?: Error): void {
    const status = error instanceof RemoteStatusError ? ` ${error.statusCode}` : ''
    const verdict = error === undefined ? 'good' : `${(error as WakuLightError).code}${status}`
    this.notes.push(`${peerId}: ${verdict}`)
    if (error === undefined) {
      this.#refusedAtMs.delete(peerId)
    } else if (status === ' 429') {
      this.#refusedAtMs.set(peerId, this.#now())
    }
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
