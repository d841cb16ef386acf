import { ConnectionError } from '../../../errors.ts'
import { Deadline, delay } from './deadline.ts'

/**
 * Asks one node, and resolves with undefined if that fails.
 *
 * @param claim - aborts the other attempt. Call it when a large answer begins, so that two do not share a slow link
 */
export type HedgedAttempt<T> = (signal: AbortSignal, claim: () => void) => Promise<T | undefined>

/** How long a node may be silent before {@link hedge} asks a second one, in milliseconds. */
const MAX_SILENCE_MS = 1_000

/** Why the request to the first node was aborted. */
export const OVERTAKEN = 'another node was faster'

/** Options of {@link hedge}. */
export interface HedgeOptions<T> {
  readonly signal: AbortSignal
  /** True if a result should wait up to a second for a better one from the other attempt. */
  readonly isWeak?: (result: T) => boolean
  readonly sleep?: (ms: number, signal: AbortSignal) => Promise<void>
}

/**
 * Asks a node. If that makes no progress for a second, asks another one as well ("hedged request"). The first result aborts the other
 * attempt.
 *
 * @param askSecond - undefined if no other node may be asked
 * @returns undefined if each node that was asked has failed
 * @throws the signal's own reason, or what an attempt throws
 */
export async function hedge<T>(
  ask: HedgedAttempt<T>,
  askSecond: HedgedAttempt<T> | undefined,
  { signal, isWeak = () => false, sleep = delay }: HedgeOptions<T>
): Promise<T | undefined> {
  if (askSecond === undefined) {
    return await ask(signal, () => {})
  }
  const first = new Deadline([signal])
  const second = new Deadline([signal])
  const ended = new Deadline()
  const pause = (): Promise<unknown> => sleep(MAX_SILENCE_MS, ended.signal).catch(() => undefined)
  const { promise, resolve, reject } = Promise.withResolvers<T | undefined>()
  let pending = 0
  let isClaimed = false
  let weak: T | undefined
  const endFirst = (): void => first.abort(new ConnectionError(OVERTAKEN))
  // a plain abort, so that it does not count against the second node
  const endSecond = (): void => second.abort()
  const start = async (attempt: HedgedAttempt<T>, own: Deadline, claim: () => void) => {
    pending++
    const onClaim = (): void => {
      isClaimed = true
      claim()
    }
    const result = await own
      .run(() => attempt(own.signal, onClaim))
      .catch((error: unknown) => {
        if (signal.aborted || !own.aborted) {
          throw error
        }
        return undefined
      })
    pending--
    const isGood = result !== undefined && !isWeak(result)
    weak ??= result
    if (!isGood && pending > 0) {
      if (result !== undefined) {
        await pause()
      }
      if (result === undefined || (isClaimed && pending > 0)) {
        return // the other attempt decides
      }
    }
    resolve(isGood ? result : weak)
  }
  try {
    start(ask, first, endSecond).catch(reject)
    for (
      let seenAtMs: number | undefined;
      pending > 0 && first.movedAtMs(Infinity) !== seenAtMs;
    ) {
      seenAtMs = first.movedAtMs(Infinity)
      await Promise.race([promise, pause()])
    }
    if (pending > 0) {
      start(askSecond, second, endFirst).catch(reject)
    }
    return await promise
  } finally {
    // Errors are costly, so none is created unless an attempt has to hear it.
    if (pending > 0) {
      endFirst()
      endSecond()
    }
    second.close()
    ended.abort(null)
  }
}
