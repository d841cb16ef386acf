import { ConnectionError, LimitExceededError } from '../../../errors.ts'
import { after, type Cancel, monotonicNow } from './clock.ts'
import { type Caller, Deadline, type Work } from './deadline.ts'

/** How long a {@link Semaphore} keeps what it has found out about its running tasks, in milliseconds. */
const ANSWER_MS = 50

/** Limits how many tasks run at a time. Others wait in a queue, first come, first served. The work of running tasks counts for them too. */
export class Semaphore implements Work {
  readonly #limit: number
  readonly #maxWaiting: number
  readonly #waiting = new Map<Deadline, () => void>()
  readonly #running = new Set<Deadline>()
  /** The last useful work of the tasks that have ended. */
  #movedAtMs = -Infinity
  readonly #answers = new Map<number, number>()
  #askedAtMs = -Infinity

  /** Lets `limit` tasks run and `maxWaiting` tasks wait. */
  constructor(limit: number, maxWaiting: number) {
    this.#limit = limit
    this.#maxWaiting = maxWaiting
  }

  get isFull(): boolean {
    return this.#running.size >= this.#limit
  }

  /** True while a task may run. */
  has(task: Deadline): boolean {
    return this.#running.has(task)
  }

  /** Records work that is useful for the waiting tasks. */
  renew(): void {
    this.#movedAtMs = monotonicNow()
  }

  /** Thousands of tasks may ask at once, so an answer is kept for a moment, for all that ask about the same second. */
  movedAtMs(cutoffMs: number): number {
    if (monotonicNow() - this.#askedAtMs > ANSWER_MS) {
      this.#askedAtMs = monotonicNow()
      this.#answers.clear()
    }
    const roundedMs = Math.ceil(cutoffMs / 1_000) * 1_000
    const atMs =
      this.#answers.get(roundedMs) ??
      Math.max(...Array.from(this.#running, (task) => task.movedAtMs(roundedMs)))
    this.#answers.set(roundedMs, atMs)
    return Math.max(this.#movedAtMs, atMs)
  }

  /**
   * Runs a task as soon as the limit allows it.
   *
   * @throws as {@link Semaphore.enter}, or what the task throws
   */
  async run<T>(task: (deadline: Deadline) => Promise<T>, caller: Caller): Promise<T> {
    const deadline = new Deadline([caller])
    try {
      await this.enter(deadline)
      return await task(deadline)
    } finally {
      this.leave(deadline)
      deadline.close()
    }
  }

  /**
   * Waits until a task may run. {@link Semaphore.leave} must follow, even if this rejects.
   *
   * @throws the deadline's reason, or {@link LimitExceededError} if the queue is full
   */
  async enter(task: Deadline): Promise<void> {
    task.throwIfAborted()
    if (!this.isFull) {
      this.#running.add(task)
    } else if (this.#waiting.size < this.#maxWaiting) {
      const waiting = new Deadline([task]).follow(this)
      const { promise, resolve } = Promise.withResolvers<void>()
      this.#waiting.set(task, () => {
        waiting.close() // At once, because a running task must not follow itself.
        resolve()
      })
      await waiting.run(() => promise)
    } else {
      throw new LimitExceededError('too many operations are waiting to start', this.#maxWaiting)
    }
  }

  /** Passes the slot to the first waiting task, so that a new task cannot overtake it. Ends the wait of a task that has none. */
  leave(task: Deadline): void {
    this.#waiting.get(task)?.()
    this.#waiting.delete(task)
    if (this.#running.delete(task)) {
      this.#movedAtMs = Math.max(this.#movedAtMs, task.movedAtMs(-Infinity))
      for (const [next, start] of this.#waiting) {
        this.#waiting.delete(next)
        start()
        this.#running.add(next)
        break
      }
    }
  }
}

/** Runs a task once for all callers that want its result at the same time. Aborts it when the last of them gives up. */
export class SharedTask<T> {
  readonly #task: (signal: AbortSignal) => Promise<T>
  readonly #callers = new Set<PromiseWithResolvers<T> & { readonly place: number }>()
  #run: Deadline | undefined

  constructor(task: (signal: AbortSignal) => Promise<T>) {
    this.#task = task
  }

  get isRunning(): boolean {
    return this.#callers.size > 0
  }

  /**
   * Starts the task if it is not running, and waits for its result.
   *
   * @param place - callers get the result in this order
   * @throws what the task throws, or the signal's own reason
   */
  async join(signal: AbortSignal, place = 0): Promise<T> {
    signal.throwIfAborted()
    const caller = { ...Promise.withResolvers<T>(), place }
    if (this.#callers.add(caller).size === 1) {
      this.restart()
    }
    try {
      return await new Deadline([signal]).follow(this.#run as Deadline).run(() => caller.promise)
    } finally {
      if (this.#callers.delete(caller) && this.#callers.size === 0) {
        this.#run?.abort()
      }
    }
  }

  /** Aborts the current run and starts the task again for the callers that wait. */
  restart(): void {
    if (!this.isRunning) {
      return
    }
    this.#run?.abort()
    const run = new Deadline()
    this.#run = run
    const settle = (outcome: 'resolve' | 'reject') => (value: unknown) => {
      if (!run.aborted) {
        this.#run = undefined
        for (const caller of [...this.#callers].sort((a, b) => a.place - b.place)) {
          caller[outcome](value as T)
        }
        this.#callers.clear()
      }
    }
    this.#task(run.signal).then(settle('resolve'), settle('reject'))
  }
}

/** One attempt of a {@link race}. Its signal is aborted when it is no longer needed. */
export type Attempt<T> = (signal: AbortSignal) => Promise<T>

/**
 * Runs attempts in order, starting the next when the previous one fails or after `headStartMs`. The first success aborts the
 * others (RFC 8305, "happy eyeballs").
 *
 * @param onLate - called with the result of an attempt that succeeds although it was aborted
 * @throws an `AggregateError` with one error for each attempt if all fail, or the signal's own reason
 */
export async function race<T>(
  attempts: readonly Attempt<T>[],
  headStartMs: number,
  signal: AbortSignal,
  onLate?: (result: T) => void
): Promise<T> {
  const ended = new Deadline([signal])
  const { promise, resolve, reject } = Promise.withResolvers<T>()
  const errors: unknown[] = []
  let cancel: Cancel | undefined
  let started = 0
  let failed = 0
  let isOver = false
  const startNext = (): void => {
    cancel?.()
    const index = started
    const attempt = ended.aborted ? undefined : attempts[started++]
    if (failed === attempts.length) {
      reject(new AggregateError(errors))
    } else if (attempt !== undefined) {
      cancel = after(headStartMs, startNext)
      attempt(ended.signal).then(
        (result) => {
          if (isOver || ended.aborted) {
            onLate?.(result)
          }
          isOver = true
          resolve(result)
        },
        (error: unknown) => {
          errors[index] = error
          failed++
          startNext()
        }
      )
    }
  }
  try {
    return await ended.run(() => {
      startNext()
      return promise
    })
  } finally {
    cancel?.()
    ended.abort(
      new ConnectionError('this attempt was cancelled because another one succeeded first')
    )
  }
}
