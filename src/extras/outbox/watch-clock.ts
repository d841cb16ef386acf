import type { Cancel } from '../../base/lib/async/clock.ts'
import { needsNewTimestamp } from './clock-changes.ts'
import { isFinished } from './entry.ts'
import type { OutboxSession } from './session.ts'

/** Watches the clock only while an entry may have to be sent, because the timer keeps an idle page busy. */
export function watchClock(
  { entries, settings, signal }: OutboxSession,
  listener: () => void
): void {
  const { clock, maxAgeMs } = settings
  let stop: Cancel | undefined
  const check = (): void => {
    const oldestMs = clock() - maxAgeMs
    if (
      signal.aborted ||
      !entries.some((entry) => !isFinished(entry) || needsNewTimestamp(entry, oldestMs))
    ) {
      stop?.()
      stop = undefined
    } else {
      stop ??= settings.onClockChange?.(clock, listener)
    }
  }
  signal.addEventListener('abort', check)
  signal.addEventListener('abort', entries.listeners.add(check))
  check()
}
