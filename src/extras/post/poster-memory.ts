import type { Post } from './post.ts'
import { findQueue, PostQueue } from './post-queue.ts'

/** What a post decodes to. */
export type Content = { readonly data: unknown } | 'decoding' | 'undecodable'

/** Where a post comes from. A stored post is no longer in its queue. */
export interface Source {
  readonly queue: PostQueue
  /** Aborted by a logout. */
  readonly cleared: AbortSignal
}

/** What a hook keeps when its feed is replaced, as it is when the light node arrives. */
export class PosterMemory {
  /** By the codec's `keyId`. */
  readonly contents = new Map<string | undefined, WeakMap<Post, Content>>()
  /** The pending posts of the feed that was shown last. */
  pending: ReadonlyMap<Post, Source> = new Map()
  /** Without a storage, the posts that wait for a light node. They belong to the first one, and not to the next user's. */
  #early = new PostQueue(false)

  /** Returns the queues whose posts a feed shows. */
  findQueues(storage: string | false, peers: object | undefined): PostQueue[] {
    if (storage !== false) {
      return [findQueue(storage)]
    }
    const owner = this.#early.sender.peers
    if (peers === undefined) {
      this.#early = owner ? new PostQueue(false) : this.#early
      return [this.#early]
    }
    return (owner ?? peers) === peers ? [this.#early, findQueue(peers)] : [findQueue(peers)]
  }
}
