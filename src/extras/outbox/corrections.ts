import { MAX_ARRIVAL_MS } from '../../base/lib/time.ts'

/** A clock whose messages are not stored is at least this far off, whatever small skew was estimated. */
const MIN_ERROR_MS = MAX_ARRIVAL_MS + 5_000
/** Two corrections that are this close count as the same. */
const SIMILAR_MS = 5_000

/**
 * Chooses what to subtract from the device's clock for a new timestamp. The estimate comes from messages of others and may be false, so
 * the attempts take turns: the estimate, no correction, and one of at least 25 s.
 *
 * @param tried - the corrections of earlier attempts
 */
export function chooseCorrection(
  estimateMs: number,
  tried: readonly number[]
): { readonly skewMs: number; readonly isUntried: boolean } {
  const count = (ms: number): number =>
    tried.filter((other) => Math.abs(other - ms) < SIMILAR_MS).length
  const enoughMs = Math.sign(estimateMs) * Math.max(Math.abs(estimateMs), MIN_ERROR_MS)
  // One lost message says nothing against the clock.
  const candidates = [estimateMs, 0, ...(tried.length > 1 ? [enoughMs] : [])]
  const [skewMs = 0] = candidates.sort((a, b) => count(a) - count(b))
  return { skewMs, isUntried: count(skewMs) === 0 }
}
