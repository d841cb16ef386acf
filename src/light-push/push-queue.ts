import { Semaphore } from '../lib/concurrency.ts'
import { createPaces, type PaceOf } from '../peers/pace.ts'
import type { Clock } from '../peers/rate-limit.ts'
import type { ServicePeer, ServicePeers } from '../peers/service-peers.ts'
import type { PushAttempt } from './result.ts'

/** How many pushes look for a node at a time. The others choose later, when they know better which nodes are busy. */
const MAX_CHOOSING = 16

/** What the pushes of one light node share before they have chosen a node. */
export class PushQueue {
  readonly paceOf: PaceOf
  readonly choosing = new Semaphore(MAX_CHOOSING, Infinity)
  /** For small pushes, while large ones fill the other line and are refused. */
  readonly passing = new Semaphore(MAX_CHOOSING, Infinity)
  /** Keeps timestamps from ageing in the queue of a prover. */
  readonly proving = new Semaphore(1, Infinity)
  /** How long the last two proofs took, newest first, in milliseconds. */
  proofsMs: readonly number[] = []
  /** When the last one was finished. */
  provedAtMs = -Infinity
  /** Nodes that could not be reached since there was last no push. */
  readonly #unreachable = new Set<string>()
  #pushes = 0

  constructor(clock?: Clock) {
    this.paceOf = createPaces(clock)
  }

  /** Counts a push that begins, or one that ends. */
  count(change: 1 | -1): void {
    this.#pushes += change
    if (this.#pushes === 0) {
      this.#unreachable.clear()
    }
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
