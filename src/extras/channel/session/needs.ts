import { wallNow } from '../../../base/lib/async/clock.ts'
import { groupBy } from '../../../base/lib/group-by.ts'
import { earlier, isWithin, type TimeRange } from '../../../base/lib/ranges.ts'
import { DEFAULT_MAX_MESSAGE_BYTES } from '../../../base/message/message.ts'
import { selectReceipts } from '../../archive/arrivals.ts'
import type { ChannelArchive } from '../../archive/channel-archive.ts'
import { type Need, sizeOf, toSparedBytes } from '../../archive/retention.ts'
import type { FollowedNeed } from '../../resume/follower.ts'
import { type Backlog, NO_END, Scope } from '../../resume/scope.ts'
import type { OpenTopics } from '../tabs/open-topics.ts'
import { NEEDS, type Topic, toKey, toNeedKey, USED } from '../topics.ts'
import { LIMITS, type Limits } from './limits.ts'
import { readOpenedAt } from './read-marks.ts'

/** A consumer that has not moved for this long holds up no other. */
const ABANDONED_MS = 600_000
/** The size of the waiting messages is estimated from this many of the last arrivals. */
const SAMPLE_RECEIPTS = 200
/** With many topics, a step that allows for the largest messages would be too small to get anywhere. */
const MIN_STEP = 20
const DAY_MS = 86_400_000
/** Nothing is spared for a consumer or a whole history that has not been in use for this long. */
const UNUSED_MS = 90 * DAY_MS

/** The saved position of a consumer. */
export interface Position extends Topic {
  /** It has handled all arrivals up to this one. */
  readonly afterArrival: number
  /** The numbers of all arrivals that it has handled. Earlier releases saved none, and handled them in order. */
  readonly handled?: readonly TimeRange[]
  /** Arrivals that were removed before the first call, and do not count as missed, end with this one. */
  readonly removedUntil: number
  /** When the first call began, by the local clock. Earlier releases did not save it. */
  readonly startedAtMs?: number
  /** Messages from before this time are skipped, in nanoseconds. */
  readonly skipBefore: bigint
  /** Messages are fetched from this time on, even if the topic was empty at the first call. In nanoseconds. */
  readonly fetchSince?: bigint
  /** When it was saved, by the local clock. */
  readonly movedAtMs?: number
}

/** Says what each topic still needs, and for whom: open channels, `history: 'all'` and consumers. Retention and the follower both ask it. */
export class Needs {
  readonly #archive: ChannelArchive
  readonly #open: OpenTopics
  readonly #limits: Limits
  /** Content topics that have not been pruned since {@link Needs.allowRefetch}. */
  readonly #refetchable = new Set<string>()

  constructor(archive: ChannelArchive, open: OpenTopics, limits: Limits = LIMITS) {
    this.#archive = archive
    this.#open = open
    this.#limits = limits
  }

  /** What retention has to spare. */
  async toKeep(): Promise<Need[]> {
    const open = await this.#open.list()
    const inUse = open
      .filter(({ consumer, newest }) => consumer ?? newest === Number.MAX_SAFE_INTEGER)
      .map((need) => toNeedKey(need, need.consumer))
    const lasting = [...(await this.#archive.getMarks(NEEDS))].map(async ([key, mark]) => {
      const need = mark as Position
      const { unsettledSince, unverified } = await loadScope(this.#archive, need)
      return {
        ...need,
        unsettledSince,
        unverified,
        isExpired: await this.#isExpired(key, need, inUse.includes(key))
      }
    })
    return [...(await Promise.all(lasting)), ...open]
  }

  /**
   * What the follower has to fetch.
   *
   * @param maxMessages - a limit of the storage, as is `maxBytes`
   */
  async toFetch(maxMessages: number, maxBytes?: number): Promise<FollowedNeed[]> {
    // Live messages are shown even while the storage fails.
    const lasting = groupBy(await this.#lasting().catch(() => []), toKey)
    const listed = await this.#open.list()
    const open = new Map(listed.map((topic) => [toKey(topic), topic]))
    const whole = listed.filter(({ newest }) => newest === Number.MAX_SAFE_INTEGER).map(toKey)
    const followed = [...open].map(async ([key, { contentTopic, pubsubTopic }]) => {
      const openedAt = await readOpenedAt(this.#archive, key).catch(() => undefined)
      const topic = { contentTopic, pubsubTopic, openedAt, isWhole: whole.includes(key) }
      const needs = lasting.get(key)
      if (needs === undefined) {
        return { ...topic, maxMessages, firstCount: this.#limits.firstCount }
      }
      const positions = needs.filter(isPosition)
      if (positions.length === 0) {
        return { ...topic, maxMessages: Math.max(maxMessages, this.#limits.maxNeeded) }
      }
      const since = positions.map(({ fetchSince = NO_END }) => fetchSince).reduce(earlier)
      // All topics share the spared bytes, and retention takes from the largest.
      const bytes = toSparedBytes(maxBytes) / lasting.size / 2
      const backlog = this.#toBacklog(topic, since, maxMessages, bytes)
      return { ...topic, maxMessages: Infinity, backlog }
    })
    return await Promise.all(followed)
  }

  /** Notes that retention has removed the oldest messages of a topic. */
  notePruned(contentTopic: string): void {
    this.#refetchable.delete(contentTopic)
  }

  /** Lets comparisons fetch dropped messages from before the archive's start again, because somebody scrolls back to them. */
  async allowRefetch(topic: Topic): Promise<void> {
    const archive = this.#archive
    const { contentTopic } = topic
    if (!this.#refetchable.has(contentTopic)) {
      const since = (await loadScope(archive, topic)).saved?.since ?? 0n
      await allowRefetch(archive, contentTopic, { from: 0n, to: since })
      this.#refetchable.add(contentTopic)
    }
  }

  /** Notes once a day that a need is in use. For one of an earlier release, the time starts now. */
  async #isExpired(key: string, { movedAtMs = 0 }: Position, isInUse: boolean): Promise<boolean> {
    const mark = USED + key.slice(NEEDS.length)
    const usedAtMs = (await this.#archive.getMark(mark)) as number | undefined
    if (usedAtMs === undefined || (isInUse && wallNow() - usedAtMs > DAY_MS)) {
      await this.#archive.setMark(mark, wallNow()).catch(() => {}) // Retention has to go on while the disk is full.
      return false
    }
    return wallNow() - Math.max(usedAtMs, movedAtMs) > UNUSED_MS
  }

  /** @param bytes - fetching pauses while about this much waits */
  #toBacklog(topic: Topic, since: bigint, maxMessages: number, bytes: number): Backlog {
    const { contentTopic } = topic
    // Fetching pauses at half of the ceiling. The rest is room for the newest messages.
    const ceiling = this.#limits.maxNeeded / 2
    let maxWaiting = ceiling
    return {
      since,
      step: Math.max(MIN_STEP, bytes / 2 / DEFAULT_MAX_MESSAGE_BYTES),
      get maxMessages() {
        return Math.min(maxMessages, maxWaiting / 2)
      },
      room: async () => {
        const last = await this.#archive.lastSeq(contentTopic)
        const afterSeq = Math.max(0, last - SAMPLE_RECEIPTS)
        const sample = await this.#archive.receipts({ contentTopic, afterSeq })
        maxWaiting = Math.min(ceiling, (bytes * sample.length) / sizeOf(sample) || Infinity)
        return maxWaiting - last + (await this.#countHandled(topic))
      }
    }
  }

  /** Goes by the slowest consumer that is at work, and otherwise by the fastest. */
  async #countHandled(topic: Topic): Promise<number> {
    const positions = (await this.#lasting())
      .filter((need) => toKey(need) === toKey(topic))
      .filter(isPosition)
    const working = positions.filter(
      ({ movedAtMs = 0 }) => Math.abs(wallNow() - movedAtMs) < ABANDONED_MS
    )
    return Math.min(Math.max(...positions.map(countHandled)), ...working.map(countHandled))
  }

  /** The needs that outlast their channels: those of consumers and of `history: 'all'`. */
  async #lasting(): Promise<(Need & Topic)[]> {
    return [...(await this.#archive.getMarks(NEEDS)).values()] as (Need & Topic)[]
  }
}

/** Reads which times of a topic have been compared with store nodes. */
export async function loadScope(archive: ChannelArchive, topic: Topic): Promise<Scope> {
  const scope = new Scope([topic.contentTopic], topic.pubsubTopic)
  scope.saved = await archive.getCoverage(scope.name)
  return scope
}

/** Lets the messages of a time that retention has dropped be fetched again. */
export async function allowRefetch(
  archive: ChannelArchive,
  contentTopic: string,
  range: TimeRange
): Promise<void> {
  const dropped = await selectReceipts(
    archive,
    contentTopic,
    (one) => one.isDropped && !one.isRemoved && isWithin(range, one.timestamp)
  )
  await archive.updateReceipts(dropped, (receipt) => ({ ...receipt, isDropped: undefined }))
}

function isPosition(need: Need): need is Position {
  return need.afterArrival !== undefined
}

function countHandled({ handled = [], afterArrival }: Position): number {
  return handled.slice(1).reduce((sum, { from, to }) => sum + Number(to - from), afterArrival)
}
