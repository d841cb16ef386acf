import { ConnectionError, TimeoutError } from '../../errors.ts'
import { Pauses } from '../../lib/backoff.ts'
import { monotonicNow, wallNow } from '../../lib/clock.ts'
import { delay, until, withDeadline } from '../../lib/deadline.ts'
import { Listeners, onOnline } from '../../lib/listeners.ts'
import { fromMilliseconds } from '../../lib/time.ts'
import { isDenied, judge } from '../../lib/verdict.ts'
import type { Pusher } from '../../light-push/pusher.ts'
import type { LightNode, NodeState } from '../../node/light-node.ts'
import type { DurableOutbox } from '../../outbox/durable-outbox.ts'
import type { OutboxOptions } from '../../outbox/options.ts'
import type { Follower } from '../../resume/follower.ts'
import { toError } from '../tabs/tab-errors.ts'
import type { LeaderWork } from '../tabs/tab-group.ts'
import type { Call, LeaderState } from '../tabs/tab-messages.ts'
import type { Topic } from '../topics.ts'
import { type Clients, createClients } from './clients.ts'
import { toSkewMs } from './clock.ts'
import { Following, type FollowingComponents, type FollowingSettings } from './following.ts'
import { Login, type LoginInit } from './login.ts'
import { type Lease, NodeSource, type NodeSourceInit } from './node-source.ts'

/** How long a call waits for the app's `connect`. */
const CONNECT_TIMEOUT_MS = 30_000
/** After this time, `synced` no longer waits for a call of `connect`, but makes another. */
const STALLED_MS = 10_000
/** The longest pause between two calls of `connect` in a tab that stands by. */
const MAX_STANDBY_PAUSE_MS = 20_000
/** Calls of `synced` that are closer together share one redial, which would otherwise start anew for each channel. */
const REDIAL_INTERVAL_MS = 1_000

export interface ConnectionSettings extends FollowingSettings, Pick<OutboxOptions, 'proof'> {
  readonly connect: () => Promise<LightNode>
}

interface ConnectionComponents
  extends FollowingComponents,
    Pick<NodeSourceInit, 'isNodeAwaited' | 'ended'>,
    Pick<LoginInit, 'tabs'> {
  readonly outbox: () => Pick<DurableOutbox, 'refresh' | 'discard' | 'retryNow'>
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
  readonly login: Login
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
  /** The node that replaces the one in use, after a login. */
  #next: Lease | undefined
  /** Why there is no node. Its `waking` is aborted if there is a reason for another attempt. */
  #failure: { readonly error: Error; readonly waking: AbortSignal } | undefined
  /** The running call of `connect`, while there is no node. */
  #taking: { readonly stop: AbortController; readonly sinceMs: number } | undefined
  #redialedAtMs = -Infinity

  constructor(components: ConnectionComponents, settings: ConnectionSettings) {
    this.#components = components
    this.#settings = settings
    this.#following = new Following(components, settings, () => this.#changes.emit())
    this.#nodes = new NodeSource({
      ...components,
      connect: settings.connect,
      maxMessageBytes: () => components.topics.maxMessageBytes
    })
    this.login = new Login({
      ended: components.ended,
      clients: () => this.#clients,
      topics: () => this.#following.topics,
      stateOf: (topic) => this.#following.follower?.stateOf(topic),
      sync: (topic, signal) => this.#ask(topic, signal, (one) => one.sync(topic, signal)),
      resend: () => components.outbox().retryNow(),
      tabs: components.tabs,
      connect: () => this.#connectAgain(),
      spare: () => {
        const { node } = this.#nodes.spare ?? {}
        return node?.state.status === 'closed' ? undefined : node
      },
      adopt: () => {
        const { spare } = this.#nodes
        this.#nodes.spare = undefined
        this.#offer(spare)
      }
    })
    components.ended.addEventListener('abort', () => this.#offer(undefined))
  }

  get state(): LeaderState {
    const topics = this.#following.states
    return {
      topics,
      isConnected: this.isConnected,
      error: this.#components.stores.error ?? this.#failure?.error,
      peerId: this.#node?.peerId,
      connectFailureId: this.#nodes.failureId,
      networkError: this.#node?.state.networkError,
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
      const cause = this.#failure?.error
      throw new ConnectionError(
        cause ? `connect() has failed: ${cause.message}` : 'the channel is still connecting',
        { cause }
      )
    }
    return this.#clients
  }

  /** Pushes through the current node. */
  readonly push: Pusher['push'] = async (...args) => await this.login.push(this.clients, ...args)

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
    switch (call.name) {
      case 'loadOlder':
        return await this.#ask(topic, signal, (one) => one.loadOlder(topic, call.count, signal))
      case 'sync':
        if (!call.isRepeat) {
          this.#expectLogin(topic)
        }
        return await this.login.sync(topic, signal)
      case 'push':
        await this.#waitForFollower(topic, signal)
        return await this.#push(call, signal)
    }
  }

  async run(signal: AbortSignal): Promise<void> {
    this.#term = signal
    this.#pauses.wake()
    this.#changes.emit()
    await Promise.all([this.#keepNode(signal), this.#following.retain(signal)])
  }

  /** Ends the pauses before the next `connect` and the next dial, and the wait for a `connect` that hangs. */
  #expectLogin(topic: Topic): void {
    this.login.expect(topic)
    this.#pauses.wake()
    if (monotonicNow() - (this.#taking?.sinceMs ?? Infinity) > STALLED_MS) {
      this.#taking?.stop.abort(new TimeoutError('connect', STALLED_MS))
    }
    const isStuck =
      this.#node?.state.nextRetryAtMs !== undefined ||
      isDenied(this.#following.follower?.stateOf(topic)?.error)
    if (isStuck && monotonicNow() - this.#redialedAtMs > REDIAL_INTERVAL_MS) {
      this.#redialedAtMs = monotonicNow()
      this.#node?.reconnect()
    }
  }

  /** Waits until a topic is followed, or the attempts that are due have failed. */
  async #waitForFollower(topic: Topic, signal: AbortSignal): Promise<Follower> {
    const isOver = (): boolean =>
      this.#next === undefined &&
      (!!this.#following.follower?.stateOf(topic) || this.#failure?.waking.aborted === false)
    await withDeadline('connect', { signal }, CONNECT_TIMEOUT_MS, (ended) =>
      until(this, isOver, ended)
    )
    const { follower } = this.#following
    if (follower === undefined) {
      const cause = this.#failure?.error
      throw new ConnectionError(cause?.message ?? 'there is no connection', { cause })
    }
    return follower
  }

  /** Calls the follower, and the next one if the node is replaced meanwhile. */
  async #ask<T>(
    topic: Topic,
    signal: AbortSignal,
    call: (follower: Follower) => Promise<T>
  ): Promise<T> {
    for (;;) {
      const follower = await this.#waitForFollower(topic, signal)
      try {
        return await call(follower)
      } catch (error) {
        if (signal.aborted || (this.#next === undefined && follower === this.#following.follower)) {
          throw error
        }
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
      this.#failure = undefined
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
        const lease = this.#next ?? (await this.#take(signal))
        failures = 0
        this.#next = lease === this.#next ? undefined : this.#next
        this.#failure = undefined
        await this.#use(lease.node, signal).finally(() => this.#giveBack(lease))
      } catch (error) {
        this.#failure = signal.aborted ? undefined : { error: toError(error), waking }
        this.#changes.emit()
      }
      const pauseMs = Math.min(
        this.#pauses.backoffMs(failures),
        this.#isLeading ? Infinity : MAX_STANDBY_PAUSE_MS
      )
      await this.#pauses.wait(pauseMs, waking, signal).catch(() => {})
    }
  }

  async #take(signal: AbortSignal): Promise<Lease> {
    const stop = new AbortController()
    this.#taking = { stop, sinceMs: monotonicNow() }
    try {
      return await this.#nodes.take(AbortSignal.any([signal, stop.signal]))
    } finally {
      this.#taking = this.#taking?.stop === stop ? undefined : this.#taking
    }
  }

  /** Calls `connect` although there may be a node. Returns false if that fails. */
  async #connectAgain(): Promise<boolean> {
    const options = { signal: this.#components.ended }
    try {
      const lease = await withDeadline('connect', options, CONNECT_TIMEOUT_MS, ({ signal }) =>
        this.#nodes.take(signal)
      )
      if (lease.node === this.#node && this.#isLeading) {
        await lease.release()
      } else if (this.#isLeading && (this.#node ?? lease.node).peerId === lease.node.peerId) {
        // The node in use is gone, or has the same peer id. Service nodes push only to the newest connection of one.
        this.#offer(lease)
        const isOver = (): boolean => this.#next !== lease && this.#clients !== undefined
        await until(this, isOver, AbortSignal.any([options.signal, this.#term ?? options.signal]))
      } else {
        this.#nodes.keep(lease)
      }
      return true
    } catch {
      this.#nodes.spareShared() // A tab whose `connect` works may take the lead.
      this.#changes.emit()
      return false
    }
  }

  #offer(next: Lease | undefined): void {
    this.#next?.release().catch(() => {})
    this.#next = next
    this.#pauses.wake()
    this.#changes.emit()
  }

  async #giveBack(lease: Lease): Promise<void> {
    const releasing = this.#next ? lease.release() : this.#nodes.giveBack(lease)
    // A successor waits only if it has the same peer id, and would lose its subscription to this one's farewell.
    if ((this.#next ?? lease).node.peerId === lease.node.peerId) {
      await releasing
    } else {
      releasing.catch(() => {})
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
    const stopWatching = this.onChange(() => this.#next && closed.abort())
    try {
      this.#node = node
      this.#changes.emit()
      await until(this, () => this.#isLeading, ended).catch(() => {})
      if (ended.aborted) {
        return
      }
      this.#clients = createClients(node)
      this.#nodeStates.emit(node.state)
      await this.#following.follow(this.#clients, ended)
    } finally {
      closed.abort()
      removeListener()
      stopWatching()
      this.#node = undefined
      this.#clients = undefined
      this.#changes.emit()
    }
  }
}
