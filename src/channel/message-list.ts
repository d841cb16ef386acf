import { definedOnly } from '../lib/checks.ts'
import { fromMilliseconds, toDate } from '../lib/time.ts'
import type { DecodedContent } from '../message/codec.ts'
import type { OutboxEntry } from '../outbox/entry.ts'
import type { Identity } from './identity.ts'

/**
 * The delivery status of a message that was written in this browser.
 *
 * - `sending`: stored here. It is sent as soon as there is a connection, and again until a node accepts it.
 * - `published`: a service node has accepted it and passed it on.
 * - `stored`: a store node has it, so that everybody can read it later.
 * - `unknown`: it may have been sent, but no store node has it.
 * - `failed`: it was not sent.
 */
export type MessageStatus = 'sending' | 'published' | 'stored' | 'unknown' | 'failed'

/** A message of a channel. Immutable: each change creates a new object. */
export interface ChannelMessage<T> {
  /** Identifies the message, also in other browsers. */
  readonly id: string
  readonly data: T
  /** When the message was sent, by its author's clock. */
  readonly sentAt: Date
  /** True if the message was written in this browser. */
  readonly isOwn: boolean
  /** True if the message was inserted above messages that the user may have read already. Never set for your own messages. */
  readonly isLate?: boolean | undefined
  /** Public key of the author, if the codec checks signatures. */
  readonly signer?: Uint8Array | undefined
  /** Only set for messages that were written in this browser. */
  readonly status?: MessageStatus | undefined
  /** Why the status is `unknown` or `failed`, or why a `published` message is not stored. */
  readonly reason?: string | undefined
}

/** A message as it was received. The same message can have several copies with different timestamps. */
export interface Copy extends Identity {
  /** In nanoseconds. */
  readonly timestamp: bigint
  /** A store node has this copy. */
  readonly isStored: boolean
  readonly isLate?: boolean | undefined
}

interface Item<T> {
  readonly id: string
  readonly isOwn: boolean
  /** All copies so far were late. */
  readonly isLate?: boolean
  readonly content: DecodedContent<T>
  /** The preferred copy; see {@link isBetter}. */
  readonly copy?: Copy | undefined
  readonly entry?: OutboxEntry | undefined
  /** The sort key, in nanoseconds. */
  readonly order: bigint
  readonly message: ChannelMessage<T>
}

/** Later than every timestamp. */
const END = 2n ** 63n

/** Merges the copies of each message, and sorts messages by time. */
export class MessageList<T> {
  readonly #items = new Map<string, Item<T>>()
  #sorted: readonly Item<T>[] = []
  #messages: readonly ChannelMessage<T>[] = []
  #isChanged = false

  /** All messages, oldest first; unsent messages come last. Stays the same array until a message changes. */
  get messages(): readonly ChannelMessage<T>[] {
    if (this.#isChanged) {
      this.#isChanged = false
      this.#sorted = [...this.#items.values()].sort(compareItems)
      this.#messages = this.#sorted.map(({ message }) => message)
    }
    return this.#messages
  }

  get size(): number {
    return this.#items.size
  }

  get(id: string): ChannelMessage<T> | undefined {
    return this.#items.get(id)?.message
  }

  /**
   * Adds a copy of a message.
   *
   * @param content - needed for a message that is not in the list
   */
  addCopy(copy: Copy, content?: DecodedContent<T>): void {
    const { id } = copy
    const item = this.#items.get(id)
    const known = item?.content ?? content
    if (known !== undefined) {
      const isOwn = copy.isOwn || item?.isOwn === true
      const isLate = copy.isLate === true && item?.isLate !== false
      const best = item?.copy === undefined || isBetter(copy, item.copy) ? copy : item.copy
      this.#set({ ...item, id, isOwn, isLate, content: known, copy: best })
    }
  }

  /**
   * Sets the outbox entry of a message.
   *
   * @param content - needed for a message that is not in the list
   */
  setEntry(entry: OutboxEntry, content?: DecodedContent<T>): void {
    const item = this.#items.get(entry.id)
    const known = item?.content ?? content
    if (known !== undefined) {
      this.#set({ ...item, id: entry.id, isOwn: true, content: known, entry })
    }
  }

  /**
   * Removes the oldest messages. Messages with the same timestamp are kept or removed together.
   *
   * @param count - how many to keep
   * @returns the time of the oldest remaining message, in nanoseconds; 0 if none has been sent
   */
  keepNewest(count: number): bigint {
    let excess = Math.max(0, this.messages.length - count)
    while (excess > 0 && this.#sorted[excess - 1]?.order === this.#sorted[excess]?.order) {
      excess--
    }
    for (const { id } of this.#sorted.slice(0, excess)) {
      this.#items.delete(id)
      this.#isChanged = true
    }
    const { order = END } = this.#sorted[excess] ?? {}
    return order < END ? order : 0n
  }

  #set(item: Omit<Item<T>, 'order' | 'message'>): void {
    this.#items.set(item.id, { ...item, order: toOrder(item), message: toMessage(item) })
    this.#isChanged = true
  }
}

function compareItems(a: Item<unknown>, b: Item<unknown>): number {
  return a.order === b.order ? (a.id < b.id ? -1 : 1) : a.order < b.order ? -1 : 1
}

/**
 * Whether copy `a` is preferred to copy `b`. A stored copy wins, then a timely one. If both are timely, the later copy wins,
 * because a message is resent when store nodes lack it. If neither is, the earlier copy wins, so that nobody can move an old
 * message by replaying it.
 */
function isBetter(a: Copy, b: Copy): boolean {
  if (a.isStored !== b.isStored) {
    return a.isStored
  }
  if (a.isTimely !== b.isTimely) {
    return a.isTimely
  }
  return a.isTimely ? a.timestamp > b.timestamp : a.timestamp < b.timestamp
}

function toOrder({ copy, entry }: Pick<Item<unknown>, 'copy' | 'entry'>): bigint {
  const timestamp = copy?.timestamp ?? entry?.sent.at(-1)?.timestamp
  if (timestamp !== undefined) {
    return timestamp
  }
  return entry === undefined || entry.finishedAtMs !== undefined
    ? fromMilliseconds(entry?.enqueuedAtMs ?? 0)
    : END + BigInt(entry.seq)
}

function toMessage<T>(item: Omit<Item<T>, 'order' | 'message'>): ChannelMessage<T> {
  const { id, isOwn, isLate, content, copy, entry } = item
  const timestamp = copy?.timestamp ?? entry?.sent.at(-1)?.timestamp
  const status = isOwn ? toStatus(entry, copy) : undefined
  const isFine = status === 'sending' || status === 'stored'
  return definedOnly({
    id,
    data: content.data,
    sentAt: timestamp === undefined ? new Date(entry?.enqueuedAtMs ?? 0) : toDate(timestamp),
    isOwn,
    isLate: (isLate && !isOwn) || undefined,
    signer: content.signer,
    status,
    reason: isFine ? undefined : (entry?.detail ?? entry?.reason)
  })
}

function toStatus(entry: OutboxEntry | undefined, copy: Copy | undefined): MessageStatus {
  if (copy?.isStored || entry?.state === 'stored') {
    return 'stored'
  }
  if (copy !== undefined) {
    return 'published'
  }
  return entry === undefined || entry.state === 'queued' ? 'sending' : entry.state
}
