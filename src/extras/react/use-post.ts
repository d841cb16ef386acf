import { useMemo, useState, useSyncExternalStore } from 'react'
import { findOrigin, NOTHING_PENDING, PendingList } from '../post/pending-list.ts'
import { PosterMemory } from '../post/poster-memory.ts'
import type { Poster, PosterOptions, PosterState } from '../post/types.ts'
import type { UseFeedResult } from './feed-source.ts'

/** The result of {@link usePost}. */
export interface UsePostResult<T, Input = T>
  extends PosterState<T | Input>,
    Pick<Poster<T, Input>, 'post'> {}

/**
 * Posts to the feed that {@link useFeed} has returned, like {@link createPoster}. A post leaves
 * `pending` in the render in which the feed lists it. You can post before the light node is there.
 *
 * @throws an {@link InvalidArgumentError} if an argument is invalid
 *
 * @example
 * ```ts
 * const feed = useFeed(node, { contentTopics }, { codec: text() })
 * const { post, pending } = usePost(feed, { storage: 'guestbook' })
 * ```
 */
export function usePost<T, Input = T>(
  feed: UseFeedResult<T, Input>,
  options: PosterOptions
): UsePostResult<T, Input> {
  const origin = findOrigin(feed)
  const [memory] = useState(() => new PosterMemory())
  const list = useMemo(
    () => new PendingList<T | Input>(origin, options, memory),
    [origin, options?.storage]
  )
  const state = useSyncExternalStore(
    list.watch,
    () => list.select(feed),
    () => NOTHING_PENDING
  )
  return useMemo(() => Object.freeze({ ...state, post: list.post }), [state, list])
}
