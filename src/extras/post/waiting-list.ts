import { type Changing, holdsWithin, until } from '../../base/lib/async/deadline.ts'
import { warnOnce } from '../../base/lib/input.ts'
import { reportAsync } from '../../base/lib/listeners.ts'
import type { FeedOrigin } from '../../store/feed/types.ts'
import { type Owner, toKey } from './owner.ts'
import { NOTHING_PENDING, PendingList } from './pending-list.ts'
import { MAX_WAIT_MS } from './post-queue.ts'
import type { PosterMemory } from './poster-memory.ts'
import { switchAccount } from './queues.ts'
import type { PosterOptions, PosterState, PostOptions, PostStatus } from './types.ts'

/** Stands in for the {@link PendingList} of a hook that doesn't know its user. */
export class WaitingList<T> {
  readonly #origin: FeedOrigin
  readonly #storage: Owner['storage']
  readonly #memory: PosterMemory
  readonly #lastOwner: Owner | undefined
  readonly #state: PosterState<T>

  constructor(
    origin: FeedOrigin,
    options: PosterOptions<undefined>,
    error: Error,
    memory: PosterMemory
  ) {
    const isLoading = 'account' in options && options.account === undefined
    this.#origin = origin
    this.#storage = options.storage
    this.#memory = memory
    this.#lastOwner = memory.lastOwner
    this.#state = isLoading ? NOTHING_PENDING : Object.freeze({ ...NOTHING_PENDING, error })
  }

  /** Waits for the account. If that takes long, somebody else may have logged in, so the post then needs a retry. */
  readonly post = async (data: unknown, options?: PostOptions): Promise<PostStatus> => {
    const memory = this.#memory
    const logins: Changing = { onChange: (listener) => memory.logins.add(listener) }
    const isLoggedIn = (): boolean => memory.login !== undefined
    if (await holdsWithin(logins, isLoggedIn, MAX_WAIT_MS)) {
      return (await this.#findAuthor()?.post(data, options)) ?? 'failed'
    }
    reportAsync(async () => {
      await until(logins, isLoggedIn, undefined)
      this.#findAuthor()?.addFailed(data, options, 'it was written while nobody was logged in')
    })
    return 'failed'
  }

  /** Returns the list of the hook's user, unless that has replaced another one, who may be the author. */
  #findAuthor(): PendingList<T> | undefined {
    const { owner, store } = this.#memory.login ?? {}
    if (owner === undefined || toKey(owner) !== toKey(this.#lastOwner ?? owner)) {
      warnOnce('usePost has dropped a post that was written between two users')
      return undefined
    }
    const isOpen = this.#origin.store?.servicePeers.closing.aborted === false
    return new PendingList(isOpen ? this.#origin : { ...this.#origin, store }, owner, this.#memory)
  }

  readonly watch = (): (() => void) => {
    const { store } = this.#origin
    this.#memory.login = undefined
    if (store !== undefined) {
      switchAccount(store.servicePeers, this.#storage, undefined)
    }
    return () => {}
  }

  readonly confirm = (): void => {}

  select(): PosterState<T> {
    return this.#state
  }
}
