import { InvalidArgumentError, TimeoutError } from '../../../errors.ts'
import { noteString } from '../checks.ts'
import { isOffline } from '../listeners.ts'
import { OFFLINE } from '../offline.ts'
import { after, type Cancel, monotonicNow } from './clock.ts'

/** Whoever can end a piece of work, and waits for it. */
export type Caller = Deadline | AbortSignal | undefined

/** The signal and timeout of a call. */
export interface DeadlineOptions {
  readonly signal?: Caller
  readonly timeoutMs?: number | undefined
}

/** Something that a call waits for. */
export interface Work {
  /**
   * Returns when useful work was last done, or -Infinity.
   *
   * @param cutoffMs - requests that began before this time count with their allowance too
   */
  movedAtMs(cutoffMs: number): number
}

/** How often a deadline that only an allowance holds off looks again, since a refusal ends that. In milliseconds. */
const RECHECK_MS = 500

// A public call takes only a signal, and so does a component that an app brings. This leads from the signal back to its deadline.
const OWNER: unique symbol = /* @__PURE__ */ Symbol()

type OwnedSignal = AbortSignal & { [OWNER]?: Deadline }

/**
 * The end of a call, or of one of its steps. It comes when a caller ends, or when the time is up.
 *
 * A default time limit counts from the last useful work of the call, of its steps, or of what it follows. An allowance holds it off too,
 * but only that of a request which began in time, and of its first repetition: requests that keep failing cannot keep a call alive.
 */
export class Deadline implements Work {
  aborted = false
  reason: unknown
  /** Tells what holds up this work and its steps. If a call that waits for them runs out of time, that is the cause of its error. */
  explain: (() => Error | undefined) | undefined
  readonly #startedAtMs = monotonicNow()
  readonly #callers: (Deadline | AbortSignal)[]
  readonly #steps = new Set<Deadline>()
  readonly #followed: Work[] = []
  #timeoutMs = Infinity
  #isFixed = false
  #renewedAtMs = -Infinity
  #allowedAtMs = -Infinity
  #controller: AbortController | undefined
  #reject: ((reason: unknown) => void) | undefined
  #cancel: Cancel | undefined

  /** Starts without a time limit. {@link Deadline.run} or {@link Deadline.close} must follow, unless there are no callers. */
  constructor(callers: readonly Caller[] = []) {
    this.#callers = callers.filter((one) => !!one).map((one) => (one as OwnedSignal)[OWNER] ?? one)
    for (const caller of this.#callers) {
      if (caller instanceof Deadline) {
        caller.#steps.add(this)
      } else {
        caller.addEventListener('abort', this.#onAbort)
      }
    }
    this.#onAbort()
  }

  /**
   * Starts with a time limit.
   *
   * @param operation - named in the {@link TimeoutError}
   * @param defaultTimeoutMs - used if the options have no `timeoutMs`. Only this one is renewed
   * @param closing - ends the call too
   * @throws an {@link InvalidArgumentError} for invalid options
   */
  static start(
    operation: string,
    options: DeadlineOptions,
    defaultTimeoutMs: number,
    closing?: Caller
  ): Deadline {
    const { signal, timeoutMs = defaultTimeoutMs } = options
    assertTimeoutMs(timeoutMs)
    // The shape, not the class, because a signal may come from another realm.
    if (signal !== undefined && typeof (signal as Partial<AbortSignal>)?.aborted !== 'boolean') {
      throw new InvalidArgumentError('signal', 'must be an AbortSignal')
    }
    const deadline = new Deadline([signal, closing])
    deadline.#timeoutMs = timeoutMs
    deadline.#isFixed = options.timeoutMs !== undefined
    deadline.#expireAt(deadline.#startedAtMs + timeoutMs, timeoutMs, operation)
    return deadline
  }

  /** Returns the time until the earliest `timeoutMs` of a caller is over. Default limits do not count, because they are renewed. */
  static timeLeftMs(caller: Caller): number {
    const deadline = (caller as OwnedSignal | undefined)?.[OWNER] ?? caller
    if (!(deadline instanceof Deadline)) {
      return Infinity
    }
    const ownMs = deadline.#isFixed ? deadline.dueAtMs - monotonicNow() : Infinity
    return Math.min(ownMs, ...deadline.#callers.map((one) => Deadline.timeLeftMs(one)))
  }

  /** For code that takes no deadline. */
  get signal(): AbortSignal {
    if (this.#controller === undefined) {
      this.#controller = new AbortController()
      ;(this.#controller.signal as OwnedSignal)[OWNER] = this
      if (this.aborted) {
        this.#controller.abort(this.reason)
      }
    }
    return this.#controller.signal
  }

  /** When the time is up, unless something moves before. */
  get dueAtMs(): number {
    return this.#dueAtMs(this.#dueAtMs(this.#dueAtMs(-Infinity)))
  }

  movedAtMs(cutoffMs: number): number {
    let atMs = Math.max(
      this.#renewedAtMs,
      this.#startedAtMs < cutoffMs ? this.#allowedAtMs : -Infinity
    )
    const add = (work: Work): void => {
      atMs = Math.max(atMs, work.movedAtMs(cutoffMs))
    }
    this.#steps.forEach(add)
    this.#followed.forEach(add)
    return atMs
  }

  /** Records useful work. */
  renew(): void {
    this.#renewedAtMs = monotonicNow()
  }

  /** Records that work may be going on which cannot be seen, such as an upload. */
  allow(): void {
    this.#allowedAtMs = monotonicNow()
  }

  /** Ends the allowance once the node has answered: it was useful work if the node accepted the request, and none if it refused. */
  judge(isAccepted: boolean): void {
    this.#renewedAtMs = this.movedAtMs(isAccepted ? Infinity : -Infinity)
    this.#allowedAtMs = -Infinity
  }

  /** Counts the work of others as its own. That work must not wait for this deadline in turn. */
  follow(work: Work): this {
    this.#followed.push(work)
    return this
  }

  throwIfAborted(): void {
    if (this.aborted) {
      throw this.reason
    }
  }

  abort(
    reason: unknown = new DOMException('the operation is no longer needed', 'AbortError')
  ): void {
    if (!this.aborted) {
      this.aborted = true
      this.reason = reason
      this.#reject?.(reason)
      this.#controller?.abort(reason)
      this.#steps.forEach((step) => step.#onAbort())
    }
  }

  readonly #onAbort = (): void => {
    const ended = this.#callers.find(({ aborted }) => aborted)
    if (ended !== undefined) {
      this.abort(ended.reason)
    }
  }

  /** Waits for a task. Rejects as soon as the deadline comes, even if the task goes on. */
  race<T>(task: (deadline: Deadline) => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      this.throwIfAborted()
      this.#reject = reject
      task(this).then(resolve, reject)
    })
  }

  /** Like {@link Deadline.race}, and closes the deadline afterwards. */
  async run<T>(task: (deadline: Deadline) => Promise<T>): Promise<T> {
    try {
      return await this.race(task)
    } finally {
      this.close()
    }
  }

  /** Leaves its work to the callers, and no timer or listener behind. */
  close(): void {
    this.#cancel?.()
    if (this.#callers.length === 0) {
      return
    }
    const renewedAtMs = this.movedAtMs(-Infinity)
    const hasAllowance = this.movedAtMs(Infinity) > renewedAtMs
    for (const caller of this.#callers.splice(0)) {
      if (caller instanceof Deadline) {
        caller.#steps.delete(this)
        caller.#renewedAtMs = Math.max(caller.#renewedAtMs, renewedAtMs)
        if (hasAllowance) {
          const allowedAtMs = this.movedAtMs(caller.#dueAtMs(-Infinity))
          caller.#allowedAtMs = Math.max(caller.#allowedAtMs, allowedAtMs)
        }
      } else {
        caller.removeEventListener('abort', this.#onAbort)
      }
    }
  }

  #dueAtMs(cutoffMs: number): number {
    const isRenewed = !this.#isFixed && this.#timeoutMs < Infinity
    const movedAtMs = isRenewed ? this.movedAtMs(cutoffMs) : -Infinity
    return Math.max(this.#startedAtMs, movedAtMs) + this.#timeoutMs
  }

  #findObstacle(): Error | undefined {
    let obstacle = this.explain?.()
    for (const caller of this.#callers) {
      obstacle ??= (caller as Partial<Deadline>).explain?.()
    }
    for (const step of this.#steps) {
      obstacle ??= step.#findObstacle()
    }
    return obstacle
  }

  /** Work sets no timer. The deadline looks at it only when the time seems to be up. */
  #expireAt(atMs: number, inMs: number, operation: string): void {
    this.#cancel = after(inMs, () => {
      const nowMs = Math.max(atMs, monotonicNow())
      const workMs = this.#dueAtMs(-Infinity) - nowMs
      const nextMs = workMs > 0 ? workMs : Math.min(RECHECK_MS, this.dueAtMs - nowMs)
      if (nextMs > 0) {
        this.#expireAt(nowMs + nextMs, nextMs, operation)
      } else {
        const cause = this.#findObstacle() ?? (isOffline() ? OFFLINE : undefined)
        this.abort(new TimeoutError(operation, this.#timeoutMs, cause))
      }
    })
  }
}

/**
 * Runs a task until one of the callers ends. Unlike `AbortSignal.any`, it leaves no listener behind, and the callers see its work.
 *
 * @param run - gets a signal that is aborted with the same reason
 * @throws the signal's own reason, or what `run` throws
 */
export function withSignals<T>(
  callers: readonly Caller[],
  run: (signal: AbortSignal) => Promise<T>
): Promise<T> {
  return new Deadline(callers).run(({ signal }) => run(signal))
}

/**
 * Runs a task until the caller's signal is aborted or the time is up. See {@link Deadline.start}.
 *
 * @throws the signal's own reason, {@link TimeoutError}, what `run` throws, or {@link InvalidArgumentError} for invalid options
 */
export async function withDeadline<T>(
  operation: string,
  options: DeadlineOptions,
  defaultTimeoutMs: number,
  run: (deadline: Deadline) => Promise<T>
): Promise<T> {
  return await Deadline.start(operation, options, defaultTimeoutMs).run(run)
}

/**
 * Resolves after a delay.
 *
 * @param ms - milliseconds; with more than 24 days, only the signal ends the wait
 * @throws the signal's own reason
 */
export async function delay(ms: number, signal?: Caller): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>()
  await new Deadline([signal]).run(() => promise).finally(after(ms, resolve))
}

/** A state that reports changes. */
export interface Changing {
  /** Calls the listener after each change. Returns a function that removes the listener. */
  onChange(listener: () => void): () => void
}

/**
 * Waits until a condition holds. Checks it now and after each change.
 *
 * @throws the signal's own reason
 */
export async function until(
  changing: Changing,
  condition: () => boolean,
  signal: Caller
): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>()
  const check = (): void => {
    if (condition()) {
      resolve()
    }
  }
  const end = changing.onChange(check)
  try {
    check()
    await new Deadline([signal]).run(() => promise)
  } finally {
    end()
  }
}

/** Waits for a condition for a limited time, and returns whether it has come to hold. */
export async function holdsWithin(
  changing: Changing,
  condition: () => boolean,
  ms: number,
  signal?: AbortSignal
): Promise<boolean> {
  try {
    await withDeadline('wait', { signal }, ms, (deadline) => until(changing, condition, deadline))
    return true
  } catch {
    signal?.throwIfAborted()
    return false
  }
}

/**
 * Checks a timeout.
 *
 * @throws an {@link InvalidArgumentError} unless it is a positive number or `Infinity`
 */
export function assertTimeoutMs(timeoutMs: number, parameter = 'timeoutMs'): void {
  if (typeof timeoutMs !== 'number' || !(timeoutMs > 0)) {
    throw new InvalidArgumentError(
      parameter,
      `must be a positive number of milliseconds or Infinity${noteString(timeoutMs)}`
    )
  }
}
