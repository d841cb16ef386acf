import { withDeadline } from '../../base/lib/async/deadline.ts'
import { fromMilliseconds, MAX_ARRIVAL_MS } from '../../base/lib/time.ts'
import { hasErrorCode, InvalidArgumentError } from '../../errors.ts'
import type { PresenceStore } from '../options.ts'
import type { PreparedMessage } from '../result.ts'

/** Allowed clock skew of store nodes that search by time, in nanoseconds. */
const CLOCK_TOLERANCE = /* @__PURE__ */ fromMilliseconds(MAX_ARRIVAL_MS + 10_000)

/** How long a look-up may take that is slow but moving, in milliseconds. */
const MAX_LOOKUP_MS = 300_000

/** Options of {@link findInStore}. */
export interface LookUpOptions {
  /** Peer ids of the nodes that the message was pushed to. */
  readonly pushedTo: readonly string[]
  /** Time limit for a look-up, in milliseconds. */
  readonly timeoutMs?: number | undefined
  /** Otherwise, how long it may go without progress. */
  readonly defaultTimeoutMs: number
  readonly signal: AbortSignal
}

/**
 * Looks for messages of one pubsub topic. Prefers a store node outside `pushedTo`, whose answer also shows that they were relayed. If
 * none answers, the node that accepted them is believed.
 *
 * @returns the `messageHash` of each message that the node has
 * @throws what the look-up throws
 */
export async function findInStore(
  store: PresenceStore,
  contentTopics: readonly string[],
  messages: readonly PreparedMessage[],
  { pushedTo, defaultTimeoutMs, ...options }: LookUpOptions
): Promise<ReadonlySet<Uint8Array>> {
  const times = messages.map(({ timestamp }) => timestamp).sort((a, b) => (a < b ? -1 : 1))
  const [first = 0n] = times
  const within = {
    contentTopics,
    pubsubTopic: messages.at(-1)?.pubsubTopic,
    timeStart: first - CLOCK_TOLERANCE,
    timeEnd: (times.at(-1) ?? first) + CLOCK_TOLERANCE
  }
  const find = async (exceptPeerIds: readonly string[]): Promise<Set<Uint8Array>> => {
    const hashes = messages.map(({ messageHash }) => messageHash)
    const { timeoutMs = MAX_LOOKUP_MS } = options
    const has = await withDeadline('look-up', options, defaultTimeoutMs, ({ signal }) =>
      store.has(hashes, { within, exceptPeerIds, signal, timeoutMs })
    )
    if (has.length < hashes.length) {
      throw new InvalidArgumentError('store.has', 'must return an answer for each hash')
    }
    return new Set(hashes.filter((_, index) => has[index]))
  }
  try {
    return await find(pushedTo)
  } catch (error) {
    options.signal.throwIfAborted()
    if (pushedTo.length === 0 || hasErrorCode(error, 'ERR_CLOSED')) {
      throw error
    }
    return await find([])
  }
}
