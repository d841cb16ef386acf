import { hasErrorCode } from 'waku-light/errors'
import type { PushResult } from 'waku-light/light-push'
import type { Outcome } from './records.ts'

/** The default limit of each call, as the guides state it, and the services that it needs. */
export const CALLS = {
  push: { limitMs: 30_000, services: ['push'] },
  query: { limitMs: 30_000, services: ['store'] },
  last: { limitMs: 30_000, services: ['store'] },
  has: { limitMs: 30_000, services: ['store'] },
  lookup: { limitMs: 30_000, services: ['store'] },
  subscribe: { limitMs: 10_000, services: ['filter'] },
  uploadFile: { limitMs: 120_000, services: ['push', 'store'] },
  downloadFile: { limitMs: 120_000, services: ['store'] },
  syncNow: { limitMs: 120_000, services: ['sync', 'store'] },
  flush: { limitMs: 60_000, services: ['push', 'store'] },
  loadOlder: { limitMs: 30_000, services: ['store'] }
} as const

export const OK: Outcome = { kind: 'ok' }

export function toPushOutcome({ status, error }: PushResult): Outcome {
  if ((error === undefined) !== (status === 'published')) {
    throw new Error(`a push is ${status}, and its error is ${String(error)}`)
  }
  if (error === undefined) {
    return OK
  }
  const { kind, text } = toOutcome(error, CALLS.push.limitMs)
  const isDropped = hasErrorCode(error, 'ERR_NOT_STORED')
  return { kind: isDropped ? 'late' : kind, text: `${status}, ${text}` }
}

export function toOutcome(error: unknown, limitMs: number): Outcome {
  const text = String(error)
  const causes = hasErrorCode(error, 'ERR_NO_USABLE_PEER')
    ? error.failures.map((failure) => failure.error)
    : [error]
  // Attempts and dials have limits of their own, and report them in the same way.
  const isOwnLimit = (cause: unknown): boolean =>
    hasErrorCode(cause, 'ERR_TIMEOUT') && cause.timeoutMs === limitMs
  if (causes.length > 0 && causes.every(isOwnLimit)) {
    return { kind: 'timeout', text }
  }
  return { kind: hasErrorCode(error, 'ERR_LIMIT_EXCEEDED') ? 'late' : 'failed', text }
}
