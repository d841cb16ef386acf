import type { OutboxOptions } from '../../outbox/options.ts'
import type { LeaderState } from '../tabs/tab-messages.ts'

/** A smaller difference between two clocks may be network latency. */
const MIN_SKEW_MS = 2_000

/** Returns the skew that the tabs correct. */
export function toSkewMs(topics: LeaderState['topics']): number | undefined {
  return Object.values(topics)
    .map((state) => state?.clockSkewMs ?? 0)
    .find((ms) => Math.abs(ms) >= MIN_SKEW_MS)
}

/** Returns a clock in milliseconds: the app's, or the local one, corrected for its skew. */
export function createClock(
  { clock }: Pick<OutboxOptions, 'clock'>,
  state: () => LeaderState
): () => number {
  return () => clock?.() ?? Date.now() - (state().clockSkewMs ?? 0)
}
