import { report } from '../../base/lib/listeners.ts'
import { isNodeError } from '../../base/lib/verdict.ts'
import type { Criteria } from '../model/criteria.ts'
import type { MessagePage } from '../model/page.ts'
import type { Place } from '../model/place.ts'
import type { RequestContext } from './session.ts'

/** The time of the message that a place was made from. Undefined if it was made from a time, or if the criteria start later. */
export function toMessageTime(
  { timestamp, messageHash }: Place,
  { timeStart = 1n }: Criteria
): bigint | undefined {
  return timestamp >= timeStart && messageHash.some(Boolean) ? timestamp : undefined
}

/**
 * Tells the app if the node has nothing as old as the app's last message. Retention removes the oldest messages first, so later ones may
 * be gone too. It is not enough that this message is missing: a node that was down lacks it as well, but has older ones.
 *
 * @param readBack - walks backward from a time, exclusive, with pages of one message
 */
export async function reportExpiry(
  after: bigint,
  readBack: (timeEnd: bigint) => AsyncIterable<MessagePage>,
  { onProgress, signal }: Pick<RequestContext, 'onProgress'> & { readonly signal?: AbortSignal }
): Promise<void> {
  try {
    for await (const { messages } of readBack(after + 1n)) {
      if (messages.length > 0) {
        return
      }
    }
  } catch (error) {
    signal?.throwIfAborted()
    // If the node fails, the doubt remains. That is no reason to withhold the messages that did come.
    if (!isNodeError(error)) {
      return
    }
  }
  report(onProgress, { type: 'store:may-have-expired', detail: { after } })
}
