/**
 * `waku-light/post`: posts to a feed, and lists the posts that the feed doesn't have yet.
 *
 * @module post
 */

export { createPoster } from './create-poster.ts'
export { deletePendingPosts } from './delete-pending-posts.ts'
export type {
  DeletePostsOptions,
  PendingPost,
  Poster,
  PosterOptions,
  PosterState,
  PostOptions,
  PostStatus
} from './types.ts'
