/** Makes timers and both clocks skip all waits in the tests of a suite. Time stands still while a part is read or encrypted. Needs Node. */
export function useSkippedTime(): { advance(ms: number): void; readonly timers: number } {
  const real = { setTimeout, clearTimeout, dateNow: Date.now, performanceNow: performance.now }
  const timers = new Set<{ atMs: number; run: () => void }>()
  const restore: (() => void)[] = []
  let nowMs = 0
  let working = 0
  let ticking: ReturnType<typeof setImmediate>
  const tick = (): void => {
    ticking = setImmediate(tick)
    const [next] = [...timers].sort((a, b) => a.atMs - b.atMs)
    if (next !== undefined && working === 0) {
      timers.delete(next)
      nowMs = Math.max(nowMs, next.atMs)
      next.run()
    }
  }
  const watch = (owner: object, name: string): void => {
    const original = Reflect.get(owner, name) as (...args: unknown[]) => Promise<unknown>
    Reflect.set(owner, name, function (this: unknown, ...args: unknown[]) {
      working++
      return original.apply(this, args).finally(() => working--)
    })
    restore.push(() => Reflect.set(owner, name, original))
  }

  beforeEach(() => {
    nowMs = real.dateNow()
    timers.clear()
    watch(Blob.prototype, 'arrayBuffer')
    for (const name of ['importKey', 'encrypt', 'decrypt', 'digest']) {
      watch(crypto.subtle, name)
    }
    Object.assign(globalThis, {
      setTimeout: (run: () => void, ms = 0) => {
        const timer = { atMs: nowMs + Math.ceil(ms), run }
        timers.add(timer)
        return timer
      },
      clearTimeout: (timer: never) => timers.delete(timer) || real.clearTimeout(timer)
    })
    Date.now = () => nowMs
    performance.now = () => nowMs
    ticking = setImmediate(tick)
  })

  afterEach(() => {
    clearImmediate(ticking)
    restore.splice(0).forEach((undo) => undo())
    Object.assign(globalThis, { setTimeout: real.setTimeout, clearTimeout: real.clearTimeout })
    Date.now = real.dateNow
    performance.now = real.performanceNow
  })

  return {
    advance(ms) {
      nowMs += ms
    },
    get timers() {
      return timers.size
    }
  }
}
