import { groupBy } from '../../../base/lib/group-by.ts'
import type { ArchivedMessage } from '../../archive/archive.ts'
import type { Arrival } from '../../archive/arrivals.ts'
import type { Receipt } from '../../archive/channel-archive.ts'
import type { ChannelContext } from '../context.ts'
import type { Content } from './channel-message.ts'

/**
 * Returns all arrivals of some messages with their placeholder, if they are erased and this channel can read that. It needs only
 * receipts, so it also finds placeholders that retention has removed.
 *
 * @param ids - replay ids
 */
export async function readDeletedArrivals(
  { stores, topic, decoder }: ChannelContext<unknown>,
  ids: readonly string[]
): Promise<[Arrival, Content<unknown>][]> {
  const receipts =
    ids.length > 0 ? await stores.archive.findReceipts(topic.contentTopic, [...new Set(ids)]) : []
  const found: [Arrival, Content<unknown>][] = []
  for (const copies of groupBy(receipts, ({ id }) => id).values()) {
    const first = copies.find(({ erased, isRemoved }) => erased && !isRemoved)
    const toRest = (receipt: Receipt): ArchivedMessage => ({
      ...receipt,
      payload: new Uint8Array(),
      erased: receipt.erased ?? first?.erased
    })
    const content = first && (await decoder.read(toRest(first)))
    if (content) {
      for (const receipt of copies) {
        found.push([{ ...toRest(receipt), arrival: receipt.seq, receipt, copies }, content])
      }
    }
  }
  return found
}
