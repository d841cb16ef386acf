/**
 * Shorter than the time limit of a test, so that the error names the condition that was not met.
 */
const TIMEOUT_MS = 150_000
/** The pause grows from 5 ms to this, because asking a page or a process takes the time that it needs for its work. */
const MAX_PAUSE_MS = 100
/** The time limit is in real time, even if a fake clock is installed. */
const realNow = Date.now

/** Polls until `condition` returns a truthy value, and returns it. */
export async function waitFor<T>(
  what: string,
  condition: () => T | Promise<T>
): Promise<Exclude<T, undefined | null | false | '' | 0>> {
  const deadline = realNow() + TIMEOUT_MS
  for (let pauseMs = 5; ; pauseMs = Math.min(pauseMs * 1.2, MAX_PAUSE_MS)) {
    const value = await condition()
    if (value) {
      return value as Exclude<T, undefined | null | false | '' | 0>
    }
    if (realNow() > deadline) {
      throw new Error(`did not happen within ${TIMEOUT_MS / 1000} s: ${what}`)
    }
    await new Promise((resolve) => setTimeout(resolve, pauseMs))
  }
}
