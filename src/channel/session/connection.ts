import { ConnectionError } from '../../errors.ts'
import { createSubscribe, type Subscribe } from '../../filter/subscribe.ts'
import { Pauses } from '../../lib/backoff.ts'
import { wallNow } from '../../lib/clock.ts'
import { delay, until, withDeadline } from '../../lib/deadline.ts'
import { Listeners, onOnline } from '../../lib/listeners.ts'
import { fromMilliseconds } from '../../lib/time.ts'
import { judge } from '../../lib/verdict.ts'
import { createPusher, type Pusher } from '../../light-push/pusher.ts'
import type { LightNode, NodeState } from '../../node/light-node.ts'
import type { DurableOutbox } from '../../outbox/durable-outbox.ts'
import type { OutboxOptions } from '../../outbox/options.ts'
import { createStoreReader, type StoreReader } from '../../store/store-reader.ts'
import { toError } from '../tabs/tab-errors.ts'
import type { LeaderWork } from '../tabs/tab-group.ts'
import type { Call, LeaderState } from '../tabs/tab-messages.ts'
import { toSkewMs } from './clock.ts'
import { Following, type FollowingComponents, type FollowingSettings } from './following.ts'
import { NodeSource, type NodeSourceInit } from './node-source.ts'
import { withLimitOfUsers } from './node-users.ts'

/** How long a call waits for the app's `connect`. */
const CONNECT_TIMEOUT_MS = 30_000
/** The longest pause between two calls of `connect` in a tab that stands by. */
const MAX_STANDBY_PAUSE_MS = 20_000

export interface ConnectionSettings extends FollowingSettings, Pick<OutboxOptions, 'proof'> {
  readonly connect: () => Promise<LightNode>
}

interface ConnectionComponents
  extends FollowingComponents,
    Pick<NodeSourceInit, 'isNodeAwaited' | 'ended'> {
  readonly outbox: () => Pick<DurableOutbox, 'refresh' | 'discard'>
}

interface Clients {
  readonly node: LightNode
  readonly lightPush: Pusher
  readonly store: StoreReader
  readonly filter: { readonly subscribe: Subscribe }
}

/** The loop that keeps a node. */
interface Keeping {
  readonly stop: AbortController
  readonly done: Promise<void>
  /** The signal of the standby, or of the term that has followed it. */
  owner?: AbortSignal
}

/**
 * The work of the leading tab: it keeps a node, the follower and retention running for the channels of all tabs. A tab that stands by
 * keeps only the node.
 */
export class Connection implements LeaderWork {
  readonly #components: ConnectionComponents
  readonly #settings: ConnectionSettings
  readonly #pauses = new Pauses()
  readonly #changes = new Listeners<void>()
  readonly #nodeStates = new Listeners<NodeState>()
  readonly #following: Following
  readonly #nodes: NodeSource
  #keeping: Keeping | undefined
  /** Aborted when this tab stops leading. */
  #term: AbortSignal | undefined
  #node: LightNode | undefined
  /** Set while this tab leads and has a node. */
  #clients: Clients | undefined
  /** Why the app's `connect` has failed. */
  #error: Error | undefined

  constructor(components: ConnectionComponents, settings: ConnectionSettings) {
    this.#components = components
    this.#settings = settings
    this.#following = new Following(components, settings, () => this.#changes.emit())
    this.#nodes = new NodeSource({
      ...components,
      connect: settings.connect,
      maxMessageBytes: () => components.topics.maxMessageBytes
    })
  }

  get state(): LeaderState {
    const topics = this.#following.states
    return {
      topics,
      isConnected: this.isConnected,
      error: this.#components.stores.error ?? this.#error,
      clockSkewMs: toSkewMs(topics),
      maxMessageBytes: this.#clients?.node.servicePeers.maxMessageBytes
    }
  }

  get hasNode(): boolean {
    return this.#node !== undefined
  }

  get isConnected(): boolean {
    return this.#node?.state.status === 'ready'
  }

  get #isLeading(): boolean {
    return this.#term?.aborted === false
  }

  /**
   * The clients of the current node.
   *
   * @throws {@link ConnectionError} if there is no node
   */
  get clients(): Clients {
    if (this.#clients === undefined) {
      const cause = this.#error
      throw new ConnectionError(
        cause ? `connect() has failed: ${cause.message}` : 'the channel is still connecting',
        { cause }
      )
    }
    return this.#clients
  }

  onChange(listener: () => void): () => void {
    return this.#changes.add(listener)
  }

  /** Calls a listener when the state of the current node changes. Returns a function that removes the listener. */
  onStateChange(listener: (state: NodeState) => void): () => void {
    return this.#nodeStates.add(listener)
  }

  /** Looks for new topics, and connects at once if there is no connection. */
  wake(): void {
    this.#pauses.wake()
    this.#following.wake()
  }

  redial(): void {
    this.#nodes.spareShared() // This tab may be about to lose the lead.
    if (!this.isConnected) {
      this.#pauses.wake()
      this.#node?.reconnect()
    }
  }

  async standBy(signal: AbortSignal): Promise<void> {
    this.#nodes.spareShared()
    await this.#keepNode(signal)
  }

  async answer(call: Call, signal: AbortSignal): Promise<unknown> {
    const { topic } = call
    if (call.name === 'refresh') {
      return await this.#components.outbox().refresh()
    }
    if (call.name === 'release') {
      this.#components.outbox().discard(topic.contentTopic)
      this.#following.wake()
      await until(this, () => !this.#following.isFollowing(topic.contentTopic), signal)
      return await this.#components.stores.discard(topic.contentTopic)
    }
    await withDeadline('connect', { signal }, CONNECT_TIMEOUT_MS, (ended) =>
      until(
        this,
        () => (this.#following.follower?.stateOf(topic) ?? this.#error) !== undefined,
        ended
      )
    )
    const { follower } = this.#following
    if (follower === undefined) {
      throw new ConnectionError(this.#error?.message ?? 'there is no connection', {
        cause: this.#error
      })
    }
    switch (call.name) {
      case 'loadOlder':
        return await follower.loadOlder(topic, call.count, signal)
      case 'sync':
        return await follower.sync(topic, signal)
      case 'push':
        return await this.#push(call, signal)
    }
  }

  async run(signal: AbortSignal): Promise<void> {
    this.#term = signal
    this.#pauses.wake()
    this.#changes.emit()
    await Promise.all([this.#keepNode(signal), this.#following.retain(signal)])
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
    const result =
      timeoutMs > 0
        ? await this.clients.lightPush.push({ ...message, timestamp }, options)
        : undefined
    if (result?.status !== 'published') {
      if (judge(result?.error) === 'login') {
        throw result?.error
      }
      throw new ConnectionError(result?.hint ?? 'no node has accepted the ephemeral message', {
        cause: result
      })
    }
  }

  /** Keeps a node until the signal is aborted. A later call takes the node over, or the attempt to get one. */
  async #keepNode(signal: AbortSignal): Promise<void> {
    if (signal.aborted) {
      return
    }
    const stop = new AbortController()
    const keeping = (this.#keeping ??= { stop, done: this.#stayConnected(stop.signal) })
    keeping.owner = signal
    await delay(Infinity, signal).catch(() => {})
    if (keeping.owner === signal) {
      this.#keeping = undefined
      this.#error = undefined
      keeping.stop.abort()
      await keeping.done
    }
  }

  /** Connects, and connects again whenever there is no node, until the signal is aborted. */
  async #stayConnected(signal: AbortSignal): Promise<void> {
    onOnline(() => this.wake(), signal)
    for (let failures = 0; !signal.aborted; failures++) {
      const { waking } = this.#pauses
      try {
        const lease = await this.#nodes.take(signal)
        failures = 0
        this.#error = undefined
        await this.#use(lease.node, signal).finally(() => this.#nodes.giveBack(lease))
      } catch (error) {
        this.#error = signal.aborted ? undefined : toError(error)
        this.#changes.emit()
      }
      const pauseMs = Math.min(
        this.#pauses.backoffMs(failures),
        this.#isLeading ? Infinity : MAX_STANDBY_PAUSE_MS
      )
      await this.#pauses.wait(pauseMs, waking, signal).catch(() => {})
    }
  }

  async #use(node: LightNode, signal: AbortSignal): Promise<void> {
    const closed = new AbortController()
    const ended = AbortSignal.any([signal, closed.signal])
    const removeListener = node.onStateChange((state) => {
      this.#nodeStates.emit(state)
      this.#changes.emit()
      if (state.status === 'closed') {
        closed.abort()
      }
    })
    try {
      this.#node = node
      this.#changes.emit()
      await until(this, () => this.#isLeading, ended).catch(() => {})
      if (ended.aborted) {
        return
      }
      const reader = withLimitOfUsers(node)
      // Each channel has checked its own limit.
      const { maxMessageBytes = Infinity } = node.servicePeers
      this.#clients = {
        node,
        lightPush: createPusher(node, { maxMessageBytes }),
        store: createStoreReader(reader),
        filter: { subscribe: createSubscribe(reader) }
      }
      this.#nodeStates.emit(node.state)
      await this.#following.follow(this.#clients, ended)
    } finally {
      closed.abort()
      removeListener()
      this.#node = undefined
      this.#clients = undefined
      this.#changes.emit()
    }
  }
}
