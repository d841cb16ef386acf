import { Semaphore } from '../../../base/lib/async/concurrency.ts'
import type { Deadline } from '../../../base/lib/async/deadline.ts'
import { DERIVED } from '../../../base/lib/checks.ts'
import { earlier, later } from '../../../base/lib/ranges.ts'
import { fromMilliseconds, MAX_ARRIVAL_MS } from '../../../base/lib/time.ts'
import { replayId } from '../../../base/message/identity.ts'
import type { WakuMessage } from '../../../base/message/message.ts'
import type { ArchivedMessage } from '../../archive/archive.ts'
import type { Arrival } from '../../archive/arrivals.ts'
import type { Receipt } from '../../archive/channel-archive.ts'
import { ReceiptFinder } from '../../archive/receipt-finder.ts'
import { MAX_NEEDED_MESSAGES, reportDecoding, type TriedMessage } from '../../archive/retention.ts'
import { isFinished, isRetryable, type OutboxEntry } from '../../outbox/entry.ts'
import type { ChannelContext } from '../context.ts'
import {
  type ChannelMessage,
  type Content,
  type Copy,
  type Facts,
  toDistance,
  USUAL_DELAY
} from './channel-message.ts'
import { toCopy } from './decoder.ts'
import { EarlySearch } from './early-search.ts'
import { HiddenCopies } from './hidden-copies.ts'
import { MessageList } from './message-list.ts'
import { findOriginal } from './originals.ts'
import { MIN_RELATED_BYTES, toRelatedBytes } from './related-items.ts'

/** Later than every timestamp. */
const MAX_TIME = 2n ** 63n - 1n
/** A page ends early after this many small related messages for each of its own, and a small page counts as one of 50. */
export const RELATED_EACH = 40
const USUAL_PAGE = 50

/** The decoded messages of a channel: a window on the newest part of the archive, and the messages of the outbox. */
export class View<T> {
  readonly list = new MessageList<T>()
  /** The list has every message of the archive since this time, in nanoseconds. */
  since = MAX_TIME
  isChanging = false
  /** Settles when the index has the edits and deletions that the storage had at the start. */
  indexed: Promise<unknown> | undefined
  /** Messages of the outbox that were decoded before they have reached the list, by id. */
  readonly decoded = new Map<string, Content<T> | undefined>()
  readonly #context: ChannelContext<T>
  /** Changes run one after the other, because decoding takes time. */
  readonly #changes = new Semaphore(1, Infinity)
  /** The page that is being loaded. The list takes only `count` messages from before `end`, however many the nodes send. */
  page: { readonly end: bigint; readonly count: number }
  /** How much of related messages the page may still bring, in bytes. */
  relatedRoom: number
  /** How many copies of related messages the list has got, whether it has kept them or not. */
  relatedCount = 0
  readonly #early = new EarlySearch()
  #isExtending = false
  #maxCount: number
  #maxBytes: number
  /** The receipts that the running change has looked up, by replay id. Otherwise each copy in a flood would read them all. */
  readonly #receipts = new Map<string, Receipt[]>()
  hidden: HiddenCopies | undefined

  constructor(context: ChannelContext<T>) {
    const { history, pageSize, maxMessages, maxListBytes, about } = context.settings
    this.#context = context
    this.page = { end: MAX_TIME, count: history === 'all' ? Infinity : pageSize }
    this.#maxCount = Math.max(maxMessages, history === 'all' ? MAX_NEEDED_MESSAGES : pageSize)
    this.#maxBytes = maxListBytes
    this.relatedRoom = toRelatedRoom(this.page.count)
    if (about !== undefined) {
      this.list.present = (message) => message
    }
  }

  /** Adds the related messages that an index has to a message from outside the list. */
  complete?(message: ChannelMessage<T>, ids: readonly string[]): Promise<ChannelMessage<T>>

  /** Resolves when the messages that were found to be deleted so far are erased, or that has failed. Each renews the deadline. */
  erased?(deadline?: Deadline): Promise<void>

  /** Returns the placeholder of a message from outside the storage, if the storage knows that it is deleted. */
  findPlaceholder?(facts: Facts<T>): Promise<Content<T> | undefined>

  /** Reads the first page. If the archive has less, the rest of it comes from the nodes. */
  async open(): Promise<void> {
    const oldest = await this.read()
    const now = fromMilliseconds(this.#context.now())
    const end = oldest !== undefined && oldest < now ? oldest : now
    this.page = { end, count: Math.max(0, this.page.count - this.list.size) }
    this.endPage()
  }

  /** Makes room for older messages, also beyond the limits, because the app has asked for them. */
  async extend<Result>(count: number, load: () => Promise<Result>): Promise<Result> {
    const { list } = this
    const end = this.since > this.page.end ? this.since : this.page.end
    this.page = { end, count: list.countBefore(end) + count }
    this.#maxCount = Math.max(this.#maxCount, list.size + count)
    this.relatedRoom = toRelatedRoom(count)
    this.#isExtending = true
    try {
      return await load()
    } finally {
      this.#isExtending = false
      this.#maxBytes = Math.max(this.#maxBytes, list.sizeBytes)
    }
  }

  /** Ends the page if it is full, or the last one. Messages that arrive late then make the list longer, and push none out. */
  endPage(isLast = false): void {
    const { end, count } = this.page
    if (isLast || (this.since > 0n && this.list.countBefore(end) >= count && !this.#isExtending)) {
      this.page = { end: 0n, count: Infinity }
    }
  }

  /** Runs a change of the list after the earlier ones, applies the limits, and notifies the app. */
  async change<Result>(change: () => Promise<Result>): Promise<Result> {
    const { signal, notify } = this.#context
    return await this.#changes.run(async () => {
      this.isChanging = true
      try {
        const result = await change()
        await this.#retryReplays()
        return result
      } finally {
        this.isChanging = false
        this.#receipts.clear()
        this.#trim()
        notify()
      }
    }, signal)
  }

  /**
   * Adds older messages from the archive until the page is full, but none before `timeStart`.
   *
   * @returns the timestamp of the oldest one
   */
  async read(timeStart = 0n): Promise<bigint | undefined> {
    return await this.change(async () =>
      timeStart < this.since ? await this.#readPage(timeStart) : undefined
    )
  }

  /** Returns the content of a message, from the list if possible. Undefined if it is undecodable. */
  async decode(message: ArchivedMessage, { replayId }: Copy): Promise<Content<T> | undefined> {
    return await this.#context.decoder.read(message, replayId, this.list.contentOf(replayId))
  }

  /** Adds a message if it belongs into the window. Call it within {@link View.change}. */
  async add(message: ArchivedMessage, copy: Copy, content: Content<T>): Promise<void> {
    const isKnown = this.list.get(copy.replayId) !== undefined
    if (
      isKnown ||
      content.about ||
      copy.timestamp >= this.since ||
      message.originalHash !== undefined
    ) {
      await this.#insert(message, copy, content)
      this.#trim()
    }
  }

  /** Notes that a store node has some messages. */
  async confirm(messages: readonly ArchivedMessage[]): Promise<void> {
    await this.change(async () => {
      for (const message of messages) {
        const copy = toCopy(message, this.#context.stores.secret)
        this.#confirmEntry(copy.id)
        // The copy may have lost against an earlier one, and left the list with it.
        const mayBeMissing =
          copy.timestamp >= this.since && !this.#context.decoder.undecodable.has(copy.replayId)
        if (mayBeMissing || this.list.get(copy.replayId) !== undefined) {
          await this.#decodeAndAdd(message)
        }
      }
    })
  }

  /**
   * Adds a message of the outbox, or updates its status. Call it within {@link View.change}.
   *
   * @returns the content of a message that was not in the list
   */
  async addEntry(given: OutboxEntry): Promise<Content<T> | undefined> {
    const { outbox, decoder } = this.#context
    const { id } = given
    const isWanted = this.list.get(id) === undefined && (!isFinished(given) || isRetryable(given))
    const isNew = isWanted && !(isFinished(given) && (await this.#isStored(given)))
    const message = (isNew ? await outbox.message(id) : undefined) as WakuMessage | undefined
    const content = message && (this.decoded.get(id) ?? (await decoder.decode(message, id)))
    this.decoded.delete(id)
    // The message has no hash before it is sent, and needs none, because its `meta` identifies it.
    const unsent = message &&
      content && { content, replayId: replayId({ ...message, messageHash: new Uint8Array() }) }
    this.list.setEntry(outbox.get(id) ?? given, unsent)
    return content
  }

  async #readPage(timeStart: bigint): Promise<bigint | undefined> {
    const { stores, settings } = this.#context
    const receipts = new ReceiptFinder(stores.archive)
    const decoded: TriedMessage[] = []
    const future = fromMilliseconds(this.#context.now() + MAX_ARRIVAL_MS)
    let since = timeStart
    for await (const message of this.#walk(timeStart, this.since, 'backward')) {
      const next = (message.timestamp ?? 0n) + 1n
      // Ending among equal timestamps would make the next page start with the same messages.
      const isSpent = this.relatedRoom <= 0 && next < this.since
      this.since = next
      if (!message.isConfirmed && this.since > future) {
        // It was dated by a wrong clock. If such messages filled the page, new ones would be too old for it.
        this.page = { ...this.page, count: this.page.count + 1 }
      }
      if (isSpent || this.#isOverLimit(1)) {
        since = this.since
        break
      }
      decoded.push(...(await this.#readStored(message, receipts, () => true)))
    }
    this.since = since
    const oldest = decoded.at(-1)?.timestamp
    if (settings.about) {
      for await (const message of this.#early.before(since, (from, to) =>
        this.#walk(from, to, 'backward')
      )) {
        decoded.push(...(await this.#readStored(message, receipts, ({ about }) => about)))
      }
    }
    reportDecoding(stores.archive, decoded).catch(stores.report)
    return oldest
  }

  /** Decodes a message with the help of its receipt, and inserts it if it is wanted. Returns none if it is undecodable. */
  async #readStored(
    stored: ArchivedMessage,
    receipts: ReceiptFinder,
    isWanted: (content: Content<T>) => unknown
  ): Promise<TriedMessage[]> {
    const message = { ...stored, receipt: await receipts.find(stored).catch(() => undefined) }
    const copy = toCopy(stored, this.#context.stores.secret)
    const content = await this.decode(message, copy)
    await (content && isWanted(content) && this.#insert(stored, copy, content))
    return content ? [{ ...message, memo: content.memo }] : []
  }

  #walk(
    timeStart: bigint,
    timeEnd: bigint,
    direction?: 'backward'
  ): AsyncIterable<ArchivedMessage> {
    const { stores, topic, signal } = this.#context
    const { contentTopic, pubsubTopic } = topic
    const criteria = { contentTopics: [contentTopic], pubsubTopic, [DERIVED]: true }
    return stores.archive.walk({ ...criteria, timeStart, timeEnd, direction }, { signal })
  }

  async #decodeAndAdd(message: ArchivedMessage): Promise<void> {
    const copy = toCopy(message, this.#context.stores.secret)
    const content = await this.decode(message, copy)
    await (content && this.#insert(message, copy, content))
  }

  /** The list has what a store node has since this time. */
  get #fetchedSince(): bigint {
    const { tabs, key } = this.#context
    return later(this.since, tabs.state.topics[key]?.readSince ?? MAX_TIME)
  }

  /** Adds the copies whose original should be in the list by now. It may be gone, here and at the nodes. */
  async #retryReplays(): Promise<void> {
    const { decoder } = this.#context
    const hidden = this.hidden
    if (hidden === undefined || hidden.originalAt < this.#fetchedSince) {
      return
    }
    const timeStart = earlier(later(hidden.from, this.since), hidden.to)
    this.hidden = undefined
    try {
      for await (const message of this.#walk(timeStart, hidden.to)) {
        // Also if the list has got a copy by now, because this one may be better.
        if (!decoder.undecodable.has(replayId(message))) {
          await this.#decodeAndAdd(message)
        }
      }
    } catch (error) {
      this.hidden = hidden
      throw error
    }
  }

  async #insert(
    message: ArchivedMessage & Partial<Arrival>,
    copy: Copy,
    content: Content<T>
  ): Promise<void> {
    let { writtenAt } = content
    if (content.about && this.list.factsOf(copy.replayId)?.copy?.timestamp !== copy.timestamp) {
      this.relatedRoom -= toRelatedBytes(content)
      this.relatedCount++
    }
    const mayBeReplay = message.arrival ? message.isCopy : toDistance(copy, content) > USUAL_DELAY
    const original =
      mayBeReplay &&
      this.list.get(copy.replayId) === undefined &&
      (await findOriginal(this.#context, copy, content, this.#receipts).catch(() => undefined))
    if (original) {
      if (!original.isPruned || original.timestamp < this.#fetchedSince) {
        this.hidden ??= new HiddenCopies()
        this.hidden.add(copy, original.timestamp)
        return
      }
      // Anybody can write a message that is not encrypted, so there it matters more that all readers agree on its time.
      writtenAt ??= message.version ? original.timestamp : undefined
    }
    this.list.addCopy(copy, { ...content, writtenAt })
    if (this.list.trimRelated(this.#context.settings.maxListBytes, this.since)) {
      this.#early.reset()
    }
    const entry = this.#context.outbox.get(copy.id)
    if (entry !== undefined) {
      this.list.setEntry(entry)
    }
    if (copy.isStored) {
      this.#confirmEntry(copy.id)
    }
  }

  /** Whether the archive knows that a store node has the message of an entry. */
  async #isStored({ id, sent }: OutboxEntry): Promise<boolean> {
    const hashes = sent.map(({ messageHash }) => messageHash)
    const copies = await this.#context.stores.archive.get(hashes).catch(() => [])
    const isStored = copies.some((copy) => copy?.isConfirmed)
    if (isStored) {
      this.#confirmEntry(id)
    }
    return isStored
  }

  /** An entry that was given up would otherwise outlast its message in the list, and pass for undelivered. */
  #confirmEntry(id: string): void {
    this.#context.outbox.confirm(id).catch(() => {}) // The next start finds it again.
  }

  /** Whether the list is too large, or would be with some more messages. */
  #isOverLimit(more: number): boolean {
    const { list } = this
    return (
      list.countBefore(this.page.end) + more > this.page.count ||
      list.countBefore(MAX_TIME) + more > this.#maxCount ||
      (list.sizeBytes > this.#maxBytes && list.size > 1 && !this.#isExtending)
    )
  }

  #trim(): void {
    while (this.#isOverLimit(0)) {
      const removed = this.list.removeOldest()
      if (removed === undefined) {
        return
      }
      this.since = removed < this.since ? this.since : removed + 1n
    }
  }
}

function toRelatedRoom(count: number): number {
  return Math.max(count, USUAL_PAGE) * RELATED_EACH * MIN_RELATED_BYTES
}
