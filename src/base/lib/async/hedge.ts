import { ConnectionError } from '../../../errors.ts'
import { Deadline, delay } from './deadline.ts'

/**
 * Asks one node, and resolves with undefined if that fails.
 *
 * @param claim - aborts the other attempts. Call it when a large answer begins, so that two do not share a slow link
 */
export type HedgedAttempt<T> = (signal: AbortSignal, claim: () => void) => Promise<T | undefined>

/**
 * How long a node may be silent before {@link hedge} asks a second one, in milliseconds. Further nodes get twice as long, because they
 * usually have to be dialed first.
 */
const MAX_SILENCE_MS = 1_000

/** A slow link can hide a transfer for two seconds or so. After this long without progress, the node is to blame. In milliseconds. */
export const PATIENCE_MS = 2_500

/** How many nodes one {@link hedge} asks at most. */
export const MAX_HEDGED_NODES = 4

/** Creates the reason for aborting the request to a node when another node has answered. */
export function createOvertakenError(): ConnectionError {
  const message = 'the request was cancelled because another node was faster'
  return Object.assign(new ConnectionError(message), { subcode: 'overtaken' })
}

/** Options of {@link hedge}. */
export interface HedgeOptions<T> {
  readonly signal: AbortSignal
  /** True if a result should wait up to a second for a better one from another attempt. */
  readonly isWeak?: (result: T) => boolean
  /** While it returns true, a node gets {@link PATIENCE_MS}. For large transfers, which a second copy would slow down. */
  readonly isPatient?: () => boolean
  readonly sleep?: (ms: number, signal: AbortSignal) => Promise<void>
}

/**
 * Decides when to ask the next node. Asks one, and while none makes progress, further ones as well ("hedged request"). The first result
 * aborts the other attempts.
 *
 * @param askNext - asks a node that has not been asked yet. Undefined if no other node may be asked
 * @returns undefined if each node that was asked has failed
 * @throws the signal's own reason, or what an attempt throws
 */
export async function hedge<T>(
  ask: HedgedAttempt<T>,
  askNext: HedgedAttempt<T> | undefined,
  { signal, isWeak = () => false, isPatient, sleep = delay }: HedgeOptions<T>
): Promise<T | undefined> {
  if (askNext === undefined) {
    return await ask(signal, () => {})
  }
  const attempts: Deadline[] = []
  const ended = new Deadline()
  const pause = (ms: number): Promise<unknown> => sleep(ms, ended.signal).catch(() => undefined)
  const { promise, resolve, reject } = Promise.withResolvers<T | undefined>()
  let pending = 0
  let isClaimed = false
  let best: { readonly result: T; readonly index: number } | undefined
  const mayAskNext = (): boolean =>
    pending > 0 && !isClaimed && best === undefined && attempts.length < MAX_HEDGED_NODES
  // The nodes that were asked after the winner get a plain abort, which does not count against them.
  const endOthers = (winner: number): void => {
    for (const [index, attempt] of attempts.entries()) {
      if (index !== winner) {
        attempt.abort(index < winner ? createOvertakenError() : undefined)
      }
    }
  }
  const start = async (attempt: HedgedAttempt<T>): Promise<void> => {
    const own = new Deadline([signal])
    const index = attempts.push(own) - 1
    const claim = (): void => {
      if (!isClaimed) {
        isClaimed = true
        endOthers(index)
      }
    }
    pending++
    const result = await own
      .run(() => attempt(own.signal, claim))
      .catch((error: unknown) => {
        if (signal.aborted || !own.aborted) {
          throw error
        }
        return undefined
      })
    pending--
    const isGood = result !== undefined && !isWeak(result)
    if (result !== undefined && (isGood || best === undefined)) {
      best = { result, index }
    }
    if (!isGood && pending > 0) {
      if (result !== undefined) {
        await pause(MAX_SILENCE_MS)
      } else if (index === attempts.length - 1 && mayAskNext()) {
        return await start(askNext) // The earlier nodes have had their time.
      }
      if (result === undefined || (isClaimed && pending > 0)) {
        return // another attempt decides
      }
    }
    resolve(best?.result)
  }
  const movedAtMs = (): number => Math.max(...attempts.map((one) => one.movedAtMs(Infinity)))
  try {
    start(ask).catch(reject)
    while (mayAskNext()) {
      const [seenAtMs, count] = [movedAtMs(), attempts.length]
      const isSilent = (): boolean =>
        mayAskNext() && attempts.length === count && movedAtMs() <= seenAtMs
      const silenceMs = Math.min(count, 2) * MAX_SILENCE_MS
      await Promise.race([promise, pause(silenceMs)])
      if (isSilent() && isPatient?.()) {
        await Promise.race([promise, pause(PATIENCE_MS - silenceMs)])
      }
      if (isSilent()) {
        start(askNext).catch(reject)
      }
    }
    return await promise
  } finally {
    // Errors are costly, so none is created unless an attempt has to hear it.
    if (pending > 0) {
      endOthers(best?.index ?? -1)
    }
    ended.abort(null)
  }
}
