import { later } from '../../base/lib/ranges.ts'
import { toAnchor } from '../../base/message/anchor.ts'
import type { Holder } from '../follow/comparison.ts'
import { NEWEST } from '../follow/ledger.ts'
import { placeAtTime } from '../model/place.ts'
import { MAX_TIME } from '../walk/request.ts'
import { type FeedList, timeOf } from './feed-list.ts'

/** A comparison lists at most this many messages, if junk lies between the posts. */
const MAX_LISTED = 1_000

/**
 * A node may have a long history where the other has a hole. The oldest page is read anew if it lacks this many messages more than the
 * list has. For any other part, the reader would lose its place, so the limit is higher.
 */
const [MAX_FOR_OLDEST, MAX_FOR_OTHERS] = [100, 2_000]

export interface HolderInit {
  readonly hasNewer: boolean
  readonly pageSize: number
  /** Reads the list again from both nodes: before an anchor, or else all of it. The feed shows its failures. */
  readonly onShort: (start?: string) => Promise<void>
}

/** Tells the comparisons what a feed wants. */
export function toHolder<T>(
  list: FeedList<T>,
  { hasNewer, pageSize, onShort }: HolderInit
): Holder {
  const { ledger } = list
  const findEdge = (): bigint => (list.hasOlder ? timeOf(list.start) : (ledger.oldest ?? MAX_TIME))
  const findStart: Holder['findStart'] = async (from, findLast, peer) => {
    const edge = findEdge()
    // History seemed to end here, but this node may reach further back. A page is enough of that.
    if (!list.hasOlder && from < edge && (await findLast(edge)) !== undefined) {
      if (findEdge() !== edge) {
        return await findStart(from, findLast, peer) // The list has grown meanwhile, perhaps by that very message.
      }
      await onShort(list.messages.length === 0 ? undefined : toAnchor(placeAtTime(edge)))
    }
    return later(from, edge)
  }
  return {
    ledger,
    findNewest() {
      const from = timeOf(list.messages.at(-NEWEST)?.anchor ?? list.start)
      const to = hasNewer && list.newer ? timeOf(list.newer) + 1n : MAX_TIME
      return { from: later(from, ledger.findNewest(MAX_LISTED)), to }
    },
    findStart,
    accepts(count, { from, page }) {
      const isOldest = page !== undefined && from <= (ledger.oldest ?? from)
      const isAccepted =
        count <= (isOldest ? MAX_FOR_OLDEST + list.messages.length : MAX_FOR_OTHERS)
      if (!isAccepted) {
        onShort(page?.before).catch(() => {})
      }
      return isAccepted
    },
    drop(keys) {
      list.drop(keys)
      if (list.hasOlder && list.messages.length < pageSize) {
        onShort(list.start).catch(() => {})
      }
    }
  }
}
