import { Semaphore } from '../../../base/lib/async/concurrency.ts'
import type { Changing } from '../../../base/lib/async/deadline.ts'
import { Listeners } from '../../../base/lib/listeners.ts'
import type { TimeRange } from '../../../base/lib/ranges.ts'
import { trim } from '../../../base/lib/trim.ts'
import { replayId } from '../../../base/message/identity.ts'
import type { ArchivedMessage } from '../../archive/archive.ts'
import { type Arrival, type FreshReceipt, readArrivals } from '../../archive/arrivals.ts'
import type { ArrivalEvent, Receipt } from '../../archive/channel-archive.ts'
import { readRemovals } from '../../archive/removals.ts'
import { reportDecoding, type TriedMessage } from '../../archive/retention.ts'
import type { OutboxEntry } from '../../outbox/entry.ts'
import type { FollowerState } from '../../resume/follower.ts'
import type { ChannelContext } from '../context.ts'
import { type Forgotten, readForgotten } from '../session/forgotten.ts'
import { loadScope } from '../session/needs.ts'
import type { TabMessage } from '../tabs/tab-messages.ts'
import { isOnTopic, OVERFLOW, toKey } from '../topics.ts'
import { type ChannelMessage, type Content, type Copy, fromCopy } from './channel-message.ts'
import { toCopy } from './decoder.ts'
import { Holes } from './holes.ts'
import { Recount } from './recount.ts'
import { Unread } from './unread.ts'
import type { View } from './view.ts'

/** How many announced messages a feed remembers. */
const MAX_ANNOUNCED = 10_000
/** Limits of the messages that wait in memory for the codec. Further ones are read from the archive. */
const MAX_FRESH = 1_000
const MAX_FRESH_BYTES = 2_000_000
/** Own messages are never unread, so a reload may as well count this many again. */
const MAX_UNSAVED_OWN = 100
/** Opening and updating wait for a recount of up to this many arrivals, so that the count is usually right at once. */
const MAX_AWAITED_RECOUNT = 100

/** A message that this storage has not had before. One with `isDeleted` takes back the news with its id. */
export interface News<T> {
  readonly message: ChannelMessage<T>
  readonly sizeBytes: number
  /** The timestamp, if the message came from a store node and so may be history. */
  readonly storedAt?: bigint | undefined
}

/**
 * Brings the changes of the storage into a view. It reads arrivals by their number, so a slow codec keeps few messages in memory, and a
 * lost notification only delays them.
 */
export class Feed<T> {
  readonly news = new Listeners<News<T>>()
  /** The view has had all arrivals up to this one. */
  arrival = 0
  unread: Unread
  readonly recount: Recount<T>
  /** The newest state of the topic whose messages have all reached the view. */
  checked: FollowerState | undefined
  /** The times that had been compared with store nodes when a channel with `about` was opened. */
  compared: readonly TimeRange[] = []
  /** Whether retention had to remove a part of a history that should be kept whole. */
  hasOverflowed = false
  /** Own messages that the outbox had to forget. */
  forgotten: Forgotten | undefined
  readonly holes = new Holes()
  /** See {@link MessageList.removed}. */
  readonly removed: Set<string>
  /** How many ids the topic had lost at the last update. */
  #removals = 0
  readonly #context: ChannelContext<T>
  readonly #view: View<T>
  readonly #turns = new Semaphore(1, Infinity)
  /** The update that has not started yet. */
  #next: Promise<void> | undefined
  /** What this tab has stored, and the view has yet to get. */
  #fresh: readonly FreshReceipt[] = []
  /** Whether the next update has to ask the storage for other changes than those. */
  #isStale = true
  readonly #updates = new Listeners<void>()
  /** The parts of the leader's state that caused the last update. */
  #seen = ''
  /** Ids of the latest news. While the storage fails, nothing else recognises a copy of a message that has left the list. */
  readonly #announced = new Set<string>()

  constructor(context: ChannelContext<T>, view: View<T>) {
    this.#context = context
    this.#view = view
    this.removed = view.list.removed
    this.unread = new Unread(context)
    this.recount = new Recount(context, view, this)
  }

  /** Loads the messages of this browser, and listens until the channel is closed. */
  async open(): Promise<void> {
    const { stores, outbox, tabs, topic, signal, notify } = this.#context
    const removers = [
      stores.archive.onArrival(
        (...event) => event[0] === topic.contentTopic && this.#onArrival(event)
      ),
      stores.archive.onConfirm((messages) => this.#confirm(messages)),
      stores.changes.add(() => (stores.error === undefined ? this.#updateSoon() : notify())),
      outbox.onChange(({ entry, previousState }) =>
        this.#addEntries([entry], previousState === undefined)
      ),
      tabs.messages.add((message) => this.#onTabMessage(message))
    ]
    signal.addEventListener('abort', () => removers.forEach((remove) => remove()))
    let known = 0
    await this.#turns.run(async () => {
      if (this.#context.settings.about) {
        this.compared = (await loadScope(stores.archive, topic)).saved?.compared ?? []
      }
      known = await stores.archive.lastSeq(topic.contentTopic)
      this.arrival = known
      await this.#view.open()
      this.#addEntries(outbox.list(), false)
      await this.#update()
    }, signal)
    await this.#awaitShortRecount()
    const { unread } = this
    const { skipped = [], until } = unread.tally
    unread.retry(skipped.filter((one) => one <= Math.min(known, until))).catch(stores.report)
  }

  /** Resolves when the view has everything that the archive has now. */
  async update(): Promise<void> {
    await this.#schedule(true)
    await this.#awaitShortRecount()
  }

  /** Runs a task between two updates, so that none of them overwrites a tally that it saves. */
  async betweenUpdates(task: () => Promise<void>): Promise<void> {
    await this.#turns.run(task, this.#context.signal)
  }

  /** Calls a listener when {@link Feed.arrival} may have grown, and after each update. Returns a function that removes it. */
  onChange(listener: () => void): () => void {
    return this.#updates.add(listener)
  }

  /** Reports when the leader's state or the feed has changed. */
  readonly changes: Changing = {
    onChange: (listener) => {
      const removers = [this.#context.tabs, this].map((one) => one.onChange(listener))
      return () => removers.forEach((remove) => remove())
    }
  }

  async #awaitShortRecount(): Promise<void> {
    const { backlog, running } = this.recount
    await (backlog > 0 && backlog <= MAX_AWAITED_RECOUNT && running)
  }

  async #schedule(isStale: boolean): Promise<void> {
    this.#isStale ||= isStale
    this.#next ??= this.#turns.run(async () => {
      this.#next = undefined
      await this.#update().catch((error: unknown) => {
        this.#fresh = [] // Their confirmations are lost with this update.
        this.#isStale = true
        throw error
      })
    }, this.#context.signal)
    await this.#next
  }

  #updateSoon(isStale = true): void {
    this.#schedule(isStale).catch(this.#context.stores.report)
  }

  #onArrival([, receipts, messages]: ArrivalEvent): void {
    const fresh = this.#fresh.concat(
      messages?.map((message, index) => ({ ...(receipts[index] as Receipt), message })) ?? []
    )
    const bytes = fresh.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)
    const isStale = !messages || fresh.length > MAX_FRESH || bytes > MAX_FRESH_BYTES
    this.#fresh = isStale ? this.#fresh : fresh
    this.#updateSoon(isStale)
  }

  async #update(): Promise<void> {
    const { stores, tabs, topic, key, settings } = this.#context
    const { archive } = stores
    if (this.unread.cleared.aborted) {
      this.arrival = 0
      this.#removals = 0
      this.removed.clear()
      this.unread = new Unread(this.#context)
      this.#fresh = []
      this.#isStale = true
    }
    const { unread } = this
    const isStale = this.#isStale
    this.#isStale = false
    const state = tabs.state.topics[key]
    const [last = 0, overflow, forgotten] = isStale
      ? await Promise.all([
          archive.lastSeq(topic.contentTopic),
          settings.history && archive.getMark(OVERFLOW + topic.contentTopic),
          readForgotten(archive, key),
          this.#applyRemovals().then(() => unread.load(this.arrival, this.#removals, this.removed))
        ])
      : [this.#fresh.at(-1)?.seq]
    let isWhole = true
    this.recount.start()
    for (let after = this.arrival; after < last;) {
      const arrivals = await readArrivals(
        archive,
        topic.contentTopic,
        after,
        undefined,
        this.#fresh
      )
      if (arrivals.some(({ timestamp = 0n }) => this.holes.isBefore(timestamp))) {
        this.holes.close((await loadScope(archive, topic)).saved?.compared ?? [])
      }
      const end = arrivals.at(-1)?.arrival ?? last
      if (end - after > arrivals.length) {
        isWhole = false // Retention was faster.
        await unread.adoptSaved()
      }
      const mustSave = await this.#view.change(() => this.#addArrivals(arrivals))
      unread.miss(after, arrivals.length > 0 ? after : end)
      after = end
      this.arrival = end
      this.recount.start()
      if (mustSave) {
        unread.save()
      }
      this.#updates.emit()
    }
    this.#fresh = this.#fresh.filter(({ seq }) => seq > this.arrival)
    await this.#view.change(async () => {
      if (state?.checkedAtMs !== undefined) {
        this.#view.endPage()
      }
      if (isStale) {
        this.checked = state
        this.hasOverflowed = overflow === true
        this.forgotten = forgotten
        forgotten?.ids.forEach((id) => this.#view.list.forgetEntry(id))
      }
      if (isStale && state !== undefined) {
        this.holes.update(state, this.#view.since, isWhole)
      }
    })
    this.#updates.emit()
  }

  async #applyRemovals(): Promise<void> {
    const { stores, topic } = this.#context
    const { count, recent } = await readRemovals(stores.archive, topic.contentTopic, this.#removals)
    if (count !== this.#removals) {
      await this.#view.change(async () => recent.forEach((id) => this.#view.list.remove(id)))
      this.#removals = count
    }
  }

  /** Returns whether the tally of unread messages has to be saved. */
  async #addArrivals(arrivals: readonly Arrival[]): Promise<boolean> {
    const { stores, topic } = this.#context
    let unsaved = 0
    let previous = this.arrival
    const tried: TriedMessage[] = []
    for (const message of arrivals) {
      const copy = toCopy(message, stores.secret)
      const isHere = isOnTopic(topic, message)
      const content = isHere ? await this.#add(message, !message.isCopy, copy) : undefined
      this.unread.add(previous, message, copy, content)
      previous = message.arrival
      if (isHere) {
        tried.push({ ...message, memo: content?.memo, isUndecodable: content === undefined })
      }
      const isOwn = content !== undefined && (content.isOwn || copy.isOwn)
      unsaved += Number(isOwn && message.arrival % MAX_UNSAVED_OWN > 0)
    }
    reportDecoding(stores.archive, tried).catch(stores.report)
    return unsaved < arrivals.length
  }

  /** Returns undefined if the message is undecodable. */
  async #add(
    message: ArchivedMessage,
    mayBeNew: boolean,
    copy: Copy = toCopy(message, this.#context.stores.secret)
  ): Promise<Content<T> | undefined> {
    const view = this.#view
    const isNew = mayBeNew && view.list.get(copy.replayId) === undefined
    const content = await view.decode(message, copy)
    if (content === undefined) {
      return undefined
    }
    await view.add(message, copy, content)
    if (isNew && !content.isDeleted) {
      const storedAt = copy.isStored ? copy.timestamp : undefined
      this.#announce({ message: fromCopy(copy, content), sizeBytes: content.sizeBytes, storedAt })
    }
    return content
  }

  #announce(news: News<T>): void {
    if (!this.#announced.has(news.message.id)) {
      this.#announced.add(news.message.id)
      trim(this.#announced, MAX_ANNOUNCED)
      this.news.emit(news)
    }
  }

  /** Waits for the arrivals, because an update may have read a message just before it was confirmed. */
  #confirm(messages: readonly ArchivedMessage[]): void {
    const { stores, topic } = this.#context
    const own = messages.filter((one) => isOnTopic(topic, one))
    if (own.length > 0) {
      this.#schedule(own.some((one) => this.#view.list.get(replayId(one)) === undefined))
        .then(() => this.#view.confirm(own))
        .catch(stores.report)
    }
  }

  #addEntries(entries: readonly OutboxEntry[], mayBeNew: boolean): void {
    const view = this.#view
    this.#changeEach(
      entries.filter((entry) => toKey(entry) === this.#context.key),
      async (entry) => {
        const content = await view.addEntry(entry)
        const message = view.list.get(entry.id)
        if (mayBeNew && content !== undefined && message !== undefined) {
          this.#announce({ message, sizeBytes: content.sizeBytes })
        }
      }
    )
  }

  #onTabMessage(message: TabMessage): void {
    const { tabs, topic, key, notify } = this.#context
    if (message.type === 'leader') {
      // A new leader counts too: the previous one may have crashed before it reported what it had stored.
      const state = tabs.state.topics[key]
      const seen = `${tabs.leader} ${state?.completeSince} ${state?.keptSince} ${state?.unverified?.length} ${state?.checkedUntil} ${state?.gaps.map(({ from, to }) => to - from).join()}`
      if (seen !== this.#seen) {
        this.#seen = seen
        this.#updateSoon()
      }
      notify()
    } else if (message.type === 'marked' && message.contentTopic === topic.contentTopic) {
      this.#updateSoon()
    } else if (message.type === 'unsaved') {
      // Only the list can tell whether such a message is new.
      const messages = message.messages.filter(
        (one) => isOnTopic(topic, one) && (one.timestamp ?? 0n) >= this.#view.since
      )
      this.#changeEach(messages, (one) => this.#add(one, true))
    }
  }

  #changeEach<Item>(items: readonly Item[], change: (item: Item) => Promise<unknown>): void {
    if (items.length > 0) {
      this.#view
        .change(async () => {
          for (const item of items) {
            await change(item)
          }
        })
        .catch(this.#context.stores.report)
    }
  }
}
