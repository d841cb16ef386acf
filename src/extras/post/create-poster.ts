import { report } from '../../base/lib/listeners.ts'
import { InvalidArgumentError } from '../../errors.ts'
import type { Feed } from '../../store/feed/types.ts'
import { toOwner } from './owner.ts'
import { findOrigin, PendingList } from './pending-list.ts'
import type { Poster, PosterOptions, PosterState } from './types.ts'

/**
 * Creates a poster that publishes with the light node, the codec and the content topic of a feed.
 * Each call of `post` gives one post in the feed, through lost replies, outages and reloads. Until
 * then, the post is in `pending`.
 *
 * Posts are sent until the light node is closed, even without a subscriber, so there is nothing to
 * close. That includes the posts that this account has saved on an earlier visit.
 *
 * @throws an {@link InvalidArgumentError} if an argument is invalid, such as an `account` that is
 * undefined
 *
 * @example
 * ```ts
 * const feed = createFeed(store, { contentTopics }, { codec: text() })
 * const poster = createPoster(feed, { storage: 'guestbook', account: null })
 * poster.subscribe(({ pending }) => render(pending))
 * await poster.post('hello')
 * ```
 */
export function createPoster<T, Input = T>(
  feed: Feed<T, Input>,
  options: PosterOptions
): Poster<T, Input> {
  const origin = findOrigin(feed)
  const owner = toOwner(options)
  if (owner instanceof Error) {
    throw owner
  }
  const list = new PendingList<T | Input>(origin, owner)
  if (origin.store !== undefined) {
    list.open() // A server that renders the page has no client, and keeps nothing.
  }
  const getState = (): PosterState<T | Input> => list.select(feed.getState())
  return {
    post: list.post,
    getState,
    subscribe(listener) {
      if (typeof listener !== 'function') {
        throw new InvalidArgumentError(
          'listener',
          "must be a function that takes the poster's state"
        )
      }
      let last: PosterState<T | Input> | undefined
      const update = (): void => {
        const state = getState()
        if (state !== last) {
          last = state
          report(listener, state)
        }
        list.confirm()
      }
      const stops = [list.watch(update), feed.subscribe(update)]
      return () => stops.forEach((stop) => stop())
    }
  }
}
