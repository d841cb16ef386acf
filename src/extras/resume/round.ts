import { isUnsupported, judge } from '../../base/lib/verdict.ts'
import { inListedOrder } from '../../base/peers/listed.ts'
import { createOutageError } from '../../base/peers/outage.ts'
import type { ServicePeer } from '../../base/peers/service-peers.ts'
import type { PeerFailure } from '../../errors.ts'

/** Undefined stands for the node that the store client chooses. */
export type Target = ServicePeer | undefined

/** The outcome of asking all nodes. */
export interface Answers {
  /** False if a node has failed that may answer later. */
  readonly isComplete: boolean
  /** Those of them that the app has listed. */
  readonly missing: readonly ServicePeer[]
}

/** Keeps track of one question to several nodes: who is due, and who has answered. */
export class Round {
  /** For each node that was asked, in that order. */
  readonly outcomes: Map<Target, 'running' | 'answered' | PeerFailure[]> = new Map()
  readonly #listed: readonly ServicePeer[]

  constructor(listed: readonly ServicePeer[]) {
    this.#listed = listed
  }

  /** The first listed nodes that have yet to be asked. One that turns out to lack the shard makes room for the next. */
  findDue(count: number): ServicePeer[] {
    return this.#fit.slice(0, count).filter((peer) => !this.outcomes.has(peer))
  }

  /** Only the answers of the nodes before it show whether a node is the first that serves the shard. */
  mayBeFirst(peer: ServicePeer): boolean {
    const hasEnded = (one: ServicePeer): boolean =>
      (this.outcomes.get(one) ?? 'running') !== 'running'
    return (
      this.#listed.find((one) => one === peer || (hasEnded(one) && !this.#isUnfit(one))) === peer
    )
  }

  /** @throws if all nodes have failed */
  conclude(): Answers {
    const failed = [...this.outcomes.keys()].filter(
      (peer) => this.outcomes.get(peer) !== 'answered'
    )
    if (failed.length === this.outcomes.size) {
      throw toRefusalOrOutage(failed.flatMap((peer) => this.#failuresOf(peer)))
    }
    // A node may have turned out to be of another cluster.
    const missing = inListedOrder(this.#fit).filter((peer) => failed.includes(peer))
    return { isComplete: failed.every((peer) => this.#isUnfit(peer)), missing }
  }

  get #fit(): ServicePeer[] {
    return this.#listed.filter((peer) => !this.#isUnfit(peer))
  }

  #isUnfit(peer: Target): boolean {
    return this.#failuresOf(peer).some(({ error }) => isUnsupported(error))
  }

  #failuresOf(peer: Target): PeerFailure[] {
    const outcome = this.outcomes.get(peer)
    return Array.isArray(outcome) ? outcome : []
  }
}

/** Says why no node could be asked. If all forbid it, that is the error. */
export function toRefusalOrOutage(failures: readonly PeerFailure[]): Error {
  const refusal = failures.every(({ error }) => judge(error) === 'login') ? failures[0] : undefined
  return refusal?.error ?? createOutageError(failures)
}
