import { monotonicNowWithSleep as now } from '../../lib/async/clock.ts'
import { delay } from '../../lib/async/deadline.ts'
import { PATIENCE_MS } from '../../lib/async/hedge.ts'
import type { Pace } from '../limits/pace.ts'

/** The time between two probes, in milliseconds. */
const PROBE_MS = 60_000

/** How many probes follow the last call that has skipped the node. */
const MAX_PROBES = 15

/** How long a node counts as unresponsive if nothing confirms that, in milliseconds. */
const TRUSTED_MS = 120_000

/** Sends a request whose answer shows that a node is back. */
export type Probe = () => Promise<unknown>

interface RecurringProbe {
  readonly probe: Probe
  readonly closing: AbortSignal
}

/** Knows whether one service of a node is unresponsive, and finds out when it is back. */
export class Silence {
  readonly #pace: Pace
  #recurring: RecurringProbe | undefined
  #isSilent = (): boolean => false
  #notedAtMs = -Infinity
  #probeAtMs = -Infinity
  #probesLeft = 0
  #isProbing = false

  constructor(pace: Pace) {
    this.#pace = pace
  }

  /** Without a recurring probe, only a real request could confirm this, so it does not expire. */
  get isUnresponsive(): boolean {
    const isCurrent = this.#recurring === undefined || now() - this.#notedAtMs < TRUSTED_MS
    return isCurrent && (this.#isSilent() || this.#pace.keepsRefusing)
  }

  /** @param isSilent - a function, if the proof may come later */
  note(isSilent: boolean | (() => boolean)): void {
    this.#isSilent = typeof isSilent === 'function' ? isSilent : () => isSilent
    this.#notedAtMs = now()
  }

  /** Sets a probe that can be sent at any time. */
  setProbe(probe: Probe, closing: AbortSignal): void {
    this.#recurring = { probe, closing }
  }

  /** See {@link ServicePeer.probe}. */
  async probe(): Promise<unknown> {
    return await this.#recurring?.probe()
  }

  /** See {@link ServicePeer.recheck}. */
  recheck(once?: Probe): void {
    if (!this.isUnresponsive) {
      return
    }
    if (once !== undefined && now() >= this.#probeAtMs) {
      this.#send(once).catch(() => {})
    } else if (this.#recurring !== undefined) {
      this.#probesLeft = MAX_PROBES
      if (!this.#isProbing) {
        this.#keepProbing(this.#recurring).catch(() => {}) // Closing ends it.
      }
    }
  }

  async #keepProbing(first: RecurringProbe): Promise<void> {
    this.#isProbing = true
    while (this.isUnresponsive && this.#probesLeft-- > 0) {
      await delay(Math.max(0, this.#probeAtMs - now()), first.closing)
      if (this.isUnresponsive) {
        await this.#send((this.#recurring ?? first).probe)
      }
    }
    this.#isProbing = false
  }

  async #send(probe: Probe): Promise<void> {
    const atMs = now()
    this.#probeAtMs = atMs + PROBE_MS
    await probe().catch(() => {}) // The request itself notes the outcome.
    // After a slow answer the pause stays, or a node that is always too slow would delay every call.
    if (!this.isUnresponsive && now() - atMs < PATIENCE_MS) {
      this.#probeAtMs = -Infinity
    }
  }
}
