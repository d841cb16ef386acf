import { assertText } from '../../../base/lib/checks.ts'
import { findCopies } from '../../archive/aliases.ts'
import type { ChannelContext } from '../context.ts'
import { isOnTopic } from '../topics.ts'
import {
  type ChannelMessage,
  type Copy,
  fromCopy,
  idsOf,
  isBetter
} from '../view/channel-message.ts'
import { toCopy } from '../view/decoder.ts'
import type { View } from '../view/view.ts'

/** Anybody can make copies of a message, so only the earliest ones are compared. */
const MAX_COPIES = 10

/** See {@link Channel.get}. */
export async function getMessage<T>(
  { stores: { archive, secret }, topic }: ChannelContext<T>,
  view: View<T>,
  id: string
): Promise<ChannelMessage<T> | undefined> {
  assertText('id', id)
  await (view.list.get(id) ?? view.indexed)
  return await view.change(async () => {
    let message = view.list.show(id)
    let best: Copy | undefined
    let count = 0
    const receipts = message ? [] : await findCopies(archive, topic.contentTopic, id)
    for (const { messageHash } of receipts.sort((a, b) => Number(a.timestamp - b.timestamp))) {
      const [stored] = count < MAX_COPIES ? await archive.get([messageHash]) : []
      if (stored !== undefined && isOnTopic(topic, stored)) {
        const copy = toCopy(stored, secret)
        const content = idsOf(copy).includes(id) && (await view.decode(stored, copy))
        count++
        if (content && (best === undefined || isBetter(copy, best, content))) {
          best = copy
          message = view.list.withRelated(fromCopy(copy, content), idsOf(copy))
        }
      }
    }
    return (best && message && (await view.complete?.(message, idsOf(best)))) ?? message
  })
}
