import { withSignals } from '../lib/deadline.ts'
import type { PushOutcome } from './result.ts'

/** Few enough that a node which takes five messages a second gets them all while their timestamps are good. */
const FIRST_WINDOW = 16
const MAX_WINDOW = 32

/**
 * Paces the pushes of a client to what the nodes take. Only the oldest pushes may send. Like TCP's congestion window, their number
 * grows with each success and shrinks with each "too many requests".
 */
export class Pacer {
  /** All pushes, oldest first, each with the callbacks that wait for its turn. */
  readonly #pushes = new Map<object, (() => void)[]>()
  #window = FIRST_WINDOW

  /** Resolves when a push may send. It keeps its place until it leaves. */
  async wait(push: object, signal: AbortSignal): Promise<void> {
    await withSignals(
      [signal],
      () =>
        new Promise<void>((resolve) => {
          this.#pushes.set(push, [...(this.#pushes.get(push) ?? []), resolve])
          this.#admit()
        })
    )
  }

  leave(push: object): void {
    this.#pushes.delete(push)
    this.#admit()
  }

  report({ status, reason }: PushOutcome): void {
    if (reason === 'rate-limited') {
      this.#window = Math.max(1, this.#window - 1)
    } else if (status === 'published') {
      this.#window = Math.min(MAX_WINDOW, this.#window + 0.5)
    }
  }

  #admit(): void {
    let count = 0
    for (const waiting of this.#pushes.values()) {
      if (++count > this.#window) {
        return
      }
      for (const resolve of waiting.splice(0)) {
        resolve()
      }
    }
  }
}
