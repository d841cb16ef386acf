// `waku-light/react/lazy` has this file in the first scripts of an app, so it must not import the rest of the channel.
import { groupBy } from '../../../base/lib/group-by.ts'
import { NANOSECONDS_PER_MS } from '../../../base/lib/time.ts'
import type { ChannelOptions } from '../options.ts'
import { type ChannelMessage, compareItems } from './channel-message.ts'
import { byLoadingOrder, type Rows } from './initial-page.ts'
import type { Item, MessageList } from './message-list.ts'

/**
 * Lists the messages of an initial page as a channel would.
 *
 * @param own - the channel's list, whose messages are listed too. Either side may have an edit or a deletion of a post on the other side
 */
export function listRows<T>(
  rows: Rows<T>,
  { about, deletion }: Pick<ChannelOptions<T>, 'about' | 'deletion'>,
  own?: MessageList<T>
): ChannelMessage<T>[] {
  const byTarget = groupBy([...rows.values()], ({ content }) => content.about)
  const compare = (a: Item<T>, b: Item<T>): number => {
    // A page has the time of writing only in milliseconds. Within one of them, an author's messages are sent in order.
    const isTie =
      (rows.has(a.id) || rows.has(b.id)) &&
      a.order / NANOSECONDS_PER_MS === b.order / NANOSECONDS_PER_MS
    return isTie ? byLoadingOrder(b, a) : compareItems(a, b)
  }
  const join = (target: string | undefined, items: readonly Item<T>[] = []): Item<T>[] =>
    items
      .filter(({ id }) => !rows.has(id))
      .concat(byTarget.get(target) ?? [])
      .sort(compare)
  const relatedTo = ({ id }: ChannelMessage<T>): ChannelMessage<T>[] =>
    join(id, own?.relatedTo(id)).map((item) => item.behind ?? item.message)
  const isChanged = ({ id, related = [] }: ChannelMessage<T>): boolean =>
    rows.has(id) || byTarget.has(id) || related.some(isChanged)

  return join(undefined, own?.posts).map(({ id, message }) => {
    const listed = own?.show(id)
    if (listed !== undefined && !isChanged(listed)) {
      return listed
    }
    if (about === undefined) {
      return message
    }
    const { mayLackRelated } = rows.get(id) ?? listed ?? {}
    const full = {
      ...message,
      related: relatedTo(message),
      ...(mayLackRelated && { mayLackRelated })
    }
    return deletion?.present(full, relatedTo) ?? full
  })
}
