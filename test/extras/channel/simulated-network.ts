import type { Connection, Stream } from '@libp2p/interface'
import { streamPair } from '@libp2p/utils'
import { ConnectionError } from 'waku-light/errors'
import { messageHash, toHex, toPubsubTopic, type WakuMessage } from 'waku-light/message'
import type { LightNode } from 'waku-light/node'
import {
  decodeFilterSubscribeRequest,
  decodeLightPushRequest,
  decodeStoreQueryRequest,
  decodeWakuMessage,
  encodeFilterSubscribeResponse,
  encodeLightPushResponse,
  encodeStoreQueryResponse,
  FILTER_PUSH_PROTOCOL,
  FILTER_SUBSCRIBE_PROTOCOL,
  LIGHT_PUSH_3_PROTOCOL,
  STORE_QUERY_3_PROTOCOL
} from 'waku-light/wire'
import type { Random } from '../../fuzz/random.ts'
import { Archive } from '../../helpers/archive.ts'
import type { FakeClock } from '../../helpers/fake-clock.ts'
import { type FakePeer, FakePeers, type FakeRequest, NETWORK } from '../../helpers/fake-peers.ts'
import { encodePushFrame } from '../filter/scripted-nodes.ts'
import type { Browser, Tab } from './simulated-browser.ts'

/** Store nodes keep a message if its time differs from their clock by at most this. */
const MAX_SKEW_MS = 20_000

const SERVICES = [LIGHT_PUSH_3_PROTOCOL, FILTER_SUBSCRIBE_PROTOCOL, STORE_QUERY_3_PROTOCOL]

const decoder = new TextDecoder()

/** A service node that stores, relays, and pushes messages. */
export class ServiceNode {
  readonly peerId: string
  readonly archive = new Archive({ maxPage: 7 })
  protocols: readonly string[] = SERVICES
  downUntilMs = 0
  /** Until then, it answers each push with 403. */
  refusesUntilMs = 0
  /** Until then, it relays messages and does not store them. */
  forgetsUntilMs = 0
  /** If this is in the future, it gets what it misses only then. */
  healsAtMs = 0
  /** When it stored each message. */
  readonly storedAtMs = new Map<WakuMessage, number>()
  /** How many pushes it takes in a second. */
  maxPushes = Infinity
  /** When it took the pushes of the last second. */
  pushedAtMs: number[] = []
  /** The connections that have subscribed. */
  readonly subscribers = new Set<Link>()

  constructor(peerId: string) {
    this.peerId = peerId
  }
}

/** The outcome of a message, over all of its copies. */
export interface Fate {
  /** A node has accepted it. */
  isAccepted: boolean
  /** A store node has it. */
  isStored: boolean
}

/** Service nodes that lose and delay messages, and forget subscribers. */
export class Network {
  readonly nodes: readonly ServiceNode[]
  /** By payload. */
  readonly fates = new Map<string, Fate>()
  /** The payloads that a node has got in a push, even if it has refused them. */
  readonly offered = new Set<string>()
  /** What has been relayed, in order. */
  readonly published: WakuMessage[] = []
  /** How often something goes wrong, from 0 to 1. */
  faultRate: number
  /** True if the app has listed the nodes. Otherwise they count as discovered. */
  isListed = false
  readonly time: FakeClock
  readonly #random: Random
  readonly #healingMs: number
  readonly #known = new Set<string>()

  /** @param healingMs - after this time, a message has reached all store nodes that ever get it */
  constructor(time: FakeClock, random: Random, healingMs: number, size = 1 + random.int(3)) {
    this.time = time
    this.#random = random
    this.#healingMs = healingMs
    this.faultRate = random.pick([0, 0.05, 0.2])
    this.nodes = Array.from({ length: size }, (_, index) => new ServiceNode(`node-${index}`))
  }

  /** Gives the nodes different services, each of which exists at least once, and some the usual rate limit. */
  drawDeployment(): void {
    const random = this.#random
    const providers = SERVICES.map(() => random.pick(this.nodes))
    const rate = random.pick([1, 0.5])
    for (const node of this.nodes) {
      node.protocols = SERVICES.filter(
        (_, index) => providers[index] === node || random.chance(rate)
      )
      node.maxPushes = random.pick([5, Infinity])
    }
  }

  isUp({ downUntilMs }: ServiceNode): boolean {
    return downUntilMs <= this.time.nowMs
  }

  /** Takes a node down. It forgets its subscribers. */
  restart(node: ServiceNode, downMs: number): void {
    node.downUntilMs = this.time.nowMs + downMs
    for (const link of node.subscribers) {
      link.disconnect(node)
    }
    node.subscribers.clear()
  }

  /** Relays a message to all nodes, as if it came from one of them. */
  publish(message: WakuMessage, pubsubTopic = toPubsubTopic(message.contentTopic, NETWORK)): void {
    const random = this.#random
    const hash = toHex(messageHash(pubsubTopic, message))
    const fate = this.#fateOf(message)
    fate.isAccepted = true
    if (this.#known.has(hash)) {
      return
    }
    this.#known.add(hash)
    this.published.push(message)
    const sentMs = Number((message.timestamp ?? 0n) / 1_000_000n)
    const isTimely = Math.abs(sentMs - this.time.nowMs) <= MAX_SKEW_MS
    for (const node of this.nodes) {
      const delayMs = random.int(1_500)
      const isMissed = random.chance(this.faultRate) || !this.isUp(node)
      const isKept =
        isTimely &&
        !message.ephemeral &&
        node.protocols.includes(STORE_QUERY_3_PROTOCOL) &&
        node.forgetsUntilMs <= this.time.nowMs
      const store = (): void => {
        node.archive.add(message, pubsubTopic)
        node.storedAtMs.set(message, this.time.nowMs)
        fate.isStored = true
      }
      if (isKept && isMissed && node.healsAtMs > this.time.nowMs) {
        this.time.after(node.healsAtMs - this.time.nowMs, store)
      } else if (isKept && !(isMissed && random.chance(0.3))) {
        this.time.after(isMissed ? random.int(this.#healingMs) : delayMs, store)
      }
      if (!isMissed) {
        this.time.after(delayMs, () => this.#push(node, message, pubsubTopic))
      }
    }
  }

  /** Relays a message again, as nodes do once they have forgotten its hash. */
  replay(message: WakuMessage): void {
    for (const node of this.nodes.filter((one) => this.isUp(one))) {
      this.#push(node, message, toPubsubTopic(message.contentTopic, NETWORK))
    }
  }

  #push(node: ServiceNode, message: WakuMessage, pubsubTopic: string): void {
    for (const link of node.subscribers) {
      if (!link.isOffline && !this.#random.chance(this.faultRate)) {
        link.push(node, encodePushFrame(message, pubsubTopic))
      }
    }
  }

  #fateOf({ payload }: WakuMessage): Fate {
    const text = decoder.decode(payload)
    const fate = this.fates.get(text) ?? { isAccepted: false, isStored: false }
    this.fates.set(text, fate)
    return fate
  }

  /** Answers a request of a tab. */
  async answer(
    node: ServiceNode,
    link: Link,
    { protocol, bytes }: FakeRequest
  ): Promise<Uint8Array> {
    const random = this.#random
    const fault = random.chance(this.faultRate)
      ? random.pick(['request', 'answer', 'late', 'refusal'])
      : ''
    await wait(fault === 'late' ? random.int(40_000) : 20 + random.int(200))
    const isIgnored = protocol === STORE_QUERY_3_PROTOCOL && link.storeAccess === 'silent'
    if (fault === 'request' || isIgnored || link.isOffline || !this.isUp(node)) {
      throw new ConnectionError('the connection was lost')
    }
    const answer = this.#answer(node, link, { protocol, bytes }, fault === 'refusal')
    if (fault === 'answer' || link.isOffline) {
      throw new ConnectionError('the connection was lost')
    }
    return answer
  }

  #answer(
    node: ServiceNode,
    link: Link,
    { protocol, bytes }: Pick<FakeRequest, 'protocol' | 'bytes'>,
    isRefused: boolean
  ): Uint8Array {
    if (protocol === LIGHT_PUSH_3_PROTOCOL) {
      const { requestId, pubsubTopic, message } = decodeLightPushRequest(bytes)
      this.offered.add(decoder.decode(decodeWakuMessage(message).payload))
      if (node.refusesUntilMs > this.time.nowMs) {
        return encodeLightPushResponse({ requestId, statusCode: 403 })
      }
      node.pushedAtMs = node.pushedAtMs.filter((ms) => ms > this.time.nowMs - 1_000)
      if (node.pushedAtMs.length >= node.maxPushes) {
        return encodeLightPushResponse({ requestId, statusCode: 429 })
      }
      node.pushedAtMs.push(this.time.nowMs)
      const statusCode = isRefused ? this.#random.pick([400, 429, 500, 503]) : 200
      if (!isRefused) {
        this.publish(decodeWakuMessage(message), pubsubTopic)
      }
      return encodeLightPushResponse({ requestId, statusCode, relayPeerCount: 3 })
    }
    if (protocol === FILTER_SUBSCRIBE_PROTOCOL) {
      const { requestId, type } = decodeFilterSubscribeRequest(bytes)
      const isKnown = node.subscribers.has(link)
      if (type === 'subscribe' && !isRefused) {
        node.subscribers.add(link)
      } else if (type !== 'ping') {
        node.subscribers.delete(link)
      }
      const statusCode = isRefused ? 503 : type === 'ping' && !isKnown ? 404 : 200
      return encodeFilterSubscribeResponse({ requestId, statusCode })
    }
    if (link.storeAccess === 'forbidden') {
      const { requestId } = decodeStoreQueryRequest(bytes, 1_000)
      return encodeStoreQueryResponse({ requestId, statusCode: 403, messages: [] })
    }
    return node.archive.answer(protocol, bytes)
  }
}

/** The light node of a tab. */
export class Link {
  readonly #tab: Tab
  readonly #streams = new Map<ServiceNode, Promise<Stream>>()
  #peers: FakePeers | undefined
  #isClosed = false

  constructor(tab: Tab) {
    this.#tab = tab
  }

  get isOffline(): boolean {
    return this.#isClosed || this.#tab.isDead || this.#tab.browser.isOffline
  }

  get storeAccess(): Browser['storeAccess'] {
    return this.#tab.browser.storeAccess
  }

  /** Connects a tab. */
  static connect(tab: Tab, network: Network): LightNode {
    const link = new Link(tab)
    const peers = new FakePeers(
      network.nodes.map(
        (node, index): FakePeer => ({
          peerId: node.peerId,
          listIndex: network.isListed ? index : undefined,
          protocols: node.protocols,
          dial: () => {
            if (link.isOffline || !network.isUp(node)) {
              throw new ConnectionError('the node cannot be reached')
            }
          },
          answer: (request) => network.answer(node, link, request)
        })
      )
    )
    link.#peers = peers
    return {
      servicePeers: peers,
      state: { status: 'ready', services: [] },
      get connectedPeers() {
        const up = network.nodes.filter((node) => !link.isOffline && network.isUp(node))
        return up.map(({ peerId }) => peerId)
      },
      reconnect() {},
      onStateChange: () => () => {},
      onConnectionChange: (listener) => peers.connectionChanges.add(listener),
      close: async () => {
        link.#isClosed = true
      }
    } satisfies Partial<LightNode> as unknown as LightNode
  }

  disconnect({ peerId }: ServiceNode): void {
    this.#tab.queue(() => this.#peers?.connectionChanges.emit({ peerId, connected: false }))
  }

  /** Pushes a frame. All frames from one node share a stream. */
  push(node: ServiceNode, frame: Uint8Array): void {
    this.#tab.queue(() => {
      this.#openStream(node)
        .then((stream) =>
          stream.status !== 'open' && this.#streams.delete(node) ? this.#openStream(node) : stream
        )
        .then((stream) => stream.send(frame))
        .catch(() => this.#streams.delete(node)) // The tab has closed the stream.
    })
  }

  #openStream(node: ServiceNode): Promise<Stream> {
    const open = async (): Promise<Stream> => {
      const [ours, theirs] = await streamPair({ protocol: FILTER_PUSH_PROTOCOL })
      const connection = { remotePeer: { toString: () => node.peerId } } as unknown as Connection
      this.#peers?.pushHost.receiver?.receive(ours, connection)
      return theirs
    }
    const stream = this.#streams.get(node) ?? open()
    this.#streams.set(node, stream)
    return stream
  }
}

async function wait(ms: number): Promise<void> {
  await new Promise((resolve) => setTimeout(resolve, ms))
}
