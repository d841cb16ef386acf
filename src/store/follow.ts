import { hasErrorCode, InvalidArgumentError } from '../errors.ts'
import { backoffMs } from '../lib/backoff.ts'
import { toHex } from '../lib/bytes.ts'
import { assertMethod } from '../lib/checks.ts'
import { assertTimeoutMs, Deadline } from '../lib/deadline.ts'
import { report } from '../lib/listeners.ts'
import { later } from '../lib/ranges.ts'
import { fromMilliseconds } from '../lib/time.ts'
import { causeOf, judge } from '../lib/verdict.ts'
import type { StoredMessage } from '../message/message.ts'
import { compareMessages } from '../message/order.ts'
import type { ProgressEvent } from '../options.ts'
import type { Criteria } from './criteria.ts'
import { STORE_DEFAULTS } from './defaults.ts'
import { FollowSchedule, type ScheduleInit } from './follow-schedule.ts'
import { FollowWindow } from './follow-window.ts'
import type { MessagePage, StoreProgress } from './page.ts'
import { type DecodedTarget, toPlace } from './place.ts'
import type { Completeness } from './protocol-version.ts'

/** Progress events of {@link StoreClient.follow}. */
export type FollowProgress =
  | StoreProgress
  /**
   * Every message that the node sent was delivered. The next query follows after the interval. If `completeness` is
   * `unverifiable`, the node may have more. With the option `filter`, `isLive` says whether new messages come at once.
   */
  | ProgressEvent<
      'store:caught-up',
      {
        readonly newest: bigint | undefined
        readonly completeness: Completeness
        readonly isLive?: boolean
      }
    >
  /** A query failed and will be repeated. */
  | ProgressEvent<'store:follow-failed', { readonly error: Error; readonly retryInMs: number }>

/** Where {@link StoreClient.follow} starts: after a page of {@link StoreClient.page}, an anchor, a message or a time. */
export type FollowStart =
  | DecodedTarget
  | { readonly start: string; readonly messages: readonly DecodedTarget[] }

export interface FollowInit extends Omit<ScheduleInit, 'topics'> {
  readonly criteria: Criteria
  /** Reads all messages from a time on, oldest first, or continues from a position. */
  readonly query: (
    timeStart: bigint | undefined,
    options?: { position: string | undefined; onProgress: (event: StoreProgress) => void }
  ) => AsyncIterable<MessagePage>
  readonly after?: FollowStart | null | undefined
  readonly overlapMs?: number | undefined
  readonly now: () => number
  readonly signal?: AbortSignal
  /** See {@link ServicePeers.closing}. */
  readonly closing: AbortSignal | undefined
  readonly onProgress?: (event: FollowProgress) => void
}

type IsWanted = (message: StoredMessage) => boolean

/**
 * Checks the arguments of {@link StoreClient.follow}, and returns its messages.
 *
 * @throws {@link InvalidArgumentError}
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
  if (criteria.timeEnd !== undefined) {
    throw new InvalidArgumentError('criteria.timeEnd', 'must not be given to follow()')
  }
  if (filter !== undefined) {
    assertMethod('filter', filter, 'subscribe')
    if (criteria.contentTopics.length === 0) {
      throw new InvalidArgumentError('filter', 'needs criteria.contentTopics')
    }
  }
  const { timeStart, isWanted } = findStart(init)
  init.query(criteria.timeStart) // validates the other arguments
  return poll(init, new FollowWindow(timeStart, overlapMs, init.now), isWanted)
}

function findStart({ after, criteria, now }: FollowInit): {
  timeStart: bigint
  isWanted: IsWanted
} {
  if (after === undefined || after === null) {
    return { timeStart: criteria.timeStart ?? fromMilliseconds(now()), isWanted: () => true }
  }
  const page = after as Exclude<FollowStart, DecodedTarget>
  const isPage: boolean = Array.isArray(page.messages)
  const place = toPlace(isPage ? page.start : (after as DecodedTarget), 1, 'after')
  const known = new Set(
    isPage ? page.messages.map((one) => toHex(toPlace(one, 0, 'after').messageHash)) : []
  )
  return {
    timeStart: later(place.timestamp, criteria.timeStart ?? 0n),
    isWanted: (one) => compareMessages(one, place) >= 0 && !known.has(toHex(one.messageHash))
  }
}

/**
 * Polls for messages. Each regular query starts a little before the newest message, because messages reach a store late and
 * clocks differ. A query that fails continues from where it stopped.
 *
 * @throws the signal's own reason, and errors that a retry cannot fix
 */
async function* poll(
  init: FollowInit,
  window: FollowWindow,
  isWanted: IsWanted
): AsyncGenerator<StoredMessage> {
  const { criteria, signal, onProgress, intervalMs = STORE_DEFAULTS.intervalMs } = init
  const topics = { contentTopics: criteria.contentTopics, pubsubTopic: criteria.pubsubTopic }
  const backoff = {
    minBackoffMs: intervalMs,
    maxBackoffMs: Math.max(intervalMs, STORE_DEFAULTS.maxBackoffMs)
  }
  // It only ends the pauses. After `close()`, the next query throws.
  const ended = new Deadline([signal, init.closing])
  const schedule = new FollowSchedule({ ...init, topics }, window, ended)
  let checkFrom = window.beginCheck()
  /** Where the query of the whole window continues after a failure. */
  let position: string | undefined
  let failures = 0
  let isCheckDue = true

  const watch = (event: StoreProgress): void => {
    if (event.type === 'store:pause') {
      schedule.noteBusy()
    }
    onProgress?.(event)
  }

  /** Reads the whole window, or only what the filter has announced. */
  async function* query(isCheck: boolean): AsyncGenerator<MessagePage> {
    const from = isCheck ? checkFrom : schedule.beginShort()
    const options = { position, onProgress: watch }
    position = undefined
    try {
      // The first page of a history starts before 1970, and older nodes ignore such a bound.
      yield* init.query(from > 0n ? from : criteria.timeStart, options)
    } catch (error) {
      position =
        isCheck && hasErrorCode(error, 'ERR_INCOMPLETE_HISTORY') ? error.position : undefined
      throw error
    }
  }

  async function* deliver(isCheck: boolean): AsyncGenerator<StoredMessage, Completeness> {
    let completeness: Completeness = 'more'
    for await (const page of query(isCheck)) {
      const { newest } = window
      completeness = page.completeness
      for (const message of page.messages) {
        signal?.throwIfAborted()
        if (window.add(message, isCheck) && isWanted(message)) {
          yield message
        } else if (!isCheck) {
          schedule.noteRepeat()
        }
      }
      // Reading the window of a busy topic again takes seconds, and new messages need not wait for that.
      if (isCheck && completeness === 'more' && window.newest === newest && schedule.isNewsDue) {
        yield* deliver(false)
      }
    }
    if (isCheck) {
      window.advance()
    }
    return completeness
  }

  try {
    for (;;) {
      try {
        const completeness = yield* deliver(isCheckDue)
        failures = 0
        const live = init.filter && { isLive: schedule.isLive }
        const detail = { newest: window.newest, completeness, ...live }
        report(onProgress, { type: 'store:caught-up', detail })
        isCheckDue = await schedule.afterSuccess()
      } catch (error) {
        signal?.throwIfAborted()
        if (isFinal(error)) {
          throw error
        }
        const detail = { error: error as Error, retryInMs: backoffMs(backoff, failures++) }
        report(onProgress, { type: 'store:follow-failed', detail })
        await schedule.afterFailure(detail.retryInMs)
        isCheckDue = true
      }
      signal?.throwIfAborted()
      if (isCheckDue && position === undefined) {
        checkFrom = window.beginCheck()
      }
    }
  } finally {
    ended.abort()
    ended.close()
  }
}

/** A refusal does not end the call: the app may log in, or add a node. */
function isFinal(error: unknown): boolean {
  return (
    judge(error) === 'final' ||
    hasErrorCode(causeOf(error), 'ERR_UNSUPPORTED', 'ERR_CLUSTER_MISMATCH')
  )
}
