import { Deadline, withDeadline } from '../../base/lib/async/deadline.ts'
import { createRequestId } from '../../base/lib/bytes.ts'
import { giveUpWhenOverdue } from '../../base/peers/patience.ts'
import type { PeerRequest, ServicePeer } from '../../base/peers/service-peers.ts'
import { type AttemptContext, findVersion, MAX_RESPONSE_BYTES } from './attempt.ts'
import type { EncodedMessage } from './encoded-message.ts'

/** The push that a copy belongs to. */
export interface CopyContext extends Pick<AttemptContext, 'servicePeers' | 'settings'> {
  readonly deadline: Deadline
  /** Tells whether the push can do without this copy. */
  readonly isDispensable: () => boolean
  /** Returns the message once a node has published it. */
  readonly findPublished: () => EncodedMessage | undefined
}

/** Sends a further copy of a message, for `redundancy` or for a second opinion on the clock. Gives up on a silent node if it can. */
export async function sendCopy(
  peer: ServicePeer,
  send: (signal: AbortSignal) => Promise<true | undefined>,
  context: CopyContext
): Promise<true | undefined> {
  const { deadline, isDispensable, findPublished } = context
  const copy = new Deadline([deadline])
  const { signal } = copy
  const wasUnresponsive = peer.isUnresponsive
  const mayGiveUp = (): boolean => isDispensable() && !peer.isRedialing
  giveUpWhenOverdue('push', copy, { peer, signal, mayGiveUp })
  try {
    return await send(signal)
  } catch (error) {
    if (deadline.aborted || !copy.aborted) {
      throw error
    }
    return undefined
  } finally {
    const message = findPublished()
    if (message !== undefined && wasUnresponsive && copy.aborted && !deadline.aborted) {
      peer.recheck(() => probe(peer, message, context))
    }
    copy.close()
    copy.abort(null)
  }
}

/** Sends a published message once more, only to see whether the node answers. Light push has no request without a message. */
async function probe(
  peer: ServicePeer,
  { info, bytes }: EncodedMessage,
  { servicePeers, settings }: CopyContext
): Promise<void> {
  const requestId = createRequestId()
  const request: PeerRequest = {
    protocols: settings.protocols.map(({ protocol }) => protocol),
    encode: (protocol) =>
      findVersion(settings, protocol).encode(requestId, info.pubsubTopic, bytes),
    maxResponseBytes: MAX_RESPONSE_BYTES
  }
  const response = await withDeadline('push', {}, settings.attemptTimeoutMs, ({ signal }) =>
    servicePeers.request(peer, request, signal)
  )
  const version = findVersion(settings, response.protocol)
  if (version.decode(response.bytes, requestId, response.peerId).reason !== 'rate-limited') {
    peer.pace.report()
  }
}
