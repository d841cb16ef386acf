import { toDecodingListener } from '../../base/decoding/decoding-listener.ts'
import { Deadline } from '../../base/lib/async/deadline.ts'
import {
  assertInteger,
  assertKnownKeys,
  assertNode,
  assertObject,
  assertText
} from '../../base/lib/checks.ts'
import type { IfCodec, MaybeCodec, OutputOf } from '../../base/message/codec-types.ts'
import type { DecodedMessage, WithCodec } from '../../base/message/decoded-message.ts'
import type { StoredMessage } from '../../base/message/message.ts'
import { toContentTopics } from '../../base/message/topics.ts'
import { InvalidArgumentError } from '../../errors.ts'
import type { FilterPlatform } from './filter-node.ts'
import {
  FILTER_DEFAULTS,
  type FilterComponents,
  type FilterCriteria,
  type FilterOptions,
  type FilterSubscription,
  type OwnFilterComponents
} from './options.ts'
import { createSubscribe, type Subscribe } from './subscribe.ts'

/** Options of {@link FilterClient}. */
export interface FilterClientInit {
  /** Replaces the clock and timers in tests. @internal */
  readonly platform?: Partial<FilterPlatform> | undefined
}

/* eslint-disable @typescript-eslint/no-unsafe-declaration-merging -- the interface only adds an overload */
// TypeScript 7 reports only the overload that it tries last, so this repeats the one with a codec.
export interface FilterClient {
  /** @hidden */
  subscribe<C extends MaybeCodec = MaybeCodec>(
    criteria: FilterCriteria,
    onMessage: IfCodec<
      C,
      (message: DecodedMessage<OutputOf<C>>) => void,
      (message: StoredMessage) => void
    >,
    options: WithCodec<FilterOptions, C>
  ): Promise<FilterSubscription>
}

/**
 * Receives messages as soon as service nodes relay them.
 *
 * A node never repeats a push that failed, so messages can be missing. The store has them: read it as well, or let `createResume` do
 * both.
 *
 * @see 12/WAKU2-FILTER
 *
 * @example
 * ```ts
 * const filter = new FilterClient(node)
 * const subscription = await filter.subscribe({ contentTopics: ['/chat/1/lobby/proto'] }, render)
 * ```
 */
export class FilterClient {
  readonly #subscribe: Subscribe
  readonly #closing: AbortSignal | undefined

  /**
   * Creates a client. You do not need to close it, only its subscriptions.
   *
   * @param components - a light node, or `{ servicePeers }` from `createServicePeers`
   * @throws an {@link InvalidArgumentError} if it is neither
   */
  constructor(
    components: FilterComponents | OwnFilterComponents,
    { platform }: FilterClientInit = {}
  ) {
    assertNode(components)
    assertObject('components.filterHost', components.filterHost ?? components.servicePeers.pushHost)
    this.#subscribe = createSubscribe(components, platform)
    this.#closing = components.servicePeers.closing
  }

  /** Keeps frameworks such as Vue from wrapping the client in a proxy. */
  get [Symbol.toStringTag](): string {
    return 'FilterClient'
  }

  /**
   * Subscribes to your data, until you close the subscription. Each message is delivered once.
   * Messages that do not decode are skipped, and reported to `onProgress`.
   *
   * @returns the subscription. Topics without a node are in its `state.missingTopics`, and are retried
   * @throws an {@link InvalidArgumentError} before any request
   * @throws a {@link NoUsablePeerError} if no node accepts any of the topics
   * @throws an {@link UnsupportedError} if your own libp2p has another handler for pushed messages
   * @throws a {@link ClosedError}, or the signal's own reason
   */
  subscribe<C extends MaybeCodec = MaybeCodec>(
    criteria: FilterCriteria,
    onMessage: IfCodec<
      C,
      (message: DecodedMessage<OutputOf<C>>) => void,
      (message: StoredMessage) => void
    >,
    options: WithCodec<FilterOptions, C>
  ): Promise<FilterSubscription>
  /**
   * Subscribes to messages. Each one is delivered once, even if several nodes push it. Until the subscription is closed, nodes that
   * fail are replaced, and subscriptions that nodes forget are renewed.
   *
   * @param onMessage - called with each message. Errors that it throws are ignored
   * @param options - `timeoutMs` is 10 s without progress by default; `onProgress` is called as long as the subscription is open
   * @returns once each topic has been accepted by one node or refused by all, or at the timeout. Topics without a node are listed
   * in `state.missingTopics` and retried in the background
   * @throws an {@link InvalidArgumentError} before any request
   * @throws a {@link NoUsablePeerError} if no node accepts any of the topics
   * @throws an {@link UnsupportedError} if your own libp2p has another handler for pushed messages
   * @throws a {@link ClosedError}, or the signal's own reason
   */
  subscribe<_C extends MaybeCodec = MaybeCodec>(
    criteria: FilterCriteria,
    onMessage: (message: StoredMessage) => void,
    options?: FilterOptions
  ): Promise<FilterSubscription>
  async subscribe(
    criteria: FilterCriteria,
    onMessage: (message: never) => void,
    options: FilterOptions = {}
  ): Promise<FilterSubscription> {
    const checked = checkCriteria(criteria)
    if (typeof onMessage !== 'function') {
      throw new InvalidArgumentError('onMessage', 'must be a function')
    }
    assertKnownKeys(options, ['signal', 'timeoutMs', 'onProgress', 'redundancy', 'codec'])
    const { redundancy = FILTER_DEFAULTS.redundancy } = options
    assertInteger('redundancy', redundancy, 1)
    const closed = new Deadline()
    const listener = toDecodingListener(onMessage, options, [closed, this.#closing])
    return await this.#subscribe(checked, listener, options, () => closed.abort())
  }
}

function checkCriteria(criteria: FilterCriteria): FilterCriteria {
  assertObject('criteria', criteria)
  assertKnownKeys(criteria, ['contentTopics', 'pubsubTopic'], 'criteria.')
  const { contentTopics, pubsubTopic } = criteria
  if (pubsubTopic !== undefined) {
    assertText('criteria.pubsubTopic', pubsubTopic)
  }
  const topics = toContentTopics(contentTopics, pubsubTopic, 'criteria.contentTopics')
  if (topics.length === 0) {
    throw new InvalidArgumentError('criteria.contentTopics', 'must not be empty')
  }
  return { contentTopics: topics, pubsubTopic }
}
