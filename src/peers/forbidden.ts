import { hasErrorCode } from '../errors.ts'

/** How long a node that has refused is left alone, unless the app asks or the connection is new. In milliseconds. */
export const REFUSAL_RETRY_MS = 300_000

/** True if a node has answered with status 403: this client may not do that. */
export function isForbidden(error: unknown): boolean {
  return hasErrorCode(error, 'ERR_NO_USABLE_PEER')
    ? error.failures.some((failure) => isForbidden(failure.error))
    : hasErrorCode(error, 'ERR_REMOTE_STATUS') && error.statusCode === 403
}
