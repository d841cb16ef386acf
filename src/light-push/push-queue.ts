import { createPaces, Pace, type PaceOf } from '../peers/pace.ts'
import type { Clock } from '../peers/rate-limit.ts'
import type { ServicePeer } from '../peers/service-peers.ts'
import type { PushAttempt } from './result.ts'

/** How many pushes look for a node at a time. The others choose later, when they know better which nodes are busy. */
const MAX_CHOOSING = 16

/** What the pushes of one client share while they wait for their first turn at a node. */
export class PushQueue {
  readonly paceOf: PaceOf
  readonly choosing: Pace
  /** Keeps timestamps from ageing in the queue of a prover. */
  readonly proving: Pace
  /** How long the last two proofs took, newest first, in milliseconds. */
  proofsMs: readonly number[] = []
  /** When the last one was finished, in milliseconds since the Unix epoch. */
  provedAtMs = -Infinity
  /** Nodes that could not be reached since the client was last idle. */
  readonly #unreachable = new Set<string>()
  #pushes = 0

  constructor(clock: Clock) {
    this.paceOf = createPaces(clock)
    this.choosing = new Pace(MAX_CHOOSING, Infinity, clock)
    this.proving = new Pace(1, Infinity, clock)
  }

  /** Counts a push until it ends. */
  async during<T>(push: () => Promise<T>): Promise<T> {
    this.#pushes++
    try {
      return await push()
    } finally {
      if (--this.#pushes === 0) {
        this.#unreachable.clear()
      }
    }
  }

  /** Tells the waiting pushes that an earlier one is moving. */
  moved(): void {
    this.choosing.moved()
    this.proving.moved()
  }

  /** Leaves out dead nodes while a working one is only busy, because each push of a burst would lose time on them. */
  select(peers: readonly ServicePeer[]): readonly ServicePeer[] {
    const working = peers.filter(({ peerId }) => !this.#unreachable.has(peerId))
    const isBusy = working.some((peer) => peer.retryAfterMs || this.paceOf(peer).isLimited)
    return this.#pushes > 1 && isBusy ? working : peers
  }

  report({ status, reason, peerId }: PushAttempt): void {
    if (reason === 'not-sent') {
      this.#unreachable.add(peerId)
    } else if (status === 'published') {
      this.#unreachable.delete(peerId)
      this.moved()
    }
  }
}
