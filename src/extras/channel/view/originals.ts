import type { Receipt } from '../../archive/channel-archive.ts'
import type { ChannelContext } from '../context.ts'
import { isOnTopic } from '../topics.ts'
import { type Content, type Copy, isBetter } from './channel-message.ts'

/** An earlier copy of a message that is preferred to a later one. */
export interface Original {
  /** In nanoseconds. */
  readonly timestamp: bigint
  /** Only its receipt is left, which does not say whether a store node had it. It counts as stored. */
  readonly isPruned: boolean
}

/**
 * Looks in the archive for the original of a copy. Returns undefined if the copy is the best so far, as after an attempt that was lost.
 *
 * The copy of a pruned original stays hidden until the original's time is fetched again. It is shown if no node has the original by then.
 *
 * @param cache - the receipts of earlier calls, by replay id
 */
export async function findOriginal<T>(
  { stores: { archive }, topic }: ChannelContext<T>,
  copy: Copy,
  content: Content<T>,
  cache: Map<string, Receipt[]>
): Promise<Original | undefined> {
  const { replayId } = copy
  const receipts =
    cache.get(replayId) ?? (await archive.findReceipts(topic.contentTopic, [replayId]))
  cache.set(replayId, receipts)
  for (const receipt of receipts) {
    const { timestamp, messageHash, isRedated, isDecoded } = receipt
    if (
      timestamp < copy.timestamp &&
      !isRedated &&
      isDecoded !== false &&
      isOnTopic(topic, receipt)
    ) {
      const [kept] = await archive.get([messageHash])
      const isPruned = kept === undefined
      const isStored = isPruned || kept.isConfirmed === true
      if (isBetter({ ...copy, timestamp, isStored }, copy, content)) {
        return { timestamp, isPruned }
      }
    }
  }
  return undefined
}
