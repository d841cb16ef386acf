import { ClosedError, InvalidArgumentError } from '../errors.ts'
import { confirm } from '../filter/confirm.ts'
import type { FilterClient } from '../filter/filter-client.ts'
import type { FilterSubscription } from '../filter/options.ts'
import { assertMethod, assertText } from '../lib/checks.ts'
import { wallNow } from '../lib/clock.ts'
import type { StoredMessage } from '../message/message.ts'
import type { StoreClient } from '../store/store-client.ts'
import { createFollower } from './follower.ts'
import { Inbox, toArchive } from './inbox.ts'
import { type ResumeNode, type ResumeOptions, toSettings } from './options.ts'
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
  /**
   * Calls a listener with each message of a topic that is published from now on. Missed messages come late, and not always in order.
   *
   * @throws {@link InvalidArgumentError}, {@link ClosedError}
   */
  subscribe(
    topic: { readonly contentTopic: string; readonly pubsubTopic: string },
    onMessage: (message: StoredMessage) => void
  ): ReceiverSubscription
  /** Ends all subscriptions. Can be called again. */
  close(): void
}

/** A subscription of a {@link Receiver}. */
export interface ReceiverSubscription {
  /** Waits for running attempts to subscribe or to change nodes, and tells whether a node pushes the topic. If none does, the store is polled meanwhile. */
  isLive(): Promise<boolean>
  /** Ends the subscription. No message is delivered afterwards. */
  close(): void
}

type Topic = Inbox & {
  readonly contentTopic: string
  readonly pubsubTopic: string
  readonly maxMessages: number
  attempt?: Promise<FilterSubscription>
}

/**
 * Creates a {@link Receiver}. Unlike {@link createResume} it keeps no messages, and topics can come and go. Ten topics of a shard
 * share their store requests.
 *
 * @throws {@link InvalidArgumentError} for invalid options or missing components
 *
 * @example
 * ```ts
 * const receiver = createReceiver({ node, store: new StoreClient(node), filter: new FilterClient(node) })
 * receiver.subscribe({ contentTopic: '/chat/1/lobby/proto', pubsubTopic: '/waku/2/rs/1/7' }, render)
 * ```
 */
export function createReceiver(
  components: ReceiverComponents,
  options: ReceiverOptions = {}
): Receiver {
  assertMethod('components.store', components?.store, 'queryPages')
  assertMethod('components.filter', components.filter, 'subscribe')
  const { clock = wallNow } = options
  const topics = new Map<string, Topic>()
  const closing = new AbortController()
  const archive = toArchive(topics)
  toSettings({ ...components, archive }, options) // Checks them.
  const follower = createFollower(
    {
      node: components.node,
      archive,
      store: withoutHistory(components.store, topics, clock),
      filter: withDelivery(components.filter, topics)
    },
    {
      ...options,
      windowMs: 1, // Each inbox says where its coverage begins.
      onChange: () => {
        for (const topic of topics.values()) {
          const state = follower.stateOf(topic)
          topic.knowsHistory ||= state?.completeSince !== undefined
          topic.skewMs = state?.clockSkewMs ?? 0
        }
      }
    }
  )
  follower.run(closing.signal).catch(() => {}) // Only the signal ends it.

  let updating: Promise<void> | undefined
  /** Tells the follower once about all topics that come and go together. */
  const update = (): void => {
    updating ??= Promise.resolve().then(() => {
      updating = undefined
      topics.forEach(({ listeners }, name) => listeners.size > 0 || topics.delete(name))
      follower.setTopics([...topics.values()])
    })
  }

  return {
    subscribe(wanted, onMessage) {
      closing.signal.throwIfAborted()
      const { contentTopic, pubsubTopic } = wanted ?? {}
      assertText('contentTopic', contentTopic)
      assertText('pubsubTopic', pubsubTopic)
      if (typeof onMessage !== 'function') {
        throw new InvalidArgumentError('onMessage', 'must be a function')
      }
      const name = toScopeName([contentTopic], pubsubTopic)
      const fields = { contentTopic, pubsubTopic, maxMessages: Infinity }
      const topic: Topic = topics.get(name) ?? Object.assign(new Inbox(clock), fields)
      const remove = topic.listeners.add(onMessage)
      topics.set(name, topic)
      update()
      return {
        async isLive() {
          await updating
          const subscription = await topic.attempt?.catch(() => undefined)
          return (
            subscription !== undefined &&
            (await confirm(subscription, () => components.node?.connectedPeers?.length)) &&
            topic.listeners.size > 0 &&
            subscription.state.missingTopics.length === 0
          )
        },
        close() {
          remove()
          update()
        }
      }
    },
    close() {
      closing.abort(new ClosedError('the receiver'))
      topics.forEach(({ listeners }) => listeners.clear())
      topics.clear()
    }
  }
}

/** Gives each pushed message to its inbox first, because the follower holds back those with odd timestamps. */
function withDelivery(
  filter: ReceiverComponents['filter'],
  topics: ReadonlyMap<string, Topic>
): ReceiverComponents['filter'] {
  return {
    subscribe(criteria, onMessage, options) {
      const topic = topics.get(toScopeName(criteria.contentTopics, criteria.pubsubTopic))
      const receive = (message: StoredMessage): void => {
        topic?.addPushed(message)
        onMessage(message)
      }
      const attempt = filter.subscribe(criteria, receive, options)
      if (topic !== undefined) {
        topic.attempt = attempt
      }
      return attempt
    }
  }
}
