import { isWakuLightError } from 'waku-light/errors'

/** A round may install a fake clock. */
const { setTimeout, clearTimeout } = globalThis

/**
 * A call that takes longer than this is reported as hanging, in milliseconds. Passing tests never
 * wait this long.
 */
const HANG_MS = 30_000

/** How a call ended. */
export type Settled<T> = { readonly value: T } | { readonly error: unknown }

/**
 * Waits for a call. It must settle, and may only reject with an error of this package or the reason
 * of its abort.
 *
 * @param what - names the call in the error
 */
export async function waitForCall<T>(
  what: string,
  call: Promise<T>,
  reason?: unknown
): Promise<Settled<T>> {
  const { promise, reject } = Promise.withResolvers<never>()
  const timer = setTimeout(() => reject(new Error(`${what} does not settle`)), HANG_MS)
  const result = call.then(
    (value) => ({ value }),
    (error: unknown) => ({ error })
  )
  try {
    const outcome = await Promise.race([result, promise])
    if ('error' in outcome && !isWakuLightError(outcome.error) && outcome.error !== reason) {
      throw new Error(`${what} rejects with an error that is not of this package`, {
        cause: outcome.error
      })
    }
    return outcome
  } finally {
    clearTimeout(timer)
  }
}

/** Throws if an invariant does not hold. */
export function assertInvariant(condition: boolean, what: string): void {
  if (!condition) {
    throw new Error(what)
  }
}
