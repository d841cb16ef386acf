/**
 * `waku-light/post`: posts to a feed, and lists the posts that the feed doesn't have yet.
 *
 * @module post
 */

export { createPoster } from './create-poster.ts'
export { deletePendingPosts } from './post-queue.ts'
export type { PendingPost, Poster, PosterOptions, PosterState, PostOptions } from './types.ts'
