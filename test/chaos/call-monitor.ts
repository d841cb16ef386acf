import { isWakuLightError } from 'waku-light/errors'
import type { Results } from './results.ts'

/** How far a call may exceed its deadline on a busy machine, in milliseconds. */
const MARGIN_MS = 30_000

/** How a call ended; `hung` if it has not settled. */
export type Outcome<T> =
  | { readonly is: 'value'; readonly value: T }
  | { readonly is: 'error'; readonly error: unknown }
  | { readonly is: 'hung' }

/** Waits for calls, and records those that hang or reject with an unexpected error. */
export class CallMonitor {
  readonly #results: Results

  constructor(results: Results) {
    this.#results = results
  }

  /**
   * Waits for a call. It must settle within its deadline, and may only reject with an error of this
   * package or the reason of its abort.
   */
  async waitForCall<T>(
    name: string,
    limitMs: number,
    call: Promise<T>,
    signal?: AbortSignal
  ): Promise<Outcome<T>> {
    const { promise, resolve } = Promise.withResolvers<Outcome<T>>()
    const timer = setTimeout(() => resolve({ is: 'hung' }), limitMs + MARGIN_MS)
    const outcome = await Promise.race([
      promise,
      call.then(
        (value): Outcome<T> => ({ is: 'value', value }),
        (error: unknown): Outcome<T> => ({ is: 'error', error })
      )
    ])
    clearTimeout(timer)
    if (outcome.is === 'hung') {
      this.addViolation(`${name}: not settled ${MARGIN_MS} ms after its deadline of ${limitMs} ms`)
    }
    if (outcome.is === 'error' && !isWakuLightError(outcome.error)) {
      if (signal?.aborted !== true || outcome.error !== signal.reason) {
        this.addViolation(
          `${name}: rejects with an error that is not of this package: ${formatError(outcome.error)}`
        )
      }
    }
    return outcome
  }

  addViolation(text: string): void {
    this.#results.violations.push(text)
  }
}

/** Returns an error and its causes on one line. */
export function formatError(error: unknown): string {
  if (!(error instanceof Error)) {
    return String(error)
  }
  const own = `${error.name}: ${error.message}`
  return error.cause === undefined ? own : `${own} < ${formatError(error.cause)}`
}
