/** Time limits that end when the test says so, however slow the machine is. */
export interface HeldTimers {
  /** Number of timers that have neither fired nor been cleared. */
  pending(): number
  /** Fires the pending timers, or only those with this delay. */
  expire(ms?: number): void
}

/** Keeps the timers that `setTimeout` starts during `run` from firing by themselves, if they have one of these delays. */
export async function withHeldTimers<T>(
  delaysMs: readonly number[],
  run: (timers: HeldTimers) => Promise<T>
): Promise<T> {
  const { setTimeout: start, clearTimeout: clear } = globalThis
  const held = new Map<unknown, { readonly ms: number; readonly fire: () => void }>()
  globalThis.setTimeout = ((callback: (...args: unknown[]) => void, ms = 0, ...args: unknown[]) => {
    if (!delaysMs.includes(ms)) {
      return start(callback, ms, ...args)
    }
    const timer = start(() => {}, ms)
    held.set(timer, { ms, fire: () => callback(...args) })
    return timer
  }) as typeof setTimeout
  globalThis.clearTimeout = (timer: Parameters<typeof clear>[0]) => {
    held.delete(timer)
    clear(timer)
  }
  const expire = (onlyMs?: number): void => {
    for (const [timer, { ms, fire }] of [...held]) {
      if (ms === (onlyMs ?? ms) && held.delete(timer)) {
        fire()
      }
    }
  }
  try {
    return await run({ pending: () => held.size, expire })
  } finally {
    globalThis.setTimeout = start
    globalThis.clearTimeout = clear
  }
}
