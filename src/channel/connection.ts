import type { Archive } from '../archive/archive.ts'
import { NoUsablePeerError } from '../errors.ts'
import { FilterClient } from '../filter/filter-client.ts'
import { Pauses } from '../lib/backoff.ts'
import { assertMethod } from '../lib/checks.ts'
import { delay, withSignals } from '../lib/deadline.ts'
import { Listeners, onOnline } from '../lib/listeners.ts'
import { LightPushClient } from '../light-push/light-push-client.ts'
import type { LightNode, NodeState } from '../node/light-node.ts'
import type { ResumeOptions } from '../resume/options.ts'
import { createResume, type Resume } from '../resume/resume.ts'
import type { ResumeState } from '../resume/state.ts'
import { StoreClient } from '../store/store-client.ts'
import { type Topic, toKey } from './topics.ts'

/** How often to look for topics that other tabs have opened or closed. Tabs also announce them. */
const TOPICS_INTERVAL_MS = 30_000

export interface ConnectionInit {
  readonly archive: Archive
  readonly connect: () => Promise<LightNode>
  readonly resume: Partial<ResumeOptions>
  /** Returns the topics that are open in any tab. */
  readonly openTopics: () => Promise<readonly Topic[]>
  /** Called when {@link Connection.states} or {@link Connection.error} has changed. */
  readonly onChange: () => void
}

interface Follower {
  readonly resume: Resume
  readonly stop: AbortController
}

/** Keeps the archive complete for all open topics. Only the leading tab has a connection. */
export class Connection {
  readonly #init: ConnectionInit
  readonly #pauses = new Pauses({
    minBackoffMs: 1_000,
    maxBackoffMs: 60_000,
    random: Math.random,
    sleep: delay
  })
  readonly #followers = new Map<string, Follower>()
  readonly #listeners = new Listeners<NodeState>()
  #clients: { readonly lightPush: LightPushClient; readonly store: StoreClient } | undefined
  /** Why the app's `connect` has failed. */
  error: Error | undefined

  constructor(init: ConnectionInit) {
    this.#init = init
  }

  /** How complete the archive is, by {@link toKey}. */
  get states(): ReadonlyMap<string, ResumeState> {
    return new Map([...this.#followers].map(([key, { resume }]) => [key, resume.state]))
  }

  /**
   * The clients of the current node.
   *
   * @throws {@link NoUsablePeerError} if there is no node
   */
  get clients(): { readonly lightPush: LightPushClient; readonly store: StoreClient } {
    if (this.#clients === undefined) {
      throw new NoUsablePeerError([])
    }
    return this.#clients
  }

  /** Calls a listener when the state of the current node changes. Returns a function that removes the listener. */
  onStateChange(listener: (state: NodeState) => void): () => void {
    return this.#listeners.add(listener)
  }

  /** Looks for new topics, and connects at once if there is no connection. */
  wake(): void {
    this.#pauses.wake()
  }

  /**
   * Loads older messages of a topic into the archive.
   *
   * @returns false if there are none
   * @throws as {@link Resume.loadOlder}
   */
  async loadOlder(topic: Topic, count: number, signal: AbortSignal): Promise<boolean> {
    const follower = this.#followers.get(toKey(topic))
    if (follower === undefined) {
      throw new NoUsablePeerError([])
    }
    return await follower.resume.loadOlder(count, { signal })
  }

  /** Connects, and connects again whenever there is no node, until the signal is aborted. */
  async run(signal: AbortSignal): Promise<void> {
    onOnline(() => this.wake(), signal)
    for (let failures = 0; !signal.aborted; failures++) {
      const { waking } = this.#pauses
      try {
        const node = await this.#connect(signal)
        failures = 0
        this.#setError(undefined)
        await this.#use(node, signal).finally(() => node.close())
      } catch (error) {
        if (!signal.aborted) {
          this.#setError(error instanceof Error ? error : new Error(String(error)))
        }
      }
      await this.#pauses.wait(this.#pauses.backoffMs(failures), waking, signal).catch(() => {})
    }
  }

  async #connect(signal: AbortSignal): Promise<LightNode> {
    const connecting = Promise.resolve().then(this.#init.connect)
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
      this.#listeners.emit(state)
      if (state.status === 'closed') {
        closed.abort()
      }
    })
    const store = new StoreClient(node)
    const filter = new FilterClient(node)
    this.#clients = { lightPush: new LightPushClient(node), store }
    this.#listeners.emit(node.state)
    try {
      while (!ended.aborted) {
        const { waking } = this.#pauses
        this.#follow(await this.#init.openTopics(), { store, filter, node }, ended)
        await this.#pauses.wait(TOPICS_INTERVAL_MS, waking, ended).catch(() => {})
      }
    } finally {
      removeListener()
      this.#clients = undefined
      this.#follow([], { store, filter, node }, ended)
    }
  }

  /** Follows these topics, and no others. */
  #follow(
    topics: readonly Topic[],
    components: Omit<Parameters<typeof createResume>[0], 'archive'>,
    signal: AbortSignal
  ): void {
    const wanted = new Map(topics.map((topic) => [toKey(topic), topic]))
    for (const [key, { stop }] of this.#followers) {
      if (!wanted.has(key)) {
        this.#followers.delete(key)
        stop.abort()
      }
    }
    for (const [key, { contentTopic, pubsubTopic }] of wanted) {
      if (!this.#followers.has(key)) {
        const { archive, resume: options } = this.#init
        const resume = createResume(
          { ...components, archive },
          { ...options, contentTopics: [contentTopic], pubsubTopic }
        )
        const stop = new AbortController()
        this.#followers.set(key, { resume, stop })
        this.error = undefined // Set again if the topic still fails.
        resume.onStateChange(() => this.#init.onChange())
        resume.follow({ signal: AbortSignal.any([signal, stop.signal]) }).catch((error: Error) => {
          if (this.#followers.get(key)?.stop === stop) {
            this.#followers.delete(key) // Restarted by the next check for open topics.
            this.#setError(signal.aborted ? undefined : error)
          }
        })
      }
    }
    this.#init.onChange()
  }

  #setError(error: Error | undefined): void {
    this.error = error
    this.#init.onChange()
  }
}
