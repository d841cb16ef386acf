import { Pauses } from '../../base/lib/async/backoff.ts'
import { wallNow } from '../../base/lib/async/clock.ts'
import { withSignals } from '../../base/lib/async/deadline.ts'
import { createRequestId } from '../../base/lib/bytes.ts'
import { LOCK_LOST, type Locks } from './locks.ts'

/** How long other tabs have to answer. */
export const ANSWER_MS = 500
const PING_INTERVAL_MS = 1_000
/** A holder counts as gone after this many pings without an answer. Pings are counted, not time, so a throttled tab waits longer. */
const MAX_MISSED = 5

/** The higher rank wins, and then the higher id. */
type Claim = readonly [rank: number, id: string]

/**
 * Holds an exclusive lock where there are no Web Locks. A tab claims the lock, and has it unless a better claim comes back. Holders
 * answer without a timer, so a throttled tab keeps its lock. One that does not answer loses it, and finds out when it runs again.
 *
 * @throws the signal's own reason while it waits, what the callback throws, or {@link LOCK_LOST} while the callback goes on
 */
export async function requestBroadcastLock<T>(
  name: string,
  { steal, signal }: Parameters<Locks['request']>[1],
  callback: (lock: unknown) => Promise<T>
): Promise<T> {
  const tabs = new BroadcastChannel(`${name}/lock`)
  const id = createRequestId()
  let claim: Claim | undefined
  let highest = 0
  let missed = 0
  /** Aborted when the claim is beaten or, while there is none, when the lock is released. */
  let changed = new AbortController()
  tabs.onmessage = ({ data }: MessageEvent<Claim | 'ping' | 'released'>) => {
    if (typeof data !== 'string') {
      missed = 0
      highest = Math.max(highest, data[0])
      if (claim !== undefined && (data[0] === claim[0] ? data[1] > id : data[0] > claim[0])) {
        claim = undefined
        changed.abort(LOCK_LOST)
      }
    }
    if (claim !== undefined) {
      tabs.postMessage(claim)
    } else if (data === 'released') {
      changed.abort()
    }
  }
  const pauses = new Pauses()
  try {
    for (;;) {
      // A tab that takes over outranks the holder. Any other ranks below all earlier claims.
      claim = [steal || missed === MAX_MISSED ? Math.max(wallNow(), highest + 1) : -wallNow(), id]
      changed = new AbortController()
      tabs.postMessage(claim)
      await pauses.wait(ANSWER_MS, changed.signal, signal)
      if (!changed.signal.aborted) {
        return await withSignals([changed.signal], () => callback(name))
      }
      changed = new AbortController()
      for (missed = 0; missed < MAX_MISSED && !changed.signal.aborted;) {
        missed++
        tabs.postMessage('ping')
        await pauses.wait(PING_INTERVAL_MS, changed.signal, signal)
      }
    }
  } finally {
    if (claim !== undefined) {
      tabs.postMessage('released')
    }
    tabs.close()
  }
}
