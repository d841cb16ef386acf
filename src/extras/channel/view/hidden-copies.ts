import { earlier, later, type TimeRange } from '../../../base/lib/ranges.ts'
import { NANOSECONDS_PER_MS } from '../../../base/lib/time.ts'
import { NO_END } from '../../resume/scope.ts'
import type { Copy } from './channel-message.ts'
import type { MessageList } from './message-list.ts'

/** The copies that a list leaves out because it lacks their originals. All times are in nanoseconds. */
export class HiddenCopies {
  /** The time range of the copies. */
  from = NO_END
  to = 0n
  /** The time of the newest original. */
  originalAt = 0n
  /** The time of each original, by replay id. */
  readonly #originals = new Map<string, bigint>()

  add({ replayId, timestamp }: Copy, originalAt: bigint): void {
    this.from = earlier(this.from, timestamp)
    this.to = later(this.to, timestamp + 1n)
    this.originalAt = later(this.originalAt, originalAt)
    this.#originals.set(replayId, originalAt)
  }

  /**
   * Returns the time after the first message of a list in which such messages are missing. That time may have been read already,
   * if no node has the originals.
   */
  findGap<T>(list: MessageList<T>): TimeRange | undefined {
    const { firstTime, removed } = list
    if (this.originalAt <= firstTime) {
      return undefined
    }
    const times = [...this.#originals]
      .filter(([id, time]) => time > firstTime && list.get(id) === undefined && !removed.has(id))
      .map(([, time]) => time)
    return times.length === 0
      ? undefined
      : { from: times.reduce(earlier), to: times.reduce(later) + NANOSECONDS_PER_MS }
  }
}
