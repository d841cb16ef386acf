import { monotonicNow } from '../../base/lib/async/clock.ts'
import { SharedTask } from '../../base/lib/async/concurrency.ts'
import { delay } from '../../base/lib/async/deadline.ts'
import { takePlace } from '../../base/peers/limits/pace.ts'

/** A pause that ends when the first of its pushes wants to go on. They then do so together, and keep their order. */
export class SharedPause {
  readonly #task = new SharedTask<void>((signal) => delay(this.#pause.ms, signal))
  #pause = { ms: 0, untilMs: 0, place: 0 }

  /** How long the pause will last, in milliseconds. Undefined if no push pauses. */
  get leftMs(): number | undefined {
    return this.#task.isRunning ? Math.max(0, this.#pause.untilMs - monotonicNow()) : undefined
  }

  /** True if pushes pause, and the push with this place was waiting when they began to. */
  includes(place: number): boolean {
    return this.#task.isRunning && place < this.#pause.place
  }

  join(ms: number, place: number, signal: AbortSignal): Promise<void> {
    const untilMs = monotonicNow() + ms
    if (!this.#task.isRunning || untilMs < this.#pause.untilMs) {
      this.#pause = { ms, untilMs, place: takePlace() }
      this.#task.restart()
    }
    return this.#task.join(signal, place)
  }
}
