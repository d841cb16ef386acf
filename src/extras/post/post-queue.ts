import { after } from '../../base/lib/async/clock.ts'
import { type Changing, holdsWithin, until } from '../../base/lib/async/deadline.ts'
import { whenReady, withCatch } from '../../base/lib/async/when-ready.ts'
import { Listeners, reportAsync } from '../../base/lib/listeners.ts'
import { toError } from '../../base/lib/to-error.ts'
import type { WakuMessage } from '../../base/message/message.ts'
import type { ServicePeers } from '../../base/peers/service-peers.ts'
import { ClosedError, hasErrorCode } from '../../errors.ts'
import { onDeletion } from '../lib/deletion-notice.ts'
import { openChannel } from '../lib/open-channel.ts'
import type { DurableOutbox } from '../outbox/durable-outbox.ts'
import { isRetryable, type OutboxEntry } from '../outbox/entry.ts'
import { OUTBOX_DEFAULTS } from '../outbox/options.ts'
import type { OutboxStorage } from '../outbox/storage.ts'
import type { Owner } from './owner.ts'
import { type Post, updatePost } from './post.ts'
import { listAddresses, PostSender } from './post-sender.ts'
import { createPostStorage, locatePosts, openPostOutbox } from './post-storage.ts'

/** A codec that takes longer may be waiting for the user's wallet. */
const SLOW_CODEC_MS = 1_000
/** How long a call of `post` waits for something that isn't saved. */
export const MAX_WAIT_MS = 30_000

/** The posts of one account that no feed has listed yet. It outlives its posters, so a post is still sent after its author has left the room. */
export class PostQueue {
  readonly owner: Owner
  /** Oldest first. */
  readonly posts = new Set<Post>()
  readonly sender: PostSender = new PostSender(this)
  /** Why posts are only kept in memory. */
  error: Error | undefined
  readonly #changes = new Listeners<void>()
  /** The unstored posts of the last {@link MAX_WAIT_MS}, unless their author has left since. */
  readonly #recent = new Set<Post>()
  /** The posts that the outbox has or is about to get, by key. */
  readonly #saved = new Map<string, Post>()
  #cleared = new AbortController()
  #opening: Promise<DurableOutbox> | undefined
  /** Tells other tabs of a new post, since a logout has closed their database, and of a final entry, since that is deleted. */
  #tabs: BroadcastChannel | undefined
  /** Keeps posts in order while a codec is busy. Never rejects. */
  #saving: Promise<void> = Promise.resolve()
  /** Keeps a new post behind those that are just getting their cluster. Never rejects. */
  #assigning: Promise<unknown> | undefined

  constructor(owner: Owner) {
    this.owner = owner
  }

  /** Aborted by the next call of {@link clear}. */
  get cleared(): AbortSignal {
    return this.#cleared.signal
  }

  /** True while a poster has a subscriber, or is sending a recent post. */
  get isInUse(): boolean {
    return this.#changes.size + this.#recent.size > 0
  }

  get #isDurable(): boolean {
    return this.owner.storage !== false && this.error === undefined
  }

  /** Fails the posts of a closed light node. A named storage keeps them for the next one. */
  get #closedError(): Error | undefined {
    const closing = this.owner.storage === false ? this.sender.peers?.closing : undefined
    return closing?.reason as Error | undefined
  }

  hasPostFrom(peers: ServicePeers): boolean {
    return [...this.#saved.values()].some(({ home, error }) => home?.peers === peers && !error)
  }

  onChange(listener: () => void): () => void {
    const remove = this.#changes.add(listener)
    return () => {
      remove()
      this.#recent.clear()
      this.sender.reroute()
    }
  }

  /** Loads the saved posts, and sends them. */
  open(): Promise<DurableOutbox> {
    this.#opening ??= this.#open(this.cleared)
    return this.#opening
  }

  /** Adds a new post. Resolves once closing the light node can no longer lose it, or waiting is no use. */
  async submit(post: Post): Promise<void> {
    const hasEnded = (): boolean => Boolean(post.anchor ?? post.error ?? post.isGone)
    const closing = this.owner.storage === false ? undefined : post.home?.peers?.closing
    this.#recent.add(post)
    const adding = this.#add(post)
    const ending = holdsWithin(changesOf(post), hasEnded, MAX_WAIT_MS, closing)
      .catch(() => {}) // The post waits for the next light node.
      .finally(() => this.#recent.delete(post) && this.sender.reroute())
    await (this.#isDurable && this.open().catch(() => {})) // It shows whether the storage works.
    await (this.#isDurable ? adding : ending)
  }

  /** Encodes and saves a new post, or one for which that has failed. Never rejects. */
  async #add(post: Post): Promise<void> {
    const show = (): void => {
      post.isShown = true
      this.report(post)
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
    const isEncoded = (): boolean => Boolean(post.message ?? post.error ?? post.isGone)
    await until(changesOf(post), isEncoded, undefined)
    const { key, message, pubsubTopic, home } = post
    if (this.#closedError !== undefined) {
      throw this.#closedError
    }
    const outbox = message && !post.isGone && (await this.open())
    const clusterId = home?.peers?.clusterId
    if (clusterId !== undefined) {
      this.sender.reroute() // The cluster may have become known just now.
      await this.#assigning
    }
    if (outbox && !post.isGone) {
      const addresses = clusterId === undefined ? listAddresses(home?.peers) : undefined
      this.#saved.set(key, post)
      await outbox.add(message, { id: key, pubsubTopic }, { clusterId, addresses })
      this.#tabs?.postMessage(key)
      this.sender.takeOver(clusterId) // This tab is awake, and its feed lists its own posts at once.
    }
  }

  retry(post: Post): void {
    const { key, entry, error, isGone, anchor } = post
    if (isGone || anchor !== undefined) {
      return
    }
    if (entry !== undefined) {
      this.#assign(post)
      this.report(post)
      this.sender.pauses.wake()
      this.sender.takeOver(entry.clusterId)
      // For an entry that is still being sent, `outbox.retry` would make another copy.
      this.#change((outbox) =>
        isRetryable(outbox.get(key) ?? entry) ? outbox.retry(key) : outbox.retryNow()
      )
    } else if (error !== undefined) {
      reportAsync(() => this.#add(post))
    }
  }

  /** Hides a post at once. It comes back if the storage fails, because it would then still be sent. */
  discard(post: Post): void {
    post.isGone = true
    if (!this.#saved.has(post.key)) {
      this.posts.delete(post)
    }
    this.report(post)
    this.#change((outbox) =>
      outbox.cancel(post.key, true).catch((error: unknown) => {
        post.isGone = hasErrorCode(error, 'ERR_CLOSED')
        this.report(post)
      })
    )
  }

  /** Notes that a feed lists a post, so that it doesn't stay behind as failed. */
  confirm(post: Post, anchor: string): void {
    post.anchor = anchor
    post.isListed = true
    this.drop(post)
    if (post.error !== undefined) {
      this.#change((outbox) => outbox.confirm(post.key))
    }
  }

  /** Keeps a post from the lists that don't have it yet. */
  drop(post: Post): void {
    this.posts.delete(post)
    this.report(post)
  }

  report(post: Post): void {
    post.revision++
    post.changes.emit()
    this.#changes.emit()
  }

  /** Reacts to a change of the light nodes. */
  update(): void {
    if (this.#closedError !== undefined) {
      this.#change((outbox) => outbox.close())
    }
    this.#saved.forEach((post) => this.#assign(post))
    this.#changeAll((post) => (post.error ??= this.#closedError))
  }

  /** Stops sending, and forgets all posts. The database is opened again on the next use. */
  clear(): void {
    this.#cleared.abort(new ClosedError('the storage of pending posts'))
    this.#cleared = new AbortController()
    this.#opening?.then((outbox) => outbox.close()).catch(() => {})
    this.#opening = undefined
    this.error = undefined
    this.#saved.clear()
    this.#changeAll((post) => {
      post.isGone = true
      this.posts.delete(post)
    })
  }

  #changeAll(change: (post: Post) => void): void {
    for (const post of this.posts) {
      change(post)
      post.revision++
      post.changes.emit()
    }
    this.#changes.emit()
  }

  /** If the change fails, the post stays as it is. */
  #change(change: (outbox: DurableOutbox) => unknown): void {
    this.#opening?.then(change).catch(() => {})
  }

  /** Saves the cluster of a post that has none, once that is known. The outbox then sends it. */
  #assign(post: Post): void {
    const isDue = post.entry && post.entry.clusterId === undefined && !post.isAssigning
    const clusterId = isDue ? this.sender.findCluster(post) : undefined
    if (clusterId !== undefined) {
      post.isAssigning = true
      this.#assigning = this.#opening
        ?.then((outbox) => outbox.amend(post.key, { clusterId }))
        .catch(() => {}) // The next change tries again.
        .finally(() => (post.isAssigning = false))
    }
  }

  async #open(cleared: AbortSignal): Promise<DurableOutbox> {
    const { storage: name, account } = this.owner
    let storage: OutboxStorage | undefined
    let outbox: DurableOutbox | undefined
    if (name !== false) {
      try {
        this.#tabs ??= this.#joinTabs(locatePosts(name, account))
        storage = createPostStorage(name, account, () => cleared.aborted || this.clear(), cleared)
        outbox = await openPostOutbox(storage)
      } catch (error) {
        cleared.throwIfAborted()
        storage = undefined
        this.error = toError(error)
        this.#changes.emit()
      }
    }
    const opened = outbox ?? (await openPostOutbox(undefined))
    const track = (entry: OutboxEntry): Promise<void> => this.#track(opened, entry, cleared)
    opened.onChange(({ entry }) => reportAsync(() => track(entry)))
    if (!cleared.aborted) {
      this.sender.sendFor(opened, storage)
    }
    this.#delete(opened, opened.list().filter(isFinal)) // 0.9.0 kept them, and a tab may be closed before it deletes one.
    await Promise.all(opened.list().map(track))
    return opened
  }

  #joinTabs({ database, scope }: { database: string; scope: string }): BroadcastChannel {
    const tabs = openChannel(scope)
    tabs.onmessage = ({ data }: MessageEvent<string | OutboxEntry>) => {
      if (typeof data !== 'string') {
        this.#change((outbox) => this.#track(outbox, data, this.cleared))
      } else if (this.#changes.size > 0) {
        this.open().catch(() => {})
      }
    }
    for (const name of new Set([database, scope])) {
      onDeletion(name, () => this.clear()) // A frozen tab gets this too, and then no longer blocks the deletion.
    }
    return tabs
  }

  /** Follows a change of an entry. Loads its post, if that is from another tab or an earlier visit. */
  async #track(outbox: DurableOutbox, entry: OutboxEntry, cleared: AbortSignal): Promise<void> {
    const { id: key, contentTopic, pubsubTopic } = entry
    const isNew = !this.#saved.has(key) && !isFinal(entry)
    const message =
      isNew && ((await outbox.message(key).catch(() => {})) as WakuMessage | undefined)
    if (message && !this.#saved.has(key) && !cleared.aborted && outbox.get(key)) {
      const changes = new Listeners<void>()
      const post = { revision: 0, changes, key, contentTopic, pubsubTopic, message }
      this.#saved.set(key, post)
      this.posts.add(post)
    }
    const post = this.#saved.get(key)
    if (post === undefined) {
      return
    }
    const latest = isFinal(entry) ? entry : (outbox.get(key) ?? entry)
    updatePost(post, latest)
    post.error ??= this.#closedError
    if (isFinal(latest)) {
      this.#delete(outbox, [latest])
      this.#finish(post)
    } else if (post.isGone && post.error) {
      this.discard(post)
    } else if (post.isListed && post.error) {
      this.#change(() => outbox.confirm(key))
    } else if (latest.state === 'published' && !this.#isDurable && this.#isAllSent()) {
      outbox.retryNow() // A call of `post` may be waiting for the look-up.
    }
    this.#assign(post)
    this.report(post)
  }

  #isAllSent(): boolean {
    return [...this.#saved.values()].every(
      ({ entry, error }) => error ?? entry?.state === 'published'
    )
  }

  /** Deletes the entries of stored or discarded posts, which would show who wrote them. */
  #delete(outbox: DurableOutbox, entries: readonly OutboxEntry[]): void {
    if (entries.length > 0) {
      entries.forEach((entry) => this.#tabs?.postMessage(entry))
      outbox.remove(entries.map(({ id }) => id)).catch(() => {}) // The next visit tries again.
    }
  }

  /** Leaves a stored post in memory, for the feeds. */
  #finish(post: Post): void {
    this.#saved.delete(post.key)
    if (post.isGone) {
      this.posts.delete(post)
    }
    // A script may post for months, and never read a feed.
    const stored = [...this.posts].filter(({ anchor }) => anchor !== undefined)
    let bytes = 0
    stored.reverse().forEach((one, index) => {
      bytes += one.entry?.sizeBytes ?? 0
      if (index >= OUTBOX_DEFAULTS.maxEntries || bytes > OUTBOX_DEFAULTS.maxBytes) {
        one.isGone = true
        this.drop(one)
      }
    })
  }
}

function isFinal({ state, isCancelled }: OutboxEntry): boolean {
  return state === 'stored' || isCancelled === true
}

function changesOf({ changes }: Post): Changing {
  return { onChange: (listener) => changes.add(listener) }
}
