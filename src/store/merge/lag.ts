import { monotonicNow, monotonicNowWithSleep as now } from '../../base/lib/async/clock.ts'
import { judge } from '../../base/lib/verdict.ts'
import type { ServicePeer } from '../../base/peers/service-peers.ts'
import { TimeoutError } from '../../errors.ts'
import type { RequestContext } from '../session/session.ts'
import type { WalkInit } from '../walk/strategy.ts'

/** A node that answers this much later than another one is late, in milliseconds. */
export const GRACE_MS = 1_000

/** From this lag on it is down. With the time that it takes to notice, that is just under three seconds. */
export const DOWN_MS = 2_800

/** How often a slow node is checked, in milliseconds. */
export const CHECK_MS = 50

/** A lag that nothing has confirmed for this long is forgotten, in milliseconds. */
const TRUSTED_MS = 60_000

/** How much later than the other listed node a node answers. All reads of a light node share it. */
export class Lag {
  /** True if a read has given up on the node because of a download. That is no lag, since it ends with the download. */
  isStuck = false
  /** When a read last asked the node. */
  askedAtMs = Infinity
  readonly #peer: ServicePeer
  #ms = 0
  #measuredAtMs = -Infinity
  #error: Error | undefined
  /** When the answer to the running probe was due. */
  #dueAtMs = Infinity
  #probeAtMs = -Infinity

  constructor(peer: ServicePeer) {
    this.#peer = peer
  }

  /** Infinity from a failed probe until the node is heard again, and while it refuses connections. */
  get ms(): number {
    const isCurrent =
      this.#ms === Infinity ? this.#peer.isUnresponsive : now() < this.#measuredAtMs + TRUSTED_MS
    this.#ms = isCurrent ? this.#ms : 0
    return this.#peer.dialRefusal ? Infinity : Math.max(this.#ms, now() - this.#dueAtMs)
  }

  /** "Too many requests" is an answer, so it causes no lag until the node is overloaded. */
  set ms(ms: number) {
    const { isPausing, retryAfterMs, isOverloaded } = this.#peer.pace
    this.#ms = isPausing && retryAfterMs > 0 && !isOverloaded ? 0 : ms
    this.#measuredAtMs = now()
  }

  /** Counts the node as down. */
  fail(error: Error): void {
    this.ms = Infinity
    this.#error = error
  }

  /** Says why a read goes on without the node, after it has waited this long. */
  toError(waitedMs: number): Error {
    const error = this.ms === Infinity ? (this.#peer.dialRefusal?.error ?? this.#error) : undefined
    return error ?? new TimeoutError('store query', Math.ceil(waitedMs), 'another node was quicker')
  }

  /**
   * Measures the lag with a small request, since reads don't wait long enough for that. If it fails, the probes for unresponsive nodes
   * take over.
   *
   * @param usualMs - how long the other node takes
   */
  async probe(usualMs: number): Promise<void> {
    const askedAtMs = now()
    if (askedAtMs < this.#probeAtMs) {
      return
    }
    this.#probeAtMs = Infinity
    this.#dueAtMs = this.#peer.pace.isLimited ? Infinity : askedAtMs + usualMs // A pause is no lag.
    try {
      await this.#peer.probe()
      const sinceDialMs = monotonicNow() - this.#peer.reachedAtMs
      // One slow answer makes a node late, but not down: the device's own link may have stalled.
      const maxMs = this.#ms >= DOWN_MS ? Infinity : GRACE_MS
      this.ms = Math.min(now() - this.#dueAtMs, sinceDialMs, maxMs)
    } catch (error) {
      this.fail(error as Error)
      if (judge(error) === 'later') {
        this.#peer.demote('silent')
      }
    }
    this.#dueAtMs = Infinity
    this.#probeAtMs = now() + (now() - askedAtMs) // An overloaded node needs a rest.
  }
}

const LAGS = /* @__PURE__ */ new WeakMap<ServicePeer, Lag>()

export function lagOf(peer: ServicePeer): Lag {
  const lag = LAGS.get(peer) ?? new Lag(peer)
  LAGS.set(peer, lag)
  return lag
}

/** True if a node is late, or has lately refused requests as too many. */
export function isBehind(peer: ServicePeer): boolean {
  return lagOf(peer).ms >= GRACE_MS || peer.pace.isLimited
}

/** True if a read that has gone on without a node can use it again without being held up. */
export function keepsUp(peer: ServicePeer): boolean {
  return lagOf(peer).ms < GRACE_MS && peer.pace.retryAfterMs === 0
}

/** True for a call that goes on without a late node, because its pages can say so. */
export function showsDoubt({ policy }: RequestContext): boolean {
  return policy?.needs === undefined
}

/**
 * True if a node is sending a download, which a call that can show doubt should not wait behind. That excludes the ranges of `parallel`,
 * which share one node on purpose.
 */
export function isOccupied(peer: ServicePeer, init: WalkInit): boolean {
  return showsDoubt(init) && init.mayAskSecond !== false && peer.isDownloading
}
