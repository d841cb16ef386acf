import type { SchemaIssue } from '../../errors.ts'

/** Options for {@link createPoster} and `usePost`. */
export interface PosterOptions {
  /**
   * The name under which this browser saves pending posts. Use a different name for each network
   * and account. With `false`, they are kept in memory until the light node is closed.
   */
  readonly storage: string | false
}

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
  /** `waiting` for a connection, `sending`, or `failed` until you retry or discard the post. */
  readonly status: 'waiting' | 'sending' | 'failed'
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
   * Saves a post, and sends it in the background until a store node has it. The promise resolves
   * once the post is saved, or is in `pending` as `failed`. It never rejects.
   */
  readonly post: (data: Input, options?: PostOptions) => Promise<void>
  /** Calls the listener immediately and after each change. Returns an unsubscribe function. */
  readonly subscribe: (listener: (state: PosterState<T | Input>) => void) => () => void
  /** Returns the current state. */
  readonly getState: () => PosterState<T | Input>
}
