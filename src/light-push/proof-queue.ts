import { Semaphore } from '../lib/concurrency.ts'
import type { Deadline } from '../lib/deadline.ts'
import type { RateLimitProver } from './proof.ts'

/** A prover without `prepare` gets several messages at a time if it is faster than this, in milliseconds. */
const QUICK_PROOF_MS = 1_000

/** Where the pushes of one client wait for the prover, so that their timestamps do not age in its own queue. */
export class ProofQueue extends Semaphore {
  readonly #now: () => number
  /** How long the last two proofs took, newest first, in milliseconds. */
  #proofsMs: readonly number[] = []
  #provedAtMs = -Infinity

  constructor(now: () => number) {
    super(1, Infinity)
    this.#now = now
  }

  /** How long a proof may take, if one was finished since this time, in milliseconds. The first may include a warm-up. */
  proofMsSince(sinceMs: number): number {
    const [last = 0, before = 0] = this.#proofsMs
    return this.#provedAtMs > sinceMs ? 1.5 * Math.min(last, before) : -Infinity
  }

  /** Encodes a message, and measures the time if the push has waited here. */
  async prove<T>(
    push: Deadline,
    prover: RateLimitProver | undefined,
    encode: () => Promise<T>
  ): Promise<T> {
    if (!this.has(push)) {
      return await encode()
    }
    if ((this.#proofsMs[0] ?? Infinity) < QUICK_PROOF_MS && prover?.prepare === undefined) {
      this.leave(push)
    }
    const startedAtMs = this.#now()
    const message = await encode()
    this.#provedAtMs = this.#now()
    this.#proofsMs = [this.#provedAtMs - startedAtMs, ...this.#proofsMs.slice(0, 1)]
    this.renew()
    this.leave(push)
    return message
  }
}
