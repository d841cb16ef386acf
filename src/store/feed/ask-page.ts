import { isUnsupported } from '../../base/lib/verdict.ts'
import { compareAnchors } from '../../base/message/anchor.ts'
import { POLICY } from '../../base/peers/read-policy.ts'
import type { StoreProgress } from '../model/page.ts'
import type { DecodedPage } from '../paging/decoded-page.ts'
import type { StoreClient } from '../store-client.ts'
import { collectDropped } from '../walk/dropped.ts'
import type { ListPage } from './feed-list.ts'
import type { FeedSettings } from './follow-list.ts'

/** Where a page of a feed lies. The newest page has none of these. */
export type PagePlace = Readonly<Partial<Record<'before' | 'after' | 'around', string | undefined>>>

/** The answer to {@link askPage}. */
export interface AskedPage<T> extends ListPage<T> {
  /** Set if a spare node has answered whose history starts after the place. It is the error of the node that could not be asked. */
  readonly tooShort?: Error | undefined
}

/** Reads one page, and notes what it may lack because a node is away. */
export async function askPage<T>(
  store: StoreClient,
  settings: FeedSettings<T>,
  place: PagePlace,
  signal: AbortSignal
): Promise<AskedPage<T>> {
  const { criteria, codec, pageSize: size } = settings
  const dropped: string[] = []
  const strategy = settings.strategy && collectDropped(settings.strategy, dropped)
  // If no node has failed, an unverifiable page would stay so: the node is old, or lacks a shard.
  let failure: Error | undefined
  const onProgress = ({ type, detail }: StoreProgress): void => {
    if (type === 'store:peer-failed' && !isUnsupported(detail.error)) {
      failure ??= detail.error
    }
  }
  const options = { codec, size, ...place, signal }
  const from = place.after ?? place.around
  let page = await store.page(criteria, { ...options, strategy, onProgress })
  // On the way forward, `page` stays at a spare node even if that skips messages which the first one has. A first node that has failed
  // may only be slower, so it's worth a longer wait if the spare's page is of no use.
  const mayHaveSkipped = from !== undefined && page.completeness === 'unverifiable'
  if (mayHaveSkipped && (failure === undefined || startsAfter(page, from))) {
    try {
      page = await store.page(criteria, { ...options, [POLICY]: { skipsSpares: true } })
      failure = undefined
    } catch (error) {
      signal.throwIfAborted()
      failure = error as Error
    }
  }
  const isUnverifiable = failure !== undefined && page.completeness === 'unverifiable'
  if (!isUnverifiable && dropped.length === 0) {
    return page
  }
  const before = from === undefined ? place.before : page.newer
  return {
    ...page,
    unconfirmed: { before, dropped, isOnlyPartial: !isUnverifiable },
    tooShort: isUnverifiable && startsAfter(page, from) ? failure : undefined
  }
}

/** True if the node that has sent a page has nothing as old as this anchor. */
export function startsAfter({ older, messages }: DecodedPage, anchor: string | undefined): boolean {
  const [first] = messages
  return anchor !== undefined && !older && (!first || compareAnchors(first.anchor, anchor) > 0)
}
