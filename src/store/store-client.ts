import { InvalidArgumentError } from '../errors.ts'
import { assertInteger } from '../lib/checks.ts'
import { assertTimeoutMs } from '../lib/deadline.ts'
import { fromMilliseconds } from '../lib/time.ts'
import type { StoredMessage } from '../message/message.ts'
import { assertStoreKeys, type StoreCriteria, toCriteria } from './criteria.ts'
import { STORE_DEFAULTS } from './defaults.ts'
import { upgradeWalker } from './deprecated.ts'
import { follow } from './follow.ts'
import { CALL_OPTIONS, type FollowOptions, type LastOptions } from './options.ts'
import type { MessagePage } from './page.ts'
import { StoreReader } from './store-reader.ts'

/**
 * Reads history from service nodes. Each match is delivered once and in order, and its hash is verified; or the call
 * throws with the position to continue from.
 *
 * A walk ends when the node says so. A node that withholds messages cannot be detected: read several nodes with
 * {@link sources} if that matters.
 *
 * @see 13/WAKU2-STORE
 *
 * @example
 * ```ts
 * const store = new StoreClient(node)
 * for await (const message of store.query({ contentTopics: ['/chat/1/lobby/proto'] })) render(message)
 * ```
 */
export class StoreClient extends StoreReader {
  /**
   * Returns the newest messages, oldest first.
   *
   * @param count - largest number of messages
   * @throws the same errors as {@link StoreClient.queryPages}
   */
  async last(
    criteria: StoreCriteria,
    count: number,
    options: LastOptions = {}
  ): Promise<StoredMessage[]> {
    assertInteger('count', count, 1)
    assertStoreKeys(upgradeWalker(options), [...CALL_OPTIONS, 'pageLimit', 'strategy'])
    const pageLimit = options.pageLimit ?? Math.min(count, STORE_DEFAULTS.pageLimit)
    const messages: StoredMessage[] = []
    for await (const message of this.query(criteria, {
      ...options,
      pageLimit,
      direction: 'backward'
    })) {
      messages.push(message)
      if (messages.length === count) {
        break
      }
    }
    return messages.reverse()
  }

  /**
   * Reads all messages from `timeStart` on (default: now), then polls for new ones. Each message is delivered once;
   * messages that reached the node late are delivered late. Failed queries are repeated with growing pauses, and
   * reported to `onProgress`.
   *
   * @throws {@link InvalidArgumentError} before any request
   * @throws the signal's own reason, and errors that a retry cannot fix
   */
  follow(
    criteria: Omit<StoreCriteria, 'timeEnd'>,
    options: FollowOptions = {}
  ): AsyncGenerator<StoredMessage> {
    assertStoreKeys(upgradeWalker(options), [
      ...CALL_OPTIONS,
      ...['pageLimit', 'strategy', 'intervalMs', 'overlapMs']
    ])
    const {
      intervalMs = STORE_DEFAULTS.intervalMs,
      overlapMs = STORE_DEFAULTS.overlapMs,
      ...walkOptions
    } = options
    assertTimeoutMs(intervalMs, 'intervalMs')
    assertTimeoutMs(overlapMs, 'overlapMs')
    if (overlapMs === Infinity) {
      throw new InvalidArgumentError('overlapMs', 'must be finite')
    }
    const { now } = this.platform
    const { timeStart = fromMilliseconds(now()), timeEnd, ...topics } = toCriteria(criteria)
    if (timeEnd !== undefined) {
      throw new InvalidArgumentError('criteria.timeEnd', 'must not be given to follow()')
    }
    const query = (from: bigint, position?: string): AsyncGenerator<MessagePage> =>
      this.queryPages(
        { ...topics, timeStart: from },
        { ...walkOptions, direction: 'forward', position }
      )
    query(timeStart) // validates the other arguments
    return follow({
      ...options,
      query,
      timeStart,
      intervalMs,
      overlapMs,
      maxBackoffMs: Math.max(intervalMs, STORE_DEFAULTS.maxBackoffMs),
      now
    })
  }
}
