import { InvalidArgumentError, TimeoutError } from '../errors.ts'
import { markProgress, watchProgress } from './progress.ts'

/** The signal and timeout of a call. */
export interface DeadlineOptions {
  readonly signal?: AbortSignal | undefined
  readonly timeoutMs?: number | undefined
}

/** The longest delay that `setTimeout` supports, in milliseconds: 24 days. */
export const MAX_TIMER_MS = 2 ** 31 - 1

/**
 * Runs a task until one of the signals is aborted. Rejects in the same turn of the event loop, even if the task goes on, and
 * leaves no listener behind.
 *
 * @param run - gets a signal that is aborted with the same reason, and passes progress on to the given ones
 * @throws the signal's own reason, or what `run` throws
 */
export async function withSignals<T>(
  signals: readonly (AbortSignal | undefined)[],
  run: (signal: AbortSignal) => Promise<T>
): Promise<T> {
  const given = signals.filter((signal) => signal !== undefined)
  for (const signal of given) {
    signal.throwIfAborted()
  }
  const controller = new AbortController()
  const { promise, resolve, reject } = Promise.withResolvers<T>()
  const onAbort = (): void => {
    const reason: unknown = given.find(({ aborted }) => aborted)?.reason
    reject(reason)
    controller.abort(reason)
  }
  for (const signal of given) {
    signal.addEventListener('abort', onAbort)
  }
  watchProgress(controller.signal, () => given.forEach(markProgress))
  try {
    run(controller.signal).then(resolve, reject)
    return await promise
  } finally {
    for (const signal of given) {
      signal.removeEventListener('abort', onAbort)
    }
  }
}

/**
 * Runs a task until the caller's signal is aborted or the timeout has passed. See {@link withSignals}.
 *
 * @param operation - named in the {@link TimeoutError}
 * @param defaultTimeoutMs - used if the options have no `timeoutMs`. It starts again whenever the task makes progress
 * @throws the signal's own reason, {@link TimeoutError}, what `run` throws, or {@link InvalidArgumentError} for invalid options
 */
export async function withDeadline<T>(
  operation: string,
  options: DeadlineOptions,
  defaultTimeoutMs: number,
  run: (signal: AbortSignal) => Promise<T>
): Promise<T> {
  const { signal, timeoutMs = defaultTimeoutMs } = options
  assertTimeoutMs(timeoutMs)
  assertSignal(signal)
  const deadline = new AbortController()
  const expire = (): void => deadline.abort(new TimeoutError(operation, timeoutMs))
  let timer = timeoutMs <= MAX_TIMER_MS ? setTimeout(expire, timeoutMs) : undefined
  if (options.timeoutMs === undefined) {
    watchProgress(deadline.signal, () => {
      clearTimeout(timer)
      timer &&= setTimeout(expire, timeoutMs)
    })
  }
  try {
    return await withSignals([signal, deadline.signal], run)
  } finally {
    clearTimeout(timer)
    timer = undefined
  }
}

/**
 * Resolves after a delay.
 *
 * @param ms - milliseconds; with more than {@link MAX_TIMER_MS}, only the signal ends the wait
 * @throws the signal's own reason
 */
export async function delay(ms: number, signal?: AbortSignal): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>()
  const timer = ms <= MAX_TIMER_MS ? setTimeout(resolve, ms) : undefined
  try {
    await withSignals([signal], () => promise)
  } finally {
    clearTimeout(timer)
  }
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
  signal: AbortSignal | undefined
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
    await withSignals([signal], () => promise)
  } finally {
    end()
  }
}

/**
 * Checks a timeout.
 *
 * @throws {@link InvalidArgumentError} unless it is a positive number or `Infinity`
 */
export function assertTimeoutMs(timeoutMs: number, parameter = 'timeoutMs'): void {
  if (typeof timeoutMs !== 'number' || !(timeoutMs > 0)) {
    throw new InvalidArgumentError(
      parameter,
      'must be a positive number of milliseconds or Infinity'
    )
  }
}

/** Checks the shape, not the class, because a signal may come from another realm. */
function assertSignal(signal: AbortSignal | undefined): void {
  if (signal !== undefined && typeof (signal as Partial<AbortSignal>)?.aborted !== 'boolean') {
    throw new InvalidArgumentError('signal', 'must be an AbortSignal')
  }
}
