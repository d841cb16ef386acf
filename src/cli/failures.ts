import { SET_NETWORK, USE_NEW_KEY } from '../base/lib/shared-texts.ts'
import { hasErrorCode, isWakuLightError } from '../errors.ts'

/** Exit codes, apart from those of signals. */
export const EXIT = { ok: 0, failed: 1, usage: 2, unknown: 3 } as const

/** The command line, or a key that it names, is wrong. */
export class UsageError extends Error {}

/** The process got a signal. */
export class Interrupt extends Error {
  readonly exitCode: number

  constructor(exitCode: number) {
    super('interrupted')
    this.exitCode = exitCode
  }
}

/** Nobody reads standard output any more, as after `| head`. */
export class OutputClosed extends Error {}

/** Says what status 403 means, with the node's own words. */
export function describeRefusal(statusDesc: string | undefined): string {
  return `the node denied the request (403${statusDesc ? `: ${statusDesc}` : ''})`
}

/** Returns an error, its causes, and the failures of all nodes in it. */
export function listCauses(error: unknown): unknown[] {
  const inner = hasErrorCode(error, 'ERR_NO_USABLE_PEER')
    ? error.failures.map((failure) => failure.error)
    : error instanceof Error && error.cause !== undefined
      ? [error.cause]
      : []
  return [error, ...inner.flatMap(listCauses)]
}

/** True if a restricted node has refused. Such a node is not broken, and asking again does not help. */
export function isRefusal(error: unknown): boolean {
  return listCauses(error).some(
    (cause) => hasErrorCode(cause, 'ERR_REMOTE_STATUS') && cause.statusCode === 403
  )
}

/** True if an error's message already says which address could not be reached. */
export function namesNode(error: Error): boolean {
  return hasErrorCode(error, 'ERR_NO_USABLE_PEER')
    ? error.failures.some((failure) => namesNode(failure.error))
    : isWakuLightError(error) && error.namesNode === true
}

/** Describes an error for the user. The text may hold a node's words, so it still has to be escaped. */
export function describeError(error: unknown): string {
  if (hasErrorCode(error, 'ERR_REMOTE_STATUS') && error.statusCode === 403) {
    return describeRefusal(error.statusDesc)
  }
  if (hasErrorCode(error, 'ERR_INCOMPLETE_HISTORY')) {
    return describeError(error.cause)
  }
  if (hasErrorCode(error, 'ERR_NO_USABLE_PEER') && error.failures.length > 0) {
    const { failures } = error
    const describe = ({ peerId, error: cause }: (typeof failures)[number]): string =>
      failures.length === 1 || namesNode(cause) || cause.message.includes(peerId)
        ? describeError(cause)
        : `${peerId}: ${describeError(cause)}`
    return [...new Set(failures.map(describe))].join('; ')
  }
  if (hasErrorCode(error, 'ERR_MESSAGE_TOO_LARGE')) {
    return `message of ${error.sizeBytes} bytes exceeds the limit of ${error.limitBytes} bytes`
  }
  return (error instanceof Error ? error.message : String(error))
    .replace(SET_NETWORK, 'pass --cluster-id with either --shard or --shard-count')
    .replace(USE_NEW_KEY, 'omit --peer-key-file and unset WAKU_LIGHT_PEER_KEY')
}
