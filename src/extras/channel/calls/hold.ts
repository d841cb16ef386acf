import { monotonicNow } from '../../../base/lib/async/clock.ts'
import { addRange, earlier, subtractRanges } from '../../../base/lib/ranges.ts'
import { NO_END } from '../../resume/scope.ts'
import type { ChannelContext } from '../context.ts'
import { loadScope } from '../session/needs.ts'

/** Newer messages stop waiting for a gap that has not shrunk for this long while there was a connection. Allows for two attempts. */
const PATIENCE_MS = 150_000

/**
 * Returns a function that tells from which timestamp on a consumer's messages wait, because older ones are being fetched.
 *
 * @param skipBefore - a gap before this time does not matter
 */
export function createHold(
  { stores, tabs, topic, key }: ChannelContext<unknown>,
  skipBefore: bigint
): () => Promise<bigint> {
  let known: bigint | undefined
  let movedAtMs = 0
  return async () => {
    // The state first: a catch-up has saved its gap by the time it ends.
    const state = tabs.state.topics[key]
    const { isCatchingUp, untried = [], status = 'offline' } = state ?? {}
    const { gaps, tail, unverified } = await loadScope(stores.archive, topic)
    // A range that was saved after that state has been read from only one node.
    const fresh = subtractRanges(unverified, state?.unverified ?? unverified)
    const from = [...untried, ...fresh]
      .reduce(addRange, gaps)
      .find(({ to }) => to > skipBefore)?.from
    if (from !== known || status === 'offline') {
      known = from
      movedAtMs = monotonicNow()
    }
    const isMoving = from !== undefined && monotonicNow() - movedAtMs < PATIENCE_MS
    return earlier(isMoving ? from : NO_END, isCatchingUp ? tail.from : NO_END)
  }
}
