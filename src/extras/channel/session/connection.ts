import { monotonicNow, wallNow } from '../../../base/lib/async/clock.ts'
import { until, withDeadline } from '../../../base/lib/async/deadline.ts'
import { Listeners, onOnline } from '../../../base/lib/listeners.ts'
import { fromMilliseconds } from '../../../base/lib/time.ts'
import { isDenied, judge } from '../../../base/lib/verdict.ts'
import { ConnectionError } from '../../../errors.ts'
import type { Pusher } from '../../../light-push/pusher.ts'
import type { LightNode, NodeState } from '../../../node/light-node.ts'
import type { StoreReader } from '../../../store/store-reader.ts'
import type { DurableOutbox } from '../../outbox/durable-outbox.ts'
import { kindOf } from '../../outbox/limits.ts'
import type { OutboxOptions } from '../../outbox/options.ts'
import type { Follower } from '../../resume/follower.ts'
import { type Clients, createClients } from '../connector/clients.ts'
import { Connector, type ConnectorInit } from '../connector/connector.ts'
import { CONNECT_TIMEOUT_MS, isReady } from '../connector/nodes.ts'
import { toAccess } from '../connector/refusals.ts'
import { findPushDenial } from '../connector/trials.ts'
import { noteQueries, watchReconnections, watchSubscriptions } from '../connector/watch.ts'
import { pack, unpack } from '../tabs/tab-errors.ts'
import type { LeaderWork } from '../tabs/tab-group.ts'
import type { Call, LeaderState } from '../tabs/tab-messages.ts'
import { type Topic, toKey } from '../topics.ts'
import { toSkewMs } from './clock.ts'
import { followEarlyMessages } from './early-messages.ts'
import { Following, type FollowingComponents, type FollowingSettings } from './following.ts'

/** Calls of `synced` that are closer together share one redial, which would otherwise start anew for each channel. */
const REDIAL_INTERVAL_MS = 1_000

export interface ConnectionSettings extends FollowingSettings, Pick<OutboxOptions, 'proof'> {
  readonly connect: () => Promise<LightNode>
}

interface ConnectionComponents
  extends FollowingComponents,
    Pick<ConnectorInit, 'isNodeAwaited' | 'ended'> {
  readonly outbox: () => Pick<DurableOutbox, 'refresh' | 'discard' | 'retryNow' | 'list'>
}

/** The work of the leading tab: it runs the follower and retention for the channels of all tabs, with the node of its connector. */
export class Connection implements LeaderWork {
  readonly connector: Connector
  readonly #components: ConnectionComponents
  readonly #settings: ConnectionSettings
  readonly #nodeStates = new Listeners<NodeState>()
  readonly #following: Following
  /** Aborted when this tab stops leading. */
  #term: AbortSignal = AbortSignal.abort()
  /** Those of the follower. */
  #followed: Clients | undefined
  #states: LeaderState['topics'] = {}
  #redialedAtMs = -Infinity
  /** Whether a message may be pausing because its push or its look-up was denied. */
  #isOutboxDenied = false

  constructor(components: ConnectionComponents, settings: ConnectionSettings) {
    this.#components = components
    this.#settings = settings
    this.#following = new Following(components, settings, () => this.#onFollowerChange())
    this.connector = new Connector({
      ...components,
      connect: settings.connect,
      proof: settings.proof,
      maxMessageBytes: () => components.topics.maxMessageBytes,
      clients: () => this.#clients,
      listUnsent: (topic) =>
        components
          .outbox()
          .list()
          .filter((entry) => entry.contentTopic === topic && kindOf(entry) === 'unsent')
          .map(({ id }) => id),
      topics: () => this.#following.topics,
      resume: (topic) => this.#resume(topic)
    })
    components.tabs.messages.add(({ type }) => {
      // Looks for new topics, and connects at once if there is no connection.
      if (type === 'needs') {
        this.connector.wake()
        this.#following.wake()
      }
    })
  }

  get state(): LeaderState {
    const { nodes, isRenewing } = this.connector
    const topics = { ...this.#following.states }
    for (const topic of this.#following.topics) {
      const state = topics[toKey(topic)]
      topics[toKey(topic)] = state && { ...state, error: this.#explain(topic, state.error) }
    }
    return {
      topics,
      isConnected: this.isConnected,
      isRenewing,
      error:
        this.#components.stores.error ??
        (this.hasNode ? undefined : (nodes.stall ?? nodes.failure)),
      peerId: nodes.current?.peerId,
      networkError: nodes.current?.state.networkError,
      clockSkewMs: toSkewMs(topics, this.#clients?.lightPush.nodeClock.offsetMs),
      maxMessageBytes: nodes.current?.servicePeers.maxMessageBytes,
      newestStored: Object.fromEntries(
        this.#following.topics.map(({ contentTopic }) => [
          contentTopic,
          nodes.current?.servicePeers.newestStored.get(contentTopic)
        ])
      )
    }
  }

  get hasNode(): boolean {
    return this.connector.nodes.current !== undefined
  }

  get isConnected(): boolean {
    return isReady(this.connector.nodes.current)
  }

  /** Defined while this tab leads and has a node, except while that is being replaced. */
  get #clients(): Clients | undefined {
    return this.#followed?.node === this.connector.nodes.current ? this.#followed : undefined
  }

  /**
   * The clients of the current node.
   *
   * @throws a {@link ConnectionError} if there is no node
   */
  get clients(): Clients {
    if (this.#clients === undefined) {
      const cause = this.connector.nodes.failure
      throw new ConnectionError(
        cause ? `connect() failed: ${cause.message}` : 'the channel is still connecting',
        { cause }
      )
    }
    return this.#clients
  }

  /** Pushes through the current node, or through a new one if that is refused. */
  readonly push: Pusher['push'] = async (message, options = {}) => {
    const { clients } = this
    const result = await this.connector.pushes.push(clients, message, options, this.#term)
    if (clients.lightPush.nodeClock.offsetMs !== undefined) {
      this.connector.notify() // The other tabs need it for their times of writing.
    }
    this.#isOutboxDenied ||= findPushDenial(result) !== undefined
    return result
  }

  /** Looks for messages through the current node. */
  readonly has: StoreReader['has'] = async (...args) => {
    try {
      return await this.clients.store.has(...args)
    } catch (error) {
      if (isDenied(error) && !this.#isOutboxDenied) {
        this.#isOutboxDenied = true
        this.#following.follower?.wake() // It finds out which topics are refused.
      }
      throw error
    }
  }

  onChange(listener: () => void): () => void {
    return this.connector.onChange(listener)
  }

  /** Calls a listener when the state of the current node changes. Returns a function that removes the listener. */
  onStateChange(listener: (state: NodeState) => void): () => void {
    return this.#nodeStates.add(listener)
  }

  async answer(call: Call, id: string, signal: AbortSignal): Promise<unknown> {
    const { topic } = call
    switch (call.name) {
      case 'refresh':
        return await this.#components.outbox().refresh()
      case 'release':
        this.#components.outbox().discard(topic.contentTopic)
        this.#following.wake()
        await until(this, () => !this.#following.isFollowing(topic.contentTopic), signal)
        return await this.#components.stores.discard(topic.contentTopic)
      case 'loadOlder':
        return await this.#ask(topic, signal, (one) => one.loadOlder(topic, call.count, signal))
      case 'sync':
        return await this.#sync(call, id, signal)
      case 'confirm':
        return await this.#ask(topic, signal, (one) => one.confirm(topic, call.waitMs, signal))
      case 'push':
        await this.#waitForFollower(topic, signal)
        return await this.#push(call, signal)
    }
  }

  async run(term: AbortSignal): Promise<void> {
    this.#term = term
    this.connector.lead(term)
    onOnline(() => this.#following.wake(), term)
    await Promise.all([this.#useNodes(term), this.#following.retain(term)])
  }

  /** Returns the error of a topic. If it is a refusal, it also says why `connect` has not helped. */
  #explain(topic: Topic, ofFollower: Error | undefined): Error | undefined {
    const { refusals, nodes, renewing } = this.connector
    const error =
      ofFollower ??
      (renewing.mayConnect ? refusals.errorOf(toAccess('push', topic)) : undefined) ??
      refusals.errorOf(toAccess('subscribe', topic))
    const stall = renewing.stall ?? nodes.stall
    const cause = stall ?? nodes.failure
    if (error === undefined || cause === undefined || !isDenied(error)) {
      return error
    }
    const reason = stall ? cause.message : `connect() failed: ${cause.message}`
    const copy = unpack(pack(error)) as Error
    return Object.assign(copy, { message: `${error.message}; ${reason}`, cause })
  }

  #onFollowerChange(): void {
    const before = this.#states
    this.#states = this.#following.states
    if (this.#clients !== undefined) {
      noteQueries(before, this.#states, this.connector.refusals)
    }
    this.connector.notify()
  }

  /** Ends the pauses that follow a refusal. */
  #resume(topic: Topic): void {
    this.connector.pushes.repeat()
    this.#resend()
    this.#following.follower?.resubscribe(topic)
    this.#ask(topic, this.#term, (one) => one.sync(topic, this.#term)).catch(() => {}) // Its status has the error.
  }

  #resend(): void {
    if (this.#isOutboxDenied) {
      this.#isOutboxDenied = false
      this.#components.outbox().retryNow()
    }
  }

  async #sync(call: Call & { name: 'sync' }, id: string, signal: AbortSignal): Promise<boolean> {
    const { topic, isRepeat } = call
    const sync = (): Promise<boolean> => this.#ask(topic, signal, (one) => one.sync(topic, signal))
    if (isRepeat) {
      return await sync()
    }
    this.connector.wake()
    const onAnswered = this.connector.renewing.noteSynced(call, id)
    const node = this.connector.nodes.current
    const isStuck =
      node?.state.nextRetryAtMs !== undefined ||
      isDenied(this.#following.follower?.stateOf(topic)?.error)
    if (isStuck && monotonicNow() - this.#redialedAtMs > REDIAL_INTERVAL_MS) {
      this.#redialedAtMs = monotonicNow()
      node?.reconnect()
    }
    this.#resend()
    return await sync().finally(onAnswered)
  }

  /** Waits until a topic is followed, or the attempts that are due have failed. */
  async #waitForFollower(topic: Topic, signal: AbortSignal): Promise<Follower> {
    const isOver = (): boolean =>
      this.connector.isPausing || !!(this.#clients && this.#following.follower?.stateOf(topic))
    await withDeadline('connect', { signal }, CONNECT_TIMEOUT_MS, (ended) =>
      until(this, isOver, ended)
    )
    const { follower } = this.#following
    if (follower === undefined) {
      const cause = this.connector.nodes.failure
      throw new ConnectionError(cause?.message ?? 'the channel is not connected', { cause })
    }
    return follower
  }

  /** Calls the follower, and again if the node is replaced meanwhile, or is admitted after a refusal. */
  async #ask<T>(
    topic: Topic,
    signal: AbortSignal,
    call: (follower: Follower) => Promise<T>
  ): Promise<T> {
    const { connector } = this
    const { refusals } = connector
    const access = toAccess('query', topic)
    for (let hasWaited = false; ;) {
      const follower = await this.#waitForFollower(topic, signal)
      const isReplaced = (): boolean => !this.#clients || follower !== this.#following.follower
      try {
        return await call(follower)
      } catch (error) {
        signal.throwIfAborted()
        if (isReplaced() && !connector.isPausing) {
          continue
        }
        if (!isDenied(error) || hasWaited) {
          throw error
        }
        if (!refusals.isStanding(access)) {
          follower.wake() // Shows the error.
        }
        const isNew = refusals.get(access)?.causes.has('new') ?? true
        refusals.note(access, error as Error, isNew ? ['awaited'] : [])
        const isOver = (): boolean =>
          !connector.isRenewing || (isReplaced() && !refusals.isStanding(access))
        await until(this, isOver, signal)
        if (!refusals.isOver(access)) {
          throw error
        }
        hasWaited = !isReplaced()
      }
    }
  }

  async #push(
    { topic, message, untilMs }: Call & { name: 'push' },
    signal: AbortSignal
  ): Promise<void> {
    const timeoutMs = untilMs - wallNow()
    const timestamp = fromMilliseconds(this.#components.now())
    const options = {
      pubsubTopic: topic.pubsubTopic,
      proof: this.#settings.proof,
      timeoutMs,
      signal
    }
    const result = timeoutMs > 0 ? await this.push({ ...message, timestamp }, options) : undefined
    if (result?.status !== 'published') {
      if (result?.error && judge(result.error) === 'login') {
        throw result.error
      }
      throw new ConnectionError(result?.hint ?? 'no node accepted the ephemeral message', {
        cause: result
      })
    }
  }

  /** Runs a follower for each node that the connector puts into use. */
  async #useNodes(term: AbortSignal): Promise<void> {
    const { nodes } = this.connector
    while (!term.aborted) {
      const node = nodes.current
      if (node === undefined) {
        await until(this, () => this.hasNode, term).catch(() => {})
        continue
      }
      const release = nodes.hold(node)
      await this.#use(node, term).catch(async (error: unknown) => {
        nodes.fail(error)
        await nodes.release()
      })
      const releasing = release().catch(() => {})
      // A successor waits only if it has the same peer id, and would lose its subscription to this one's farewell.
      if ((nodes.current ?? node).peerId === node.peerId) {
        await releasing
      }
    }
  }

  async #use(node: LightNode, term: AbortSignal): Promise<void> {
    const { nodes, refusals, schedule, notify } = this.connector
    const clients = followEarlyMessages(createClients(node), this.#components.now, () => {
      notify()
      this.#following.follower?.wake() // Its comparison measures the clock.
    })
    const filter = watchSubscriptions(clients.filter, refusals)
    const replaced = new AbortController()
    const removers = [
      node.onStateChange((state) => this.#nodeStates.emit(state)),
      this.onChange(() => nodes.current === node || replaced.abort()),
      watchReconnections(node, refusals, schedule)
    ]
    try {
      this.#followed = clients
      this.#isOutboxDenied = false
      this.#nodeStates.emit(node.state)
      notify()
      await this.#following.follow({ ...clients, filter }, AbortSignal.any([term, replaced.signal]))
    } finally {
      replaced.abort()
      removers.forEach((remove) => remove())
      this.#followed = undefined
      this.#onFollowerChange()
    }
  }
}
