import { monotonicNow } from '../lib/clock.ts'
import { Semaphore, SharedTask } from '../lib/concurrency.ts'
import { type Deadline, delay } from '../lib/deadline.ts'
import { createPaces, type Pace, type PaceOf, takePlace } from '../peers/pace.ts'
import type { Clock } from '../peers/rate-limit.ts'
import type { ServicePeer, ServicePeers } from '../peers/service-peers.ts'
import type { PushAttempt } from './result.ts'

/** How many pushes look for a node at a time. The others choose later, when they know better which nodes are busy. */
const MAX_CHOOSING = 16

/** What the pushes of one light node share before they have chosen a node. */
export class PushQueue {
  readonly paceOf: PaceOf
  readonly #choosing = new Semaphore(MAX_CHOOSING, Infinity)
  /** The sizes of the pushes that wait in that line. */
  readonly #waiting = new Map<Deadline, number>()
  /** For small pushes, while a node refuses large ones, which may fill the other line. */
  readonly #passing = new Semaphore(MAX_CHOOSING, Infinity)
  /** Nodes that could not be reached since there was last no push. */
  readonly #unreachable = new Set<string>()
  readonly #pausing: SharedTask<void>
  #pause = { ms: 0, untilMs: 0, place: 0 }
  /** Of the last node that has refused only large pushes. */
  #refusing: Pace | undefined
  #pushes = 0

  constructor(clock?: Clock) {
    this.paceOf = createPaces(clock)
    this.#pausing = new SharedTask((signal) => (clock?.sleep ?? delay)(this.#pause.ms, signal))
  }

  /** Counts a push that begins, or one that ends. */
  count(change: 1 | -1): void {
    this.#pushes += change
    if (this.#pushes === 0) {
      this.#unreachable.clear()
    }
  }

  /** Waits until a push may look for a node. {@link PushQueue.leave} must follow. */
  async enter(push: Deadline, bytes: number): Promise<void> {
    if (this.#refusing?.letsPass(bytes) !== true) {
      this.#waiting.set(push, bytes)
      await this.#choosing.enter(push).finally(() => this.#waiting.delete(push))
    }
    if (!this.#choosing.has(push)) {
      await this.#passing.enter(push)
    }
  }

  /** Lets the next push go on. Safe to call again. */
  leave(push: Deadline): void {
    this.#choosing.leave(push)
    this.#passing.leave(push)
  }

  /** True if pushes pause because no node could be reached, and the push with this place was waiting when they began to. */
  isPausedAt(place: number): boolean {
    return this.#pausing.isRunning && place < this.#pause.place
  }

  /** Pauses until the first of the pushes that pause wants to go on. They then do so together, and keep their order. */
  pause(ms: number, place: number, signal: AbortSignal): Promise<void> {
    const untilMs = monotonicNow() + ms
    if (!this.#pausing.isRunning || untilMs < this.#pause.untilMs) {
      this.#pause = { ms, untilMs, place: takePlace() }
      this.#pausing.restart()
    }
    return this.#pausing.join(signal, place)
  }

  /** Leaves out dead nodes while a working one is only busy, because each push of a burst would lose time on them. */
  select(peers: readonly ServicePeer[]): readonly ServicePeer[] {
    const working = peers.filter(({ peerId }) => !this.#unreachable.has(peerId))
    const isBusy = working.some((peer) => peer.retryAfterMs || this.paceOf(peer).isLimited)
    return this.#pushes > 1 && isBusy ? working : peers
  }

  report(peer: ServicePeer, { status, reason, peerId }: PushAttempt): void {
    const pace = this.paceOf(peer)
    if (reason === 'not-sent') {
      this.#unreachable.add(peerId)
    } else if (status === 'published') {
      this.#unreachable.delete(peerId)
    } else if (pace.letsPass(0)) {
      this.#refusing = pace
      this.#waiting.forEach((bytes, push) => pace.letsPass(bytes) && this.#choosing.leave(push))
    }
  }
}

const QUEUES = /* @__PURE__ */ new WeakMap<ServicePeers, PushQueue>()

/** Returns the queue that all clients of some service peers share, so that their pushes keep their order. */
export function queueOf(servicePeers: ServicePeers): PushQueue {
  const queue = QUEUES.get(servicePeers) ?? new PushQueue()
  QUEUES.set(servicePeers, queue)
  return queue
}
