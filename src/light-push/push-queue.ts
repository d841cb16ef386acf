import { monotonicNow } from '../lib/clock.ts'
import { Semaphore, SharedTask } from '../lib/concurrency.ts'
import { type Deadline, delay } from '../lib/deadline.ts'
import { createPaces, type PaceOf } from '../peers/pace.ts'
import type { Clock } from '../peers/rate-limit.ts'
import type { ServicePeer, ServicePeers } from '../peers/service-peers.ts'
import type { RateLimitProver } from './proof.ts'
import type { PushAttempt } from './result.ts'

/** How many pushes look for a node at a time. The others choose later, when they know better which nodes are busy. */
const MAX_CHOOSING = 16

/** A prover without `prepare` gets several messages at a time if it is faster than this, in milliseconds. */
const QUICK_PROOF_MS = 1_000

/** What the pushes of one light node share before they have chosen a node. */
export class PushQueue {
  readonly paceOf: PaceOf
  readonly #choosing = new Semaphore(MAX_CHOOSING, Infinity)
  /** For small pushes, while large ones fill the other line and are refused. */
  readonly #passing = new Semaphore(MAX_CHOOSING, Infinity)
  /** Keeps timestamps from ageing in the queue of a prover. */
  readonly proving = new Semaphore(1, Infinity)
  /** How long the last two proofs took, newest first, in milliseconds. */
  #proofsMs: readonly number[] = []
  /** When the last one was finished. */
  #provedAtMs = -Infinity
  /** Nodes that could not be reached since there was last no push. */
  readonly #unreachable = new Set<string>()
  readonly #now: () => number
  readonly #pause: SharedTask<void>
  #pauseMs = 0
  #pushes = 0

  constructor(clock?: Clock) {
    this.paceOf = createPaces(clock)
    this.#pause = new SharedTask((signal) => (clock?.sleep ?? delay)(this.#pauseMs, signal))
    this.#now = clock?.now ?? monotonicNow
  }

  /** Counts a push that begins, or one that ends. */
  count(change: 1 | -1): void {
    this.#pushes += change
    if (this.#pushes === 0) {
      this.#unreachable.clear()
    }
  }

  /** Waits until a push may look for a node. {@link PushQueue.leave} must follow. */
  enter(push: Deadline, bytes: number, candidates: () => readonly ServicePeer[]): Promise<void> {
    const mayPass =
      this.#choosing.isFull && candidates().some((peer) => this.paceOf(peer).letsPass(bytes))
    return (mayPass ? this.#passing : this.#choosing).enter(push)
  }

  /** True while pushes pause because no node could be reached. */
  get isPausing(): boolean {
    return this.#pause.isRunning
  }

  /** Waits for the end of the pause, or begins one. All pushes share it, so that they keep their order. A pause of 0 ends it. */
  pause(pauseMs: number, place: number, signal: AbortSignal): Promise<void> {
    this.#pauseMs = pauseMs
    if (pauseMs === 0) {
      this.#pause.restart()
    }
    return this.#pause.join(signal, place)
  }

  /** Lets the next push go on. Safe to call again. */
  leave(push: Deadline): void {
    for (const line of [this.#choosing, this.#passing, this.proving]) {
      line.leave(push)
    }
  }

  /** How long a proof may take, if one was finished since this time, in milliseconds. The first may include a warm-up. */
  proofMsSince(sinceMs: number): number {
    const [last = 0, before = 0] = this.#proofsMs
    return this.#provedAtMs > sinceMs ? 1.5 * Math.min(last, before) : -Infinity
  }

  /** Encodes a message, and measures the time if the push has waited for the prover. */
  async prove<T>(
    push: Deadline,
    prover: RateLimitProver | undefined,
    encode: () => Promise<T>
  ): Promise<T> {
    if (!this.proving.has(push)) {
      return await encode()
    }
    if ((this.#proofsMs[0] ?? Infinity) < QUICK_PROOF_MS && prover?.prepare === undefined) {
      this.proving.leave(push)
    }
    const startedAtMs = this.#now()
    const message = await encode()
    this.#provedAtMs = this.#now()
    this.#proofsMs = [this.#provedAtMs - startedAtMs, ...this.#proofsMs.slice(0, 1)]
    this.proving.renew()
    return message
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
