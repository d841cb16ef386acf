import { hasErrorCode, LimitExceededError, type RemoteStatusError } from '../../../errors.ts'
import { monotonicNow } from '../../lib/async/clock.ts'
import { type Caller, Deadline } from '../../lib/async/deadline.ts'
import type { Resolvers } from '../../lib/async/resolvers.ts'
import { isRateLimit } from '../../lib/verdict.ts'
import { LARGE_BYTES } from '../transport/link.ts'
import { RateLimit } from './rate-limit.ts'
import { SizeLimit } from './size-limit.ts'

/** Requests at a time until the node has shown that it takes more. All of them may be refused. */
const FIRST_WINDOW = 16
const WINDOW_GROWTH = 0.25

/** Running requests may hold as many bytes as the link carries in this time, in milliseconds. */
const WINDOW_MS = 2_000

/** Until the link is measured: 96 kB at a time, which 50 kbit/s carry while timestamps are good. */
const FIRST_BYTES_PER_MS = 48

/** How many later requests may overtake one in the background. */
const BACKGROUND_PLACES = 256

/** A success renews the deadlines of the requests behind it at most this often, in milliseconds. */
const RENEW_MS = 500

/** From this many running requests on, one of them may be slow only because of the others. */
const BURST_REQUESTS = 4

/** What a request asks of a {@link Pace}. */
export interface Ticket {
  /** From {@link takePlace}. A retry that keeps its place goes before later requests. @default a new one */
  readonly place?: number | undefined
  /** When the request began to wait, by {@link monotonicNow}. @default now */
  readonly queuedAtMs?: number | undefined
  /** Returns the size of the request or of its response, as far as it is known by then. @default 0 */
  readonly bytes?: (() => number) | undefined
  /** True if nobody waits for the result. */
  readonly isBackground?: boolean | undefined
  /** The shortest time between requests once the node has refused one, in milliseconds. */
  readonly gapMs?: number | undefined
  /** Tells whether the request may go on while the node refuses others. @default if those are much larger */
  readonly mayPass?: (() => boolean) | undefined
  /** Tells whether the request has to wait for another. Only those that may pass go on meanwhile. */
  readonly isHeld?: (() => boolean) | undefined
  /** Called if the node refuses another request while this one waits. */
  readonly onRefusal?: (() => void) | undefined
}

/** The right to send one request. */
export interface Turn {
  readonly pace: Pace
  /** See {@link Ticket.queuedAtMs}. */
  readonly queuedAtMs: number
  /** Sends the request under its own deadline, which ends with the turn. */
  run<T>(deadline: Deadline, send: (signal: AbortSignal) => Promise<T>): Promise<T>
  /** Records how many bytes the request has transferred, and whether the link held it up. */
  measure(bytes: number, durationMs: number, isSlow: boolean): void
  /** Ends the turn after a good response, or with an error. */
  end(error?: unknown): void
  /** Ends a turn that says nothing about the node. Does nothing after {@link Turn.end}. */
  cancel(): void
}

interface Request extends Ticket {
  readonly place: number
  readonly queuedAtMs: number
  /** True if it was sent without a turn at this pace, as a probe is. Only the number of requests at a time limits it. */
  readonly isDirect?: boolean
  isSent?: boolean
  /** Of the wait for its turn, and then of the request itself. */
  deadline?: Deadline | undefined
  turn?: Resolvers<Turn>
}

/** Goes first, because the running requests may be waiting for it. */
const DIRECT = { isDirect: true, place: -1 }

let places = 0

/** Returns a place behind all that were taken before. */
export function takePlace(): number {
  return places++
}

/**
 * The queue of requests to one node for one service. Lets a request start when the node's rate limit allows it, and the link has
 * room for its bytes. The work of the requests ahead counts for those that wait.
 */
export class Pace {
  /** What the link has carried when it last held a request up, or more recently, in bytes per millisecond. */
  bytesPerMs = Infinity
  readonly sizeLimit = new SizeLimit()
  readonly #maxRunning: number
  readonly #maxWaiting: number
  readonly #limit = new RateLimit()
  /** By place. */
  readonly #queue: Request[] = []
  readonly #running = new Map<Turn, Request>()
  #window = FIRST_WINDOW
  #runningBytes = 0
  #carriedBytes = 0
  #bestBytesPerMs = FIRST_BYTES_PER_MS
  /** The last useful work of the requests that have ended. */
  #workedAtMs = -Infinity
  #renewedAtMs = -Infinity
  #answeredAtMs = -Infinity

  constructor(maxRunning: number, maxWaiting: number) {
    this.#maxRunning = maxRunning
    this.#maxWaiting = maxWaiting
  }

  /** Requests that have their turn. */
  get running(): number {
    return this.#running.size
  }

  /** Those of them that are on their way. */
  get sending(): number {
    return [...this.#running.values()].filter(({ isSent }) => isSent).length
  }

  /** Waiting requests. */
  get waiting(): number {
    return this.#queue.length
  }

  /** How long the next request has to wait because the node has answered "too many requests", in milliseconds. */
  get retryAfterMs(): number {
    return this.#limit.waitMs
  }

  /** True if the node has refused requests lately. */
  get isLimited(): boolean {
    return this.#limit.isActive
  }

  /** True from a refusal until the node takes a request again. */
  get isPausing(): boolean {
    return this.#limit.isPausing
  }

  /** True while the node is working off a burst of requests, one answer after the other. */
  get isWorkingOff(): boolean {
    return this.running >= BURST_REQUESTS && monotonicNow() - this.#answeredAtMs < RENEW_MS
  }

  /** See {@link RateLimit.keepsRefusing}. */
  get keepsRefusing(): boolean {
    return this.#limit.keepsRefusing
  }

  /** See {@link RateLimit.isOverloaded}. */
  get isOverloaded(): boolean {
    return this.#limit.isOverloaded
  }

  #movedAtMs(cutoffMs: number): number {
    const times = Array.from(this.#running.values(), (one) => one.deadline?.movedAtMs(cutoffMs))
    return Math.max(this.#workedAtMs, ...times.filter((atMs) => atMs !== undefined))
  }

  /**
   * Waits for a turn, which the caller must end.
   *
   * @throws the caller's own reason, {@link LimitExceededError} if the queue is full, or the error of {@link Pace.fail}
   */
  async enter(ticket: Ticket & Pick<Request, 'isDirect'>, caller?: Caller): Promise<Turn> {
    caller?.throwIfAborted()
    const queue = this.#queue
    const place = (ticket.place ?? takePlace()) + (ticket.isBackground ? BACKGROUND_PLACES : 0)
    const request: Request = { ...ticket, place, queuedAtMs: ticket.queuedAtMs ?? monotonicNow() }
    if (
      queue.length === 0 &&
      this.#hasRoom(request) &&
      this.#limit.waitMs === 0 &&
      !request.isHeld?.()
    ) {
      return this.#start(request)
    }
    if (queue.length >= this.#maxWaiting) {
      throw new LimitExceededError('too many requests are queued for this node', this.#maxWaiting)
    }
    const deadline = new Deadline([caller])
    // It must not keep the allowance of a request that the node may still refuse. A direct one may itself be part of a running one.
    const isWaiting = (): boolean => request.deadline === deadline && !deadline.aborted
    if (!request.isDirect) {
      deadline.follow({ movedAtMs: (ms) => this.#movedAtMs(isWaiting() ? ms : -Infinity) })
    }
    const turn = Promise.withResolvers<Turn>()
    Object.assign(request, { deadline, turn })
    queue.splice(queue.findLastIndex((other) => other.place <= place) + 1, 0, request)
    this.admit()
    try {
      return await deadline.run(() => turn.promise)
    } catch (error) {
      const index = queue.indexOf(request)
      if (index >= 0) {
        queue.splice(index, 1)
        this.admit()
      }
      turn.promise.then(
        (started) => started.cancel(), // It was started and aborted at the same time.
        () => {}
      )
      throw error
    }
  }

  /** Sends a request in the turn that it has, or else waits for one. */
  async send<T>(given: Turn | undefined, deadline: Deadline, send: () => Promise<T>): Promise<T> {
    const turn = given?.pace === this ? given : await this.enter(DIRECT, deadline)
    Object.assign(this.#running.get(turn) ?? {}, { isSent: true })
    return turn === given ? await send() : await turn.run(deadline, send).finally(turn.cancel)
  }

  /** Rejects all waiting requests. */
  fail(error: unknown): void {
    for (const { turn } of this.#queue.splice(0)) {
      turn?.reject(error)
    }
    this.admit()
  }

  /**
   * Records whether a response was good. Reporting it twice does no harm.
   *
   * @param bytes - the size of the request, if it is known
   */
  report(error?: unknown, bytes?: number): void {
    if (isRateLimit(error)) {
      if (bytes !== undefined) {
        this.sizeLimit.refuse(bytes, (error as RemoteStatusError).statusDesc)
      }
      this.#limit.refuse()
      this.#window = FIRST_WINDOW
      for (const { onRefusal } of [...this.#queue]) {
        onRefusal?.()
      }
    } else if (error === undefined || hasErrorCode(error, 'ERR_REMOTE_STATUS')) {
      if (!this.sizeLimit.letsPass(bytes ?? 0)) {
        this.#limit.accept(this.running === 0)
      }
      if (!this.#limit.isPausing) {
        this.sizeLimit.lift()
      }
    }
    this.admit()
  }

  /** Starts the requests that may start. Call it when the answer of {@link Ticket.mayPass} or {@link Ticket.isHeld} may have changed. */
  admit(): void {
    const queue = this.#queue
    while (queue.length > 0) {
      const isPaused = this.#limit.waitMs > 0
      const index =
        isPaused || queue[0]?.isHeld?.() ? queue.findIndex((one) => this.#passes(one)) : 0
      const next = queue[index]
      if (next === undefined || !this.#hasRoom(next)) {
        if (isPaused) {
          this.#limit.callWhenDue(() => this.admit())
        }
        return
      }
      queue.splice(index, 1)
      next.turn?.resolve(this.#start(next))
    }
    this.#limit.cancelCall()
  }

  #passes({ isDirect, bytes, mayPass }: Request): boolean {
    const { sizeLimit } = this
    return (
      isDirect === true ||
      (sizeLimit.letsPass(0) && (mayPass?.() ?? sizeLimit.letsPass(bytes?.() ?? 0)))
    )
  }

  #hasRoom({ isDirect, bytes }: Request): boolean {
    if (isDirect) {
      return this.sending < this.#maxRunning
    }
    const windowBytes = Math.min(this.bytesPerMs, this.#bestBytesPerMs) * WINDOW_MS
    return (
      this.running < Math.min(this.#maxRunning, this.#window) &&
      (this.running === 0 ||
        this.#runningBytes + (bytes?.() ?? 0) <= Math.max(LARGE_BYTES, windowBytes))
    )
  }

  #start(request: Request): Turn {
    const bytes = request.bytes?.() ?? 0
    const carriedBefore = this.#carriedBytes
    const turn: Turn = {
      pace: this,
      queuedAtMs: request.queuedAtMs,
      run: (deadline, send) => {
        request.deadline = deadline
        return deadline.race(() => send(deadline.signal))
      },
      // Requests that run at the same time share the link, so all of their bytes count.
      measure: (ownBytes, durationMs, isSlow) => {
        this.#carriedBytes += ownBytes
        const carried = this.#carriedBytes - carriedBefore
        const rate = carried / Math.max(1, durationMs)
        this.#bestBytesPerMs = Math.max(this.#bestBytesPerMs, rate)
        this.bytesPerMs = isSlow && carried >= LARGE_BYTES ? rate : Math.max(this.bytesPerMs, rate)
      },
      end: (error) => {
        if (error === undefined || hasErrorCode(error, 'ERR_REMOTE_STATUS')) {
          request.deadline?.judge(error === undefined)
        }
        if (error === undefined) {
          this.#answeredAtMs = monotonicNow()
          this.#limit.count()
          this.#window += WINDOW_GROWTH
          this.renewBehind(request.place)
        }
        this.report(error, bytes)
        turn.cancel()
      },
      cancel: () => {
        request.deadline?.close()
        if (this.#running.delete(turn)) {
          this.#keepWork(request.deadline)
          this.#runningBytes -= bytes
          this.admit()
        }
      }
    }
    if (!this.#passes(request)) {
      this.#limit.start(request.gapMs)
    }
    request.deadline = undefined
    request.isSent = request.isDirect === true
    this.#running.set(turn, request)
    this.#runningBytes += bytes
    return turn
  }

  /** Leaves the work of a request to those that wait, and its allowance too if the node has not answered. */
  #keepWork(deadline: Deadline | undefined): void {
    const workedAtMs = deadline?.movedAtMs(-Infinity) ?? -Infinity
    this.#workedAtMs = Math.max(this.#workedAtMs, workedAtMs)
    if (deadline !== undefined && deadline.movedAtMs(Infinity) > workedAtMs) {
      this.#queue.forEach((waiting) => waiting.deadline?.allow())
    }
  }

  /**
   * Counts the success of a request as useful work for those that wait behind its place. A request that is refused again and again stays
   * ahead, so the success of those that pass it does not keep it alive.
   */
  renewBehind(place: number): void {
    if (this.#queue.length > 0 && monotonicNow() - this.#renewedAtMs >= RENEW_MS) {
      this.#renewedAtMs = monotonicNow()
      for (const waiting of this.#queue) {
        if (waiting.place > place) {
          waiting.deadline?.renew()
        }
      }
    }
  }
}
