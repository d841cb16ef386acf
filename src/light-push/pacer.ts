import { withSignals } from '../lib/deadline.ts'
import type { ServicePeer } from '../peers/service-peers.ts'
import type { PushAttempt } from './result.ts'

/** Few enough that a node which takes five messages a second gets them all while their timestamps are good. */
const FIRST_WINDOW = 16
const MAX_WINDOW = 32
/** The pause at a busy node during a burst. Longer ones would leave much of its rate unused. */
const BURST_PAUSE_MS = 350
/** How long a burst lasts after a success. */
const BURST_MS = 5_000

/**
 * Paces the pushes of a client to what the nodes take. Only the oldest pushes may send. Like TCP's congestion window, their number
 * grows with each success and shrinks with each "too many requests".
 */
export class Pacer {
  /** All pushes, oldest first, each with the callbacks that wait for its turn. */
  readonly #pushes = new Map<object, (() => void)[]>()
  /** Nodes that could not be reached since the queue was last empty. */
  readonly #unreachable = new Set<string>()
  readonly #now: () => number
  #window = FIRST_WINDOW
  #publishedAtMs = -Infinity

  constructor(now: () => number) {
    this.#now = now
  }

  /** How long to wait before a node is asked. */
  pauseMs(peer: ServicePeer | undefined, maxMs: number): number {
    return Math.min(peer?.retryAfterMs ?? 0, maxMs, this.#isBurst() ? BURST_PAUSE_MS : maxMs)
  }

  /** Leaves out dead nodes while a working one is only busy, because each push of a burst would lose time on them. */
  select(peers: readonly ServicePeer[]): readonly ServicePeer[] {
    const working = peers.filter(({ peerId }) => !this.#unreachable.has(peerId))
    return this.#isBurst() && working.some(({ retryAfterMs }) => retryAfterMs) ? working : peers
  }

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
    if (this.#pushes.size === 0) {
      this.#unreachable.clear()
    }
    this.#admit()
  }

  report({ status, reason, peerId }: PushAttempt): void {
    if (reason === 'rate-limited') {
      this.#window = Math.max(1, this.#window - 1)
    } else if (reason === 'not-sent') {
      this.#unreachable.add(peerId)
    } else if (status === 'published') {
      this.#unreachable.delete(peerId)
      this.#publishedAtMs = this.#now()
      this.#window = Math.min(MAX_WINDOW, this.#window + 0.5)
    }
  }

  #isBurst(): boolean {
    return (
      this.#pushes.size > FIRST_WINDOW || Math.abs(this.#now() - this.#publishedAtMs) < BURST_MS
    )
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
