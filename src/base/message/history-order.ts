import { compareAnchors, readAnchor } from './anchor.ts'
import type { DecodedMessage } from './decoded-message.ts'
import { compareMessages, type SortKey } from './order.ts'

/**
 * Compares messages as history sorts them, oldest first. It takes messages with and without a codec. Unlike `time`, it also orders the
 * messages of one millisecond.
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
