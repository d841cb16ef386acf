// The device may sleep or lose its network, so a failure holds against a node only if another one was in reach all that time. A call that
// shows doubt has no need to find out.

import { isDeadConnection } from '../../base/lib/verdict.ts'
import { lagOf, showsDoubt } from './lag.ts'
import type { Source } from './source.ts'
import type { SourceSet } from './source-set.ts'

/** True if the nodes that have answered are out of reach by now. */
export function isStalled({ ready, init }: SourceSet): boolean {
  return !showsDoubt(init) && ready.every(({ peer }) => peer.isCutOff)
}

/** See {@link Patience.excuse}. */
export function excuse(sources: SourceSet): Source[] {
  const { all, ready, init } = sources
  if (showsDoubt(init) || ready.length === 0) {
    return []
  }
  const failed = all.filter(({ isUnreached, peer }) => isUnreached && peer.isCutOff)
  const fresh = failed.filter(({ askedAtMs, isReviewed }) => askedAtMs > 0 && !isReviewed)
  if (fresh.length > 0 && isStalled(sources)) {
    return [...ready, ...fresh] // With an answer at hand, the read would soon give up again.
  }
  const backAtMs = Math.min(...ready.map(({ peer }) => peer.reachedAtMs))
  return failed.filter((source) => {
    const { peer, askedAtMs, failure } = source
    if (askedAtMs === 0) {
      return lagOf(peer).askedAtMs < backAtMs // It was skipped, because it had failed in an earlier read.
    }
    // The read has just waited for this connection, so no transfer explains its silence.
    const wasStale = fresh.includes(source) && peer.disconnectIfSilent(backAtMs)
    return wasStale || askedAtMs < backAtMs || isDeadConnection(failure?.error)
  })
}
