import { monotonicNowWithSleep, wallNow } from '../../base/lib/async/clock.ts'
import { Deadline, until } from '../../base/lib/async/deadline.ts'
import type { StoredMessage } from '../../base/message/message.ts'
import { toPubsubTopic } from '../../base/message/topics.ts'
import { createOutageError } from '../../base/peers/outage.ts'
import { FILTER_PUSH_PROTOCOL, FILTER_SUBSCRIBE_PROTOCOL } from '../../base/wire/filter.ts'
import { hasErrorCode, UnsupportedError } from '../../errors.ts'
import type { FilterPlatform } from './filter-node.ts'
import { FilterNodes } from './filter-nodes.ts'
import {
  FILTER_DEFAULTS,
  type FilterCriteria,
  type FilterOptions,
  type FilterSubscription,
  type OwnFilterComponents
} from './options.ts'
import { Subscription } from './subscription.ts'

/** `FilterClient.subscribe` for arguments that need no checks. The content topics must be distinct. */
export type Subscribe = (
  criteria: FilterCriteria,
  onMessage: (message: StoredMessage) => void,
  options?: FilterOptions,
  onClose?: () => void
) => Promise<FilterSubscription>

/** Returns a function that subscribes. All such functions of one host share their nodes. */
export function createSubscribe(
  components: OwnFilterComponents,
  platform?: Partial<FilterPlatform>
): Subscribe {
  const { filterHost } = components
  const { pushHost } = components.servicePeers
  const shared = pushHost?.filterHost ?? filterHost ?? {}
  shared.receiver ??= new FilterNodes(components, {
    now: monotonicNowWithSleep,
    wallNow: platform?.now ?? wallNow,
    ...platform
  })
  const nodes = shared.receiver as FilterNodes // set here and nowhere else
  if (filterHost === undefined) {
    pushHost?.open().catch(() => undefined) // before the first dial, if possible
  } else {
    filterHost.receiver = nodes // The app may pass the streams there from a handler of its own.
  }

  return async ({ contentTopics, pubsubTopic }, onMessage, options = {}, onClose = undefined) => {
    const { servicePeers } = components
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
        if (pushHost !== undefined && !(await pushHost.open()) && filterHost === undefined) {
          throw new UnsupportedError(
            `this libp2p node already has a handler for ${FILTER_PUSH_PROTOCOL}`
          )
        }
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
}
