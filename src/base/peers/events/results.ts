// Turns errors and answers into results that may be logged.

import { hasErrorCode, isWakuLightError } from '../../../errors.ts'
import { mentionOffline } from '../../lib/offline.ts'
import { isNodeError } from '../../lib/verdict.ts'
import type { NodeResult } from '../model/node-event.ts'

/** What a node's response says about the request. */
export interface ResponseStatus {
  readonly isAccepted: boolean
  readonly statusCode?: number | undefined
  readonly statusDesc?: string | undefined
}

/** Causes by a refusal's code and description. The texts are fixed, because a node may quote a topic or a message. */
const REFUSALS: readonly (readonly [RegExp, string])[] = [
  [/disk (is )?full|no space left/i, "the node's disk is full"],
  [/check (permissions|whether)/, "the node could not check this client's permissions"],
  [
    /^429 .*budget/,
    'too many requests: this IP address has used up the budget that the node allows it'
  ],
  [/^429|rate-limited/, "too many requests: the node's rate limit was exceeded"],
  [/^403|forbidden/, 'forbidden: the node does not allow this client, topic or query'],
  [/^404/, 'the node has no such subscription'],
  [/^413|size exceed/i, 'the message is too large'],
  [/^421/, 'the node does not serve the requested shard'],
  [/^504|\brln\b/i, 'the RLN proof is missing or invalid'],
  [/timestamp/i, "the timestamp is too far from the node's clock"],
  [/^503 .*maximum/, 'the node has reached its subscription limit'],
  [
    /not-relayed/,
    'the node did not relay the message, either because it had no peers or because the message was a duplicate'
  ],
  [/^4/, 'the node rejected the request as invalid']
]

/** Returns the result of a request that the node has answered. */
export function fromStatus({ isAccepted, statusCode, statusDesc }: ResponseStatus): NodeResult {
  const code = statusCode === undefined ? {} : { statusCode }
  if (isAccepted) {
    return { outcome: 'ok', ...code }
  }
  const text = `${statusCode} ${statusDesc}`
  const [, reason = 'the node returned an error'] =
    REFUSALS.find(([pattern]) => pattern.test(text)) ?? []
  return { outcome: 'refused', ...code, errorCode: 'ERR_REMOTE_STATUS', reason }
}

/** Returns the result of a failure. Only our own errors are quoted, since an app's may hold anything. */
export function fromFailure(error: unknown): NodeResult {
  if (hasErrorCode(error, 'ERR_REMOTE_STATUS')) {
    const { statusCode, statusDesc } = error
    return fromStatus({ isAccepted: false, statusCode, statusDesc })
  }
  if (!isWakuLightError(error)) {
    return { outcome: 'failed' }
  }
  const reason = mentionOffline(hidePaths(error.message))
  return { outcome: 'failed', errorCode: error.code, reason }
}

/**
 * Returns the result of an error that the node may or may not have caused.
 *
 * @param isAborted - true if the error is why the caller gave up, which may be the failure of another node
 */
export function fromError(error: unknown, isAborted: boolean): NodeResult {
  if (isWakuLightError(error) && error.subcode === 'overtaken') {
    return { outcome: 'overtaken', reason: error.message }
  }
  const isFailure = isAborted ? hasErrorCode(error, 'ERR_TIMEOUT') : isNodeError(error)
  return isFailure ? fromFailure(error) : { outcome: 'cancelled' }
}

/** Removes the paths of URLs and multiaddrs from a text. Gateways keep access tokens there. */
export function hidePaths(text: string): string {
  return text.replace(/(:\/\/[^\s/\\{]*[/\\]|\/http-path\/)\S*[^\s:;]/g, '$1…')
}
