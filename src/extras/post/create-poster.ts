import { report } from '../../base/lib/listeners.ts'
import { InvalidArgumentError } from '../../errors.ts'
import type { Feed } from '../../store/feed/types.ts'
import { findOrigin, PendingList } from './pending-list.ts'
import type { Poster, PosterOptions, PosterState } from './types.ts'

/**
 * Creates a poster that publishes with the light node, the codec and the content topic of a feed.
 * Each call of `post` gives one post in the feed, through lost replies, outages and reloads. Until
 * then, the post is in `pending`.
 *
 * Posts are sent until the light node is closed, even without a subscriber, so there is nothing to
 * close.
 *
 * @throws an {@link InvalidArgumentError} if an argument is invalid
 *
 * @example
 * ```ts
 * const feed = createFeed(store, { contentTopics }, { codec: text() })
 * const poster = createPoster(feed, { storage: 'guestbook' })
 * poster.subscribe(({ pending }) => render(pending))
 * await poster.post('hello')
 * ```
 */
export function createPoster<T, Input = T>(
  feed: Feed<T, Input>,
  options: PosterOptions
): Poster<T, Input> {
  const list = new PendingList<T | Input>(findOrigin(feed), options)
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
      }
      const stops = [list.watch(update), feed.subscribe(update)]
      return () => stops.forEach((stop) => stop())
    }
  }
}
