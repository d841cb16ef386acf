import { fromMilliseconds } from '../../lib/time.ts'
import { RESUME_DEFAULTS } from '../../resume/options.ts'
import type { ChannelContext } from '../context.ts'

const READ = 'waku-light/channel/read/'
const TALLY = 'waku-light/channel/unread/'

/** How far the user has read. Arrivals are numbered for each content topic. */
interface ReadMark {
  readonly arrival: number
  /** Earlier messages are history from before the first visit, and never unread. In nanoseconds. */
  readonly since: bigint
}

/** Of the arrivals after `read` and up to `until`, `count` are unread. Saved, so that a reload does not decode them again. */
interface Tally {
  readonly read: number
  readonly until: number
  readonly count: number
}

/** Counts unread messages. All tabs count the same arrivals, so it does not matter whose tally is saved last. */
export class Unread {
  tally: Tally = { read: -1, until: 0, count: 0 }
  readonly #context: ChannelContext<unknown>
  #since = 0n

  constructor(context: ChannelContext<unknown>) {
    this.#context = context
  }

  /**
   * Reads the mark, which any tab may have moved.
   *
   * @param arrival - where to start if there is no mark yet
   */
  async load(arrival: number): Promise<void> {
    const { stores, key, now } = this.#context
    const marks = await Promise.all([READ, TALLY].map((name) => stores.archive.getMark(name + key)))
    let mark = marks[0] as ReadMark | undefined
    const saved = marks[1] as Tally | undefined
    if (mark === undefined && this.tally.read < 0) {
      mark = { arrival, since: fromMilliseconds(now() - RESUME_DEFAULTS.windowMs) }
      stores.archive.setMark(READ + key, mark).catch(stores.report)
    }
    if (mark !== undefined && mark.arrival !== this.tally.read) {
      const read = mark.arrival
      this.#since = mark.since
      this.tally = saved?.read === read ? saved : { read, until: read, count: 0 }
    }
  }

  /**
   * Counts an arrival, unless it was counted before.
   *
   * @param timestamp - given if it is a new message of somebody else
   */
  add(arrival: number, timestamp?: bigint): void {
    const { read, until, count } = this.tally
    if (arrival > until) {
      const isUnread = timestamp !== undefined && timestamp >= this.#since
      this.tally = { read, until: arrival, count: count + Number(isUnread) }
    }
  }

  save(): void {
    const { stores, key } = this.#context
    stores.archive.setMark(TALLY + key, this.tally).catch(stores.report)
  }

  /** Moves the mark behind the messages that are counted now. */
  async markRead(): Promise<void> {
    const { stores, tabs, key, topic } = this.#context
    const { until: arrival, count } = this.tally
    if (count > 0) {
      await stores.archive.setMark(READ + key, { arrival, since: this.#since } satisfies ReadMark)
      tabs.emit({ type: 'marked', contentTopic: topic.contentTopic })
    }
  }
}
