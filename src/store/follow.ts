import { hasErrorCode } from '../errors.ts'
import { backoffMs } from '../lib/backoff.ts'
import { toHex } from '../lib/bytes.ts'
import { delay, withSignals } from '../lib/deadline.ts'
import { report } from '../lib/listeners.ts'
import { fromMilliseconds } from '../lib/time.ts'
import { causeOf, judge } from '../lib/verdict.ts'
import type { StoredMessage } from '../message/message.ts'
import type { ProgressEvent } from '../options.ts'
import type { MessagePage, StoreProgress } from './page.ts'
import type { Completeness } from './protocol-version.ts'

/** Progress events of {@link StoreClient.follow}. */
export type FollowProgress =
  | StoreProgress
  /**
   * Every message that the node sent was delivered. The next query follows after the interval. If `completeness` is
   * `unverifiable`, the node may have more.
   */
  | ProgressEvent<
      'store:caught-up',
      { readonly newest: bigint | undefined; readonly completeness: Completeness }
    >
  /** A query failed and will be repeated. */
  | ProgressEvent<'store:follow-failed', { readonly error: Error; readonly retryInMs: number }>

export interface FollowInit {
  /** Reads all messages from a time on, oldest first, or continues from a position. */
  readonly query: (timeStart: bigint, position: string | undefined) => AsyncIterable<MessagePage>
  readonly timeStart: bigint
  readonly intervalMs: number
  readonly overlapMs: number
  /** Longest pause after failures in a row. */
  readonly maxBackoffMs: number
  readonly now: () => number
  readonly signal?: AbortSignal
  /** See {@link ServicePeers.closing}. */
  readonly closing: AbortSignal | undefined
  readonly onProgress?: (event: FollowProgress) => void
}

/**
 * Polls for messages. Each query starts a little before the newest message, because messages reach a store late and
 * clocks differ. A query that fails continues from where it stopped.
 *
 * @throws the signal's own reason, and errors that a retry cannot fix
 */
export async function* follow(init: FollowInit): AsyncGenerator<StoredMessage> {
  const window = new FollowWindow(init)
  let { timeStart } = init
  let position: string | undefined
  let failures = 0
  for (;;) {
    let pauseMs = init.intervalMs
    try {
      let completeness: Completeness = 'more'
      for await (const page of init.query(timeStart, position)) {
        completeness = page.completeness
        for (const message of page.messages) {
          init.signal?.throwIfAborted()
          if (window.add(message)) {
            yield message
          }
        }
      }
      failures = 0
      position = undefined
      const detail = { newest: window.newest, completeness }
      report(init.onProgress, { type: 'store:caught-up', detail })
    } catch (error) {
      init.signal?.throwIfAborted()
      // A refusal does not end it: the app may log in, or add a node.
      if (
        judge(error) === 'final' ||
        hasErrorCode(causeOf(error), 'ERR_UNSUPPORTED', 'ERR_CLUSTER_MISMATCH')
      ) {
        throw error
      }
      position = hasErrorCode(error, 'ERR_INCOMPLETE_HISTORY') ? error.position : undefined
      pauseMs = backoffMs(
        { minBackoffMs: init.intervalMs, maxBackoffMs: init.maxBackoffMs },
        failures++
      )
      const detail = { error: error as Error, retryInMs: pauseMs }
      report(init.onProgress, { type: 'store:follow-failed', detail })
    }
    // After `close()`, the next query throws.
    await withSignals([init.signal, init.closing], (signal) => delay(pauseMs, signal)).catch(() =>
      init.signal?.throwIfAborted()
    )
    if (position === undefined) {
      timeStart = window.advance()
    }
  }
}

/** The time range that the next query repeats, and the messages already delivered from it. */
class FollowWindow {
  /** Time of the newest delivered message. */
  newest: bigint | undefined
  readonly #now: () => number
  readonly #overlap: bigint
  /** Timestamps by message hash. */
  readonly #delivered = new Map<string, bigint>()
  #start: bigint

  constructor({ now, overlapMs, timeStart }: FollowInit) {
    this.#now = now
    this.#overlap = fromMilliseconds(overlapMs)
    this.#start = timeStart
  }

  /** Records a message. Returns false if it was delivered before. */
  add({ messageHash, timestamp }: StoredMessage): boolean {
    const key = toHex(messageHash)
    if (this.#delivered.has(key)) {
      return false
    }
    // Nodes find messages without a timestamp by the time of their arrival.
    this.#delivered.set(key, timestamp || fromMilliseconds(this.#now()))
    if (timestamp && (this.newest === undefined || timestamp > this.newest)) {
      this.newest = timestamp
      this.advance()
    }
    return true
  }

  /**
   * Moves the start to `overlapMs` before the newest message, or before now if that message has a timestamp in the
   * future. Never moves it back, because the messages before it are forgotten.
   */
  advance(): bigint {
    const now = fromMilliseconds(this.#now())
    const mark = this.newest === undefined || this.newest < now ? this.newest : now
    if (mark !== undefined && mark - this.#overlap > this.#start) {
      this.#start = mark - this.#overlap
      for (const [key, time] of this.#delivered) {
        if (time < this.#start) {
          this.#delivered.delete(key)
        } else if (time <= now) {
          break // The map is nearly sorted. Late messages behind this one are forgotten in a later call.
        }
      }
    }
    return this.#start
  }
}
