import { delay } from '../../../base/lib/async/deadline.ts'
import { later } from '../../../base/lib/ranges.ts'
import {
  type Arrival,
  readArrival,
  selectReceipts,
  wasUndecodable
} from '../../archive/arrivals.ts'
import type { MarkUpdates, Receipt } from '../../archive/channel-archive.ts'
import { reportDecoding } from '../../archive/retention.ts'
import type { ChannelContext } from '../context.ts'
import { type ReadMark, ReadMarks, toOpenedAt } from '../session/read-marks.ts'
import { isOnTopic } from '../topics.ts'
import type { Content, Copy } from './channel-message.ts'
import { toCopy } from './decoder.ts'
import { readDeletedArrivals } from './deleted-arrivals.ts'
import { hasDecoded, isFirstCopy, MAX_SKIPPED, missUntil, type Tally } from './tally.ts'

const TALLY = 'waku-light/channel/unread/'
/** Opening waits for this much of the search for deleted messages. Each one that other keys have erased needs its deletion decoded. */
const MAX_AWAITED_RECEIPTS = 1_000
const MAX_AWAITED_ERASED = 50

type Decoded = readonly [Arrival, Content<unknown> | undefined]

/**
 * Counts unread messages. All tabs with the same keys count the same arrivals, so it does not matter whose tally is saved last. Other
 * keys read other messages of the topic, and have marks of their own.
 *
 * The tally includes deleted messages, because tabs learn of a deletion at different times. Each channel subtracts them itself.
 */
export class Unread {
  tally: Tally = { read: -1, until: 0, count: 0 }
  /** Changes when the count starts again, so that what was read for the last one is not added. */
  version = 0
  /** Aborted when the browser has emptied the storage that this count is for. */
  readonly cleared: AbortSignal
  readonly #context: ChannelContext<unknown>
  readonly #marks: ReadMarks
  readonly #tallyKey: string
  /** The replay ids of the deleted arrivals that would otherwise be unread, by their number. The tally may not have reached them. */
  readonly #deleted = new Map<number, string>()
  #removed: ReadonlySet<string> | undefined
  #mark: ReadMark = { arrival: 0, since: 0n }
  #creating: Promise<ReadMark | void> | undefined

  constructor(context: ChannelContext<unknown>) {
    const { stores, key, decoder } = context
    this.#context = context
    this.cleared = stores.cleared
    this.#marks = new ReadMarks(stores.archive, key, decoder.reader)
    this.#tallyKey = TALLY + key + decoder.reader
  }

  /** How many messages are unread. */
  get count(): number {
    const { tally } = this
    const deleted = [...this.#deleted.keys()].filter((seq) => hasDecoded(tally, seq))
    return Math.max(0, tally.count - deleted.length)
  }

  /** Returns when the topic was first opened in this storage, in nanoseconds. */
  async openedAt(): Promise<bigint> {
    return toOpenedAt((await this.#creating) || this.#mark)
  }

  /**
   * Reads the mark, which any tab may have moved.
   *
   * @param arrival - where to start if there is no mark yet
   * @param removals - how many ids the topic has lost so far
   * @param removed - those ids
   */
  async load(arrival: number, removals: number, removed: ReadonlySet<string>): Promise<void> {
    const { stores, topic, decoder, settings } = this.#context
    this.#removed = removed
    const mark = (await this.#marks.read()) ?? (await this.#createMark(arrival))
    if (mark !== undefined && !fits(this.tally, mark, removals)) {
      const { arrival: read, round } = mark
      const saved = (await stores.archive.getMark(this.#tallyKey)) as Tally | undefined
      const deleted = saved && fits(saved, mark, removals) ? await this.#findDeleted(saved) : []
      // Those after the mark stay too, in case the user moves it before they have had their turn.
      const skipped = saved?.skipped ?? this.tally.skipped ?? mark.skipped
      const options = { owner: decoder.owner, hasAbout: settings.about && (true as const) }
      this.#mark = mark
      this.version++
      this.tally = { ...options, read, round, removals, until: read, count: 0, skipped }
      this.tally = this.#isCurrent(saved) ? saved : this.tally
      this.#noteDeleted(deleted)
    }
    for (const [seq, id] of this.#deleted) {
      if (seq <= this.tally.read || removed.has(id)) {
        this.#deleted.delete(seq)
      }
    }
    if (this.tally.skipped === undefined) {
      const { until } = this.tally
      const found = await selectReceipts(
        stores.archive,
        topic.contentTopic,
        (receipt) =>
          receipt.seq <= until &&
          isOnTopic(topic, receipt) &&
          wasUndecodable(receipt) &&
          !(decoder.reader && receipt.isDecoded) // Only other keys have failed at it.
      )
      this.tally = { ...this.tally, skipped: found.map(({ seq }) => seq).slice(-MAX_SKIPPED) }
    }
  }

  /** Continues from the saved tally if another channel has got further. That one may have counted messages that are gone by now. */
  async adoptSaved(): Promise<void> {
    const saved = (await this.#context.stores.archive.getMark(this.#tallyKey)) as Tally | undefined
    const deleted = this.#isCurrent(saved) ? await this.#findDeleted(saved) : []
    if (this.#isCurrent(saved) && saved.until > this.tally.until) {
      this.tally = saved
      this.#noteDeleted(deleted)
    }
  }

  /** Takes messages out of the count, if this or another channel has erased them. */
  async subtractErased(replayIds: readonly string[]): Promise<void> {
    const deleted = await readDeletedArrivals(this.#context, replayIds)
    const { size } = this.#deleted
    this.#noteDeleted(deleted)
    if (this.#deleted.size > size) {
      this.#context.notify()
    }
  }

  /** Tries arrivals again that could not be decoded before this start, and counts those that can be now. */
  async retry(arrivals: readonly number[]): Promise<void> {
    const { stores, topic, decoder, signal, notify } = this.#context
    for (const seq of arrivals) {
      const [message] = await readArrival(stores.archive, topic.contentTopic, seq)
      signal.throwIfAborted()
      const content = message && (await decoder.read(message))
      if (message !== undefined && content === undefined) {
        continue
      }
      const { read, until, count, skipped = [] } = this.tally
      const mayCount = seq > read || !content?.isDeleted // Only those after the mark are subtracted.
      const isUnread =
        mayCount && seq <= until && skipped.includes(seq) && this.#counts(message, content)
      this.#noteDeleted(message ? [[message, content]] : [])
      this.tally = {
        ...this.tally,
        count: count + Number(isUnread),
        skipped: skipped.filter((one) => one !== seq)
      }
      this.save()
      notify()
      await reportDecoding(stores.archive, message ? [message] : [])
    }
  }

  /**
   * Counts an arrival, unless it was counted before, or the tally has not got that far.
   *
   * @param previous - the last arrival before this one that the archive has
   * @param content - undefined if the message is undecodable
   */
  add(previous: number, message: Arrival, copy: Copy, content: Content<unknown> | undefined): void {
    const { arrival } = message
    this.miss(previous, arrival - 1)
    this.#noteDeleted([[message, content]])
    const { until, count, skipped = [] } = this.tally
    if (arrival === until + 1) {
      const isSkipped = content === undefined && isOnTopic(this.#context.topic, message)
      const others = skipped.includes(arrival) ? skipped.filter((one) => one !== arrival) : skipped
      this.tally = {
        ...this.tally,
        until: arrival,
        count: count + Number(this.#counts(message, content, copy)),
        skipped: isSkipped ? [...others, arrival].slice(-MAX_SKIPPED) : others
      }
    }
  }

  /** Notes that the arrivals after `previous` and up to `last` are gone, unless the tally has not got that far. */
  miss(previous: number, last: number): void {
    if (previous <= this.tally.until && this.tally.until < last) {
      this.tally = missUntil(this.tally, last)
    }
  }

  /** Returns the mark that spares all tabs a new count when a message is removed, or none if it is unclear whether that was counted. */
  async without(ids: readonly string[]): Promise<MarkUpdates | undefined> {
    const { stores, topic, decoder } = this.#context
    const { tally } = this
    let { count, removals = 0 } = tally
    for (const { seq, isDecodedLate } of await stores.archive.findReceipts(
      topic.contentTopic,
      ids
    )) {
      if ((seq > tally.read || isDecodedLate) && hasDecoded(tally, seq)) {
        const [message] = await readArrival(stores.archive, topic.contentTopic, seq)
        if (message === undefined || isDecodedLate) {
          return undefined
        }
        // Reading a deleted message would start to erase it, and take the room that the removal needs.
        const content = await (message.erased ? decoder.read(message) : decoder.decode(message))
        count -= Number(this.#counts(message, content))
      }
    }
    removals += ids.length
    return { [this.#tallyKey]: (): Tally => ({ ...tally, count, removals }) }
  }

  save(): void {
    const { stores, signal } = this.#context
    stores.archive.setMark(this.#tallyKey, this.tally, { signal }).catch(stores.report)
  }

  /** Moves the mark behind an arrival, and behind all that are counted now. */
  async markRead(last: number): Promise<void> {
    const { tabs, key, topic } = this.#context
    const { until, count, round = 0, skipped = [], missed } = this.tally
    const arrival = Math.max(until, last)
    if (count > 0 || until < last || missed !== undefined) {
      // What the first fill has left out is older than what was read.
      const since = later(this.#mark.since, tabs.state.topics[key]?.skippedUntil ?? 0n)
      const mark: ReadMark = { arrival, since, round: round + 1, openedAt: await this.openedAt() }
      const knowsSkipped = until >= last && skipped.length < MAX_SKIPPED
      await this.#marks.move(mark, knowsSkipped ? skipped : undefined)
      tabs.emit({ type: 'marked', contentTopic: topic.contentTopic })
    }
  }

  /** Only the first load creates a mark, since the topic may have been deleted later. */
  async #createMark(arrival: number): Promise<ReadMark | undefined> {
    const { stores, now } = this.#context
    if (this.tally.read >= 0) {
      return undefined
    }
    const [mark, saving] = await this.#marks.create(arrival, now())
    this.#creating = saving.catch(stores.report)
    return mark
  }

  /** Returns the erased arrivals by which a saved tally is ahead of this one. If that is much work, they are subtracted later instead. */
  async #findDeleted(saved: Tally): Promise<Decoded[]> {
    const { stores, topic, settings } = this.#context
    const afterSeq = Math.max(saved.read, this.tally.until)
    if (!settings.deletion || saved.count === 0 || saved.until <= afterSeq) {
      return []
    }
    const findErased = async (): Promise<Receipt[]> =>
      (await stores.archive.receipts({ contentTopic: topic.contentTopic, afterSeq })).filter(
        ({ erased, seq }) => erased && hasDecoded(saved, seq)
      )
    const erased = saved.until - afterSeq > MAX_AWAITED_RECEIPTS ? undefined : await findErased()
    if (erased === undefined || erased.length > MAX_AWAITED_ERASED) {
      this.#subtractLater(findErased).catch(stores.report)
      return []
    }
    const ids = erased.map(({ id }) => id)
    return await readDeletedArrivals(this.#context, ids)
  }

  async #subtractLater(findErased: () => Promise<Receipt[]>): Promise<void> {
    const { signal } = this.#context
    await delay(0, signal) // The caller has yet to adopt the tally and its mark.
    const erased = await findErased()
    while (erased.length > 0 && !signal.aborted) {
      const unread = erased.splice(-MAX_AWAITED_ERASED).filter(({ seq }) => seq > this.tally.read)
      await this.subtractErased(unread.map(({ id }) => id))
    }
  }

  #noteDeleted(arrivals: readonly Decoded[]): void {
    for (const [message, content] of arrivals) {
      if (
        content?.isDeleted &&
        message.arrival > this.tally.read &&
        !this.#removed?.has(message.receipt.id) && // It may have been removed since it was read.
        this.#counts(message, content)
      ) {
        this.#deleted.set(message.arrival, message.receipt.id)
      }
    }
  }

  /** Whether a saved tally counts the same as this one. */
  #isCurrent(saved: Tally | undefined): saved is Tally {
    const { owner, hasAbout, removals = 0 } = this.tally
    return (
      saved !== undefined &&
      fits(saved, this.#mark, removals) &&
      saved.owner === owner &&
      saved.hasAbout === hasAbout
    )
  }

  /** Whether an arrival is a new message of somebody else, and not about another one. */
  #counts(
    message: Arrival | undefined,
    content: Content<unknown> | undefined,
    copy?: Copy
  ): boolean {
    const { stores, topic } = this.#context
    if (
      !message ||
      !content ||
      !isFirstCopy(this.tally, message, this.#mark.since) ||
      content.isOwn ||
      content.about ||
      !isOnTopic(topic, message)
    ) {
      return false
    }
    const { isOwn, timestamp } = copy ?? toCopy(message, stores.secret)
    return !isOwn && timestamp >= this.#mark.since
  }
}

function fits(tally: Tally, mark: ReadMark, removals: number): boolean {
  return (
    tally.read === mark.arrival && tally.round === mark.round && (tally.removals ?? 0) >= removals
  )
}
