// Sends requests to one service of a node, and feeds their results to its pace and score.

import { hasErrorCode } from '../errors.ts'
import type { Deadline } from '../lib/deadline.ts'
import { isOffline } from '../lib/listeners.ts'
import { isNodeError, isRateLimit, isUnsupported } from '../lib/verdict.ts'
import { upgradeRequest } from './deprecated.ts'
import { type PeerService } from './peer.ts'
import { type ReadyConnection, sendRequest } from './request.ts'
import type { PeerRequest, PeerResponse, ServicePeer } from './service-peers.ts'

/** See {@link ServicePeers.request}. */
export async function requestService(
  { pace, score }: PeerService,
  connect: () => Promise<ReadyConnection>,
  request: PeerRequest,
  deadline: Deadline
): Promise<PeerResponse & ServicePeer> {
  try {
    // Requests to a node that is down fail at once, also those that wait for a turn.
    await connect().catch((error: unknown) => {
      if (!deadline.aborted) {
        pace.fail(error)
      }
      throw error
    })
    return await pace.send(request.turn, deadline, () =>
      sendRequest(connect, upgradeRequest(request), deadline)
    )
  } catch (error) {
    // A response that is too long may be correct: the store client then asks for a smaller page.
    if (isFault(error) && !hasErrorCode(error, 'ERR_LIMIT_EXCEEDED') && !isOffline()) {
      score.failed()
    }
    throw error
  }
}

/** See {@link ServicePeers.reportResult}. */
export function recordResult({ pace, score }: PeerService, error: Error | undefined): void {
  pace.report(error)
  if (error === undefined) {
    score.succeeded()
  } else if (isFault(error) && !isRateLimit(error)) {
    score.failed()
  }
}

/** Tells whether an error counts against the node: not if it lacks a protocol, if the caller is wrong, or after an abort. */
function isFault(error: unknown): boolean {
  return isNodeError(error) && !isUnsupported(error)
}
