/**
 * Fires one timer in each turn of the event loop, and moves `performance.now()` to it, so that a stall changes nothing. For suites
 * that wait for nothing but timers and promises. Works in browsers too.
 */
export function useSteppedTime(): void {
  const { setTimeout, clearTimeout } = globalThis
  const { now } = performance
  let stepping: ReturnType<typeof setInterval>

  beforeEach(() => {
    const timers = new Set<{ atMs: number; run: () => void }>()
    let nowMs = Math.ceil(performance.now())
    performance.now = () => nowMs
    Object.assign(globalThis, {
      setTimeout: (run: () => void, ms = 0) => {
        const timer = { atMs: nowMs + Math.ceil(ms), run }
        timers.add(timer)
        return timer
      },
      clearTimeout: (timer: never) => timers.delete(timer) || clearTimeout(timer)
    })
    stepping = setInterval(() => {
      const [next] = [...timers].sort((a, b) => a.atMs - b.atMs)
      if (next !== undefined) {
        timers.delete(next)
        nowMs = next.atMs
        next.run()
      }
    })
  })

  afterEach(() => {
    clearInterval(stepping)
    Object.assign(globalThis, { setTimeout, clearTimeout })
    Object.assign(performance, { now })
  })
}
