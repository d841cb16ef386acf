import { groupBy } from '../../base/lib/group-by.ts'
import { STORE_QUERY_3_PROTOCOL } from '../../base/wire/store-query-3.ts'
import { findInStore } from '../../light-push/sending/look-up.ts'
import type { ClientReader } from '../../store/store-client.ts'
import type { Post } from './post.ts'

const TIMEOUT_MS = 15_000

/** Returns the stored posts that the nodes no longer have, or undefined if a listed node that may have them is failing. */
export async function findRemoved(
  store: ClientReader,
  posts: readonly Post[],
  signal: AbortSignal
): Promise<Post[] | undefined> {
  const options = { pushedTo: [], spreadTo: [], isThorough: true, defaultTimeoutMs: TIMEOUT_MS }
  const removed: Post[] = []
  const known = posts.filter(({ entry }) => entry?.state === 'stored')
  for (const [topic, group] of groupBy(known, ({ contentTopic }) => contentTopic)) {
    const sent = group.flatMap(({ entry }) => entry?.sent ?? [])
    const found = await findInStore(store, [topic], sent, { ...options, signal })
    removed.push(
      ...group.filter(({ entry }) => !entry?.sent.some((one) => found.has(one.messageHash)))
    )
  }
  const isMissing = store.servicePeers
    .candidates([STORE_QUERY_3_PROTOCOL])
    .some((peer) => peer.listIndex !== undefined && peer.isFailing && !peer.lacksService)
  return isMissing && removed.length > 0 ? undefined : removed
}
