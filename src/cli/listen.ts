import { FilterClient, type FilterProgress } from '../filter/index.ts'
import { wallNow } from '../lib/clock.ts'
import type { LightNode } from '../node/index.ts'
import { createReceiver, type ReceiverComponents } from '../resume/index.ts'
import { StoreClient, type StoredMessage } from '../store/index.ts'
import { describeError, isRefusal } from './failures.ts'
import type { Terminal } from './terminal.ts'

/** A content topic and its shard. */
export interface Topic {
  readonly contentTopic: string
  readonly pubsubTopic: string
}

/** Arguments of {@link listen}. */
export interface ListenInit {
  readonly node: LightNode
  readonly terminal: Terminal
  readonly topics: readonly Topic[]
  /** Ends the listening. */
  readonly signal: AbortSignal
  onMessage(message: StoredMessage): void
  /** Called when all topics are received for the first time. */
  onListening(): void
  /** Called if a topic can be received neither from the filter nor from the store: at the start, or because nodes refuse it. */
  onFailure(reason: string): void
}

/**
 * Receives new messages, and tells the user whenever the way in which they arrive changes.
 *
 * @returns a function that tells whether all topics are received, or were at the end
 */
export function listen(init: ListenInit): () => boolean {
  const { node, topics, signal } = init
  signal.throwIfAborted()
  const store = new StoreClient(node)
  const client = new FilterClient(node)
  const starting = new Set(topics)
  const watches = new Map(
    topics.map((topic) => {
      const onStart = (): void => {
        if (starting.delete(topic) && starting.size === 0) {
          init.onListening()
        }
      }
      return [topic.contentTopic, new TopicWatch(init, store, topic, onStart)]
    })
  )
  // A receiver says nothing about its state, so this looks at the subscriptions that it makes.
  const filter: ReceiverComponents['filter'] = {
    async subscribe(criteria, onMessage, options) {
      const watch = watches.get(criteria.contentTopics[0] ?? '')
      const onProgress = (event: FilterProgress): void => {
        options?.onProgress?.(event)
        if (event.type === 'filter:refused') {
          watch?.refused(event.detail.error)
        }
      }
      try {
        const subscription = await client.subscribe(criteria, onMessage, { ...options, onProgress })
        const update = (): void => watch?.setLive(subscription.state.missingTopics.length === 0)
        subscription.onStateChange(update)
        update()
        return subscription
      } catch (error) {
        watch?.failed(error)
        throw error
      }
    }
  }
  const receiver = createReceiver({ node, store, filter })
  signal.addEventListener('abort', () => receiver.close())
  for (const topic of topics) {
    receiver.subscribe(topic, init.onMessage)
  }
  return () => [...watches.values()].every(({ isListening }) => isListening)
}

/** Knows how the messages of one topic arrive. */
class TopicWatch {
  readonly #init: ListenInit
  readonly #store: StoreClient
  readonly #topic: Topic
  readonly #onStart: () => void
  #state: 'starting' | 'live' | 'interrupted' | 'polling' = 'starting'
  #isProbing = false

  constructor(init: ListenInit, store: StoreClient, topic: Topic, onStart: () => void) {
    this.#init = init
    this.#store = store
    this.#topic = topic
    this.#onStart = onStart
  }

  get isListening(): boolean {
    return this.#state === 'live' || this.#state === 'polling'
  }

  setLive(isLive: boolean): void {
    const { terminal, signal } = this.#init
    const { contentTopic, pubsubTopic } = this.#topic
    const before = this.#state
    if (signal.aborted || isLive === (before === 'live')) {
      return
    }
    this.#state = isLive ? 'live' : 'interrupted'
    if (!isLive) {
      terminal.warn(`no node pushes ${contentTopic} now; trying again`)
    } else if (before !== 'starting') {
      terminal.warn(`listening again on ${contentTopic}`)
    } else {
      this.#onStart()
      terminal.note(`listening on ${contentTopic} (${pubsubTopic})`)
      this.#probeStore().catch((error: unknown) => {
        if (!signal.aborted) {
          terminal.warn(
            `messages that are sent during an outage may be missed, because the store cannot be read: ${describeError(error)}`
          )
        }
      })
    }
  }

  /** A node has refused the topic. Another one may still push it. */
  refused(error: Error): void {
    if (this.#state === 'interrupted' && isRefusal(error)) {
      this.failed(error)
    }
  }

  /** No node pushes the topic. The receiver then polls the store, if that works. */
  failed(error: unknown): void {
    const { terminal, signal, onFailure } = this.#init
    const { contentTopic } = this.#topic
    const before = this.#state
    if (signal.aborted || this.#isProbing || before === 'live') {
      return
    }
    this.#isProbing = true
    const report = (isReadable: boolean, storeError?: unknown): void => {
      this.#isProbing = false
      if (signal.aborted || this.#state !== before) {
        return
      }
      if (isReadable && before !== 'polling') {
        this.#state = 'polling'
        this.#onStart()
        terminal.warn(`listening on ${contentTopic} by polling the store: ${describeError(error)}`)
      } else if (!isReadable && (before === 'starting' || isRefusal(storeError))) {
        onFailure(`cannot listen on ${contentTopic}: ${describeError(error)}`)
      } else if (!isReadable && before === 'polling') {
        this.#state = 'interrupted'
        terminal.warn(`cannot poll ${contentTopic} now; trying again: ${describeError(storeError)}`)
      }
    }
    this.#probeStore().then(
      () => report(true),
      (storeError: unknown) => report(false, storeError)
    )
  }

  async #probeStore(): Promise<void> {
    const { contentTopic, pubsubTopic } = this.#topic
    const criteria = { contentTopics: [contentTopic], pubsubTopic, timeStart: new Date(wallNow()) }
    await this.#store.last(criteria, 1, { signal: this.#init.signal })
  }
}
