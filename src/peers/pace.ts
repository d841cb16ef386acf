import { hasErrorCode, LimitExceededError } from '../errors.ts'
import { delay, withSignals } from '../lib/deadline.ts'
import { markProgress } from '../lib/progress.ts'
import { LARGE_BYTES } from './link.ts'
import { type Clock, RateLimit } from './rate-limit.ts'

/** Requests at a time until the node has shown that it takes more. All of them may be refused. */
const FIRST_WINDOW = 16
const WINDOW_GROWTH = 0.25

/** Running requests may hold as many bytes as the link carries in this time, in milliseconds. */
const WINDOW_MS = 2_000

/** Until the link is measured: 96 kB at a time, which 50 kbit/s carry while timestamps are good. */
const FIRST_BYTES_PER_MS = 48

/** How many later requests may overtake one in the background. */
const BACKGROUND_PLACES = 256

/** Waiting requests learn at most this often that the queue moves, in milliseconds. */
const MOVED_MS = 500

/** What a request asks of a {@link Pace}. */
export interface Ticket {
  /** From {@link takePlace}. A retry that keeps its place goes before later requests. @default a new one */
  readonly place?: number | undefined
  /** Returns the size of the request or of its response, as far as it is known by then. @default 0 */
  readonly bytes?: (() => number) | undefined
  /** True if nobody waits for the result. */
  readonly isBackground?: boolean | undefined
  /** The shortest time between requests once the node has refused one, in milliseconds. */
  readonly gapMs?: number | undefined
  /** Called if the node refuses another request while this one waits. */
  readonly onRefusal?: (() => void) | undefined
}

/** The right to send one request. */
export interface Turn {
  readonly pace: Pace
  /** Records how many bytes the request has transferred, and whether the link held it up. */
  measure(bytes: number, durationMs: number, isSlow: boolean): void
  /** Ends the turn after a good response, or with an error. */
  end(error?: unknown): void
  /** Ends a turn that says nothing about the node. Does nothing after {@link Turn.end}. */
  cancel(): void
}

interface Waiting extends Ticket {
  readonly place: number
  readonly signals: readonly (AbortSignal | undefined)[]
  readonly turn: PromiseWithResolvers<Turn>
}

const REAL_CLOCK: Clock = { now: () => performance.now(), sleep: delay }

let places = 0

/** Returns a place behind all that were taken before. */
export function takePlace(): number {
  return places++
}

/**
 * The queue of requests to one node for one service. Lets a request start when the node's rate limit allows it, and the link has
 * room for its bytes. While the queue moves, waiting counts as progress.
 */
export class Pace {
  /** Running requests. */
  running = 0
  /** What the link has carried when it last held a request up, or more recently, in bytes per millisecond. */
  bytesPerMs = Infinity
  readonly #maxRunning: number
  readonly #maxWaiting: number
  readonly #clock: Clock
  readonly #limit: RateLimit
  /** By place. */
  readonly #queue: Waiting[] = []
  #window = FIRST_WINDOW
  #runningBytes = 0
  #carriedBytes = 0
  #bestBytesPerMs = FIRST_BYTES_PER_MS
  #movedAtMs = -Infinity

  constructor(maxRunning: number, maxWaiting: number, clock = REAL_CLOCK) {
    this.#maxRunning = maxRunning
    this.#maxWaiting = maxWaiting
    this.#clock = clock
    this.#limit = new RateLimit(clock)
  }

  /** Waiting requests. */
  get waiting(): number {
    return this.#queue.length
  }

  /** See {@link ServicePeer.retryAfterMs}. */
  get retryAfterMs(): number {
    return this.#limit.waitMs
  }

  /** True if the node has refused requests lately. */
  get isLimited(): boolean {
    return this.#limit.isActive
  }

  /**
   * Waits for a turn, which the caller must end.
   *
   * @throws a signal's own reason, {@link LimitExceededError} if the queue is full, or the error of {@link Pace.fail}
   */
  async enter(ticket: Ticket, ...signals: (AbortSignal | undefined)[]): Promise<Turn> {
    signals.forEach((signal) => signal?.throwIfAborted())
    const queue = this.#queue
    if (queue.length === 0 && this.#hasRoom(ticket) && this.#limit.waitMs === 0) {
      return this.#start(ticket)
    }
    if (queue.length >= this.#maxWaiting) {
      throw new LimitExceededError('too many tasks are waiting', this.#maxWaiting)
    }
    const place = (ticket.place ?? takePlace()) + (ticket.isBackground ? BACKGROUND_PLACES : 0)
    const waiting = { ...ticket, place, signals, turn: Promise.withResolvers<Turn>() }
    const { promise } = waiting.turn
    queue.splice(queue.findLastIndex((other) => other.place <= place) + 1, 0, waiting)
    this.#admit()
    try {
      return await withSignals(signals, () => promise)
    } catch (error) {
      const index = queue.indexOf(waiting)
      if (index >= 0) {
        queue.splice(index, 1)
        this.#admit()
      }
      promise.then(
        (turn) => turn.cancel(), // It was started and aborted at the same time.
        () => {}
      )
      throw error
    }
  }

  /** Rejects all waiting requests. */
  fail(error: unknown): void {
    for (const { turn } of this.#queue.splice(0)) {
      turn.reject(error)
    }
    this.#admit()
  }

  /** Records whether a response was good. Reporting it twice does no harm. */
  report(error?: unknown): void {
    if (isRateLimit(error)) {
      this.#limit.refuse()
      this.#window = FIRST_WINDOW
      for (const { onRefusal } of [...this.#queue]) {
        onRefusal?.()
      }
    } else if (error === undefined || hasErrorCode(error, 'ERR_REMOTE_STATUS')) {
      this.#limit.accept(this.running === 0)
    }
    this.#admit()
  }

  /** Marks progress for all waiting requests. */
  moved(): void {
    const nowMs = this.#clock.now()
    if (Math.abs(nowMs - this.#movedAtMs) >= MOVED_MS) {
      this.#movedAtMs = nowMs
      for (const { signals } of this.#queue) {
        signals.forEach(markProgress)
      }
    }
  }

  #admit(): void {
    const queue = this.#queue
    for (let [next] = queue; next !== undefined && this.#hasRoom(next); [next] = queue) {
      if (this.#limit.waitMs > 0) {
        this.#limit.callWhenDue(() => this.#admit())
        return
      }
      queue.shift()
      next.turn.resolve(this.#start(next))
    }
    this.#limit.cancelCall()
  }

  #hasRoom(ticket: Ticket): boolean {
    const bytes = ticket.bytes?.() ?? 0
    const windowBytes = Math.min(this.bytesPerMs, this.#bestBytesPerMs) * WINDOW_MS
    return (
      this.running < Math.min(this.#maxRunning, this.#window) &&
      (this.running === 0 || this.#runningBytes + bytes <= Math.max(LARGE_BYTES, windowBytes))
    )
  }

  #start(ticket: Ticket): Turn {
    const bytes = ticket.bytes?.() ?? 0
    this.#limit.start(ticket.gapMs)
    const carriedBefore = this.#carriedBytes
    let isOver = false
    const cancel = (): void => {
      if (!isOver) {
        isOver = true
        this.running--
        this.#runningBytes -= bytes
        this.#admit()
      }
    }
    this.running++
    this.#runningBytes += bytes
    return {
      pace: this,
      // Requests that run at the same time share the link, so all of their bytes count.
      measure: (ownBytes, durationMs, isSlow) => {
        this.#carriedBytes += ownBytes
        const carried = this.#carriedBytes - carriedBefore
        const rate = carried / Math.max(1, durationMs)
        this.#bestBytesPerMs = Math.max(this.#bestBytesPerMs, rate)
        this.bytesPerMs = isSlow && carried >= LARGE_BYTES ? rate : Math.max(this.bytesPerMs, rate)
      },
      end: (error) => {
        if (error === undefined) {
          this.#limit.count()
          this.#window += WINDOW_GROWTH
          this.moved()
        }
        this.report(error)
        cancel()
      },
      cancel
    }
  }
}

/** True for "too many requests". */
export function isRateLimit(error: unknown): boolean {
  return hasErrorCode(error, 'ERR_REMOTE_STATUS') && error.statusCode === 429
}

/** Returns the pace of a node for the service of one client. */
export type PaceOf = (peer: { readonly peerId: string; readonly pace?: Pace | undefined }) => Pace

/** The nodes of our service peers bring their pace, which all clients share. For other service peers, a client keeps its own. */
export function createPaces(clock: Clock): PaceOf {
  const paces = new Map<string, Pace>()
  return ({ pace, peerId }) => {
    const found = pace ?? paces.get(peerId) ?? new Pace(2 * FIRST_WINDOW, Infinity, clock)
    if (pace === undefined) {
      paces.set(peerId, found)
    }
    return found
  }
}
