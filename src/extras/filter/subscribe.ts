import { monotonicNowWithSleep, wallNow } from '../../base/lib/async/clock.ts'
import { Deadline, until } from '../../base/lib/async/deadline.ts'
import type { StoredMessage } from '../../base/message/message.ts'
import { toPubsubTopic } from '../../base/message/topics.ts'
import { createOutageError } from '../../base/peers/outage.ts'
import type { ServicePeers } from '../../base/peers/service-peers.ts'
import { FILTER_PUSH_PROTOCOL, FILTER_SUBSCRIBE_PROTOCOL } from '../../base/wire/filter.ts'
import { hasErrorCode, UnsupportedError } from '../../errors.ts'
import type { FilterPlatform } from './filter-node.ts'
import { FilterNodes } from './filter-nodes.ts'
import { FILTER_DEFAULTS, type FilterCriteria, type FilterOptions } from './options.ts'
import { Subscription } from './subscription.ts'

/** The internal interface of a filter client. */
export interface Subscriber {
  /** `FilterClient.subscribe` for arguments that need no checks. The content topics must be distinct. */
  readonly subscribe: (
    criteria: FilterCriteria,
    onMessage: (message: StoredMessage) => void,
    options?: FilterOptions,
    onClose?: () => void
  ) => Promise<Subscription>
}

/** Creates a subscriber without a client, for smaller bundles. All subscribers of one light node share their nodes. */
export function createSubscriber(
  servicePeers: ServicePeers,
  platform?: Partial<FilterPlatform>
): Subscriber {
  const { pushHost } = servicePeers
  pushHost.receiver ??= new FilterNodes(servicePeers, {
    now: monotonicNowWithSleep,
    wallNow: platform?.now ?? wallNow,
    maxMessageBytes: () => servicePeers.maxMessageBytes ?? 0,
    ...platform
  })
  const nodes = pushHost.receiver as FilterNodes // set here and nowhere else
  pushHost.open().catch(() => undefined) // before the first dial, if possible

  const subscribe: Subscriber['subscribe'] = async (criteria, onMessage, options = {}, onClose) => {
    const { contentTopics, pubsubTopic } = criteria
    const { redundancy = FILTER_DEFAULTS.redundancy, onProgress } = options
    const subscription = new Subscription(nodes, onMessage, { redundancy, onProgress, onClose })
    if (contentTopics.length === 0) {
      options.signal?.throwIfAborted()
      return subscription
    }
    let failure: Error | undefined
    try {
      const { closing } = servicePeers
      const deadline = Deadline.start('subscribe', options, FILTER_DEFAULTS.timeoutMs, closing)
      await deadline.run(async () => {
        const { signal } = deadline.follow(nodes)
        if (!(await pushHost.open())) {
          throw new UnsupportedError(
            `this libp2p node already has a handler for ${FILTER_PUSH_PROTOCOL}`
          )
        }
        const network = pubsubTopic === undefined ? await servicePeers.network(signal) : undefined
        if (servicePeers.candidates().length === 0) {
          await servicePeers.waitForConnection(signal)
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
          .waitForConnection(signal, [FILTER_SUBSCRIBE_PROTOCOL])
          .catch(() => undefined) // the nodes' failures say more
        await until(nodes, () => subscription.isSettled, signal)
        if (!subscription.isAccepted) {
          await searching
          await until(nodes, () => subscription.isSettled, signal)
        }
      })
    } catch (error) {
      failure = error as Error
    }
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
    throw closed?.error ?? createOutageError(failures)
  }
  return { subscribe }
}
