import { monotonicNow } from '../../base/lib/async/clock.ts'
import { Semaphore } from '../../base/lib/async/concurrency.ts'
import type { Deadline } from '../../base/lib/async/deadline.ts'
import { prepareProver, type RateLimitProver } from '../proof.ts'
import { PushLine } from './push-line.ts'
import { SharedPause } from './shared-pause.ts'

/** A prover without `prepare` gets several messages at a time if it is faster than this, in milliseconds. */
const QUICK_PROOF_MS = 1_000

/** Where the pushes of one client wait for the prover, so that their timestamps do not age in its own queue. */
export class ProofQueue extends PushLine {
  /** Keeps a passing push and the first of the main line from using the prover at the same time. */
  readonly #prover = new Semaphore(1, Infinity)
  readonly #quotaPauses = new WeakMap<object, SharedPause>()
  /** How long the last two proofs took, newest first, in milliseconds. */
  #proofsMs: readonly number[] = []
  #provedAtMs = -Infinity

  constructor() {
    super(1)
  }

  /** Where pushes wait until a prover has a new quota. */
  quotaPauseOf(prover: object = this): SharedPause {
    const pause = this.#quotaPauses.get(prover) ?? new SharedPause()
    this.#quotaPauses.set(prover, pause)
    return pause
  }

  override leave(push: Deadline): void {
    this.#prover.leave(push)
    super.leave(push)
  }

  /** See {@link prepareProver}. */
  async prepare(
    push: Deadline,
    prover: RateLimitProver | undefined,
    now: () => number
  ): Promise<void> {
    await this.#prover.enter(push)
    await prepareProver(prover, push.signal, now())
    this.#prover.leave(push)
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
    await this.#prover.enter(push)
    const line = this.main.has(push) ? this.main : this.passing
    if ((this.#proofsMs[0] ?? Infinity) < QUICK_PROOF_MS && prover?.prepare === undefined) {
      this.leave(push)
    }
    const startedAtMs = monotonicNow()
    const message = await encode()
    this.#provedAtMs = monotonicNow()
    this.#proofsMs = [this.#provedAtMs - startedAtMs, ...this.#proofsMs.slice(0, 1)]
    line.renew()
    this.leave(push)
    return message
  }
}
