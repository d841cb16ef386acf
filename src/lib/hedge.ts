import { ConnectionError } from '../errors.ts'
import { delay, withSignals } from './deadline.ts'
import { watchProgress } from './progress.ts'

/**
 * Asks one node, and resolves with undefined if that fails.
 *
 * @param claim - aborts the other attempt. Call it when a large answer begins, so that two do not share a slow link
 */
export type HedgedAttempt<T> = (signal: AbortSignal, claim: () => void) => Promise<T | undefined>

/** How long a node may be silent before {@link hedge} asks a second one, in milliseconds. */
const MAX_SILENCE_MS = 1_000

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
  const firstEnded = new AbortController()
  const ended = new AbortController()
  const pause = (): Promise<unknown> => sleep(MAX_SILENCE_MS, ended.signal).catch(() => undefined)
  const { promise, resolve, reject } = Promise.withResolvers<T | undefined>()
  let pending = 0
  let isClaimed = false
  let weak: T | undefined
  const secondEnded = new AbortController()
  const endFirst = (): void => firstEnded.abort(new ConnectionError('another node was faster'))
  // a plain abort, so that it does not count against the second node
  const endSecond = (): void => secondEnded.abort()
  const start = async (attempt: HedgedAttempt<T>, end: AbortSignal, claim: () => void) => {
    pending++
    const onClaim = (): void => {
      isClaimed = true
      claim()
    }
    const result = await withSignals([signal, end], (inner) => attempt(inner, onClaim)).catch(
      (error: unknown) => {
        if (signal.aborted || !end.aborted) {
          throw error
        }
        return undefined
      }
    )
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
  let hasMoved = true
  watchProgress(firstEnded.signal, () => {
    hasMoved = true
  })
  try {
    start(ask, firstEnded.signal, endSecond).catch(reject)
    while (hasMoved && pending > 0) {
      hasMoved = false
      await Promise.race([promise, pause()])
    }
    if (pending > 0) {
      start(askSecond, secondEnded.signal, endFirst).catch(reject)
    }
    return await promise
  } finally {
    // Errors are costly, so none is created unless an attempt has to hear it.
    if (pending > 0) {
      endFirst()
      endSecond()
    }
    ended.abort(null)
  }
}
