import { backoffMs, type PauseSettings, Pauses } from '../../base/lib/async/backoff.ts'
import { Deadline } from '../../base/lib/async/deadline.ts'
import { createRequestId } from '../../base/lib/bytes.ts'
import { judge, REFUSAL_RETRY_MS } from '../../base/lib/verdict.ts'
import { parsePubsubTopic } from '../../base/message/topics.ts'
import type { ResponseStatus } from '../../base/peers/events/results.ts'
import type { Turn } from '../../base/peers/limits/pace.ts'
import type { PeerResponse, ServicePeer, ServicePeers } from '../../base/peers/service-peers.ts'
import {
  decodeFilterSubscribeResponse,
  encodeFilterSubscribeRequest,
  FILTER_LIMITS,
  FILTER_SUBSCRIBE_PROTOCOL,
  type FilterRequestType
} from '../../base/wire/filter.ts'
import { RemoteStatusError } from '../../errors.ts'
import { offerStream } from './offer-stream.ts'
import type { FilterProgress } from './options.ts'

/** Time between pings, in milliseconds. Nodes forget a client after five minutes without a request. */
const PING_MS = 120_000

/** Time between pings to a node that forgets its clients sooner, in milliseconds. go-waku forgets them every full minute. */
const FAST_PING_MS = 10_000

/** Time between requests to a node that answered "too many requests", in milliseconds. go-waku allows one a second. */
const REQUEST_INTERVAL_MS = 1_100

/** Refusals in a row for "too many requests" before the node counts as failed. */
const MAX_RATE_LIMITS = 10

/** Pauses before a topic is asked for again that the node could not take just now. Any other refusal gets the longest at once. */
const UNAVAILABLE = { minBackoffMs: 2_000, maxBackoffMs: REFUSAL_RETRY_MS, growth: 1.5 }

const REQUEST_TIMEOUT_MS = 5_000

const MAX_RESPONSE_BYTES = 4_096

/** A content topic, and the pubsub topic on which its messages are published. */
export interface Topic {
  readonly pubsubTopic: string
  readonly contentTopic: string
}

/** A topic that a node has accepted. */
export interface HeldTopic extends Topic {
  /** When the node accepted it. */
  readonly sinceMs: number
}

interface Refusal {
  readonly error: Error
  readonly untilMs: number
  /** Earlier refusals in a row. */
  readonly repeats: number
}

/** Identifies a topic in maps. */
export function keyOf({ pubsubTopic, contentTopic }: Topic): string {
  return `${pubsubTopic} ${contentTopic}`
}

/** The limits of a channel, or the clock and timers of a test. */
export interface FilterPlatform extends Partial<PauseSettings> {
  /** The clock of all times in a {@link FilterNode}, in milliseconds. It never goes back. */
  readonly now: () => number
  /** Milliseconds since the Unix epoch. */
  readonly wallNow: () => number
  /** The size of the largest message to expect, or 0 for the usual limit. */
  readonly maxMessageBytes: () => number
}

export interface FilterNodeInit extends FilterPlatform {
  readonly servicePeers: ServicePeers
  readonly emit: (event: FilterProgress) => void
  /** Called when the node accepts, refuses or loses topics, and when it becomes idle. */
  readonly onChange: () => void
  /** Ends all requests. The owner calls {@link FilterNode.check} as well, to end pauses. */
  readonly signal: AbortSignal
}

/** One service node: subscribes to the topics that it should push, and keeps the subscription alive. */
export class FilterNode {
  /** Topics that the node has accepted. */
  readonly held = new Map<string, HeldTopic>()
  /** Why the node pushes nothing. Undefined as long as it answers. */
  failure: Error | undefined
  /** When the node last failed. */
  failedAtMs = 0
  /** Hashes of consecutive messages that other nodes have, but this node did not push. */
  readonly missed = new Set<string>()
  /** True if the node answers but does not push. It has to push a message, or connect again, to be believed. */
  isDeaf = false
  /** The pubsub topics on which the node has pushed since it last connected. Some nodes serve more than they state. */
  readonly pushedOn = new Set<string>()
  /** When the node last connected. It cannot have pushed earlier messages. */
  connectedAtMs = -Infinity
  /** True if the node last got topics only because the connection to another one had ended. */
  isStandIn = false
  /** Invalid pushes in a row. */
  invalidPushes = 0
  readonly peer: ServicePeer
  readonly #init: FilterNodeInit
  readonly #pauses: Pauses
  readonly #refused = new Map<string, Refusal>()
  #wanted: ReadonlyMap<string, Topic> = new Map()
  #isIdle = true
  /** True until the next answer or failure, if `held` may be out of date. */
  #isUnsure = false
  /** True from a check until its ping. An answer about another topic does not tell whether the node still has the earlier ones. */
  #mustPing = false
  #pingMs = PING_MS
  #maxTopics: number = FILTER_LIMITS.contentTopics
  #sentAtMs = -Infinity
  #answeredAtMs = -Infinity
  #rateLimits = 0
  #failures = 0
  #retryAtMs = 0

  constructor(peer: ServicePeer, init: FilterNodeInit) {
    this.peer = peer
    this.#init = init
    this.#pauses = new Pauses(init)
  }

  /** The peer id, or the address until it is known. */
  get peerId(): string {
    return this.peer.peerId
  }

  /** True if the node has no topics assigned, and none left to unsubscribe from. */
  get isIdle(): boolean {
    return this.#isIdle
  }

  /** True if a request is due or running whose answer tells whether the node pushes a topic. */
  isPending(key: string): boolean {
    return (
      !this.#isIdle &&
      this.#wanted.has(key) &&
      !this.refusalOf(key) &&
      (this.#isUnsure || !(this.held.has(key) || this.failure))
    )
  }

  /** Pings at once, unless the node has answered since this time. */
  confirmSince(timeMs: number): void {
    if (this.held.size > 0 && this.#answeredAtMs < timeMs) {
      this.check()
      this.#retryAtMs = 0
    }
  }

  /** Why the node does not push a topic, if it has refused it and is not to be asked again yet. */
  refusalOf(key: string): Error | undefined {
    const refusal = this.#refused.get(key)
    return refusal !== undefined && refusal.untilMs > this.#init.now() ? refusal.error : undefined
  }

  /** Asks again for those of the topics that the node has forbidden, or could not check. The app may have logged in since. */
  retryForbidden(keys: Iterable<string>): void {
    for (const key of keys) {
      if (['login', 'later'].includes(judge(this.refusalOf(key)))) {
        this.#refused.delete(key)
        this.#pauses.wake()
      }
    }
  }

  /** False if the node states only other shards, and has pushed nothing on this one. It would accept the subscription all the same. */
  mayServe({ pubsubTopic }: Topic): boolean {
    const { shards = [] } = this.peer
    const shard = parsePubsubTopic(pubsubTopic)?.shard
    return (
      shard === undefined ||
      shards.length === 0 ||
      shards.includes(shard) ||
      this.pushedOn.has(pubsubTopic)
    )
  }

  /** True if the node has accepted a topic, and is believed to push it. */
  pushes(key: string): boolean {
    const topic = this.held.get(key)
    return topic !== undefined && !this.isDeaf && this.mayServe(topic)
  }

  /** Renews the subscription at once when a connection has ended, or when a node that had failed is back. */
  onConnectionChange(isConnected: boolean): void {
    const { dropError } = this.peer
    if (isConnected) {
      this.connectedAtMs = this.#init.now()
      this.isDeaf = false
      this.pushedOn.clear()
      this.missed.clear()
      this.retryForbidden(this.#refused.keys())
      if (this.failure !== undefined) {
        this.failedAtMs = 0 // makes it the first choice among the failed nodes
        this.check()
      }
    } else if (this.failure === undefined && dropError !== undefined) {
      this.fail(dropError)
    } else if (this.failure === undefined) {
      this.check()
    }
    this.#init.onChange()
  }

  /**
   * Finds the topic of a pushed message. Returns undefined if the node was not asked for it. A push may omit the pubsub topic,
   * unless the content topic was subscribed to on several: the hash of the message depends on it.
   */
  findTopic(contentTopic: string, pubsubTopic = ''): Topic | undefined {
    if (pubsubTopic === '') {
      const topics = [...this.#wanted.values(), ...this.held.values()].filter(
        (topic) => topic.contentTopic === contentTopic
      )
      return topics.every((topic) => topic.pubsubTopic === topics[0]?.pubsubTopic)
        ? topics[0]
        : undefined
    }
    const key = keyOf({ contentTopic, pubsubTopic })
    return this.#wanted.get(key) ?? this.held.get(key)
  }

  /** Sets the topics that the node should push. */
  assign(topics: ReadonlyMap<string, Topic>): void {
    const isChanged =
      topics.size !== this.#wanted.size || [...topics.keys()].some((key) => !this.#wanted.has(key))
    this.#wanted = topics
    if (isChanged) {
      this.#pauses.wake()
      if (this.#isIdle) {
        this.#run().catch((error: Error) => this.fail(error))
      }
    }
  }

  /** Schedules a ping to check that the subscription survived a broken connection or a suspended page. */
  check(): void {
    this.#isUnsure = true
    this.#mustPing = this.held.size > 0
    this.#answeredAtMs = -Infinity
    this.#retryAtMs = this.#sentAtMs + REQUEST_INTERVAL_MS // a node may disconnect after each answer
    this.#pauses.wake()
  }

  /** Stops using the node until it answers again. */
  fail(error: Error): void {
    const { now, emit, onChange } = this.#init
    this.held.clear()
    this.#isUnsure = false
    this.failure = error
    this.failedAtMs = now()
    this.missed.clear()
    this.#retryAtMs = now() + this.#pauses.backoffMs(this.#failures++)
    this.#pauses.wake() // it may be waiting for the next ping
    emit({ type: 'filter:node-failed', detail: { peerId: this.peerId, error } })
    onChange()
  }

  async #run(): Promise<void> {
    const { signal, now, onChange } = this.#init
    this.#isIdle = false
    while (!signal.aborted && (this.#wanted.size > 0 || this.held.size > 0)) {
      const { waking } = this.#pauses
      const pauseMs = this.#nextRequestAtMs() - now()
      if (pauseMs > 0) {
        await this.#pauses.wait(pauseMs, waking)
        continue
      }
      try {
        await this.#sendNext()
      } catch (error) {
        this.fail(error as Error)
      }
    }
    if (signal.aborted) {
      this.held.clear()
      this.failure = signal.reason as Error
    }
    this.#isIdle = true
    onChange()
  }

  #nextRequestAtMs(): number {
    const allowedAtMs = this.#retryAtMs
    if ((this.#mustPing && this.held.size > 0) || this.#nextChange() !== undefined) {
      return allowedAtMs
    }
    const pingAtMs = this.held.size > 0 ? this.#answeredAtMs + this.#pingMs : Infinity
    const refusals = [...this.#wanted.keys()].flatMap((key) => this.#refused.get(key) ?? [])
    const now = this.#init.now()
    const retries = refusals.map(({ untilMs }) => untilMs).filter((untilMs) => untilMs > now)
    return Math.max(allowedAtMs, Math.min(pingAtMs, ...retries))
  }

  async #sendNext(): Promise<void> {
    const turn = await this.peer.pace.enter({ gapMs: REQUEST_INTERVAL_MS }, this.#init.signal)
    this.#mustPing &&= this.held.size > 0 && this.#wanted.size > 0
    const change = this.#mustPing ? undefined : this.#nextChange()
    const { type, topics } = change ?? { type: 'ping', topics: [] }
    this.#isUnsure ||= type.startsWith('unsubscribe')
    const sinceAnswerMs = this.#init.now() - this.#answeredAtMs
    const error = await this.#request(type, topics, turn).finally(() => turn.cancel())
    if (error?.statusCode === 429) {
      if (this.#rateLimits++ < MAX_RATE_LIMITS) {
        return // the same request is sent again
      }
      throw error
    }
    const wasUnsure = this.#isUnsure
    this.#mustPing &&= type !== 'ping'
    this.#isUnsure = false
    this.#rateLimits = 0
    this.#failures = 0
    this.failure = undefined
    this.#answeredAtMs = this.#init.now()
    if (type === 'subscribe') {
      this.#onSubscribed(topics, error)
    } else if (type === 'unsubscribe') {
      topics.forEach((topic) => this.held.delete(keyOf(topic))) // after a 404, the node does not have them either
    } else if (type === 'unsubscribe-all') {
      this.held.clear()
    } else if (error !== undefined) {
      this.held.clear()
      if (sinceAnswerMs < FILTER_LIMITS.subscriptionMs) {
        this.#pingMs = FAST_PING_MS
      }
    } else if (!wasUnsure) {
      return // a ping that succeeds changes nothing
    }
    this.#init.onChange()
  }

  /** The next subscribe or unsubscribe request, for one pubsub topic at a time. Undefined if no change is due. */
  #nextChange():
    | { readonly type: FilterRequestType; readonly topics: readonly Topic[] }
    | undefined {
    if (this.#wanted.size === 0) {
      return { type: 'unsubscribe-all', topics: [] }
    }
    const missing = [...this.#wanted].filter(
      ([key]) => !this.held.has(key) && this.refusalOf(key) === undefined
    )
    const surplus = [...this.held].filter(([key]) => !this.#wanted.has(key))
    const isFull = surplus.length > 0 && this.held.size + missing.length > FILTER_LIMITS.criteria
    const isSubscribe = missing.length > 0 && !isFull
    const all = (isSubscribe ? missing : surplus).map(([, topic]) => topic)
    const topics = all
      .filter(({ pubsubTopic }) => pubsubTopic === all[0]?.pubsubTopic)
      .slice(0, isSubscribe ? this.#maxTopics : FILTER_LIMITS.contentTopics)
    return topics.length === 0
      ? undefined
      : { type: isSubscribe ? 'subscribe' : 'unsubscribe', topics }
  }

  #onSubscribed(topics: readonly Topic[], error: Error | undefined): void {
    const { now, emit } = this.#init
    if (topics.length > 1 && judge(error) === 'login') {
      this.#maxTopics = 1 // finds out which of them are forbidden
      return
    }
    for (const topic of topics) {
      const key = keyOf(topic)
      if (error === undefined) {
        this.held.set(key, { ...topic, sinceMs: now() })
        this.#refused.delete(key)
      } else {
        const repeats = (this.#refused.get(key)?.repeats ?? -1) + 1
        const pauseMs = backoffMs(UNAVAILABLE, judge(error) === 'later' ? repeats : Infinity)
        this.#refused.set(key, { error, untilMs: now() + pauseMs, repeats })
      }
    }
    if (this.#nextChange()?.type !== 'subscribe') {
      this.#maxTopics = FILTER_LIMITS.contentTopics
    }
    const contentTopics = topics.map(({ contentTopic }) => contentTopic)
    const detail = { peerId: this.peerId, contentTopics }
    emit(
      error === undefined
        ? { type: 'filter:subscribed', detail }
        : { type: 'filter:refused', detail: { ...detail, error } }
    )
  }

  /**
   * Sends a request.
   *
   * @returns the node's refusal; undefined if it accepted the request
   * @throws if the node cannot be reached or does not answer
   */
  async #request(
    type: FilterRequestType,
    topics: readonly Topic[],
    turn: Turn
  ): Promise<RemoteStatusError | undefined> {
    const { servicePeers, signal, now } = this.#init
    const requestId = createRequestId(4)
    const request = {
      requestId,
      type,
      pubsubTopic: topics[0]?.pubsubTopic,
      contentTopics: topics.map(({ contentTopic }) => contentTopic)
    }
    this.#sentAtMs = now()
    const response = await turn.run(
      Deadline.start('filter', { signal }, REQUEST_TIMEOUT_MS),
      (inner) =>
        servicePeers.request(
          this.peer,
          {
            protocols: [FILTER_SUBSCRIBE_PROTOCOL],
            encode: () => encodeFilterSubscribeRequest(request),
            readStatus,
            contentTopics: type === 'subscribe' ? request.contentTopics : undefined,
            maxResponseBytes: MAX_RESPONSE_BYTES,
            isIdempotent: true,
            turn
          },
          inner
        )
    )
    const { isAccepted, statusCode, statusDesc = '' } = readStatus(response)
    const refusal = isAccepted
      ? undefined
      : new RemoteStatusError({ statusCode, statusDesc, requestId, peerId: response.peerId })
    turn.end(statusCode === 429 ? refusal : undefined)
    if (isAccepted && (type === 'subscribe' || type === 'ping')) {
      offerStream(servicePeers.pushHost, response.peerId)
    }
    return refusal
  }
}

function readStatus({ bytes }: PeerResponse): ResponseStatus & { readonly statusCode: number } {
  const { statusCode, statusDesc } = decodeFilterSubscribeResponse(bytes)
  return { isAccepted: statusCode >= 200 && statusCode < 300, statusCode, statusDesc }
}
