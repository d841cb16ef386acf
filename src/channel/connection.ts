import { MAX_NEEDED_MESSAGES, runRetention } from '../archive/retention.ts'
import { ConnectionError, NoUsablePeerError } from '../errors.ts'
import { FilterClient } from '../filter/filter-client.ts'
import { Pauses } from '../lib/backoff.ts'
import { assertMethod } from '../lib/checks.ts'
import { delay, until, withDeadline, withSignals } from '../lib/deadline.ts'
import { Listeners, onOnline } from '../lib/listeners.ts'
import { fromMilliseconds } from '../lib/time.ts'
import { LightPushClient } from '../light-push/light-push-client.ts'
import type { LightNode, NodeState } from '../node/light-node.ts'
import type { OutboxOptions } from '../outbox/options.ts'
import { createFollower, type Follower } from '../resume/follower.ts'
import type { ResumeOptions } from '../resume/options.ts'
import { StoreClient } from '../store/store-client.ts'
import { createIntake } from './intake.ts'
import type { Stores } from './stores.ts'
import { toError } from './tab-errors.ts'
import type { LeaderWork } from './tab-group.ts'
import type { Call, LeaderState, TabEvent } from './tab-messages.ts'
import { NEEDS, type Need, type OpenTopics, OVERFLOW, type Topic, toKey } from './topics.ts'

/** How often to look for topics that other tabs have opened or closed. Tabs also announce them. */
const TOPICS_INTERVAL_MS = 30_000
/** How long a call waits for the app's `connect`. */
const CONNECT_TIMEOUT_MS = 30_000
/** A smaller difference between two clocks may be network latency. */
const MIN_SKEW_MS = 2_000

export interface ConnectionSettings extends Pick<OutboxOptions, 'clock' | 'proof'> {
  readonly connect: () => Promise<LightNode>
  readonly maxMessages: number
  readonly maxAgeMs: number
  readonly maxBytes: number
  readonly resume: Partial<ResumeOptions>
}

interface ConnectionComponents {
  readonly stores: Stores
  readonly topics: OpenTopics
  readonly emit: (event: TabEvent) => void
  /** The corrected time in milliseconds. */
  readonly now: () => number
}

interface Clients {
  readonly node: LightNode
  readonly lightPush: LightPushClient
  readonly store: StoreClient
  readonly filter: FilterClient
}

/** The work of the leading tab: it keeps a node, the follower and retention running for the channels of all tabs. */
export class Connection implements LeaderWork {
  readonly #components: ConnectionComponents
  readonly #settings: ConnectionSettings
  readonly #pauses = new Pauses({
    minBackoffMs: 1_000,
    maxBackoffMs: 60_000,
    random: Math.random,
    sleep: delay
  })
  readonly #changes = new Listeners<void>()
  readonly #nodeStates = new Listeners<NodeState>()
  #clients: Clients | undefined
  #follower: Follower | undefined
  #topics: readonly Topic[] = []
  /** Why the app's `connect` has failed. */
  #error: Error | undefined

  constructor(components: ConnectionComponents, settings: ConnectionSettings) {
    const { stores } = components
    this.#components = components
    this.#settings = settings
    stores.changes.add(() => {
      if (stores.error === undefined) {
        this.#follower?.wake()
      }
      this.#changes.emit()
    })
  }

  get state(): LeaderState {
    const states = this.#topics.map(
      (topic) => [toKey(topic), this.#follower?.stateOf(topic)] as const
    )
    return {
      topics: Object.fromEntries(states),
      error: this.#components.stores.error ?? this.#error,
      clockSkewMs: states
        .map(([, state]) => state?.clockSkewMs ?? 0)
        .find((ms) => Math.abs(ms) >= MIN_SKEW_MS),
      maxMessageBytes: this.#clients?.node.servicePeers.maxMessageBytes
    }
  }

  /**
   * The clients of the current node.
   *
   * @throws {@link NoUsablePeerError} if there is no node
   */
  get clients(): Clients {
    if (this.#clients === undefined) {
      throw new NoUsablePeerError([])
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
  }

  async answer(call: Call, signal: AbortSignal): Promise<unknown> {
    const { topic } = call
    await withDeadline('connect', { signal }, CONNECT_TIMEOUT_MS, (ended) =>
      until(this, () => (this.#follower?.stateOf(topic) ?? this.#error) !== undefined, ended)
    )
    const follower = this.#follower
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
    const { stores, topics, emit, now } = this.#components
    const needs = async (): Promise<Need[]> => [
      ...(await topics.list()),
      ...(await this.#lastingNeeds())
    ]
    const onOverflow = (contentTopic: string): void => {
      stores.archive
        .setMark(OVERFLOW + contentTopic, true)
        .then(() => emit({ type: 'marked', contentTopic }), stores.report)
    }
    const onPruned = (contentTopic: string): void => this.#follower?.reload(contentTopic)
    await Promise.all([
      this.#stayConnected(signal),
      runRetention(stores.archive, { ...this.#settings, now, needs, onOverflow, onPruned }, signal)
    ])
  }

  async #push(
    { topic, message, untilMs }: Call & { name: 'push' },
    signal: AbortSignal
  ): Promise<void> {
    const timeoutMs = untilMs - Date.now()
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
      throw new ConnectionError(result?.hint ?? 'no node has accepted the ephemeral message', {
        cause: result
      })
    }
  }

  /** Connects, and connects again whenever there is no node, until the signal is aborted. */
  async #stayConnected(signal: AbortSignal): Promise<void> {
    onOnline(() => this.wake(), signal)
    for (let failures = 0; !signal.aborted; failures++) {
      const { waking } = this.#pauses
      try {
        const node = await this.#connect(signal)
        failures = 0
        this.#error = undefined
        await this.#use(node, signal).finally(() => node.close())
      } catch (error) {
        this.#error = signal.aborted ? undefined : toError(error)
        this.#changes.emit()
      }
      await this.#pauses.wait(this.#pauses.backoffMs(failures), waking, signal).catch(() => {})
    }
  }

  async #connect(signal: AbortSignal): Promise<LightNode> {
    const connecting = Promise.resolve().then(this.#settings.connect)
    try {
      const node = await withSignals([signal], () => connecting)
      assertMethod('connect()', node, 'onStateChange')
      return node
    } catch (error) {
      connecting.then((node) => node.close()).catch(() => {})
      throw error
    }
  }

  async #use(node: LightNode, signal: AbortSignal): Promise<void> {
    const closed = new AbortController()
    const ended = AbortSignal.any([signal, closed.signal])
    const removeListener = node.onStateChange((state) => {
      this.#nodeStates.emit(state)
      if (state.status === 'closed') {
        closed.abort()
      }
    })
    try {
      this.#clients = {
        node,
        lightPush: new LightPushClient(node),
        store: new StoreClient(node),
        filter: new FilterClient(node)
      }
      this.#nodeStates.emit(node.state)
      while (!ended.aborted) {
        // What a follower knows about the archive is wrong once that was emptied.
        const { cleared } = this.#components.stores
        await withSignals([ended, cleared], (stopped) => this.#follow(stopped)).catch(
          (error: unknown) => {
            if (!ended.aborted && !cleared.aborted) {
              throw error
            }
          }
        )
      }
    } finally {
      closed.abort()
      removeListener()
      this.#clients = undefined
      this.#follower = undefined
      this.#changes.emit()
    }
  }

  async #follow(signal: AbortSignal): Promise<void> {
    const { stores, emit, now } = this.#components
    const { clock, resume } = this.#settings
    const { putMany, ...listeners } = createIntake(stores, emit, now)
    const follower = createFollower(
      { ...this.clients, archive: { ...stores.archive, putMany } },
      { clock, ...resume, ...listeners, onChange: () => this.#changes.emit() }
    )
    this.#follower = follower
    const failed = new AbortController()
    await Promise.all([
      follower.run(signal).finally(() => failed.abort()),
      this.#updateTopics(follower, AbortSignal.any([signal, failed.signal])).catch(() => {})
    ])
  }

  /** Keeps the follower on the topics that are open in any tab. */
  async #updateTopics(follower: Follower, signal: AbortSignal): Promise<never> {
    for (;;) {
      const { waking } = this.#pauses
      const needed = new Set((await this.#lastingNeeds().catch(() => [])).map(toKey))
      const open = new Map(
        (await this.#components.topics.list()).map((topic) => [toKey(topic), topic])
      )
      const topics = [...open].map(([key, { contentTopic, pubsubTopic }]) => ({
        contentTopic,
        pubsubTopic,
        maxMessages: Math.max(this.#settings.maxMessages, needed.has(key) ? MAX_NEEDED_MESSAGES : 0)
      }))
      signal.throwIfAborted()
      this.#topics = topics
      follower.setTopics(topics)
      this.#changes.emit()
      await this.#pauses.wait(TOPICS_INTERVAL_MS, waking, signal)
    }
  }

  /** The needs of consumers, and of channels with `history: 'all'`. */
  async #lastingNeeds(): Promise<Need[]> {
    return [...(await this.#components.stores.archive.getMarks(NEEDS)).values()] as Need[]
  }
}
