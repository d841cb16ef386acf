import { toDecodingListener } from '../../base/decoding/decoding-listener.ts'
import type { DecoderOptions } from '../../base/decoding/message-decoder.ts'
import { wallNow } from '../../base/lib/async/clock.ts'
import { Deadline } from '../../base/lib/async/deadline.ts'
import { assertMethod, assertText } from '../../base/lib/checks.ts'
import { Listeners } from '../../base/lib/listeners.ts'
import type { IfCodec, MaybeCodec, OutputOf } from '../../base/message/codec-types.ts'
import type { DecodedMessage, WithCodec } from '../../base/message/decoded-message.ts'
import type { StoredMessage } from '../../base/message/message.ts'
import { toContentTopics } from '../../base/message/topics.ts'
import { ClosedError, InvalidArgumentError } from '../../errors.ts'
import type { StoreClient } from '../../store/store-client.ts'
import { confirm } from '../filter/confirm.ts'
import type { FilterClient } from '../filter/filter-client.ts'
import { createFollower } from './follower.ts'
import { toArchive } from './inbox.ts'
import { type ResumeNode, type ResumeOptions, toSettings } from './options.ts'
import { OFFLINE, ReceivedTopic, type ReceiverState } from './received-topic.ts'
import { toScopeName } from './scope.ts'
import { withoutHistory } from './without-history.ts'

/** Dependencies of {@link createReceiver}. */
export interface ReceiverComponents {
  readonly filter: Pick<FilterClient, 'subscribe'>
  readonly store: Pick<StoreClient, 'queryPages' | 'queryHashes' | 'lookup'>
  readonly node: ResumeNode
}

/** Options of {@link createReceiver}. */
export type ReceiverOptions = Pick<
  ResumeOptions,
  'intervalMs' | 'pollIntervalMs' | 'maxNodes' | 'clock'
>

/** Delivers new messages once each, those that were missed during an outage included. */
export interface Receiver {
  /** Subscribes to your data. Messages that do not decode are skipped, and reported to `onProgress`. */
  subscribe<C extends MaybeCodec = MaybeCodec>(
    topic: { readonly contentTopic: string; readonly pubsubTopic?: string | undefined },
    onMessage: IfCodec<
      C,
      (message: DecodedMessage<OutputOf<C>>) => void,
      (message: StoredMessage) => void
    >,
    options: WithCodec<object, C>
  ): ReceiverSubscription
  /**
   * Calls a listener with each message of a topic that is published from now on. Missed messages come late, and not always in order.
   *
   * @param topic - without `pubsubTopic`, that is derived from `contentTopic` once a node answers
   * @throws an {@link InvalidArgumentError}, {@link ClosedError}
   */
  subscribe<_C extends MaybeCodec = MaybeCodec>(
    topic: { readonly contentTopic: string; readonly pubsubTopic?: string | undefined },
    onMessage: (message: StoredMessage) => void
  ): ReceiverSubscription
  /** Ends all subscriptions. Can be called again. */
  close(): void
}

type SubscribeArguments = [
  topic: Parameters<Receiver['subscribe']>[0],
  onMessage: (message: never) => void,
  decoding?: DecoderOptions
]

/** A subscription of a {@link Receiver}. */
export interface ReceiverSubscription {
  /** The current state. Immutable: each change creates a new object. */
  readonly state: ReceiverState
  /** Calls a listener when {@link ReceiverSubscription.state} has changed, until the subscription ends; returns a function that removes it. */
  onStateChange(listener: (state: ReceiverState) => void): () => void
  /** Waits for running attempts to subscribe or to change nodes, and tells whether a node pushes the topic. If none does, the store is polled meanwhile. */
  isLive(): Promise<boolean>
  /** Ends the subscription. No message is delivered afterwards. */
  close(): void
}

/**
 * Creates a {@link Receiver}. Unlike {@link createResume} it keeps no messages, and topics can come and go. Ten topics of a shard
 * share their store requests.
 *
 * @throws an {@link InvalidArgumentError} for invalid options or missing components
 *
 * @example
 * ```ts
 * const receiver = createReceiver({ node, store: new StoreClient(node), filter: new FilterClient(node) })
 * const subscription = receiver.subscribe({ contentTopic: '/chat/1/lobby/proto' }, render)
 * subscription.onStateChange(({ status, error }) => show(status, error))
 * ```
 */
export function createReceiver(
  components: ReceiverComponents,
  options: ReceiverOptions = {}
): Receiver {
  assertMethod('components.store', components?.store, 'queryPages')
  assertMethod('components.filter', components.filter, 'subscribe')
  toSettings({ ...components, archive: toArchive(new Map()) }, options) // Checks them.
  const closing = new AbortController()
  // A follower fetches a message only once, and a topic may be subscribed to both with and without its pubsub topic.
  const named = startReceiving(components, options, closing.signal)
  const derived = startReceiving(components, options, closing.signal)

  return {
    subscribe(...[wanted, onMessage, decoding]: SubscribeArguments) {
      closing.signal.throwIfAborted()
      const { contentTopic, pubsubTopic } = wanted ?? {}
      if (pubsubTopic !== undefined) {
        assertText('pubsubTopic', pubsubTopic)
      }
      toContentTopics([contentTopic], pubsubTopic, 'contentTopic') // Checks it.
      if (typeof onMessage !== 'function') {
        throw new InvalidArgumentError('onMessage', 'must be a function')
      }
      if ('decode' in Object(decoding)) {
        throw new InvalidArgumentError('options', 'must name the codec, as in { codec }')
      }
      return (pubsubTopic === undefined ? derived : named)(
        { contentTopic, pubsubTopic },
        onMessage,
        decoding
      )
    },
    close: () => closing.abort(new ClosedError('the receiver'))
  }
}

/** Runs a follower until the signal is aborted. Returns a function that subscribes, and does not check its arguments. */
function startReceiving(
  { node, store, filter }: ReceiverComponents,
  options: ReceiverOptions,
  signal: AbortSignal
): (...args: SubscribeArguments) => ReceiverSubscription {
  const { clock = wallNow } = options
  const topics = new Map<string, ReceivedTopic>()
  const follower = createFollower(
    {
      node,
      archive: toArchive(topics),
      store: withoutHistory(store, topics, clock),
      filter: {
        subscribe: (criteria, ...rest) =>
          topics
            .get(toScopeName(criteria.contentTopics, criteria.pubsubTopic))
            ?.subscribe(filter, criteria, ...rest) ?? Promise.reject(new ClosedError('the topic'))
      }
    },
    {
      ...options,
      windowMs: 1, // Each inbox says where its coverage begins.
      onChange: () => topics.forEach((topic) => topic.setFollowed(follower.stateOf(topic)))
    }
  )
  follower.run(signal).catch(() => {}) // Only the signal ends it.
  const removeListener = node?.onConnectionChange?.(() => topics.forEach((one) => one.refresh()))
  signal.addEventListener('abort', () => {
    removeListener?.()
    topics.forEach(({ listeners }) => listeners.clear())
    topics.clear()
  })

  let updating: Promise<void> | undefined
  /** Tells the follower once about all topics that come and go together. */
  const update = (): void => {
    updating ??= Promise.resolve().then(() => {
      updating = undefined
      topics.forEach(({ listeners }, name) => listeners.size > 0 || topics.delete(name))
      follower.setTopics([...topics.values()])
    })
  }

  return (wanted, onMessage, decoding) => {
    const closed = new Deadline()
    const listener = toDecodingListener(onMessage, decoding, [closed, signal])
    const name = toScopeName([wanted.contentTopic], wanted.pubsubTopic)
    const topic = topics.get(name) ?? new ReceivedTopic(wanted, clock, node)
    const stateListeners = new Listeners<ReceiverState>()
    const isOpen = (): boolean => !closed.aborted && !signal.aborted
    const removers = [
      topic.listeners.add((message) => listener({ ...message })), // The app may change it.
      topic.stateListeners.add((state) => stateListeners.emit(state))
    ]
    topics.set(name, topic)
    update()
    return {
      get state() {
        return isOpen() ? topic.state : OFFLINE
      },
      onStateChange: (listener) => stateListeners.add((state) => isOpen() && listener(state)),
      async isLive() {
        await updating
        const subscription = await topic.attempt?.catch(() => undefined)
        return (
          subscription !== undefined &&
          (await confirm(subscription, () => node?.connectedPeers?.length)) &&
          isOpen() &&
          subscription.state.missingTopics.length === 0
        )
      },
      close() {
        closed.abort()
        removers.forEach((remove) => remove())
        update()
      }
    }
  }
}
