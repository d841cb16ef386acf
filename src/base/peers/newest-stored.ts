import { monotonicNow, wallNow } from '../lib/async/clock.ts'
import { later } from '../lib/ranges.ts'
import { fromMilliseconds, MAX_ARRIVAL, NANOSECONDS_PER_MS } from '../lib/time.ts'
import { trim } from '../lib/trim.ts'
import type { WakuMessage } from '../message/message.ts'

const MAX_TOPICS = 1_000
/** A read counts from its request, so that programs that all answer at once get different timestamps. A slow one counts from less. */
const MAX_READ_MS = 500
/** How long a topic ignores other people's timestamps after a node has refused one of ours. */
const PAUSE_MS = 60_000

/** The two dates of a new message. Each has a sequence of its own, so that a single message gets whole milliseconds for both. */
type DateField = 'timestamp' | 'writtenAt'

/** The date fields have the last values that were moved. */
interface Newest extends Record<DateField, bigint> {
  stored: bigint
  readAtMs: number
  /** The last moved timestamp that a node has accepted. */
  accepted: bigint
  pausedUntilMs: number
}

const UNUSED = { timestamp: 0n, writtenAt: 0n, accepted: 0n, pausedUntilMs: -Infinity }

/** The newest timestamp that store nodes have shown in each topic. It keeps a reply below its question when a clock is a few seconds off. */
export class NewestStored {
  readonly #topics = new Map<string, Newest>()

  get(contentTopic: string): bigint | undefined {
    return this.#topics.get(contentTopic)?.stored
  }

  /** True if our next message sorts after this timestamp anyway. */
  isPassed(contentTopic: string, time: bigint): boolean {
    const { stored = 0n, timestamp = 0n } = this.#topics.get(contentTopic) ?? {}
    return time <= later(stored, timestamp)
  }

  /** @param isTrusted - true if the node is the app's choice and checks timestamps. Then it may be our clock that is far behind */
  note(
    messages: readonly Pick<WakuMessage, 'contentTopic' | 'timestamp'>[],
    askedAtMs = monotonicNow(),
    isTrusted = false
  ): void {
    const limit = fromMilliseconds(wallNow()) + MAX_ARRIVAL
    const readAtMs = Math.max(askedAtMs, monotonicNow() - MAX_READ_MS)
    for (const { contentTopic, timestamp: stored = 0n } of messages) {
      const known = this.#topics.get(contentTopic)
      if (stored > (known?.stored ?? 0n) && (isTrusted || stored <= limit)) {
        this.#topics.set(contentTopic, Object.assign(known ?? { ...UNUSED }, { stored, readAtMs }))
      }
    }
    trim(this.#topics, MAX_TOPICS)
  }

  /**
   * Moves a date of a new message past the newest stored one, by half the time since that was read. So our clock catches up, and equal
   * messages of different users don't get the same hash. A store node has accepted that timestamp, so it accepts this one too.
   *
   * @param time - by our own clock. It moves by at most 20 s, and never to before an earlier result
   */
  advance(contentTopic: string, field: DateField, time: bigint): bigint {
    const newest = this.#topics.get(contentTopic)
    if (newest === undefined) {
      return time
    }
    const { stored, readAtMs, pausedUntilMs, [field]: last } = newest
    const nowMs = monotonicNow()
    const start = stored - (stored % NANOSECONDS_PER_MS)
    const estimate = start + fromMilliseconds((nowMs - readAtMs) / 2)
    const isBehind = time <= stored && nowMs >= pausedUntilMs
    const reply = isBehind ? later(estimate, start + NANOSECONDS_PER_MS) : time
    const next = [reply, last + 1n].filter((one) => one <= time + MAX_ARRIVAL).reduce(later, time)
    newest[field] = next > time ? next : last
    return next
  }

  /** Learns from a node's answer. One whose clock is behind that of the node that we have read may refuse a moved timestamp. */
  hear(contentTopic: string, timestamp: bigint, isAccepted: boolean): void {
    const newest = this.#topics.get(contentTopic)
    if (newest !== undefined && isAccepted) {
      newest.accepted = later(newest.accepted, timestamp)
      newest.timestamp = later(newest.timestamp, timestamp)
    } else if (newest && timestamp > newest.accepted && timestamp <= newest.timestamp) {
      // If it refuses even the one after our last message, being stored matters more than their order.
      newest.timestamp = monotonicNow() < newest.pausedUntilMs ? 0n : newest.accepted
      newest.pausedUntilMs = monotonicNow() + PAUSE_MS
    }
  }
}
