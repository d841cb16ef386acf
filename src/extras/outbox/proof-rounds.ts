import { backoffMs } from '../../base/lib/async/backoff.ts'
import { MAX_AGE_MS } from '../../base/lib/time.ts'
import { hasErrorCode, isWakuLightError } from '../../errors.ts'
import { namesProof, type RateLimitProver } from '../../light-push/proof.ts'
import type { PushResult } from '../../light-push/result.ts'
import { isRejected } from './push-entry.ts'

/** The first proof may be slow because the prover warms up. Further ones would only use up the quota. */
const MAX_LATE_PROOFS = 2
/** Doubles with each round that wastes proofs. At two proofs a round, that leaves 8 of the smallest quota, which is 20 in ten minutes. */
const PAUSES = { minBackoffMs: 15_000, maxBackoffMs: 600_000 }

/** What follows from a push that was not published. */
interface Verdict {
  /** Whether a new message would fail in the same way. */
  readonly isHopeless: boolean
  readonly needsProof?: true | undefined
  /** Replaces the usual back-off if it is positive. */
  readonly pauseMs: number
}

/** Decides whether and when to push an entry again, since each push uses up some of the quota of proofs. */
export class ProofRounds {
  #late = 0
  #wasted = 0

  judge(result: PushResult, prover: RateLimitProver | undefined, nowMs: number): Verdict {
    const { status, attempts, waitingUntilMs } = result
    const error: unknown = result.error
    this.#late = prover && isProvedTooLate(result) ? this.#late + 1 : 0
    if (waitingUntilMs !== undefined) {
      return { isHopeless: false, pauseMs: waitingUntilMs - nowMs }
    }
    // A refused or late proof says nothing against the message: the clock may be set, the node may learn the root, or the device
    // may get less busy. Only a prover with `prepare` is known to keep to its quota meanwhile.
    if (prover?.prepare && (attempts.some(namesProof) || this.#late > 0)) {
      return {
        isHopeless: false,
        needsProof: status === 'failed' || undefined,
        pauseMs: backoffMs(PAUSES, this.#wasted++)
      }
    }
    const isRefused = status === 'failed' && attempts.some(({ reason }) => reason !== 'not-sent')
    const hasProverFailed = prover !== undefined && error !== undefined && !isWakuLightError(error)
    return {
      isHopeless: isRejected(result) || this.#late >= MAX_LATE_PROOFS,
      needsProof: hasProverFailed || undefined,
      pauseMs: prover?.prepare && isRefused ? backoffMs(PAUSES, this.#wasted++) : 0
    }
  }
}

/** Whether the message was too old for its first attempt. */
function isProvedTooLate({ attempts, error }: PushResult): boolean {
  return (
    attempts.length === 0 && hasErrorCode(error, 'ERR_LIMIT_EXCEEDED') && error.limit === MAX_AGE_MS
  )
}
