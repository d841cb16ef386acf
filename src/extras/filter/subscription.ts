import { Listeners, report } from '../../base/lib/listeners.ts'
import type { StoredMessage } from '../../base/message/message.ts'
import type { PeerFailure } from '../../errors.ts'
import { keyOf, type Topic } from './filter-node.ts'
import type { FilterNodes, Subscriber } from './filter-nodes.ts'
import type { FilterOptions, FilterProgress, FilterState, FilterSubscription } from './options.ts'

interface SubscriptionInit extends Pick<FilterOptions, 'onProgress'> {
  readonly redundancy: number
  readonly onClose: (() => void) | undefined
}

export class Subscription implements FilterSubscription, Subscriber {
  readonly topics = new Map<string, Topic>()
  readonly redundancy: number
  readonly #nodes: FilterNodes
  readonly #onMessage: (message: StoredMessage) => void
  readonly #onProgress: FilterOptions['onProgress']
  readonly #onClose: SubscriptionInit['onClose']
  readonly #listeners = new Listeners<FilterState>()
  #state: FilterState = { peerIds: [], missingTopics: [] }
  #stop: (() => void) | undefined

  constructor(
    nodes: FilterNodes,
    onMessage: (message: StoredMessage) => void,
    { redundancy, onProgress, onClose }: SubscriptionInit
  ) {
    this.#nodes = nodes
    this.#onMessage = onMessage
    this.redundancy = redundancy
    this.#onProgress = onProgress
    this.#onClose = onClose
  }

  open(topics: readonly Topic[]): void {
    for (const topic of topics) {
      this.topics.set(keyOf(topic), topic)
    }
    this.#stop = this.#nodes.onChange(() => this.#update())
    this.#nodes.add(this)
    this.#update()
  }

  /** Read by `confirm`. */
  get nodes(): FilterNodes {
    return this.#nodes
  }

  get state(): FilterState {
    return this.#state
  }

  get [Symbol.toStringTag](): string {
    return 'FilterSubscription'
  }

  /** True if a node has accepted one of the topics. */
  get isAccepted(): boolean {
    return [...this.topics.keys()].some((key) => this.#nodes.isAccepted(key))
  }

  /** True if each topic is accepted by a node or refused by all of them. A node without the shard counts only if no other is being asked. */
  get isSettled(): boolean {
    const nodes = this.#nodes
    const isAwaited = (key: string): boolean =>
      nodes.peersOf(key).length === 0 && nodes.all.some((node) => node.isPending(key))
    return [...this.topics.keys()].every(
      (key) => (nodes.countConfirmed(key) > 0 && !isAwaited(key)) || nodes.isRefused(key)
    )
  }

  /** Why the nodes do not push the topics, one reason for each node. */
  get failures(): readonly PeerFailure[] {
    const all = [...this.topics.keys()].flatMap((key) => this.#nodes.failuresOf(key))
    return [...new Map(all.map((failure) => [failure.peerId, failure])).values()]
  }

  onStateChange(listener: (state: FilterState) => void): () => void {
    return this.#listeners.add(listener)
  }

  reportStored(messages: readonly Omit<StoredMessage, 'payload'>[]): void {
    this.#nodes.reportStored(messages)
  }

  retryForbidden(): void {
    this.#nodes.retryForbidden(this)
  }

  deliver(message: StoredMessage): void {
    report(this.#onMessage, message)
  }

  emit(event: FilterProgress): void {
    report(this.#onProgress, event)
  }

  async close(): Promise<void> {
    this.#onClose?.()
    this.#stop?.()
    this.#listeners.clear()
    await this.#nodes.remove(this)
  }

  #update(): void {
    const topics = [...this.topics].map(([key, { contentTopic }]) => ({
      contentTopic,
      peerIds: this.#nodes.peersOf(key)
    }))
    const state: FilterState = {
      peerIds: [...new Set(topics.flatMap(({ peerIds }) => peerIds))],
      missingTopics: topics
        .filter(({ peerIds }) => peerIds.length === 0)
        .map(({ contentTopic }) => contentTopic)
    }
    if (JSON.stringify(state) !== JSON.stringify(this.#state)) {
      this.#state = state
      this.#listeners.emit(state)
    }
  }
}
