import { needsNewTimestamp } from './clock-changes.ts'
import { isFinished } from './entry.ts'
import type { OutboxSession } from './session.ts'

/** Watches the clock only while an entry may have to be sent, because the timer keeps an idle page busy. */
export function watchClock(
  { entries, settings, signal }: OutboxSession,
  listener: () => void
): void {
  const { clock, maxAgeMs } = settings
  let watching: AbortController | undefined
  const check = (): void => {
    const oldestMs = clock() - maxAgeMs
    if (
      signal.aborted ||
      !entries.list().some((entry) => !isFinished(entry) || needsNewTimestamp(entry, oldestMs))
    ) {
      watching?.abort()
      watching = undefined
    } else if (watching === undefined) {
      watching = new AbortController()
      settings.onClockChange?.(clock, listener, watching.signal)
    }
  }
  signal.addEventListener('abort', check)
  signal.addEventListener('abort', entries.listeners.add(check))
  check()
}
