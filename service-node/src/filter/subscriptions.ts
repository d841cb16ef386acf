import { createHash } from 'node:crypto'
import type { Connection, PeerId } from '@libp2p/interface'
import { toHex } from 'waku-light/message'
import { encodeMessagePush } from 'waku-light/wire'
import { type Caller, toCaller } from '../access/caller.ts'
import type { ArchivedMessage } from '../archive/archived-message.ts'
import { setImmediate } from '../next-turn.ts'
import { toFrame } from '../streams.ts'
import { Permissions } from './permissions.ts'
import { type DropReason, PushQueue } from './push-queue.ts'

/**
 * Limits for the filter service. The defaults match those of the reference node, logos-delivery.
 */
export interface FilterOptions {
  /**
   * The maximum number of clients that can be subscribed at once. If the service node restricts
   * access (with `applications`, `authorize`, `budget` or `requireContentTopics`) and this limit is
   * reached, a new subscriber replaces one that is disconnected.
   *
   * @default 1000
   */
  readonly maxSubscribers?: number | undefined
  /**
   * The maximum number of content topics that one client can be subscribed to, across all pubsub
   * topics.
   *
   * @default 1000
   */
  readonly maxCriteria?: number | undefined
  /**
   * The maximum number of content topics in a single request.
   *
   * @default 100
   */
  readonly maxContentTopics?: number | undefined
  /**
   * How long a subscription lasts after the client's last request, in milliseconds.
   *
   * @default 300000
   */
  readonly subscriptionMs?: number | undefined
  /**
   * The maximum number of bytes to buffer for a slow or disconnected client. Above this limit, the
   * oldest messages are dropped.
   *
   * @default 2097152
   */
  readonly maxBufferBytes?: number | undefined
}

/** {@link FilterOptions} with every default filled in. */
export type FilterLimits = { readonly [Name in keyof FilterOptions]-?: number }

export interface FilterSubscriptionsInit {
  readonly limits: FilterLimits
  /** How long a dead connection can go unnoticed. */
  readonly idleTimeoutMs: number
  nowMs(): number
  /** The latest connection to a peer, if one is open. */
  connectionTo(peer: PeerId): Connection | undefined
  /** Asks again whether a subscriber may read a topic, and rejects if not. Absent if permissions cannot change. */
  readonly check?: ((caller: Caller, contentTopic: string) => Promise<void>) | undefined
  /** Whether a new subscriber may replace one that is not connected. Otherwise one address can take all places with new peer ids. */
  readonly replacesAbsent?: boolean
  /** With `replacesAbsent`, a network that has this many subscribers replaces its own. */
  readonly maxPerNetwork?: number
  onPushed(): void
  onDropped(reason: DropReason, peer: PeerId): void
}

interface Subscriber {
  readonly peer: PeerId
  readonly network: string | undefined
  /** Keys of `#byCriterion`. */
  readonly criteria: Set<string>
  readonly queue: PushQueue
  readonly permissions: Permissions | undefined
  seenAtMs: number
  /** The connection of its last ping or subscription, and when that came, by the clock of libp2p. */
  asked: { readonly connection: Connection | undefined; readonly atMs: number }
}

/** A duplicate that arrives within this time is not pushed. */
const DUPLICATE_WINDOW_MS = 120_000

const MAX_CRITERION_LENGTH = 128

const MAX_REMEMBERED = 65_536

/** Writing to a subscriber takes about 0.2 ms. */
const SUBSCRIBERS_PER_TURN = 50

/** Tracks filter subscriptions and pushes messages to subscribers. Subscriptions belong to a peer id and outlive connections. */
export class FilterSubscriptions {
  readonly #init: FilterSubscriptionsInit
  readonly #subscribers = new Map<string, Subscriber>()
  readonly #byCriterion = new Map<string, Set<Subscriber>>()
  /** When messages were pushed, by hash, oldest first. */
  readonly #pushedAtMs = new Map<string, number>()
  /** Queues with new frames. */
  readonly #toWrite = new Set<PushQueue>()
  #nextTurn: NodeJS.Immediate | undefined

  constructor(init: FilterSubscriptionsInit) {
    this.#init = init
  }

  get subscriberCount(): number {
    return this.#subscribers.size
  }

  /** Total number of content topics in all subscriptions. */
  get criteriaCount(): number {
    let count = 0
    for (const { criteria } of this.#subscribers.values()) {
      count += criteria.size
    }
    return count
  }

  /** Subscribes a client to more content topics: to all of them, or to none if that would exceed a limit. */
  subscribe(
    peer: PeerId,
    pubsubTopic: string,
    contentTopics: readonly string[],
    caller?: Caller
  ): 'subscribed' | 'too-many-subscribers' | 'too-many-criteria' {
    const { maxSubscribers, maxCriteria } = this.#init.limits
    const known = this.#touch(peer, caller)
    const added = new Set(
      contentTopics
        .map((contentTopic) => toCriterion(pubsubTopic, contentTopic))
        .filter((criterion) => known?.criteria.has(criterion) !== true)
    )
    if ((known?.criteria.size ?? 0) + added.size > maxCriteria) {
      return 'too-many-criteria'
    }
    if (known === undefined) {
      this.#makeRoom(caller?.network)
      if (this.#subscribers.size >= maxSubscribers) {
        return 'too-many-subscribers'
      }
    }
    const subscriber = known ?? this.#createSubscriber(peer, caller)
    for (const contentTopic of contentTopics) {
      subscriber.permissions?.grant(contentTopic)
    }
    for (const criterion of added) {
      subscriber.criteria.add(criterion)
      const subscribers = this.#byCriterion.get(criterion) ?? new Set()
      this.#byCriterion.set(criterion, subscribers.add(subscriber))
    }
    return 'subscribed'
  }

  /** Ends a client's subscription to some content topics. Returns false if it had none of them. */
  unsubscribe(peer: PeerId, pubsubTopic: string, contentTopics: readonly string[]): boolean {
    const subscriber = this.#touch(peer)
    const held = contentTopics
      .map((contentTopic) => toCriterion(pubsubTopic, contentTopic))
      .filter((criterion) => subscriber?.criteria.has(criterion))
    if (subscriber === undefined || held.length === 0) {
      return false
    }
    this.#removeCriteria(subscriber, held)
    for (const contentTopic of contentTopics) {
      subscriber.permissions?.forget(contentTopic)
    }
    if (subscriber.criteria.size === 0) {
      this.unsubscribeAll(peer)
    }
    return true
  }

  /** Ends a client's subscription to all topics. Returns false if it had none. */
  unsubscribeAll(peer: PeerId): boolean {
    const subscriber = this.#subscribers.get(peer.toString())
    if (subscriber === undefined) {
      return false
    }
    this.#removeCriteria(subscriber, subscriber.criteria)
    this.#subscribers.delete(peer.toString())
    subscriber.permissions?.close()
    subscriber.queue.close()
    return !this.#isExpired(subscriber)
  }

  /** Renews a client's subscription. Returns false if it has none. */
  refresh(peer: PeerId, caller?: Caller): boolean {
    return this.#touch(peer, caller) !== undefined
  }

  /** Whether {@link FilterSubscriptions.push} would take a message for a duplicate. */
  hasPushed(hash: Uint8Array): boolean {
    const pushedAtMs = this.#pushedAtMs.get(toHex(hash)) ?? -Infinity
    return this.#init.nowMs() - pushedAtMs < DUPLICATE_WINDOW_MS
  }

  /** Pushes a message to the subscribers of its topics. */
  push({ hash, pubsubTopic, contentTopic, encoded }: ArchivedMessage): void {
    if (this.#isDuplicate(toHex(hash))) {
      return
    }
    const subscribers = this.#byCriterion.get(toCriterion(pubsubTopic, contentTopic))
    if (subscribers !== undefined) {
      const message = encoded as Uint8Array<ArrayBuffer>
      const frame = toFrame(encodeMessagePush({ message, pubsubTopic }))
      for (const subscriber of subscribers) {
        if (!this.#isExpired(subscriber)) {
          subscriber.permissions?.renew(contentTopic)
          subscriber.queue.add(frame)
          this.#toWrite.add(subscriber.queue)
        }
      }
      if (this.#nextTurn === undefined) {
        this.#writeSome()
      }
    }
  }

  /** Forgets clients whose subscription has expired. */
  prune(): void {
    for (const subscriber of this.#subscribers.values()) {
      subscriber.queue.prune()
      if (this.#isExpired(subscriber)) {
        this.unsubscribeAll(subscriber.peer)
      }
    }
  }

  /** Ends all subscriptions. */
  close(): void {
    for (const { peer } of this.#subscribers.values()) {
      this.unsubscribeAll(peer)
    }
  }

  /** Ends the oldest subscription of a client that has left, if the table or the network's share is full. It subscribes again when it returns. */
  #makeRoom(network: string | undefined): void {
    const { replacesAbsent, limits, maxPerNetwork = Infinity, connectionTo } = this.#init
    if (this.#subscribers.size >= limits.maxSubscribers) {
      this.prune()
    }
    const all = replacesAbsent ? [...this.#subscribers.values()] : []
    const own = all.filter((subscriber) => subscriber.network === network)
    const crowd = own.length >= maxPerNetwork ? own : all.length >= limits.maxSubscribers ? all : []
    const absent = crowd.find(({ peer }) => !connectionTo(peer))
    if (absent !== undefined) {
      this.unsubscribeAll(absent.peer)
    }
  }

  /** Writes to some subscribers in each turn of the event loop, so that requests are answered in between. */
  #writeSome(): void {
    this.#nextTurn = undefined
    let count = 0
    for (const queue of this.#toWrite) {
      if (++count > SUBSCRIBERS_PER_TURN) {
        this.#nextTurn = setImmediate(() => this.#writeSome())
        return
      }
      this.#toWrite.delete(queue)
      queue.resume()
    }
  }

  /** Called for a client's request. Renews its subscription, and resumes its queue because the client is reachable. */
  #touch(peer: PeerId, caller?: Caller): Subscriber | undefined {
    const subscriber = this.#subscribers.get(peer.toString())
    if (subscriber === undefined || this.#isExpired(subscriber)) {
      this.unsubscribeAll(peer)
      return undefined
    }
    subscriber.seenAtMs = this.#init.nowMs()
    if (caller !== undefined) {
      subscriber.asked = { connection: caller.connection, atMs: Date.now() }
    }
    subscriber.queue.resume()
    return subscriber
  }

  /** The newest connection, since an earlier one may be dead. But two tabs may share a peer id, so one that has asked since wins. */
  #connectionOf({ peer, asked: { connection, atMs } }: Subscriber): Connection | undefined {
    const newest = this.#init.connectionTo(peer)
    return connection?.status === 'open' && newest && newest.timeline.open <= atMs
      ? connection
      : newest
  }

  #createSubscriber(peer: PeerId, caller: Caller | undefined): Subscriber {
    const { limits, nowMs, check } = this.#init
    const permissions =
      check &&
      caller &&
      new Permissions({
        nowMs,
        check: (contentTopic) => {
          const connection = this.#connectionOf(subscriber)
          return check(connection === undefined ? caller : toCaller(connection), contentTopic)
        },
        onRenewed: () => queue.resume(),
        onWithdrawn: () => {
          this.unsubscribeAll(peer)
          // Filter has no message for this. Otherwise the client would take itself for subscribed until its next ping.
          const connection = this.#connectionOf(subscriber)
          connection?.close().catch((error: Error) => connection.abort(error))
        }
      })
    const queue: PushQueue = new PushQueue({
      ...this.#init,
      onDropped: (reason) => this.#init.onDropped(reason, peer),
      maxBytes: limits.maxBufferBytes,
      connection: () => this.#connectionOf(subscriber),
      isHeld: () => permissions?.isChecking === true
    })
    const subscriber: Subscriber = {
      peer,
      network: caller?.network,
      criteria: new Set(),
      queue,
      permissions,
      seenAtMs: nowMs(),
      asked: { connection: caller?.connection, atMs: Date.now() }
    }
    this.#subscribers.set(peer.toString(), subscriber)
    queue.resume()
    return subscriber
  }

  #removeCriteria(subscriber: Subscriber, criteria: Iterable<string>): void {
    for (const criterion of criteria) {
      subscriber.criteria.delete(criterion)
      const subscribers = this.#byCriterion.get(criterion)
      subscribers?.delete(subscriber)
      if (subscribers?.size === 0) {
        this.#byCriterion.delete(criterion)
      }
    }
  }

  #isExpired({ seenAtMs }: Subscriber): boolean {
    return this.#init.nowMs() - seenAtMs >= this.#init.limits.subscriptionMs
  }

  #isDuplicate(hash: string): boolean {
    const nowMs = this.#init.nowMs()
    for (const [oldest, pushedAtMs] of this.#pushedAtMs) {
      if (nowMs - pushedAtMs < DUPLICATE_WINDOW_MS && this.#pushedAtMs.size < MAX_REMEMBERED) {
        break
      }
      this.#pushedAtMs.delete(oldest)
    }
    if (this.#pushedAtMs.has(hash)) {
      return true
    }
    this.#pushedAtMs.set(hash, nowMs)
    return false
  }
}

/**
 * One key for a pubsub topic and a content topic. Pubsub topics that the node serves contain no spaces. Long keys are hashed, because
 * a client may subscribe to hundreds of topics of 64 KiB each. A hash has no space, so it equals no short key.
 */
function toCriterion(pubsubTopic: string, contentTopic: string): string {
  const criterion = `${pubsubTopic} ${contentTopic}`
  return criterion.length > MAX_CRITERION_LENGTH
    ? createHash('sha256').update(criterion).digest('base64')
    : criterion
}
