import type { SchemaIssue } from '../../errors.ts'

/**
 * Options for {@link createPoster} and `usePost`.
 *
 * @template Waiting - `undefined` for `usePost`, which waits for the account
 */
export type PosterOptions<Waiting = never> =
  | {
      /** The name under which this browser saves pending posts. */
      readonly storage: string | false
      /**
       * The id of the user who is logged in, or `null` in an app without logins. A poster only shows
       * and sends the posts of its own account.
       */
      readonly account: string | number | null | Waiting
    }
  | {
      /** Keeps pending posts in memory until the light node is closed. `account` is then optional. */
      readonly storage: false
    }

/** Options for {@link deletePendingPosts}. */
export interface DeletePostsOptions {
  /** The account whose posts to delete. */
  readonly account: string | number | null
}

/**
 * The status of a post.
 *
 * - `waiting`: there is no connection.
 * - `sending`: no store node is known to have the post yet.
 * - `stored`: a store node has the post.
 * - `failed`: the post isn't being sent, until you retry it.
 */
export type PostStatus = 'waiting' | 'sending' | 'stored' | 'failed'

/** Options for {@link Poster.post}. */
export interface PostOptions {
  /** The content topic to post on. Required if the feed has several. */
  readonly contentTopic?: string | undefined
}

/** A post that the feed doesn't list yet. */
export interface PendingPost<T> {
  /** The `id` that the post will have in the feed. */
  readonly key: string
  /** The data as readers will decode it, or else as you passed it. */
  readonly data: T
  readonly status: PostStatus
  /** The post's cursor, for a link that opens a feed `around` it. Only set once it is `stored`. */
  readonly anchor: string | undefined
  /** Why the post has failed. Only set if it has. */
  readonly error:
    | (Error & {
        readonly code?: string
        /** For `ERR_REFUSED`, the operator's words for the author, if there are any. */
        readonly reason?: string | undefined
        /** The issues that your schema has found in the data. */
        readonly issues?: readonly SchemaIssue[]
      })
    | undefined
  /** Tries again now. However often you call it, the feed lists the post once. */
  readonly retry: () => void
  /** Stops sending the post, and deletes it. If a node already has it, the feed still lists it. */
  readonly discard: () => void
}

/** A frozen snapshot of a poster. You get the same object until something changes. */
export interface PosterState<T> {
  /** The pending posts of all tabs on the feed's content topics, oldest first. */
  readonly pending: readonly PendingPost<T>[]
  /** Set if the browser can't save posts. They are still sent, but a reload loses them. */
  readonly error: Error | undefined
}

/** Posts to a feed. Its functions don't use `this`, so you can destructure them. */
export interface Poster<T, Input = T> {
  /**
   * Saves a post, and sends it in the background until a store node has it. It never rejects.
   *
   * @returns the post's status, once it is saved on the device or has failed. If posts aren't saved,
   * as in Node.js, it waits until the post is stored or has failed, for at most 30 seconds.
   */
  readonly post: (data: Input, options?: PostOptions) => Promise<PostStatus>
  /** Calls the listener immediately and after each change. Returns an unsubscribe function. */
  readonly subscribe: (listener: (state: PosterState<T | Input>) => void) => () => void
  /** Returns the current state. */
  readonly getState: () => PosterState<T | Input>
}
