import { Deadline } from '../../base/lib/async/deadline.ts'
import { compareAnchors } from '../../base/message/anchor.ts'
import { createOutageError } from '../../base/peers/outage.ts'
import { type MissingNode, POLICY } from '../../base/peers/read-policy.ts'
import type { DecodedPage } from '../paging/decoded-page.ts'
import type { StoreClient } from '../store-client.ts'
import { collectDropped } from '../walk/dropped.ts'
import type { ListPage, Unconfirmed } from './feed-list.ts'
import type { FeedSettings } from './follow-list.ts'

/** Where a page of a feed lies. The newest page has none of these. */
export type PagePlace = Readonly<Partial<Record<'before' | 'after' | 'around', string | undefined>>>

/** The answer to {@link askPage}. */
export interface AskedPage<T> extends ListPage<T> {
  /** Set if the first listed node is down, and the history of the others starts after the place. It is that node's error. */
  readonly tooShort?: Error | undefined
}

/**
 * Reads one page, and notes what it may lack because a node is away.
 *
 * @param isPatient - true if it waits for a node for as long as that may still answer
 */
export async function askPage<T>(
  store: StoreClient,
  settings: FeedSettings<T>,
  place: PagePlace,
  signal: AbortSignal,
  isPatient = false
): Promise<AskedPage<T>> {
  const { criteria, codec, pageSize: size } = settings
  const dropped: string[] = []
  const strategy = settings.strategy && collectDropped(settings.strategy, dropped)
  let failure: Error | undefined
  const onMissing = ({ peerId, isFirst, error }: MissingNode): void => {
    dropped.push(peerId)
    failure ??= isFirst ? createOutageError([{ peerId, error }]) : undefined
  }
  const page = await store.page(criteria, {
    codec,
    size,
    ...place,
    signal,
    strategy,
    timeoutMs: isPatient ? Infinity : undefined,
    [POLICY]: { onMissing, confirmsEmpty: true, needs: isPatient ? 'working' : undefined }
  })
  const from = place.after ?? place.around
  const tooShort = startsAfter(page, from) ? failure : undefined
  if (tooShort && !isPatient) {
    return await askPage(store, settings, place, signal, true) // The first node may only be slow.
  }
  const before = from === undefined ? place.before : page.newer
  const unconfirmed = {
    before,
    dropped: [...new Set(dropped)],
    isOnlyPartial: failure === undefined
  }
  return dropped.length === 0 ? page : { ...page, unconfirmed, tooShort }
}

/** Asks for an unconfirmed page again. Returns undefined, and saves its download, if none of the missing nodes answers a small request. */
export async function askAgain<T>(
  store: StoreClient,
  settings: FeedSettings<T>,
  { before, dropped = [] }: Unconfirmed,
  signal: AbortSignal
): Promise<AskedPage<T> | undefined> {
  const asking = new Deadline([signal])
  const ask = (peerId: string): Promise<unknown> =>
    store.last(settings.criteria, 1, { peerId, signal: asking.signal })
  const isAnyBack =
    dropped.length === 0 ||
    (await asking.run(() => Promise.any(dropped.map(ask))).catch(() => false))
  asking.close()
  asking.abort()
  return isAnyBack ? await askPage(store, settings, { before }, signal, true) : undefined
}

/** True if the nodes that have sent a page have nothing as old as this anchor. */
export function startsAfter({ older, messages }: DecodedPage, anchor: string | undefined): boolean {
  const [first] = messages
  return anchor !== undefined && !older && (!first || compareAnchors(first.anchor, anchor) > 0)
}
