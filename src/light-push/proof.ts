import type { WakuMessage } from '../base/message/message.ts'
import { InvalidArgumentError, LimitExceededError } from '../errors.ts'
import type { PushOutcome } from './result.ts'

/** The context that is passed to a {@link RateLimitProver} along with the message. */
export interface ProofContext {
  /** Aborted when the proof is no longer needed. */
  readonly signal: AbortSignal
  /**
   * True if a service node rejected the previous proof for this message. In that case, fetch a new
   * Merkle path and also use a new RLN message id, because the rejection doesn't say whether the
   * Merkle root was outdated or the message id had already been used.
   */
  readonly isRenewal: boolean
}

/**
 * A function that creates the rate limit proof for a message. The message already has its
 * timestamp, and must be sent within 18 s of that time. If the quota of proofs is exhausted, the
 * function should throw an error whose `waitUntilMs` property is the time at which the quota
 * resets, in milliseconds.
 */
export interface RateLimitProver {
  (
    message: WakuMessage,
    pubsubTopic: string,
    context?: ProofContext
  ): Uint8Array | Promise<Uint8Array>
  /**
   * Does any slow work that is needed before a rate limit proof can be generated. It is called for
   * each message, before the message gets its timestamp. If a prover has this method, new messages
   * are passed to the prover one at a time.
   *
   * @returns undefined if a proof can be generated now. If the quota of proofs is exhausted,
   * returns `{ waitUntilMs }`: the time at which the quota resets, on the same clock as `nowMs`.
   */
  prepare?:
    | ((context: {
        readonly signal: AbortSignal
        readonly nowMs: number
      }) => Promise<{ readonly waitUntilMs: number } | undefined>)
    | undefined
}

export function assertProver(proof: unknown): void {
  if (proof !== undefined && typeof proof !== 'function') {
    throw new InvalidArgumentError('proof', 'must be a function; if it is a promise, await it')
  }
}

/** Throws what the prover throws, or an error with `waitUntilMs` if it has no quota. */
export async function prepareProver(
  proof: RateLimitProver | undefined,
  signal: AbortSignal,
  nowMs: number
): Promise<void> {
  const waitUntilMs = toWaitUntilMs(await proof?.prepare?.({ signal, nowMs }))
  if (waitUntilMs !== undefined) {
    const error = new LimitExceededError('the quota for rate limit proofs is used up', 0)
    throw Object.assign(error, { waitUntilMs })
  }
}

/** Reads from the answer or error of a prover when it has a new quota. */
export function toWaitUntilMs(answer: unknown): number | undefined {
  const waitUntilMs = (answer as { waitUntilMs?: number } | undefined)?.waitUntilMs
  return Number.isFinite(waitUntilMs) ? waitUntilMs : undefined
}

/** Checks the description too, because light push 2 has no status codes. */
export function isProofRefused(outcome: PushOutcome): boolean {
  return outcome.reason === 'refused' && (outcome.statusCode === 420 || namesProof(outcome))
}

/** True if a node has let a proof pass. It refuses the same proof from then on, which says nothing against the membership. */
export function isProofTaken({ reason }: PushOutcome): boolean {
  return reason === 'not-relayed'
}

/** Names the likely causes of a refusal, because nodes have one text for all that can be wrong with a proof. */
export function toProofHint(
  attempts: readonly PushOutcome[],
  hasProof: boolean
): string | undefined {
  if (!attempts.some(namesProof) || attempts.some(isProofTaken)) {
    return undefined
  }
  return hasProof
    ? "check your RLN membership, and that this device's clock is accurate to within 20 s"
    : 'this network requires a rate limit proof; pass the `proof` option'
}

export function namesProof({ statusDesc = '' }: PushOutcome): boolean {
  return /\brln\b/i.test(statusDesc)
}
