import { backoffMs } from '../../base/lib/async/backoff.ts'
import { monotonicNow } from '../../base/lib/async/clock.ts'
import { assertTimeoutMs, type Caller, Deadline } from '../../base/lib/async/deadline.ts'
import { isPromise } from '../../base/lib/async/when-ready.ts'
import { toHex } from '../../base/lib/bytes.ts'
import { assertMethod } from '../../base/lib/checks.ts'
import { report } from '../../base/lib/listeners.ts'
import { later } from '../../base/lib/ranges.ts'
import { fromMilliseconds } from '../../base/lib/time.ts'
import { causeOf, judge } from '../../base/lib/verdict.ts'
import type { StoredMessage } from '../../base/message/message.ts'
import { compareMessages, type SortKey } from '../../base/message/order.ts'
import { type OwnPush, onOwnPush } from '../../base/peers/own-pushes.ts'
import type { ServicePeers } from '../../base/peers/service-peers.ts'
import { hasErrorCode, InvalidArgumentError } from '../../errors.ts'
import type { ProgressEvent } from '../../options.ts'
import { STORE_DEFAULTS } from '../defaults.ts'
import type { Criteria } from '../model/criteria.ts'
import type { StoreProgress } from '../model/page.ts'
import { type PageTarget, toPlace } from '../model/place.ts'
import type { Completeness } from '../model/protocol-version.ts'
import { toMessageTime } from '../session/expiry.ts'
import { FollowChoice } from './follow-choice.ts'
import { type FollowFilter, FollowNews } from './follow-news.ts'
import { type Delivery, FollowReader, type ReaderInit } from './follow-reader.ts'
import { FollowRequests, type FollowStore } from './follow-requests.ts'
import { FollowSchedule, type QueryKind, type ScheduleInit, toRestMs } from './follow-schedule.ts'
import { FollowWindow } from './follow-window.ts'

/** If reading the whole window takes this long, the link or the app can hardly keep up with the topic. */
const SLOW_MS = 20_000
/** Catching up in steps goes on while each step is this much shorter than the one before. */
const MIN_GAIN_MS = 1_000

/** Progress events of {@link StoreClient.follow}. Later versions may add new kinds. */
export type FollowProgress =
  | StoreProgress
  /**
   * All messages that the store node returned have been delivered, and the next query runs after
   * the polling interval. If `completeness` is `unverifiable`, the node may have more. If you
   * passed the `filter` option, `isLive` tells you whether new messages arrive immediately.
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

/**
 * The starting point for {@link StoreClient.follow}: a page returned by {@link StoreClient.page}, a
 * cursor, a message or a time.
 */
export type FollowStart =
  | PageTarget
  | {
      readonly start: string
      readonly beginning?: string | undefined
      readonly end?: string | undefined
      readonly messages: readonly PageTarget[]
      /**
       * Has the first reading compare hashes instead of downloading these messages again. That takes one more request.
       *
       * @internal
       */
      readonly compares?: boolean | undefined
    }

export interface FollowInit extends ScheduleInit {
  readonly store: FollowStore
  readonly servicePeers: ServicePeers
  readonly criteria: Criteria
  readonly after?: FollowStart | null | undefined
  readonly filter?: FollowFilter | undefined
  readonly peerId?: string | undefined
  readonly pageLimit?: number | undefined
  readonly overlapMs?: number | undefined
  readonly now: () => number
  /** End the call with their reason. */
  readonly callers: readonly Caller[]
  /** See {@link ServicePeers.closing}. */
  readonly closing: AbortSignal | undefined
  readonly onProgress?: ((event: FollowProgress) => void) | undefined
}

interface Start extends Pick<ReaderInit, 'isWanted' | 'last'> {
  readonly timeStart: bigint
  /** The messages that the window has from the start. */
  readonly seen?: readonly SortKey[]
}

/**
 * Checks the arguments of {@link StoreClient.follow}, and returns its messages.
 *
 * @throws an {@link InvalidArgumentError}
 */
export function follow(init: FollowInit): AsyncGenerator<StoredMessage> {
  const {
    criteria,
    filter,
    intervalMs = STORE_DEFAULTS.intervalMs,
    overlapMs = STORE_DEFAULTS.overlapMs
  } = init
  assertTimeoutMs(intervalMs, 'intervalMs')
  assertTimeoutMs(overlapMs, 'overlapMs')
  if (overlapMs === Infinity) {
    throw new InvalidArgumentError('overlapMs', 'must be finite')
  }
  assertCanFollow(criteria, filter)
  const start = findStart(init)
  init.store.download(criteria, {}) // validates the other arguments
  return poll(init, new FollowWindow(start.timeStart, overlapMs, init.now), start)
}

/**
 * @throws an {@link InvalidArgumentError} if the criteria or the filter do not suit a call that
 * waits for new messages
 */
export function assertCanFollow(criteria: Criteria, filter: FollowFilter | undefined): void {
  if (criteria.timeEnd !== undefined) {
    throw new InvalidArgumentError('criteria.timeEnd', 'cannot be used with follow() or a feed')
  }
  if (filter !== undefined) {
    if ('servicePeers' in Object(filter) && !('subscribe' in filter)) {
      throw new InvalidArgumentError(
        'filter',
        'must be a FilterClient, not a light node; use new FilterClient(node)'
      )
    }
    if (typeof filter?.subscribe !== 'function' && !isPromise(filter)) {
      throw new InvalidArgumentError(
        'filter',
        'must be a FilterClient, which receives live messages; pass new FilterClient(node)'
      )
    }
    assertMethod('filter', filter, 'subscribe')
    if (criteria.contentTopics === undefined) {
      throw new InvalidArgumentError('filter', 'can only be used with criteria.contentTopics')
    }
  }
}

function findStart({ after, criteria, now }: FollowInit): Start {
  if (after === undefined || after === null) {
    const timeStart = criteria.timeStart ?? fromMilliseconds(now())
    return { timeStart, isWanted: () => true, last: undefined }
  }
  const page = after as Exclude<FollowStart, PageTarget>
  const isPage: boolean = Array.isArray(page.messages)
  const place = toPlace(isPage ? (page.beginning ?? page.start) : (after as PageTarget), 1, 'after')
  const places = isPage ? page.messages.map((one) => toPlace(one, 0, 'after')) : []
  const known = new Set(places.map(({ messageHash }) => toHex(messageHash)))
  const end = isPage && page.end !== undefined ? toPlace(page.end, 1, 'after') : place
  return {
    timeStart: later(place.timestamp, criteria.timeStart ?? 0n),
    isWanted: (one) => compareMessages(one, place) >= 0 && !known.has(toHex(one.messageHash)),
    seen: page.compares ? places : [],
    last: toMessageTime([end, ...places].sort(compareMessages).at(-1) ?? end, criteria)
  }
}

/**
 * Asks whenever the schedule says so.
 *
 * @throws the reason of a caller, and errors that a retry cannot fix
 */
async function* poll(init: FollowInit, window: FollowWindow, start: Start): Delivery {
  const { criteria, filter, onProgress, intervalMs = STORE_DEFAULTS.intervalMs } = init
  const { contentTopics = [], pubsubTopic } = criteria
  const backoff = {
    minBackoffMs: intervalMs,
    maxBackoffMs: Math.max(intervalMs, STORE_DEFAULTS.maxBackoffMs)
  }
  const call = new Deadline(init.callers)
  // It only ends the pauses and the subscription. After `close()`, the next query throws.
  const ended = new Deadline([call, init.closing])
  const news = new FollowNews(window)
  const schedule = new FollowSchedule(init, news, ended)
  let failures = 0
  let wasSlow = false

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
    const detail = { error: error as Error, retryInMs: backoffMs(backoff, failures) }
    report(onProgress, { type: 'store:follow-failed', detail })
    const isEarly = await schedule.afterFailure(detail.retryInMs)
    failures += Number(!isEarly)
  }
  const { signal } = call
  const requests = new FollowRequests({ ...init, options: { signal, onProgress: watch }, recover })
  for (const message of start.seen ?? []) {
    window.add(message)
    requests.canList = true // If the first answer shows otherwise, their time is downloaded.
  }
  const reader = new FollowReader({ ...start, requests, window, news, intervalMs, signal })
  const choice = new FollowChoice(requests, news, window)

  const readNews = (): Delivery<Completeness> => reader.read({ from: news.beginQuery() })
  async function* between(): Delivery {
    if (schedule.takeNews()) {
      yield* readNews()
    }
  }

  /** Reads on from the start of the window, or from the end of the last step, and moves the window. */
  function check(from: bigint, until?: bigint): Delivery<Completeness> {
    const { horizon } = window
    const onReached = (time: bigint | undefined): void =>
      window.advance(time, until ?? horizon, requests.dropped)
    return reader.read({ from, until, between, onReached })
  }

  /**
   * What is read before the horizon has passed it must be read again. A link that can carry the topic once, but not twice, would fall
   * further and further behind. So after a slow reading, we first catch up with the horizon in steps, and read all that only once.
   */
  async function* readWhole(): Delivery<Completeness> {
    const beganAtMs = monotonicNow()
    let from = window.start
    for (let lastMs = Infinity, isGaining = wasSlow; isGaining && window.horizon > from; ) {
      const [until, stepAtMs] = [window.horizon, monotonicNow()]
      yield* check(from, until)
      from = until
      isGaining = monotonicNow() - stepAtMs < lastMs - MIN_GAIN_MS
      lastMs = monotonicNow() - stepAtMs
    }
    const completeness = yield* check(from)
    wasSlow = monotonicNow() - beganAtMs > SLOW_MS
    return completeness
  }

  const expectOwn = (push: OwnPush): void => {
    if (requests.hasTopicsOf(push) && news.addOwn(push)) {
      schedule.onPush()
    }
  }
  onOwnPush(init.servicePeers, expectOwn, ended.signal)

  let settled = window.findSettled(-Infinity)
  let subscription: Promise<void> | undefined
  try {
    for (let kind: QueryKind = 'whole'; ; ) {
      call.throwIfAborted()
      try {
        const askedAtMs = monotonicNow()
        let completeness: Completeness
        if (kind === 'news') {
          completeness = yield* readNews()
        } else {
          const recent = { from: settled.until, between }
          completeness = yield* kind === 'whole' ? readWhole() : reader.read(recent)
          settled = window.findSettled(askedAtMs)
        }
        failures = 0
        const live = filter && { isLive: news.isLive }
        const detail = { newest: window.newest, completeness, ...live }
        report(onProgress, { type: 'store:caught-up', detail })
        const topics = { contentTopics, pubsubTopic }
        subscription ??= filter && news.listen(filter, topics, schedule, ended.signal)
        const readsAgain = window.rewind(requests.dropped) || choice.moveOn()
        kind = readsAgain ? schedule.beginWhole() : await schedule.afterSuccess(toRestMs(settled))
      } catch (error) {
        await recover(error)
        kind = schedule.beginWhole()
      }
    }
  } finally {
    ended.abort()
    ended.close()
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
