import {
  type Arrival,
  readArrival,
  selectReceipts,
  wasUndecodable
} from '../../archive/arrivals.ts'
import type { MarkUpdates } from '../../archive/channel-archive.ts'
import { reportDecoding } from '../../archive/retention.ts'
import { later } from '../../lib/ranges.ts'
import type { ChannelContext } from '../context.ts'
import { type ReadMark, ReadMarks, toOpenedAt } from '../session/read-marks.ts'
import { isOnTopic } from '../topics.ts'
import type { Content } from './channel-message.ts'
import { toCopy } from './decoder.ts'

const TALLY = 'waku-light/channel/unread/'
/** This many undecodable messages are tried again at each start. */
const MAX_SKIPPED = 1_000

/** Of the arrivals after `read` and up to `until`, `count` are unread. Saved, so that a reload does not decode them again. */
interface Tally {
  readonly read: number
  readonly until: number
  readonly count: number
  readonly round?: number | undefined
  /** How many removed ids of the topic it allows for. After any further one, the messages are counted again. */
  readonly removals?: number | undefined
  /** The `ownSigner` that it was counted with. */
  readonly owner?: string | undefined
  /** It was counted with the option `about`. */
  readonly hasAbout?: true | undefined
  /** The newest arrivals that could not be decoded, also from before `read`. Earlier releases saved none. */
  readonly skipped?: readonly number[] | undefined
}

/**
 * Counts unread messages. All tabs with the same keys count the same arrivals, so it does not matter whose tally is saved last. Other
 * keys read other messages of the topic, and have marks of their own.
 */
export class Unread {
  tally: Tally = { read: -1, until: 0, count: 0 }
  readonly #context: ChannelContext<unknown>
  readonly #marks: ReadMarks
  readonly #tallyKey: string
  #mark: ReadMark = { arrival: 0, since: 0n }
  #creating: Promise<ReadMark | void> | undefined

  constructor(context: ChannelContext<unknown>) {
    const { stores, key, decoder } = context
    this.#context = context
    this.#marks = new ReadMarks(stores.archive, key, decoder.reader)
    this.#tallyKey = TALLY + key + decoder.reader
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
   */
  async load(arrival: number, removals: number): Promise<void> {
    const { stores, topic, decoder, settings } = this.#context
    const mark = (await this.#marks.read()) ?? (await this.#createMark(arrival))
    const fits = (tally: Tally): boolean =>
      tally.read === mark?.arrival &&
      tally.round === mark.round &&
      (tally.removals ?? 0) >= removals
    if (mark !== undefined && !fits(this.tally)) {
      const { arrival: read, round } = mark
      const saved = (await stores.archive.getMark(this.#tallyKey)) as Tally | undefined
      const skipped = (saved?.skipped ?? this.tally.skipped ?? mark.skipped)?.filter(
        (one) => one <= read
      )
      const { owner } = decoder
      const hasAbout = settings.about && true
      const isCurrent =
        saved !== undefined && fits(saved) && saved.owner === owner && saved.hasAbout === hasAbout
      this.#mark = mark
      this.tally = isCurrent
        ? saved
        : { read, round, owner, hasAbout, removals, until: read, count: 0, skipped }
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
      const { count, skipped = [] } = this.tally
      const isUnread = skipped.includes(seq) && this.#counts(message, content)
      this.tally = {
        ...this.tally,
        count: count + Number(isUnread),
        skipped: skipped.filter((one) => one !== seq)
      }
      this.save()
      notify()
      await reportDecoding(stores.archive, message ? [message] : [], [])
    }
  }

  /**
   * Counts an arrival, unless it was counted before.
   *
   * @param timestamp - given if it is a new message of somebody else
   */
  add(arrival: number, timestamp?: bigint, isUndecodable = false): void {
    const { until, count, skipped = [] } = this.tally
    if (arrival > until) {
      const isUnread = timestamp !== undefined && timestamp >= this.#mark.since
      this.tally = {
        ...this.tally,
        until: arrival,
        count: count + Number(isUnread),
        skipped: isUndecodable ? [...skipped, arrival].slice(-MAX_SKIPPED) : skipped
      }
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
      if (
        (seq > tally.read || isDecodedLate) &&
        seq <= tally.until &&
        !tally.skipped?.includes(seq)
      ) {
        const [message] = await readArrival(stores.archive, topic.contentTopic, seq)
        if (message === undefined || isDecodedLate) {
          return undefined
        }
        count -= Number(this.#counts(message, await decoder.read(message)))
      }
    }
    removals += ids.length
    return { [this.#tallyKey]: (): Tally => ({ ...tally, count, removals }) }
  }

  save(): void {
    const { stores, signal } = this.#context
    stores.archive.setMark(this.#tallyKey, this.tally, { signal }).catch(stores.report)
  }

  /** Moves the mark behind the messages that are counted now. */
  async markRead(): Promise<void> {
    const { tabs, key, topic } = this.#context
    const { until: arrival, count, round = 0, skipped = [] } = this.tally
    if (count > 0) {
      // What the first fill has left out is older than what was read.
      const since = later(this.#mark.since, tabs.state.topics[key]?.skippedUntil ?? 0n)
      const mark: ReadMark = { arrival, since, round: round + 1, openedAt: await this.openedAt() }
      await this.#marks.move(mark, skipped.length < MAX_SKIPPED ? skipped : undefined)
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

  /** Whether an arrival is a new message of somebody else, and not about another one. */
  #counts(message: Arrival | undefined, content: Content<unknown> | undefined): boolean {
    const { stores, topic } = this.#context
    if (
      !message ||
      !content ||
      message.isCopy ||
      content.isOwn ||
      content.about ||
      !isOnTopic(topic, message)
    ) {
      return false
    }
    const { isOwn, timestamp } = toCopy(message, stores.secret)
    return !isOwn && timestamp >= this.#mark.since
  }
}
