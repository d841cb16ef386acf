import { selectReceipts } from '../../archive/arrivals.ts'
import type { ChannelArchive } from '../../archive/channel-archive.ts'
import { MAX_NEEDED_MESSAGES, type Need } from '../../archive/retention.ts'
import { earlier, type TimeRange } from '../../lib/ranges.ts'
import type { FollowedNeed } from '../../resume/follower.ts'
import { NO_END, Scope } from '../../resume/scope.ts'
import type { OpenTopics } from '../tabs/open-topics.ts'
import { NEEDS, type Topic, toKey } from '../topics.ts'

/** Fetching pauses while this many messages wait for a consumer. The rest of the ceiling is room for the newest ones. */
const MAX_WAITING = MAX_NEEDED_MESSAGES / 2
/** A consumer that has not moved for this long holds up no other. */
const ABANDONED_MS = 600_000
/** A first visit fetches about this many messages. If they do not fill its first page, the channel asks for more. */
const FIRST_COUNT = 200

/** The saved position of a consumer. */
export interface Position extends Topic {
  /** It has handled all arrivals up to this one. */
  readonly afterArrival: number
  /** The numbers of all arrivals that it has handled. Earlier releases saved none, and handled them in order. */
  readonly handled?: readonly TimeRange[]
  /** Arrivals that were removed before the first call, and do not count as missed, end with this one. */
  readonly removedUntil: number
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
  /** Content topics that have not been pruned since {@link Needs.allowRefetch}. */
  readonly #refetchable = new Set<string>()

  constructor(archive: ChannelArchive, open: OpenTopics) {
    this.#archive = archive
    this.#open = open
  }

  /** What retention has to spare. */
  async toKeep(): Promise<Need[]> {
    const lasting = (await this.#lasting()).map(async (need) => {
      const scope = await loadScope(this.#archive, need)
      return { ...need, unsettledSince: scope.unsettledSince }
    })
    return [...(await Promise.all(lasting)), ...(await this.#open.list())]
  }

  /**
   * What the follower has to fetch.
   *
   * @param maxMessages - the limit of the storage
   */
  async toFetch(maxMessages: number): Promise<FollowedNeed[]> {
    // Live messages are shown even while the storage fails.
    const lasting = Map.groupBy(await this.#lasting().catch(() => []), toKey)
    const open = new Map((await this.#open.list()).map((topic) => [toKey(topic), topic]))
    return [...open].map(([key, { contentTopic, pubsubTopic }]) => {
      const topic = { contentTopic, pubsubTopic }
      const needs = lasting.get(key)
      if (needs === undefined) {
        return { ...topic, maxMessages, firstCount: FIRST_COUNT }
      }
      const positions = needs.filter(isPosition)
      if (positions.length === 0) {
        return { ...topic, maxMessages: Math.max(maxMessages, MAX_NEEDED_MESSAGES) }
      }
      const since = positions.map(({ fetchSince = NO_END }) => fetchSince).reduce(earlier)
      const room = (): Promise<number> => this.#room(topic)
      const backlog = { since, room, maxMessages: Math.min(maxMessages, MAX_WAITING / 2) }
      return { ...topic, maxMessages: Infinity, backlog }
    })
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
      const dropped = await selectReceipts(
        archive,
        contentTopic,
        (one) => one.isDropped && !one.isRemoved && one.timestamp < since
      )
      await archive.updateReceipts(dropped, (receipt) => ({ ...receipt, isDropped: undefined }))
      this.#refetchable.add(contentTopic)
    }
  }

  /** Goes by the slowest consumer that is at work, and otherwise by the fastest. */
  async #room(topic: Topic): Promise<number> {
    const positions = (await this.#lasting())
      .filter((need) => toKey(need) === toKey(topic))
      .filter(isPosition)
    const working = positions.filter(
      ({ movedAtMs = 0 }) => Math.abs(Date.now() - movedAtMs) < ABANDONED_MS
    )
    const handled = Math.min(Math.max(...positions.map(countHandled)), ...working.map(countHandled))
    return MAX_WAITING - (await this.#archive.lastSeq(topic.contentTopic)) + handled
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

function isPosition(need: Need): need is Position {
  return need.afterArrival !== undefined
}

function countHandled({ handled = [], afterArrival }: Position): number {
  return handled.slice(1).reduce((sum, { from, to }) => sum + Number(to - from), afterArrival)
}
