import { ConnectionError } from '../../../errors.ts'
import { backoffMs } from '../../lib/async/backoff.ts'
import { monotonicNow } from '../../lib/async/clock.ts'

/** A connection that ends sooner than this counts as dropped, in milliseconds. */
const STABLE_MS = 60_000

/** Drops in a row that may be bad luck. */
const TOLERATED_DROPS = 2

/** The pause before the next dial. Calls wait that long if there is no other node. */
const PAUSE = { minBackoffMs: 500, maxBackoffMs: 4_000 }

/**
 * Notices a node that accepts connections and soon ends them. logos-delivery drops its oldest client for each further one from the
 * same IP address, so clients that dial again at once keep evicting each other.
 */
export class Drops {
  #count = 0
  #droppedAtMs = -Infinity
  #refusal: Error | undefined

  /** Counts a connection that has ended, with the error if the node has turned it away. */
  add(durationMs: number, refusal?: Error): void {
    this.#refusal = refusal
    this.#count = durationMs < STABLE_MS ? this.#count + 1 : 0
    this.#droppedAtMs = monotonicNow()
  }

  /** Forgets the drops, because they had another cause, such as an outage. */
  reset(): void {
    this.#count = 0
    this.#refusal = undefined
  }

  /** True while the node keeps dropping us. */
  get areFrequent(): boolean {
    return this.#count > TOLERATED_DROPS && monotonicNow() - this.#droppedAtMs < STABLE_MS
  }

  /** When the node may be dialed again. */
  get pausedUntilMs(): number {
    const pauseMs = backoffMs(PAUSE, this.#count - TOLERATED_DROPS)
    return this.areFrequent ? this.#droppedAtMs + pauseMs : 0
  }

  /** Set while the node turns our connections away. One that is open is then about to end too. */
  get refusal(): Error | undefined {
    return monotonicNow() - this.#droppedAtMs < STABLE_MS ? this.#refusal : undefined
  }

  /** The likely cause, while the node keeps dropping us. */
  get error(): Error | undefined {
    return this.areFrequent && this.refusal === undefined
      ? new ConnectionError(
          'the connection keeps dropping; the node may be limiting the number of clients per IP address (--ip-colocation-limit)'
        )
      : this.refusal
  }
}
