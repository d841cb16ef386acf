import { isHidden } from '../listeners.ts'
import { monotonicNow } from './clock.ts'
import { delay } from './deadline.ts'

const SLICE_MS = 15

/** Keeps a series of tasks that never wait from starving timers, sockets and input. */
export class TimeSlices {
  #spentMs = 0

  /** Runs a task, after a pause if the earlier ones have taken long. A hidden page never pauses, because its timers are slow. */
  async run<T>(task: () => T | Promise<T>): Promise<T> {
    if (this.#spentMs > SLICE_MS && !isHidden()) {
      this.#spentMs = 0
      await delay(0)
    }
    const startMs = monotonicNow()
    try {
      return await task()
    } finally {
      this.#spentMs += monotonicNow() - startMs
    }
  }
}
