import { hasErrorCode, InvalidArgumentError, NoUsablePeerError } from '../errors.ts'
import {
  assertInteger,
  assertKnownKeys,
  assertMethod,
  assertObject,
  assertText
} from '../lib/checks.ts'
import { delay, until, withDeadline } from '../lib/deadline.ts'
import { markProgress } from '../lib/progress.ts'
import type { StoredMessage } from '../message/message.ts'
import { toContentTopics, toPubsubTopic } from '../message/topics.ts'
import { FILTER_SUBSCRIBE_PROTOCOL } from '../wire/filter.ts'
import type { FilterPlatform } from './filter-node.ts'
import { FilterNodes } from './filter-nodes.ts'
import {
  FILTER_DEFAULTS,
  type FilterComponents,
  type FilterCriteria,
  type FilterOptions,
  type FilterSubscription
} from './options.ts'
import { Subscription } from './subscription.ts'

/** Options of {@link FilterClient}. */
export interface FilterClientInit {
  /** Replaces the clock and timers in tests. @internal */
  readonly platform?: Partial<FilterPlatform> | undefined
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
  readonly #components: FilterComponents
  readonly #nodes: FilterNodes

  /**
   * Creates a client. You do not need to close it, only its subscriptions.
   *
   * @param components - a light node
   * @throws {@link InvalidArgumentError} if `servicePeers` or `filterHost` is missing
   */
  constructor(components: FilterComponents, { platform }: FilterClientInit = {}) {
    assertMethod('components.servicePeers', components?.servicePeers, 'request')
    assertObject('components.filterHost', components.filterHost)
    this.#components = components
    components.filterHost.receiver ??= new FilterNodes(components, {
      minBackoffMs: 1_000,
      maxBackoffMs: 60_000,
      now: Date.now,
      random: Math.random,
      sleep: delay,
      ...platform
    })
    this.#nodes = components.filterHost.receiver as FilterNodes // set here and nowhere else
  }

  /** Keeps frameworks such as Vue from wrapping the client in a proxy. */
  get [Symbol.toStringTag](): string {
    return 'FilterClient'
  }

  /**
   * Subscribes to messages. Each one is delivered once, even if several nodes push it. Until the subscription is closed, nodes that
   * fail are replaced, and subscriptions that nodes forget are renewed.
   *
   * @param onMessage - called with each message. Errors that it throws are ignored
   * @param options - `timeoutMs` is 10 s without progress by default; `onProgress` is called as long as the subscription is open
   * @returns once each topic has been accepted by one node or refused by all, or at the timeout. Topics without a node are listed
   * in `state.missingTopics` and retried in the background
   * @throws {@link InvalidArgumentError} before any request
   * @throws {@link NoUsablePeerError} if no node accepts any of the topics
   * @throws {@link ClosedError}, or the signal's own reason
   */
  async subscribe(
    criteria: FilterCriteria,
    onMessage: (message: StoredMessage) => void,
    options: FilterOptions = {}
  ): Promise<FilterSubscription> {
    const { contentTopics, pubsubTopic } = checkCriteria(criteria)
    if (typeof onMessage !== 'function') {
      throw new InvalidArgumentError('onMessage', 'must be a function')
    }
    assertKnownKeys(options, ['signal', 'timeoutMs', 'onProgress', 'redundancy'])
    const { redundancy = FILTER_DEFAULTS.redundancy, onProgress } = options
    assertInteger('redundancy', redundancy, 1)

    const { servicePeers } = this.#components
    const subscription = new Subscription(this.#nodes, onMessage, { redundancy, onProgress })
    let failure: Error | undefined
    let removeListener: (() => void) | undefined
    try {
      await withDeadline('subscribe', options, FILTER_DEFAULTS.timeoutMs, async (signal) => {
        removeListener = this.#nodes.moves.add(() => markProgress(signal))
        const network = pubsubTopic === undefined ? await servicePeers.network(signal) : undefined
        if (servicePeers.candidates().length === 0) {
          await servicePeers.waitForConnection?.(signal)
        }
        signal.throwIfAborted()
        subscription.open(
          contentTopics.map((contentTopic) => ({
            contentTopic,
            pubsubTopic:
              network === undefined
                ? (pubsubTopic ?? '')
                : toPubsubTopic(contentTopic, network, 'criteria.contentTopics')
          }))
        )
        const searching = servicePeers
          .waitForConnection?.(signal, [FILTER_SUBSCRIBE_PROTOCOL])
          .catch(() => undefined) // the nodes' failures say more
        await until(this.#nodes, () => subscription.isSettled, signal)
        if (!subscription.isAccepted) {
          await searching
          await until(this.#nodes, () => subscription.isSettled, signal)
        }
      })
    } catch (error) {
      failure = error as Error
    }
    removeListener?.()
    const isTimeout = hasErrorCode(failure, 'ERR_TIMEOUT')
    if ((failure === undefined || isTimeout) && subscription.isAccepted) {
      return subscription
    }
    const { failures } = subscription
    subscription.close().catch(() => undefined) // not awaited: a silent node must not delay the error
    if (failure !== undefined && !(isTimeout && failures.length > 0)) {
      throw failure
    }
    const closed = failures.find(({ error }) => hasErrorCode(error, 'ERR_CLOSED'))
    throw closed?.error ?? new NoUsablePeerError(failures)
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
