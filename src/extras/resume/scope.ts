import { DERIVED } from '../../base/lib/checks.ts'
import {
  addRange,
  cutRanges,
  earlier,
  isWithin,
  later,
  subtractRanges,
  type TimeRange
} from '../../base/lib/ranges.ts'
import type { StoredMessage } from '../../base/message/message.ts'
import type { Criteria } from '../../store/model/criteria.ts'
import type { ArchivedMessage, Coverage } from '../archive/archive.ts'
import { PROPAGATION } from './network-time.ts'

/** Later than every timestamp: the end of a range that has none. */
export const NO_END = 0x8000_0000_0000_0000n

/** The coverage as resume saves it. */
export interface SavedCoverage extends Coverage {
  /**
   * Ranges in which we were not listening, until all store nodes have been asked. If there is only one, until they are settled. Any
   * range that a listed node has failed to settle is unverified until that node answers.
   */
  readonly unverified?: readonly TimeRange[] | undefined
  /**
   * For a topic with a {@link Backlog}: what has ever passed through the archive. Pruning does not cut it, so its gaps are filled
   * and its late messages found, however few messages are kept.
   */
  readonly seen?: SavedCoverage | undefined
  /** Where the first range began. A gap before it is history that nobody has missed. */
  readonly firstFrom?: bigint | undefined
}

/** What the consumers of a topic need: every message, oldest first. */
export interface Backlog {
  /** Their messages begin at this time or earlier. */
  readonly since: bigint
  /** How many more messages may wait for them now. */
  room(): Promise<number>
  /** While there is no room, this many of the newest messages are still fetched, for whoever looks at the channel. */
  readonly maxMessages: number
  /** `room` is asked again after this many messages, because they may be larger than it expected. */
  readonly step?: number | undefined
}

/** A range of a scope that a request is about. */
export interface Part extends TimeRange {
  readonly scope: Scope
}

/**
 * Names a list of ranges that is kept in memory:
 *
 * - `tail`: like `unverified`, for the time after the newest compared range.
 * - `tried`: unverified, but every node has answered or failed.
 * - `verified` and `settled`, with a peer id: done with that node, which is not asked again while another one keeps failing.
 * - `owed`, with a peer id: `sync` has asked that node, which has not answered.
 * - A part: what a running comparison may claim when it ends.
 */
type Note = 'tail' | 'tried' | `${'verified' | 'settled' | 'owed'} ${string}` | Part

/** The name under which the coverage of some topics is saved. */
export function toScopeName(contentTopics?: readonly string[], pubsubTopic?: string): string {
  const isNothing = contentTopics?.length === 0
  return JSON.stringify(isNothing ? [] : [pubsubTopic ?? null, ...(contentTopics ?? [])])
}

/** Topics that have one coverage, and what is known about their history. A channel's scope has one topic. */
export class Scope {
  readonly name: string
  /** Undefined for all topics. */
  readonly contentTopics: readonly string[] | undefined
  readonly pubsubTopic: string | undefined
  /** Gaps stay open once this many messages follow them. */
  maxMessages = Infinity
  /**
   * The first fill ends after about this many messages. It fetches more if the first node has far fewer than another one, and all that
   * are dated after the local clock.
   */
  firstCount = Infinity
  /** What was published since this time is owed to the reader, so the first fill leaves none of it out. */
  openedAt = NO_END
  /** True if an open channel wants the whole history. */
  isWhole = false
  /** The value of `maxMessages` that the newest range is known to have reached. */
  reachedLimit: number | undefined
  /** A gap was read lately. Its messages may still turn out to be undecodable, which makes room for more. */
  needsRecount = false
  backlog: Backlog | undefined
  /** Nobody follows it any more, so a request that it shares with others stores nothing for it. */
  isClosed = false
  /** Describes what the archive has now. */
  saved: SavedCoverage | undefined
  /** Ranges that were compared before the last start or absence. The user may have read them. */
  comparedBefore: readonly TimeRange[] = []
  /** A node had no message at all. That cannot be saved as a range, because only messages tell the network's time. */
  isEmpty = false
  /** Messages from before this time had reached the store nodes when the newest ones were last compared. */
  propagated = 0n
  readonly #notes = new Map<Note, readonly TimeRange[]>()

  constructor(contentTopics: readonly string[] | undefined, pubsubTopic: string | undefined) {
    this.name = toScopeName(contentTopics, pubsubTopic)
    this.contentTopics = contentTopics
    this.pubsubTopic = pubsubTopic
  }

  /** Decides what is still to be fetched. */
  get coverage(): SavedCoverage | undefined {
    return this.saved?.seen ?? this.saved
  }

  /** From when on the archive has, without a gap, what one node had. */
  get readSince(): bigint | undefined {
    return this.saved?.compared.at(-1)?.from ?? (this.isEmpty ? 0n : undefined)
  }

  /** From when on messages are compared although they may have been pruned. */
  get unsettledSince(): bigint | undefined {
    const seen = this.saved?.seen
    return seen && subtractRanges([{ from: seen.since, to: NO_END }], seen.settled)[0]?.from
  }

  get compared(): readonly TimeRange[] {
    return this.coverage?.compared ?? []
  }

  /** The newest compared range. It is empty if the topic is, or if pruning has taken all ranges. */
  get newest(): TimeRange | undefined {
    const since = this.isEmpty ? 0n : this.coverage?.since
    return this.compared.at(-1) ?? (since === undefined ? since : { from: since, to: since })
  }

  /** The time after the newest compared range. */
  get tail(): Part {
    return { scope: this, from: this.newest?.to ?? 0n, to: NO_END }
  }

  /**
   * What to ask for the newest messages: the tail, and the last minute before it until that is known to have propagated. After a
   * reload, that minute also yields a message that tells the network's time.
   */
  get recent(): Part {
    const { from = 0n, to = 0n } = this.newest ?? {}
    const starts = [
      from,
      to - PROPAGATION,
      this.propagated,
      this.coverage?.settled.at(-1)?.to ?? 0n
    ]
    return { scope: this, from: earlier(starts.reduce(later), to), to: NO_END }
  }

  /** The first fill has left out the time before this. 0 if it has left out nothing. */
  get skippedUntil(): bigint {
    const { since = 0n, firstFrom = 0n } = this.coverage ?? {}
    const to = [firstFrom, this.compared[0]?.from ?? 0n, this.openedAt].reduce(earlier)
    return this.firstCount < Infinity && since < to ? to : 0n
  }

  /** The archive lacks messages from before this time, although that is no gap. */
  get keptSince(): bigint {
    return later(this.saved?.since ?? 0n, this.skippedUntil)
  }

  /** Ranges that are wanted, and have not been compared with any node, oldest first. */
  get gaps(): readonly TimeRange[] {
    const from = later(this.coverage?.since ?? 0n, this.skippedUntil)
    const to = this.newest?.from ?? 0n
    return from < to ? subtractRanges([{ from, to }], this.compared) : []
  }

  /** Ranges that some store node still has to be asked about. */
  get unverified(): readonly TimeRange[] {
    const { unverified = [], since = 0n } = this.coverage ?? {}
    // The saved ones differ where pruned messages were read again.
    const others = [...this.noted('tail'), ...(this.saved?.unverified ?? [])]
    return cutRanges(others.reduce(addRange, unverified), since)
  }

  /** Ranges for which only one node has been asked. */
  get untried(): readonly TimeRange[] {
    return subtractRanges(this.unverified, this.noted('tried'))
  }

  get unsettled(): readonly TimeRange[] {
    return subtractRanges(this.compared, this.coverage?.settled ?? [])
  }

  /** From when on the newest range has what all reachable nodes had. */
  get completeSince(): bigint | undefined {
    const { readSince, tail } = this
    const open = this.untried.findLast(({ from }) => from === 0n || from < tail.from)?.to ?? 0n
    return readSince !== undefined && open <= tail.from ? later(readSince, open) : undefined
  }

  /** Returns the criteria of its messages in a time range. */
  toCriteria(timeStart: bigint | undefined, timeEnd?: bigint): Criteria {
    const { contentTopics, pubsubTopic } = this
    return { contentTopics, pubsubTopic, timeStart, timeEnd, [DERIVED]: true }
  }

  matches({
    contentTopic,
    pubsubTopic
  }: Pick<StoredMessage, 'contentTopic' | 'pubsubTopic'>): boolean {
    return (
      (this.pubsubTopic ?? pubsubTopic) === pubsubTopic &&
      (this.contentTopics?.includes(contentTopic) ?? true)
    )
  }

  noted(note: Note): readonly TimeRange[] {
    return this.#notes.get(note) ?? []
  }

  note(note: Note, ranges: readonly TimeRange[]): void {
    this.#notes.set(note, ranges.reduce(addRange, this.noted(note)))
  }

  /** Removes ranges from some notes, or from all. */
  forget(ranges: readonly TimeRange[], notes: Iterable<Note> = this.#notes.keys()): void {
    for (const note of notes) {
      const left = subtractRanges(this.noted(note), ranges)
      if (left.length > 0) {
        this.#notes.set(note, left)
      } else {
        this.#notes.delete(note)
      }
    }
  }

  /** Notes that we were not listening since a time, and that one node has been asked about it. */
  noteAbsence(from: bigint, peerId: string | undefined): void {
    const ranges = [{ from, to: NO_END }]
    this.forget(ranges)
    this.note('tail', ranges)
    this.note(`verified ${peerId}`, ranges)
  }
}

/** Marks a message as late if its time is in one of the ranges. */
export function markLate(message: StoredMessage, ranges: readonly TimeRange[]): ArchivedMessage {
  const isLate = ranges.some((range) => isWithin(range, message.timestamp ?? 0n))
  return isLate ? { ...message, isLate } : message
}
