import { backoffMs } from '../../base/lib/async/backoff.ts'
import { monotonicNowWithSleep } from '../../base/lib/async/clock.ts'
import { assertTimeoutMs, type Caller, Deadline, delay } from '../../base/lib/async/deadline.ts'
import { report } from '../../base/lib/listeners.ts'
import { internalsOf } from '../../base/lib/own-client.ts'
import { causeOf, judge } from '../../base/lib/verdict.ts'
import type { StoredMessage } from '../../base/message/message.ts'
import { onConnect } from '../../base/peers/on-connect.ts'
import { hasErrorCode, InvalidArgumentError } from '../../errors.ts'
import type { ProgressEvent } from '../../options.ts'
import { STORE_DEFAULTS } from '../defaults.ts'
import type { Criteria } from '../model/criteria.ts'
import type { StoreProgress } from '../model/page.ts'
import type { Completeness } from '../model/protocol-version.ts'
import { Comparison, MIN_GAP_MS } from './comparison.ts'
import { type FollowFilter, FollowNews, type Notifier } from './follow-news.ts'
import { FollowNodes } from './follow-nodes.ts'
import { type Delivery, FollowReader } from './follow-reader.ts'
import { FollowRequests, type FollowStore } from './follow-requests.ts'
import { FollowSchedule, type QueryKind, type ScheduleInit } from './follow-schedule.ts'
import { FollowWindow } from './follow-window.ts'
import { Polls } from './polls.ts'
import { type FollowStart, StartingPoint } from './starting-point.ts'

/** Progress events of {@link StoreClient.follow}. Later versions may add new kinds. */
export type FollowProgress =
  | StoreProgress
  /**
   * All messages that the store node returned have been delivered, and the next query runs after
   * the polling interval. If `completeness` is `unverifiable`, the node may have more, or one of
   * the first two listed nodes has yet to be read. If you passed the `filter` option, `isLive`
   * tells you whether new messages arrive immediately.
   */
  | ProgressEvent<
      'store:caught-up',
      {
        readonly newest: bigint | undefined
        readonly completeness: Completeness
        readonly isLive?: boolean
      }
    >
  /** A query failed and will be retried. */
  | ProgressEvent<'store:follow-failed', { readonly error: Error; readonly retryInMs: number }>

export interface FollowInit extends ScheduleInit {
  readonly store: FollowStore
  readonly criteria: Criteria
  readonly after?: FollowStart | null | undefined
  readonly filter?: Notifier | undefined
  readonly peerId?: string | undefined
  /** The argument of `sources`. */
  readonly count?: number | undefined
  readonly pageLimit?: number | undefined
  readonly overlapMs?: number | undefined
  /** End the call with their reason. */
  readonly callers: readonly Caller[]
  readonly onProgress?: ((event: FollowProgress) => void) | undefined
}

/**
 * Checks the arguments of {@link StoreClient.follow}, and returns its messages.
 *
 * @throws an {@link InvalidArgumentError}
 */
export function follow(init: FollowInit): AsyncGenerator<StoredMessage> {
  const {
    criteria,
    intervalMs = STORE_DEFAULTS.intervalMs,
    overlapMs = STORE_DEFAULTS.overlapMs
  } = init
  assertTimeoutMs(intervalMs, 'intervalMs')
  assertTimeoutMs(overlapMs, 'overlapMs')
  if (overlapMs === Infinity) {
    throw new InvalidArgumentError('overlapMs', 'must be finite')
  }
  const start = new StartingPoint(init.after, criteria)
  init.store.download(criteria, {}) // validates the other arguments
  return run(init, start)
}

/**
 * Returns the internal interface of the `filter` option.
 *
 * @throws an {@link InvalidArgumentError} if the criteria or the filter do not suit a call that
 * waits for new messages
 */
export function toNotifier(
  criteria: Criteria,
  filter: FollowFilter | undefined
): Notifier | undefined {
  if (criteria.timeEnd !== undefined) {
    throw new InvalidArgumentError('criteria.timeEnd', 'cannot be used with follow() or a feed')
  }
  const notifier = filter === undefined ? filter : internalsOf('filter', filter, 'FilterClient')
  if (notifier !== undefined && criteria.contentTopics === undefined) {
    throw new InvalidArgumentError('filter', 'can only be used with criteria.contentTopics')
  }
  return notifier
}

/**
 * Polls whenever the schedule says so, and compares in between.
 *
 * @throws the reason of a caller, and errors that a retry cannot fix
 */
async function* run(init: FollowInit, start: StartingPoint): Delivery {
  const { criteria, filter, onProgress, servicePeers } = init
  const { intervalMs = STORE_DEFAULTS.intervalMs, overlapMs = STORE_DEFAULTS.overlapMs } = init
  const { contentTopics = [], pubsubTopic } = criteria
  const backoff = {
    minBackoffMs: intervalMs,
    maxBackoffMs: Math.max(intervalMs, STORE_DEFAULTS.maxBackoffMs)
  }
  const { ledger, feed } = start
  const call = new Deadline(init.callers)
  // It only ends the pauses and the subscription. After `close()`, the next query throws.
  const ended = new Deadline([call, servicePeers.closing])
  const window = new FollowWindow(start.time, overlapMs, ledger)
  const news = new FollowNews(window)
  const schedule = new FollowSchedule(init, news, ended)
  let failures = 0

  const watch = (event: StoreProgress): void => {
    if (event.type === 'store:pause') {
      schedule.noteBusy()
    }
    onProgress?.(event)
  }
  const recover = async (error: unknown): Promise<void> => {
    call.throwIfAborted()
    if (isFinal(error)) {
      throw error
    }
    ledger.hurry(MIN_GAP_MS)
    const detail = { error: error as Error, retryInMs: backoffMs(backoff, failures) }
    report(onProgress, { type: 'store:follow-failed', detail })
    const isEarly = await schedule.afterFailure(detail.retryInMs)
    failures += Number(!isEarly)
  }
  const { signal } = call
  const options = { signal, onProgress: watch }
  const requests = new FollowRequests({ ...init, ledger, options, recover })
  for (const message of start.seen) {
    window.add(message)
    requests.canList = true // If the first answer shows otherwise, their time is downloaded.
    requests.answeredAtMs = monotonicNowWithSleep() // After a break, the newest one would be downloaded again.
  }
  const { isWanted, last } = start
  const reader = new FollowReader({ isWanted, last, requests, window, news, intervalMs, signal })
  const nodes = new FollowNodes({ ...init, ledger, protocols: init.store.protocols })
  const polls = new Polls({ reader, requests, window, news, schedule, nodes })

  /** What the last poll has found, and whether a node was lacking when that was reported. */
  let caughtUp: { readonly completeness: Completeness; readonly isLacking: boolean } | undefined
  const reportCaughtUp = (found: Completeness): void => {
    caughtUp = { completeness: found, isLacking: nodes.isLacking }
    const completeness = caughtUp.isLacking ? 'unverifiable' : found
    const detail = { newest: window.newest, completeness, ...(filter && { isLive: news.isLive }) }
    report(onProgress, { type: 'store:caught-up', detail })
  }
  const comparison = new Comparison({
    holder: feed ?? start.toHolder(window),
    nodes,
    requests,
    window,
    schedule,
    onChange() {
      if (feed) {
        feed.onChange()
      } else if (caughtUp && caughtUp.isLacking !== nodes.isLacking && !call.aborted) {
        reportCaughtUp(caughtUp.completeness)
      }
    }
  })
  async function* compareDuring<T>(pause: Promise<T>): Delivery<T> {
    for await (const messages of comparison.during(pause)) {
      yield* reader.take(messages)
    }
    return await pause
  }

  const stopExpecting = servicePeers.ownPushes.add((push) => {
    if (requests.hasTopicsOf(push) && news.addOwn(push)) {
      schedule.onPush()
    }
  })
  ended.signal.addEventListener('abort', stopExpecting) // The app may never ask for the next message.
  const stopWatching = onConnect(servicePeers, (count) => {
    nodes.noteConnect()
    if (count === 1 && nodes.shards.length > 0) {
      ledger.hurry(MIN_GAP_MS)
    }
  })

  let subscription: Promise<void> | undefined
  try {
    for (let kind: QueryKind = 'whole'; ;) {
      call.throwIfAborted()
      try {
        if (feed?.isLive === false) {
          await nodes.connect(signal)
          yield* compareDuring(delay(intervalMs, ended))
          continue
        }
        caughtUp = undefined
        await start.ask(requests, window)
        const completeness = yield* start.screen(polls.read(kind, signal), requests, window)
        failures = 0
        reportCaughtUp(completeness)
        const topics = { contentTopics, pubsubTopic }
        subscription ??= filter && news.listen(filter, topics, schedule, ended.signal)
        kind = yield* compareDuring(schedule.afterSuccess(polls.restMs, ledger.isQuiet))
      } catch (error) {
        await recover(error)
        kind = schedule.beginWhole()
      }
    }
  } finally {
    stopExpecting()
    stopWatching()
    ended.abort()
    ended.close()
    call.abort() // A comparison may be running.
    call.close()
  }
}

/** A refusal does not end the call: the app may log in, or add a node. */
export function isFinal(error: unknown): boolean {
  return (
    judge(error) === 'final' ||
    hasErrorCode(causeOf(error), 'ERR_UNSUPPORTED', 'ERR_CLUSTER_MISMATCH')
  )
}
