import { type Cancel, every, monotonicNow } from '../../base/lib/async/clock.ts'
import { toDate } from '../../base/lib/time.ts'
import { isFinished, type OutboxEntry } from './entry.ts'

const CHECK_INTERVAL_MS = 1_000
/** Half of what store nodes tolerate. */
const MIN_CHANGE_MS = 10_000

/** Calls a listener within a second after a clock was set. On some devices, waking from sleep looks the same. */
export function onClockChange(clock: () => number, listener: () => void): Cancel {
  let knownMs = clock() - monotonicNow()
  return every(CHECK_INTERVAL_MS, () => {
    const offsetMs = clock() - monotonicNow()
    if (Math.abs(offsetMs - knownMs) > MIN_CHANGE_MS) {
      knownMs = offsetMs
      listener()
    }
  })
}

/** Whether store nodes may have dropped an entry's message for its timestamp, and the entry is still worth sending. */
export function needsNewTimestamp(entry: OutboxEntry, oldestMs: number): boolean {
  const [first] = entry.sent
  return (
    entry.restamp &&
    first !== undefined &&
    (!isFinished(entry) ||
      (entry.reason === 'absent' && toDate(first.timestamp).getTime() > oldestMs))
  )
}
