// Browsers don't say why a WebSocket failed to open. This file sums up such failures in one sentence that names the likely causes.

import {
  ConnectionError,
  hasErrorCode,
  NoUsablePeerError,
  type PeerFailure,
  TimeoutError
} from '../../errors.ts'
import { isOffline } from '../lib/listeners.ts'
import { mentionOffline, OFFLINE } from '../lib/offline.ts'
import { judge } from '../lib/verdict.ts'

/** Creates the error for a call that has run out of nodes. */
export function createOutageError(failures: readonly PeerFailure[]): NoUsablePeerError {
  const hasAnswered = (id: string): boolean =>
    failures.some(
      ({ peerId, error }) =>
        peerId === id && !isLinkError(error) && !hasErrorCode(error, 'ERR_ADDRESS')
    )
  const unreached = failures.filter(
    ({ peerId, error }) => isLinkError(error) && error.unreached && !hasAnswered(peerId)
  )
  if (isOffline() && failures.length > 0 && failures.every(({ error }) => isLinkError(error))) {
    return new NoUsablePeerError(failures, describe(unreached))
  }
  // That a connection broke says nothing new once its node can't be dialed.
  const others = failures.filter(
    ({ peerId, error }) => !isLinkError(error) || !unreached.some((one) => one.peerId === peerId)
  )
  const parts = [
    unreached.length > 0 && describe(unreached),
    (others.length > 0 || failures.length === 0) && new NoUsablePeerError(others).message
  ]
  const message = parts.filter(Boolean).join('; ')
  const isTemporary = failures.some(({ error }) => judge(error, 'later') === 'later')
  return new NoUsablePeerError(failures, isTemporary ? mentionOffline(message) : message)
}

/**
 * For calls that report the error of a single attempt. If that error doesn't state its cause, returns one with the same code that does.
 *
 * @param failures - those of all attempts
 */
export function explainFailure<T>(error: T, failures: readonly PeerFailure[]): T | Error {
  if (!isLinkError(error) || !(error.unreached || isOffline())) {
    return error
  }
  const { message } = createOutageError(failures)
  const explained = hasErrorCode(error, 'ERR_TIMEOUT')
    ? new TimeoutError(error.operation, error.timeoutMs, message)
    : new ConnectionError(message, { cause: error })
  // A merge may sum it up with the errors of other nodes.
  return Object.defineProperty(explained, 'unreached', { value: error.unreached })
}

function isLinkError(error: unknown): error is ConnectionError | TimeoutError {
  return hasErrorCode(error, 'ERR_CONNECTION', 'ERR_TIMEOUT')
}

function describe(failures: readonly PeerFailure[]): string {
  const nodes = failures.flatMap(({ error }) => (isLinkError(error) && error.unreached) || [])
  const addresses = [...new Set(nodes.map(({ address }) => address))]
  const start = `cannot connect to ${addresses.join(' or ') || 'a service node'}`
  if (isOffline()) {
    return `${start}, because ${OFFLINE}`
  }
  // A page in the local network needs no permission, whatever its state, so the other causes remain possible.
  const denied = nodes.find((node) => node.deniedPermission)?.deniedPermission
  const denial = denied ? `this page lacks the browser's "${denied}" permission, ` : ''
  return `${start}, probably because ${denial}the service node is down, the address is wrong or the certificate is not trusted; run "waku-light check" with the address to find the cause`
}
