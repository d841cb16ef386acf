import { holdsWithin } from '../../base/lib/async/deadline.ts'
import { warnOnce } from '../../base/lib/input.ts'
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

  /** Waits for the hook's first user, or for the last one to return. Anybody else can't be the author. */
  readonly post = async (data: unknown, options?: PostOptions): Promise<PostStatus> => {
    const memory = this.#memory
    const changing = { onChange: (listener: () => void) => memory.logins.add(listener) }
    await holdsWithin(changing, () => memory.login !== undefined, MAX_WAIT_MS)
    const { owner, store } = memory.login ?? {}
    if (owner === undefined || toKey(owner) !== toKey(this.#lastOwner ?? owner)) {
      warnOnce("usePost has dropped a post, because it didn't get the account of its author")
      return 'failed'
    }
    const own = this.#origin.store
    const origin =
      own?.servicePeers.closing.aborted === false ? this.#origin : { ...this.#origin, store }
    return await new PendingList(origin, owner, memory).post(data, options)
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
