import { MAX_FEIGNED_MS } from '../../resume/clock-skew.ts'
import type { LeaderState } from '../tabs/tab-messages.ts'

/** A smaller difference between two clocks may be network latency. */
const MIN_SKEW_MS = 2_000
/** A skew that anybody can feign is corrected by at most this, so that messages are stored whether it is real or not. */
const SAFE_MS = 10_000
/** How far the clock may be behind the newest stored message, in nanoseconds. A day covers a wrong time zone. */
export const MAX_LAG = 86_400_000_000_000n

/**
 * Returns the skew that the tabs correct.
 *
 * @param offsetMs - what service nodes have reported. It beats an estimate from other people's messages
 */
export function toSkewMs(
  topics: LeaderState['topics'],
  offsetMs: number | undefined
): number | undefined {
  if (offsetMs !== undefined) {
    return Math.abs(offsetMs) >= MIN_SKEW_MS ? -offsetMs : undefined
  }
  const skewMs = Object.values(topics)
    .map((state) => state?.clockSkewMs ?? 0)
    .find((ms) => Math.abs(ms) >= MIN_SKEW_MS)
  return skewMs && Math.abs(skewMs) <= MAX_FEIGNED_MS
    ? Math.max(-SAFE_MS, Math.min(skewMs, SAFE_MS))
    : skewMs
}
