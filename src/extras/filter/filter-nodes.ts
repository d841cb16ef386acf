import type { Connection, Stream } from '@libp2p/interface'
import { Deadline, holdsWithin, type Work } from '../../base/lib/async/deadline.ts'
import { toHex } from '../../base/lib/bytes.ts'
import { Listeners, onOnline } from '../../base/lib/listeners.ts'
import { judge } from '../../base/lib/verdict.ts'
import { messageHash, type StoredMessage } from '../../base/message/message.ts'
import type { PushReceiver } from '../../base/peers/push-host.ts'
import type { ServicePeers } from '../../base/peers/service-peers.ts'
import { decodeMessagePush, FILTER_SUBSCRIBE_PROTOCOL } from '../../base/wire/filter.ts'
import { decodeWakuMessage } from '../../base/wire/message.ts'
import {
  ConnectionError,
  hasErrorCode,
  type PeerFailure,
  ProtocolViolationError
} from '../../errors.ts'
import { FilterNode, type FilterPlatform, keyOf, type Topic } from './filter-node.ts'
import type { FilterProgress } from './options.ts'
import { PushStreams } from './push-streams.ts'

/** Minimum number of hashes to remember, so that a message is delivered once even if several nodes push it. */
const MIN_SEEN = 10_000

/** Invalid pushes in a row before a node is replaced. From then on, each invalid push resets its stream. */
const MAX_INVALID_PUSHES = 100

/** Missed messages in a row before a node is replaced. */
const MAX_MISSED_MESSAGES = 3

/** How long a node may lag behind the first push of a message, in milliseconds. */
const MAX_DELAY_MS = 60_000

/** Minimum time between two replacements of nodes for missed messages, in milliseconds. */
const REPLACE_INTERVAL_MS = 600_000

/** How long closing the last subscription waits for the nodes to confirm, in milliseconds. */
const CLOSE_TIMEOUT_MS = 3_000

/** A subscription of the app, as {@link FilterNodes} serves it. */
export interface Subscriber {
  readonly topics: ReadonlyMap<string, Topic>
  /** How many nodes should push each topic. */
  readonly redundancy: number
  deliver(message: StoredMessage): void
  emit(event: FilterProgress): void
}

/**
 * Decides which nodes push which topics, and receives what they push. All filter clients of a light node share one instance,
 * because service nodes keep one set of topics for each peer id: closing one subscription must not end another.
 */
export class FilterNodes implements PushReceiver, Work {
  readonly #servicePeers: ServicePeers
  readonly #platform: FilterPlatform
  readonly #changes = new Listeners<void>()
  readonly #subscribers = new Set<Subscriber>()
  #nodes: FilterNode[] = []
  /** Which nodes pushed each recent message, by its hash. */
  #seen = new Map<string, FilterNode[]>()
  /** The previous {@link MIN_SEEN} messages. Swapping two maps is faster than deleting the oldest entries one by one. */
  #seenBefore = this.#seen
  readonly #samples: { readonly message: MessageKey; readonly pushedBy: FilterNode[] }[] = []
  #sampledAtMs = 0
  readonly #streams = new WeakMap<Connection, PushStreams>()
  /** Aborted when the last subscriber is removed or the light node is closed. Undefined while there are no subscribers. */
  #running: Deadline | undefined
  #isAssignDue = false
  #replacedAtMs = -Infinity

  constructor(servicePeers: ServicePeers, platform: FilterPlatform) {
    this.#servicePeers = servicePeers
    this.#platform = platform
  }

  /** Calls a listener when nodes accept, refuse or lose topics. Returns a function that removes it. */
  onChange(listener: () => void): () => void {
    return this.#changes.add(listener)
  }

  /** Starts to serve a subscription. */
  add(subscriber: Subscriber): void {
    this.#subscribers.add(subscriber)
    if (this.#running === undefined) {
      this.#start()
    }
    if (this.#subscribers.size === 1) {
      this.#assign()
      this.#changes.emit() // lets a pending remove() return
    } else {
      this.retryForbidden(subscriber)
    }
  }

  /** Asks for the topics of a subscription, also at nodes that have forbidden them. */
  retryForbidden({ topics }: Subscriber): void {
    this.#nodes.forEach((node) => node.retryForbidden(topics.keys()))
    this.#assignSoon()
  }

  /** Stops serving a subscription. If it was the last one, unsubscribes from the nodes and waits briefly for their answers. */
  async remove(subscriber: Subscriber): Promise<void> {
    this.#subscribers.delete(subscriber)
    if (this.#subscribers.size > 0) {
      this.#assignSoon()
      return
    }
    this.#assign()
    const isDone = (): boolean =>
      this.#subscribers.size > 0 || this.#nodes.every(({ isIdle }) => isIdle)
    await holdsWithin(this, isDone, CLOSE_TIMEOUT_MS)
    if (this.#subscribers.size === 0) {
      this.#stop()
    }
  }

  /** The peer ids of the nodes that push a topic. */
  peersOf(key: string): readonly string[] {
    return this.#nodes.filter((node) => node.pushes(key)).map(({ peerId }) => peerId)
  }

  /** True if a node has accepted a topic, even one that does not push. */
  isAccepted(key: string): boolean {
    return this.#nodes.some(({ held }) => held.has(key))
  }

  /** The number of nodes that have accepted a topic, and have not been disconnected or told to drop it since their last answer. */
  countConfirmed(key: string): number {
    return this.#nodes.filter((node) => node.held.has(key) && !node.isPending(key)).length
  }

  get all(): readonly FilterNode[] {
    return this.#nodes
  }

  /** Why nodes do not push a topic. */
  failuresOf(key: string): readonly PeerFailure[] {
    return this.#nodes.flatMap((node) => {
      const error = node.failure ?? node.refusalOf(key)
      return error === undefined ? [] : [{ peerId: node.peerId, error }]
    })
  }

  /** True if every node has refused a topic, or can never push anything. */
  isRefused(key: string): boolean {
    const isFinal = (node: FilterNode): boolean =>
      node.refusalOf(key) !== undefined || hasFailedForGood(node)
    return this.#nodes.every(isFinal)
  }

  /** See {@link Work.movedAtMs}. */
  movedAtMs(cutoffMs: number): number {
    return this.#running?.movedAtMs(cutoffMs) ?? -Infinity
  }

  /** Reads a stream on which a node pushes messages. Without a subscription, the stream is reset. */
  receive(stream: Stream, connection: Connection): void {
    const peerId = connection.remotePeer.toString()
    const streams =
      this.#streams.get(connection) ??
      new PushStreams(
        connection,
        (frame) => this.#onPush(frame, peerId),
        this.#platform.maxMessageBytes
      )
    this.#streams.set(connection, streams)
    const signal = this.#running?.signal ?? AbortSignal.abort()
    streams.read(stream, signal).catch((error: Error) => {
      stream.abort(error)
      if (!signal.aborted) {
        this.#emit({ type: 'filter:push-rejected', detail: { peerId, error } })
      }
    })
  }

  /** See {@link FilterSubscription.reportStored}. */
  reportStored(messages: readonly MessageKey[]): void {
    for (const message of messages) {
      this.#countMisses(message, this.#pushedBy(toHex(message.messageHash)) ?? [])
    }
    this.#replaceSilentNode()
  }

  #countMisses(message: MessageKey, pushedBy: readonly FilterNode[]): void {
    const { now, wallNow } = this.#platform
    const sentMs = Number(message.timestamp ?? 0n) / 1e6 - wallNow() + now()
    for (const node of this.#nodes) {
      if (pushedBy.includes(node)) {
        node.missed.clear()
      } else if (
        sentMs > node.connectedAtMs &&
        sentMs > (node.held.get(keyOf(message))?.sinceMs ?? Infinity) &&
        node.missed.size < MAX_MISSED_MESSAGES
      ) {
        node.missed.add(toHex(message.messageHash))
        if (node.missed.size === MAX_MISSED_MESSAGES) {
          node.isDeaf = true
          this.#changes.emit()
        }
      }
    }
  }

  #replaceSilentNode(): void {
    const now = this.#platform.now()
    const node = this.#nodes.find(({ missed }) => missed.size === MAX_MISSED_MESSAGES)
    if (node !== undefined && now - this.#replacedAtMs >= REPLACE_INTERVAL_MS) {
      this.#replacedAtMs = now
      node.fail(
        new ConnectionError(
          `the node failed to push ${MAX_MISSED_MESSAGES} messages that matched the subscription`
        )
      )
    }
  }

  #start(): void {
    this.#running = new Deadline()
    this.#nodes = []
    const { signal } = this.#running
    onOnline(() => this.#nodes.forEach((node) => node.check()), signal)
    const { pushHost } = this.#servicePeers
    const removePeerListener = this.#servicePeers.onChange(() => {
      if (this.#updateNodes(signal)) {
        this.#assign()
        this.#changes.emit()
      }
    })
    const removeConnectionListener = pushHost.onConnectionChange(({ peerId, connected }) => {
      const node = this.#nodes.find((candidate) => candidate.peerId === peerId)
      node?.onConnectionChange(connected)
    })
    signal.addEventListener('abort', removePeerListener)
    signal.addEventListener('abort', removeConnectionListener)
  }

  #stop(reason?: Error): void {
    this.#running?.abort(reason)
    this.#running = undefined
    this.#nodes.forEach((node) => node.check())
  }

  /** Assigns once for all subscriptions that are opened or closed together. */
  #assignSoon(): void {
    if (!this.#isAssignDue) {
      this.#isAssignDue = true
      queueMicrotask(() => {
        this.#isAssignDue = false
        this.#assign()
      })
    }
  }

  /**
   * Gives each topic to the best nodes that accept it. A node that refused it is asked again if there are no others. A node whose
   * connection has ended keeps its topics, because it may hold messages for us. A connected one stands in until it is back or has failed.
   */
  #assign(): void {
    if (this.#running === undefined) {
      return
    }
    this.#updateNodes(this.#running.signal)
    const { connectedPeers } = this.#servicePeers.pushHost
    const isConnected = ({ peerId }: FilterNode): boolean => connectedPeers.includes(peerId)
    const ranked = this.#nodes.toSorted(
      (a, b) => rankOf(a, isConnected(a)) - rankOf(b, isConnected(b)) || a.failedAtMs - b.failedAtMs
    )
    const wanted = new Map(ranked.map((node) => [node, new Map<string, Topic>()]))
    for (const { topics, redundancy } of this.#subscribers) {
      for (const [key, topic] of topics) {
        const refusals = ranked.filter((node) => node.refusalOf(key) !== undefined)
        const willing = ranked.filter((node) => !refusals.includes(node))
        const serving = willing.filter((node) => node.mayServe(topic))
        const chosen = serving.every(hasFailedForGood) ? willing : serving
        const best = [...chosen, ...refusals].slice(0, redundancy)
        const cutOff = best.filter((node) => node.held.has(key) && !isConnected(node))
        const standIns = chosen.slice(redundancy).filter(isConnected).slice(0, cutOff.length)
        for (const node of [...best, ...standIns]) {
          const assigned = wanted.get(node)
          node.isStandIn = !best.includes(node) && (node.isStandIn || assigned?.size === 0)
          assigned?.set(key, topic)
        }
      }
    }
    for (const [node, topics] of wanted) {
      node.assign(topics)
    }
  }

  /** Follows the light node's list of nodes. Returns whether it has changed. */
  #updateNodes(signal: AbortSignal): boolean {
    const servicePeers = this.#servicePeers
    const peers = servicePeers.candidates([FILTER_SUBSCRIBE_PROTOCOL])
    const removed = this.#nodes.filter((node) => !peers.some((peer) => peer.hasId(node.peerId)))
    this.#nodes = this.#nodes.filter((node) => !removed.includes(node))
    for (const node of removed) {
      node.held.clear()
      node.assign(new Map())
    }
    const { length } = this.#nodes
    for (const peer of peers) {
      if (!this.#nodes.some((node) => node.peerId === peer.peerId)) {
        const node: FilterNode = new FilterNode(peer, {
          ...this.#platform,
          servicePeers,
          signal,
          emit: (event) => this.#emit(event),
          onChange: () => this.#onNodeChange(node)
        })
        this.#nodes.push(node)
      }
    }
    return this.#nodes.length > length || removed.length > 0
  }

  #onNodeChange({ failure }: FilterNode): void {
    if (this.#running !== undefined && hasErrorCode(failure, 'ERR_CLOSED')) {
      this.#stop(failure)
    }
    this.#assign()
    this.#changes.emit()
  }

  #emit(event: FilterProgress): void {
    for (const subscriber of this.#subscribers) {
      subscriber.emit(event)
    }
  }

  /** @throws for an invalid push, if the node sent only invalid ones lately */
  #onPush(frame: Uint8Array, peerId: string): void {
    const node = this.#nodes.find((candidate) => candidate.peerId === peerId)
    try {
      const { message: encoded, pubsubTopic } = decodeMessagePush(frame)
      const message = decodeWakuMessage(encoded)
      const topic = node?.findTopic(message.contentTopic, pubsubTopic)
      if (node === undefined || topic === undefined) {
        throw new ProtocolViolationError(
          'foreign',
          `the node pushed an unsolicited message on ${message.contentTopic}`,
          peerId
        )
      }
      node.invalidPushes = 0
      if (node.isDeaf || !node.mayServe(topic)) {
        node.isDeaf = false
        node.pushedOn.add(topic.pubsubTopic)
        node.missed.clear()
        this.#changes.emit()
      }
      this.#deliver(node, topic, {
        ...message,
        pubsubTopic: topic.pubsubTopic,
        messageHash: messageHash(topic.pubsubTopic, message)
      })
    } catch (reason) {
      const error = reason as Error
      if (node === undefined || ++node.invalidPushes >= MAX_INVALID_PUSHES) {
        if (node?.failure === undefined) {
          node?.fail(error)
        }
        throw error
      }
      this.#emit({ type: 'filter:push-rejected', detail: { peerId, error } })
    }
  }

  #pushedBy(hash: string): FilterNode[] | undefined {
    return this.#seen.get(hash) ?? this.#seenBefore.get(hash)
  }

  /**
   * Samples delivered messages, and checks a minute later which nodes have not pushed them. Some nodes answer pings but push
   * nothing.
   */
  #compareNodes(message: MessageKey, pushedBy: FilterNode[]): void {
    const now = this.#platform.now()
    if (this.#samples.length < MAX_MISSED_MESSAGES) {
      this.#samples.push({ message, pushedBy })
      this.#sampledAtMs = now
    } else if (now - this.#sampledAtMs >= MAX_DELAY_MS) {
      this.#samples
        .splice(0)
        .forEach((sample) => this.#countMisses(sample.message, sample.pushedBy))
      this.#replaceSilentNode()
    }
  }

  #deliver(node: FilterNode, topic: Topic, message: StoredMessage): void {
    const hash = toHex(message.messageHash)
    const pushedBy = this.#pushedBy(hash)
    if (pushedBy !== undefined) {
      if (!pushedBy.includes(node)) {
        pushedBy.push(node)
      }
      return
    }
    if (this.#seen.size === MIN_SEEN) {
      this.#seenBefore = this.#seen
      this.#seen = new Map()
    }
    const pushers = [node]
    this.#seen.set(hash, pushers)
    this.#compareNodes(message, pushers)
    const key = keyOf(topic)
    for (const subscriber of this.#subscribers) {
      if (subscriber.topics.has(key)) {
        subscriber.deliver({ ...message }) // The app may change it.
      }
    }
  }
}

type MessageKey = Omit<StoredMessage, 'payload'>

function hasFailedForGood({ failure }: FilterNode): boolean {
  return judge(failure, 'later') !== 'later'
}

/** Nodes in use come first, so that topics stay where they are. Failed nodes come last. */
function rankOf({ failure, isIdle, isStandIn }: FilterNode, isConnected: boolean): number {
  if (failure !== undefined) {
    return 4
  }
  return isIdle ? (isConnected ? 2 : 3) : Number(isStandIn)
}
