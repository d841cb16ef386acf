import { useEffect, useMemo, useState, useSyncExternalStore } from 'react'
import type { FeedOrigin } from '../../store/feed/types.ts'
import { toKey, toOwner } from '../post/owner.ts'
import { findOrigin, NOTHING_PENDING, PendingList } from '../post/pending-list.ts'
import { PosterMemory } from '../post/poster-memory.ts'
import type { Poster, PosterOptions, PosterState } from '../post/types.ts'
import { WaitingList } from '../post/waiting-list.ts'
import type { UseFeedResult } from './feed-source.ts'

/** The result of {@link usePost}. */
export interface UsePostResult<T, Input = T>
  extends PosterState<T | Input>,
    Pick<Poster<T, Input>, 'post'> {}

/**
 * Posts to the feed that {@link useFeed} has returned, like {@link createPoster}. A post leaves
 * `pending` in the render in which the feed lists it. You can post before the light node is there.
 *
 * While `account` is undefined, the hook shows and sends nothing, and `post` waits up to 30 seconds
 * for it. The same goes for a name such as `chat-undefined`, which also sets `error`.
 *
 * @throws an {@link InvalidArgumentError} if an argument is invalid
 *
 * @example
 * ```ts
 * const feed = useFeed(node, { contentTopics }, { codec: text() })
 * const { post, pending } = usePost(feed, { storage: 'guestbook', account: null })
 * ```
 */
export function usePost<T, Input = T>(
  feed: UseFeedResult<T, Input>,
  options: PosterOptions<undefined>
): UsePostResult<T, Input> {
  const [memory] = useState(() => new PosterMemory())
  const owner = toOwner(options)
  const origin = useOwnOrigin(feed, toKey(owner))
  const list = useMemo(
    () =>
      owner instanceof Error
        ? new WaitingList<T | Input>(origin, options, owner, memory)
        : new PendingList<T | Input>(origin, owner, memory),
    [origin, toKey(owner)]
  )
  const state = useSyncExternalStore(
    list.watch,
    () => list.select(feed),
    () => NOTHING_PENDING
  )
  useEffect(list.confirm)
  return useMemo(() => Object.freeze({ ...state, post: list.post }), [state, list])
}

/** Returns the origin of a feed, but without a light node that is left over from the previous user and may have their login. */
function useOwnOrigin(feed: UseFeedResult<unknown, unknown>, ownerKey: string): FeedOrigin {
  const origin = findOrigin(feed)
  const peers = origin.store?.servicePeers
  const next = feed.nextNode?.current
  const login = useMemo(() => ({ peers, next }), [ownerKey])
  const [confirmed, setConfirmed] = useState<object>()
  useEffect(() => {
    login.next?.then(
      (node) => node?.servicePeers === login.peers && setConfirmed(login),
      () => {} // `useFeed` reports it.
    )
  }, [login])
  const isLeftOver = Boolean(next && login.next) && peers === login.peers && confirmed !== login
  return useMemo(
    () => (isLeftOver ? { ...origin, store: undefined } : origin),
    [origin, isLeftOver]
  )
}
