import { Listeners } from '../../base/lib/listeners.ts'
import type { ServicePeers } from '../../base/peers/service-peers.ts'
import type { ClientReader } from '../../store/store-client.ts'
import type { Owner } from './owner.ts'
import type { Home, Post } from './post.ts'
import { PostQueue } from './post-queue.ts'
import { findQueue } from './queues.ts'

/** What a post decodes to. */
export type Content = { readonly data: unknown } | 'decoding' | 'undecodable'

/** What a hook keeps when its feed is replaced, as it is when the light node arrives. */
export class PosterMemory {
  /** By the codec's `keyId`. */
  readonly contents = new Map<string | undefined, WeakMap<Post, Content>>()
  /** The hook's user and client, unless it is waiting for an account. */
  login: { readonly owner: Owner; readonly store: ClientReader | undefined } | undefined
  lastOwner: Owner | undefined
  readonly logins = new Listeners<void>()
  home: Home = {}
  /** Without a storage, the posts that wait for a light node. They belong to the first one, and not to the next user's. */
  #early: PostQueue | undefined

  logIn(owner: Owner, store: ClientReader | undefined): void {
    this.login = { owner, store }
    this.lastOwner = owner
    this.logins.emit()
  }

  /** Returns the home of new posts. Those that were written without a light node get the next one. */
  findHome(peers: ServicePeers | undefined): Home {
    this.home.peers ??= peers
    this.home = this.home.peers === peers ? this.home : { peers }
    return this.home
  }

  /** Returns the queues whose posts a feed shows. */
  findQueues(owner: Owner, peers: ServicePeers | undefined): PostQueue[] {
    if (owner.storage !== false) {
      return [findQueue(owner, peers)]
    }
    const early = this.#early
    const isOurs = early?.owner.account === owner.account && (early.sender.peers ?? peers) === peers
    if (peers === undefined) {
      this.#early = isOurs ? early : new PostQueue(owner)
      return [this.#early]
    }
    return [...(isOurs ? [early] : []), findQueue(owner, peers)]
  }
}
