import { hasErrorCode, isWakuLightError, type WakuLightError } from '../../errors.ts'

/**
 * What may help after an error.
 *
 * - `later`: the same request may work later, at this node or at another one.
 * - `login`: the node forbids it, until the app has logged in.
 * - `elsewhere`: this node will fail again, but another one may not.
 * - `final`: no node caused it, so no node can help.
 */
export type Verdict = 'later' | 'login' | 'elsewhere' | 'final'

/** How long a node that has refused is left alone, unless the app asks or the connection is new. In milliseconds. */
export const REFUSAL_RETRY_MS = 300_000

/**
 * Returns the verdict on an error. If several nodes have failed, the most hopeful one counts.
 *
 * @param ifForeign - for an error that is not one of this package's, such as the reason of an abort
 */
export function judge(error: unknown, ifForeign: Verdict = 'final'): Verdict {
  const cause = causeOf(error)
  if (hasErrorCode(cause, 'ERR_NO_USABLE_PEER')) {
    const verdicts = cause.failures.map((failure) => judge(failure.error, 'later'))
    return (['later', 'login'] as const).find((one) => verdicts.includes(one)) ?? 'elsewhere'
  }
  if (hasErrorCode(cause, 'ERR_REMOTE_STATUS')) {
    return judgeStatus(cause.statusCode)
  }
  if (hasErrorCode(cause, 'ERR_ADDRESS', 'ERR_CLUSTER_MISMATCH', 'ERR_UNSUPPORTED')) {
    return 'elsewhere'
  }
  if (!isWakuLightError(cause)) {
    return ifForeign
  }
  return /CONNECTION|TIMEOUT|LIMIT|VIOLATION|INVALID_MESSAGE|NOT_STORED/.test(cause.code)
    ? 'later'
    : 'final'
}

/** True if a node has caused an error, so that another one may do better. */
export function isNodeError(error: unknown): error is WakuLightError {
  return judge(error) !== 'final'
}

/** Returns the verdict on a node's refusal. */
export function judgeStatus(statusCode: number): Verdict {
  if (statusCode === 403) {
    return 'login'
  }
  return statusCode >= 400 && statusCode < 500 && statusCode !== 429 ? 'elsewhere' : 'later'
}

/** Returns why a history is incomplete, or the error itself. */
export function causeOf(error: unknown): unknown {
  return hasErrorCode(error, 'ERR_INCOMPLETE_HISTORY') ? error.cause : error
}

interface Answer {
  readonly statusCode?: number | undefined
  readonly statusDesc?: string | undefined
}

/** True for 403. Light push 2 has only texts. */
export function isForbidden({ statusCode, statusDesc = '' }: Answer): boolean {
  return statusCode === 403 || statusDesc.startsWith('forbidden')
}

/** True for an answer that a login may change. If a server refuses by throwing, our node says for a minute that it cannot check permissions. */
export function isDenial(answer: Answer): boolean {
  return isForbidden(answer) || /check permissions/.test(answer.statusDesc ?? '')
}

/** True if at least one node has given such an answer, whatever has happened at the others. */
export function isDenied(error: unknown): boolean {
  return someNode(error, (cause) => hasErrorCode(cause, 'ERR_REMOTE_STATUS') && isDenial(cause))
}

/** True if at least one node has answered 403. */
export function isForbiddenSomewhere(error: unknown): boolean {
  return someNode(error, (cause) => hasErrorCode(cause, 'ERR_REMOTE_STATUS') && isForbidden(cause))
}

/** True for "too many requests". */
export function isRateLimit(error: unknown): boolean {
  return hasErrorCode(error, 'ERR_REMOTE_STATUS') && error.statusCode === 429
}

/** True if at least one node lacks the protocol or the shard. */
export function isUnsupported(error: unknown): boolean {
  return someNode(error, (cause) => hasErrorCode(cause, 'ERR_UNSUPPORTED'))
}

function someNode(error: unknown, test: (cause: unknown) => boolean): boolean {
  const cause = causeOf(error)
  return hasErrorCode(cause, 'ERR_NO_USABLE_PEER')
    ? cause.failures.some((failure) => someNode(failure.error, test))
    : test(cause)
}

/** True if the keep-alive has ended the connection. That says nothing about a new one. */
export function isDeadConnection(error: unknown): boolean {
  return hasErrorCode(error, 'ERR_TIMEOUT') && error.operation === 'ping'
}
