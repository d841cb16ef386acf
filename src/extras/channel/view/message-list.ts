import { groupBy } from '../../../base/lib/group-by.ts'
import { later, type TimeRange } from '../../../base/lib/ranges.ts'
import { MAX_ARRIVAL } from '../../../base/lib/time.ts'
import { MESSAGE_VERSION, toAnchor } from '../../../base/message/anchor.ts'
import { isFinished, isRetryable, type OutboxEntry } from '../../outbox/entry.ts'
import {
  type ChannelMessage,
  type Content,
  type Copy,
  compareItems,
  END,
  type Facts,
  idsOf,
  isBetter,
  toDelay,
  toMessage,
  toOrder,
  toPagedTime
} from './channel-message.ts'
import { findHoldUps, isInLine } from './hold-ups.ts'
import { RelatedItems } from './related-items.ts'
import { haveSameSigner } from './signers.ts'
import { SortedItems } from './sorted-items.ts'

/** A message in the list has at most this many related ones. */
const MAX_RELATED = 1_000
/** Related messages are dropped down to this share of a limit, because that has to sort them. */
const SHRINK = 0.9

export interface Item<T> extends Facts<T> {
  /** The sort key, in nanoseconds. */
  readonly order: bigint
  readonly message: ChannelMessage<T>
  /** The message with the reason of an earlier one that it waits for. */
  behind?: ChannelMessage<T> | undefined
  /** An earlier copy may have had related messages, in a time that is not loaded. */
  mayBeReplay?: boolean
  /** The message with its related ones, until one of them changes. */
  full?: ChannelMessage<T> | undefined
}

/** Merges the copies of each message, sorts messages by time, and puts related ones at their targets. */
export class MessageList<T> {
  /** These are not in {@link MessageList.messages}, and count towards no size of the list. */
  readonly related = new RelatedItems<Item<T>>()
  /** Has the last word on a message with its related ones. Without it, messages have no `related`. */
  present?(message: ChannelMessage<T>): ChannelMessage<T>
  /** Size of all payloads. */
  sizeBytes = 0
  /** How many messages are not the user's own, related ones included. */
  othersCount = 0
  /** Ids and replay ids that the list refuses, because the user has removed their messages. */
  readonly removed = new Set<string>()
  /** By each of their ids. */
  readonly #items = new Map<string, Item<T>>()
  /** Messages are shown in one order and paged in another, because the archive does not know the time of writing. */
  readonly #shown = new SortedItems<Item<T>>(({ order }) => order)
  readonly #paged = new SortedItems<Item<T>>(toPagedTime)
  readonly #sortedRelated = new SortedItems<Item<T>>(({ order }) => order)
  /** The user's unsent messages, related ones included. */
  readonly #line = new Set<Item<T>>()
  /** See {@link toDelay}. */
  readonly #delays = new Map<Item<T>, TimeRange>()
  #snapshot: readonly ChannelMessage<T>[] | undefined

  /** All messages, oldest first; unsent messages come last. Stays the same array until a message changes. */
  get messages(): readonly ChannelMessage<T>[] {
    this.#snapshot ??= this.#toMessages()
    return this.#snapshot
  }

  /** The items of {@link MessageList.messages}. */
  get posts(): Item<T>[] {
    return this.#shown.toArray()
  }

  get size(): number {
    return this.#shown.size
  }

  /** The timestamp of the first message, or when it was written if it was sent late or never. */
  get firstTime(): bigint {
    const { order = END, copy } = this.#shown.first ?? {}
    return copy !== undefined && copy.timestamp - order <= MAX_ARRIVAL ? copy.timestamp : order
  }

  /** Returns the sort key of the last message before a time, related ones included. */
  lastOrderBefore(time: bigint): bigint {
    const [post, related] = [this.#shown.lastBefore(time), this.#sortedRelated.lastBefore(time)]
    return later(post?.order ?? 0n, related?.order ?? 0n)
  }

  /** Returns the content of a message, by its id or its replay id. */
  contentOf(id: string): Content<T> | undefined {
    return this.#items.get(id)?.content
  }

  /** Returns a message, by its id or its replay id. */
  get(id: string): ChannelMessage<T> | undefined {
    return this.#items.get(id)?.message
  }

  /** Returns a message with its related ones, as the app sees it. */
  show(id: string): ChannelMessage<T> | undefined {
    const item = this.#items.get(id)
    return item && this.#toFull(item)
  }

  /** Returns what is known about a message, by any of its ids. */
  factsOf(id: string): Facts<T> | undefined {
    return this.#items.get(id)
  }

  /** Returns the items that are about a message, under any of its ids. */
  relatedTo(id: string): Item<T>[] {
    return this.related.list(idsOf(this.factsOf(id) ?? { id, replayId: id }))
  }

  /** Gives a message the related ones that the list has for its ids. */
  withRelated(message: ChannelMessage<T>, ids: readonly string[]): ChannelMessage<T> {
    const listed = this.#items.get(message.id)
    const mayLackRelated =
      !listed || listed.mayBeReplay || ids.some((id) => this.related.mayLack(id))
    return (
      this.present?.({
        ...message,
        related: this.related
          .list(ids)
          .sort(compareItems)
          .map((item) => item.behind ?? item.message),
        ...(mayLackRelated && { mayLackRelated })
      }) ?? message
    )
  }

  /** Takes the times of which the list may lack messages. */
  setUnloaded(ranges: readonly TimeRange[]): void {
    for (const [item, delay] of this.#delays) {
      const mayBeReplay = ranges.some(({ from, to }) => from < delay.to && delay.from < to)
      if (mayBeReplay !== Boolean(item.mayBeReplay)) {
        item.mayBeReplay = mayBeReplay
        this.#noteChange(item)
      }
    }
  }

  /** Replaces the content of a message. That counts as a change even if the list does not have it. */
  setContent(id: string, content: Content<T>): void {
    const item = this.#items.get(id)
    this.#snapshot = undefined
    if (item !== undefined) {
      this.#set({ ...item, content })
    }
  }

  /**
   * Drops related messages if they are too large together.
   *
   * @param since - earlier ones are no loss, because they are read again with their targets
   * @returns whether they were too large
   */
  trimRelated(maxBytes: number, since: bigint): boolean {
    const { related } = this
    const isTooLarge = related.sizeBytes > maxBytes
    if (isTooLarge) {
      this.#drop(related.list(), () => related.sizeBytes > SHRINK * maxBytes, since)
    }
    return isTooLarge
  }

  /** Removes a message for good, by its id or its replay id. */
  remove(id: string): void {
    const item = this.#items.get(id)
    this.removed.add(id)
    if (item !== undefined) {
      this.#remove(item)
    }
  }

  /** Counts the messages whose timestamp is before a time. */
  countBefore(time: bigint): number {
    return this.#paged.countBefore(time)
  }

  /** Adds a copy of a message. */
  addCopy(copy: Copy, content: Content<T>): void {
    const { replayId, alias } = copy
    const item = this.#items.get(replayId)
    const isOwn = copy.isOwn || item?.isOwn === true
    const isLate = copy.isLate === true && item?.isLate !== false
    const best =
      item?.copy === undefined || isBetter(copy, item.copy, item.content) ? copy : item.copy
    if (best !== item?.copy || isOwn !== item.isOwn || isLate !== item.isLate) {
      this.#set({
        content,
        ...item,
        id: item?.entry?.id ?? best.id,
        replayId,
        alias,
        isOwn,
        isLate,
        isFromOutbox: isOwn,
        copy: best
      })
    }
  }

  /**
   * Sets the outbox entry of a message.
   *
   * @param unsent - needed for a message that is not in the list
   */
  setEntry(entry: OutboxEntry, unsent?: Pick<Facts<T>, 'replayId' | 'content'>): void {
    const item = this.#items.get(unsent?.replayId ?? entry.id)
    const known = item ?? unsent
    if (known !== undefined && entry !== item?.entry) {
      const earlier = item?.message.status === 'sending' ? item.holdUp : undefined
      const holdUp = isFinished(entry) ? undefined : (entry.detail ?? entry.reason ?? earlier)
      const sent = ['published', 'stored'].includes(entry.state) ? entry.sent.at(-1) : undefined
      const sentAnchor = sent && toAnchor(sent, MESSAGE_VERSION)
      this.#set({ ...known, id: entry.id, isOwn: true, entry, sentAnchor, holdUp })
    }
  }

  /** Removes a message that only a finished entry of the outbox had. */
  forgetEntry(id: string): void {
    const item = this.#items.get(id)
    if (item?.entry !== undefined && isFinished(item.entry) && item.copy === undefined) {
      this.#remove(item)
    }
  }

  /**
   * Removes the oldest message that can be read from the archive again.
   *
   * @returns its timestamp; undefined if there is none
   */
  removeOldest(): bigint | undefined {
    const item = this.#paged.first
    if (item === undefined || toPagedTime(item) === END) {
      return undefined
    }
    this.#remove(item)
    return toPagedTime(item)
  }

  #set(facts: Facts<T>): void {
    const previous = this.#items.get(facts.replayId)
    if (previous !== undefined) {
      this.#remove(previous)
    }
    const { id, replayId, copy, entry } = facts
    const isDiscarded = copy === undefined && entry?.isCancelled && !isRetryable(entry)
    if (isDiscarded || this.removed.has(id) || this.removed.has(replayId)) {
      return
    }
    const message = toMessage(facts)
    const item = { ...facts, order: toOrder(facts), message, behind: undefined, mayBeReplay: false }
    const { related } = this
    const { about, sizeBytes } = item.content
    const target = about ?? id
    idsOf(item).forEach((one) => this.#items.set(one, item))
    this.#noteChange(item)
    this.othersCount += Number(!message.isOwn)
    if (isInLine(item)) {
      this.#line.add(item)
    }
    if (about === undefined) {
      const delay = this.present && toDelay(item)
      if (delay !== undefined) {
        this.#delays.set(item, delay)
      }
      this.#shown.add(item)
      this.#paged.add(item)
      this.sizeBytes += sizeBytes
    } else {
      related.add(item)
      this.#sortedRelated.add(item)
    }
    if (this.#items.has(target) && related.countOf(target) > MAX_RELATED) {
      this.#drop(related.list([target]), () => related.countOf(target) > SHRINK * MAX_RELATED, 0n)
    }
  }

  #remove(item: Item<T>): void {
    const { content } = item
    idsOf(item).forEach((id) => this.#items.delete(id))
    this.#noteChange(item)
    this.othersCount -= Number(!item.message.isOwn)
    this.#line.delete(item)
    this.#delays.delete(item)
    if (content.about === undefined) {
      this.#shown.delete(item)
      this.#paged.delete(item)
      this.sizeBytes -= content.sizeBytes
    } else {
      this.related.delete(item)
      this.#sortedRelated.delete(item)
    }
  }

  /** The change also reaches the target of the target, because the author of a reaction can delete it. */
  #noteChange(item: Item<T>): void {
    const target = this.#targetOf(item)
    for (const one of [item, target, this.#targetOf(target)]) {
      if (one !== undefined) {
        one.full = undefined
      }
    }
    this.#snapshot = undefined // Also if the target is not in the list, because the app may quote it.
  }

  #targetOf(item: Item<T> | undefined): Item<T> | undefined {
    return this.#items.get(item?.content.about ?? '')
  }

  /** Drops the oldest: first those without a target, last the user's own and those by the author of the target. Unsent ones stay. */
  #drop(items: Item<T>[], isTooMuch: () => boolean, since: bigint): void {
    const ranks = groupBy(items.sort(compareItems), (item) => {
      const target = this.#targetOf(item)
      return target && (item.message.isOwn || haveSameSigner(item.content, target.content))
    })
    for (const rank of [undefined, false, true]) {
      for (const item of ranks.get(rank) ?? []) {
        const time = toPagedTime(item)
        if (time < END && isTooMuch()) {
          this.#remove(item)
          if (time >= since || rank !== undefined) {
            this.related.noteLoss(item.content.about as string)
          }
        }
      }
    }
  }

  #toFull(item: Item<T>): ChannelMessage<T> {
    item.full ??= this.withRelated(item.behind ?? item.message, idsOf(item))
    return item.full
  }

  #toMessages(): ChannelMessage<T>[] {
    const line = [...this.#line].sort(compareItems)
    const reasons = findHoldUps(line)
    for (const [index, item] of line.entries()) {
      const reason = reasons[index]
      if (reason !== item.behind?.reason) {
        item.behind = reason === undefined ? undefined : { ...item.message, reason }
        this.#noteChange(item)
      }
    }
    return this.posts.map((item) => this.#toFull(item))
  }
}
