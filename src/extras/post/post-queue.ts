import { after } from '../../base/lib/async/clock.ts'
import { until } from '../../base/lib/async/deadline.ts'
import { whenReady, withCatch } from '../../base/lib/async/when-ready.ts'
import { assertText } from '../../base/lib/checks.ts'
import { Listeners, reportAsync } from '../../base/lib/listeners.ts'
import { toError } from '../../base/lib/to-error.ts'
import type { WakuMessage } from '../../base/message/message.ts'
import { ClosedError, hasErrorCode } from '../../errors.ts'
import { deleteDatabase, toPostsDatabase } from '../lib/database.ts'
import { announceDeletion, onDeletion } from '../lib/deletion-notice.ts'
import { openChannel } from '../lib/open-channel.ts'
import type { DurableOutbox } from '../outbox/durable-outbox.ts'
import { isRetryable, type OutboxEntry } from '../outbox/entry.ts'
import { createIndexedDbStorage } from '../outbox/indexed-db-storage.ts'
import { createSendingLock, type SendingLock } from '../outbox/sending-lock.ts'
import { memoryStorage } from '../outbox/storage.ts'
import { type Post, updatePost } from './post.ts'
import { PostSender } from './post-sender.ts'

/** A codec that takes longer may be waiting for the user's wallet. */
const SLOW_CODEC_MS = 1_000

const BY_NAME = /* @__PURE__ */ new Map<string, PostQueue>()
const BY_NODE = /* @__PURE__ */ new WeakMap<object, PostQueue>()

/**
 * Deletes the pending posts of a storage in all tabs, typically to log the user out. Those that
 * haven't been sent yet never will be.
 *
 * @param storage - the name that you passed to {@link createPoster} or `usePost`
 * @throws a {@link StorageError} with the reason `blocked` if a frozen tab keeps the database open.
 * The browser deletes the database once that tab resumes or is closed.
 */
export async function deletePendingPosts(storage: string): Promise<void> {
  assertText('storage', storage)
  BY_NAME.get(storage)?.clear()
  try {
    announceDeletion(toPostsDatabase(storage))
    await deleteDatabase(toPostsDatabase(storage))
  } catch (error) {
    if (!hasErrorCode(error, 'ERR_STORAGE') || error.reason !== 'unavailable') {
      throw error
    }
  }
}

/** Returns the queue of a storage's name, or the one that a light node has in memory. */
export function findQueue(owner: string | object): PostQueue {
  const queues = (typeof owner === 'string' ? BY_NAME : BY_NODE) as Map<unknown, PostQueue>
  const queue = queues.get(owner) ?? new PostQueue(typeof owner === 'string' && owner)
  queues.set(owner, queue)
  return queue
}

/** The posts of one storage that aren't stored yet. It outlives its posters, so a post is still sent after its author has left the room. */
export class PostQueue {
  /** Oldest first. */
  readonly posts = new Set<Post>()
  readonly changes = new Listeners<void>()
  readonly sender: PostSender = new PostSender(() => this.#onClosed())
  /** Why posts are only kept in memory. */
  error: Error | undefined
  readonly #name: string | false
  /** Those of {@link posts} that the outbox has or is about to get, by key. */
  readonly #saved = new Map<string, Post>()
  #cleared = new AbortController()
  #opening: Promise<DurableOutbox> | undefined
  #lock: SendingLock | undefined
  /** Tells other tabs about a post, since they have closed the database if there was a logout. */
  #tabs: BroadcastChannel | undefined
  /** Keeps posts in order while a codec is busy. Never rejects. */
  #saving: Promise<void> = Promise.resolve()

  constructor(name: string | false) {
    this.#name = name
  }

  /** Aborted by the next call of {@link clear}. */
  get cleared(): AbortSignal {
    return this.#cleared.signal
  }

  /** Loads the saved posts, and sends them. */
  open(): Promise<DurableOutbox> {
    this.#opening ??= this.#open(this.cleared)
    return this.#opening
  }

  /** Encodes and saves a new post, or one for which that has failed. Never rejects. */
  async add(post: Post): Promise<void> {
    const show = (): void => {
      post.isShown = true
      this.changes.emit()
    }
    const fail = (error: unknown): void => {
      post.error = toError(error)
      show()
    }
    post.error = undefined
    this.posts.add(post)
    const cancel = after(SLOW_CODEC_MS, show)
    const encode = (): unknown => whenReady(post.message ?? post.encode?.(), show)
    Promise.resolve(withCatch(encode, fail)).then(cancel, cancel)
    this.#saving = this.#saving.then(() => this.#save(post)).catch(fail)
    await this.#saving
  }

  async #save(post: Post): Promise<void> {
    const changing = { onChange: (listener: () => void) => this.changes.add(listener) }
    await until(changing, () => Boolean(post.message ?? post.error ?? post.isGone), undefined)
    const { key, message, pubsubTopic } = post
    if (this.#name === false) {
      this.sender.peers?.closing.throwIfAborted()
    }
    const outbox = message && !post.isGone && (await this.open())
    if (outbox && !post.isGone) {
      this.#saved.set(key, post)
      await outbox.add(message, { id: key, pubsubTopic })
      this.#tabs?.postMessage(key)
      this.#lock?.takeOver() // This tab is awake, and its feed lists its own posts at once.
    }
  }

  retry(post: Post): void {
    const { key, entry, error, isGone } = post
    if (!isGone && entry !== undefined) {
      this.#lock?.takeOver()
      // For an entry that is still being sent, `outbox.retry` would make another copy.
      this.#change((outbox) =>
        isRetryable(outbox.get(key) ?? entry) ? outbox.retry(key) : outbox.retryNow()
      )
    } else if (!isGone && error !== undefined) {
      reportAsync(() => this.add(post))
    }
  }

  /** Hides a post at once. It comes back if the storage fails, because it would then still be sent. */
  discard(post: Post): void {
    post.isGone = true
    this.#tidy(post)
    this.#change((outbox) =>
      outbox.cancel(post.key, true).catch((error: unknown) => {
        post.isGone = hasErrorCode(error, 'ERR_CLOSED')
        this.changes.emit()
      })
    )
  }

  /** Notes that a feed lists a post, so that it doesn't stay behind as failed. */
  confirm(post: Post): void {
    post.isListed = true
    if (post.error !== undefined) {
      this.#change((outbox) => outbox.confirm(post.key))
    }
  }

  /** Stops sending, and forgets all posts. The database is opened again on the next use. */
  clear(): void {
    this.#cleared.abort(new ClosedError('the storage of pending posts'))
    this.#cleared = new AbortController()
    this.#opening?.then((outbox) => outbox.close()).catch(() => {})
    this.#opening = undefined
    this.error = undefined
    this.posts.forEach((post) => (post.isGone = true))
    this.posts.clear()
    this.#saved.clear()
    this.changes.emit()
  }

  /** A named storage waits for the next light node. */
  #onClosed(): void {
    if (this.#name === false) {
      this.#change((outbox) => outbox.close())
      this.posts.forEach((post) => (post.error ??= new ClosedError()))
    }
    this.changes.emit()
  }

  /** If the change fails, the post stays as it is. */
  #change(change: (outbox: DurableOutbox) => unknown): void {
    this.#opening?.then(change).catch(() => {})
  }

  async #open(cleared: AbortSignal): Promise<DurableOutbox> {
    let outbox: DurableOutbox | undefined
    if (this.#name !== false) {
      const onLost = (): unknown => cleared.aborted || this.clear()
      const storage = createIndexedDbStorage(toPostsDatabase(this.#name), { onLost }, cleared)
      try {
        this.#tabs ??= this.#joinTabs(toPostsDatabase(this.#name))
        this.#lock = createSendingLock(storage)
        outbox = await this.sender.open(storage, this.#lock)
      } catch (error) {
        cleared.throwIfAborted()
        this.error = toError(error)
        this.changes.emit()
      }
    }
    const opened = outbox ?? (await this.sender.open(memoryStorage(), undefined))
    const track = (entry: OutboxEntry): Promise<void> => this.#track(opened, entry, cleared)
    opened.onChange(({ entry }) => reportAsync(() => track(entry)))
    await Promise.all(opened.list().map(track))
    return opened
  }

  #joinTabs(database: string): BroadcastChannel {
    const tabs = openChannel(database)
    tabs.onmessage = () => this.changes.size > 0 && this.open().catch(() => {})
    onDeletion(database, () => this.clear()) // A frozen tab gets this too, and then no longer blocks the deletion.
    return tabs
  }

  /** Follows a change of an entry. Loads its post, if that is from another tab or an earlier visit. */
  async #track(outbox: DurableOutbox, entry: OutboxEntry, cleared: AbortSignal): Promise<void> {
    const { id: key, contentTopic, pubsubTopic } = entry
    const isNew = !this.#saved.has(key) && entry.state !== 'stored' && !entry.isCancelled
    const message =
      isNew && ((await outbox.message(key).catch(() => {})) as WakuMessage | undefined)
    if (message && !this.#saved.has(key) && !cleared.aborted) {
      const post = { key, contentTopic, pubsubTopic, message }
      this.#saved.set(key, post)
      this.posts.add(post)
    }
    const post = this.#saved.get(key)
    if (post !== undefined) {
      updatePost(post, outbox.get(key) ?? entry)
      if (post.isGone && post.error) {
        this.discard(post)
      } else if (post.isListed) {
        this.confirm(post)
      }
      this.#tidy(post)
    }
  }

  /** Lets go of a post that has ended, and reports the change. */
  #tidy(post: Post): void {
    const { key, entry, isGone } = post
    if (entry?.isCancelled || entry?.state === 'stored' || (isGone && !this.#saved.has(key))) {
      this.posts.delete(post)
      this.#saved.delete(key)
    }
    this.changes.emit()
  }
}
