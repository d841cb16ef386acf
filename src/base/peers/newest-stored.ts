import { monotonicNow, wallNow } from '../lib/async/clock.ts'
import { later } from '../lib/ranges.ts'
import { fromMilliseconds, MAX_ARRIVAL, NANOSECONDS_PER_MS } from '../lib/time.ts'
import { trim } from '../lib/trim.ts'
import type { WakuMessage } from '../message/message.ts'

const MAX_TOPICS = 1_000

/** The two dates of a new message. Each has a sequence of its own, so that a single message gets whole milliseconds for both. */
type DateField = 'timestamp' | 'writtenAt'

interface Newest extends Record<DateField, bigint> {
  stored: bigint
  readAtMs: number
}

/** The newest timestamp that store nodes have shown in each topic. It keeps a reply below its question when a clock is a few seconds off. */
export class NewestStored {
  readonly #topics = new Map<string, Newest>()

  get(contentTopic: string): bigint | undefined {
    return this.#topics.get(contentTopic)?.stored
  }

  /** @param isTrusted - true if the node is the app's choice and checks timestamps. Then it may be our clock that is far behind */
  note(
    messages: readonly Pick<WakuMessage, 'contentTopic' | 'timestamp'>[],
    isTrusted = false
  ): void {
    const limit = fromMilliseconds(wallNow()) + MAX_ARRIVAL
    const readAtMs = monotonicNow()
    for (const { contentTopic, timestamp: stored = 0n } of messages) {
      const known = this.#topics.get(contentTopic)
      if (stored > (known?.stored ?? 0n) && (isTrusted || stored <= limit)) {
        this.#topics.set(contentTopic, { timestamp: 0n, writtenAt: 0n, ...known, stored, readAtMs })
      }
    }
    trim(this.#topics, MAX_TOPICS)
  }

  /**
   * Moves a date of a new message past the newest stored one, by half the time since that was read. So our clock catches up, and equal
   * messages of different users don't get the same hash. Store nodes have accepted that timestamp, so they accept this one too.
   *
   * @param time - by our own clock. It stays as it is if it would have to move by more than 20 s
   */
  advance(contentTopic: string, field: DateField, time: bigint): bigint {
    const newest = this.#topics.get(contentTopic)
    if (newest === undefined) {
      return time
    }
    const { stored, readAtMs, [field]: last } = newest
    const start = stored - (stored % NANOSECONDS_PER_MS)
    const estimate = start + fromMilliseconds((monotonicNow() - readAtMs) / 2)
    const next = later(later(estimate, start + NANOSECONDS_PER_MS), last + 1n)
    if (time > later(later(estimate, stored), last) || next - time > MAX_ARRIVAL) {
      return time
    }
    newest[field] = next
    return next
  }
}
