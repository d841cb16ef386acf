import { monotonicNow } from '../../base/lib/async/clock.ts'
import { delay } from '../../base/lib/async/deadline.ts'
import { hasErrorCode } from '../../errors.ts'
import type { SyncContext } from './context.ts'
import { LATE_TRANSFER_MS } from './limits.ts'

/** How often a call starts again. The sessions may also overlap at a peer that answers none of them. */
const MAX_REPEATS = 3

/** How often a call looks whether the other session has ended, and the time that the peer then gets to end it too. In milliseconds. */
const PAUSE_MS = 200

/** A peer that has sent us messages ends its session up to this much later than we do: when we have closed their stream. */
const PEER_LAG_MS = 2_000

/**
 * A peer of this library answers only one of our sessions at a time. If a call gets no answer while another session with that peer runs,
 * such as the automatic one, this waits for that session and makes the call again.
 */
export async function repeatAfterOverlap<T>(
  { sessions }: SyncContext,
  signal: AbortSignal,
  run: () => Promise<T>
): Promise<T> {
  for (let repeats = 0; ; repeats++) {
    // A session that ends from now on takes late transfers at least until then.
    const earliestMs = monotonicNow() + LATE_TRANSFER_MS
    try {
      return await run()
    } catch (error) {
      const overlapping = findSilentPeers(error)
        .map((peerId) =>
          sessions
            .forPeer(peerId)
            .filter(
              ({ closesAtMs = Infinity, received }) =>
                closesAtMs + (received > 0 ? PEER_LAG_MS : 0) >= earliestMs
            )
        )
        .find(({ length }) => length > 1)
      if (overlapping === undefined || repeats === MAX_REPEATS) {
        throw error
      }
      while (overlapping.some(({ closesAtMs }) => closesAtMs === undefined)) {
        await delay(PAUSE_MS, signal)
      }
      await delay(PAUSE_MS, signal)
    }
  }
}

function findSilentPeers(error: unknown): readonly string[] {
  if (hasErrorCode(error, 'ERR_NO_USABLE_PEER')) {
    return error.failures.flatMap((failure) => findSilentPeers(failure.error))
  }
  const isSilent = hasErrorCode(error, 'ERR_PROTOCOL_VIOLATION') && error.detail === 'no-answer'
  return isSilent && error.peerId !== undefined ? [error.peerId] : []
}
