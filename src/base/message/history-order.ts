import { compareAnchors, readAnchor } from './anchor.ts'
import type { DecodedMessage } from './decoded-message.ts'
import { compareMessages, type SortKey } from './order.ts'

/**
 * A comparator that sorts messages in the same order as a history query: oldest first, by timestamp
 * and then by message hash. It accepts messages that were read with or without a codec. Unlike
 * sorting by `time`, it also orders messages that were sent in the same millisecond.
 *
 * @example
 * ```ts
 * const newestFirst = messages.toSorted(byHistoryOrder).reverse()
 * ```
 */
export function byHistoryOrder(
  a: SortKey | Pick<DecodedMessage, 'anchor'>,
  b: SortKey | Pick<DecodedMessage, 'anchor'>
): number {
  return 'anchor' in a && 'anchor' in b
    ? compareAnchors(a.anchor, b.anchor)
    : compareMessages(toSortKey(a), toSortKey(b))
}

function toSortKey(message: SortKey | Pick<DecodedMessage, 'anchor'>): SortKey {
  return 'anchor' in message ? readAnchor(message.anchor) : message
}
