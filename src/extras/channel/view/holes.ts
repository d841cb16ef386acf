import {
  addRange,
  intersectRanges,
  subtractRanges,
  type TimeRange
} from '../../../base/lib/ranges.ts'
import type { FollowerState } from '../../resume/follower.ts'
import { NO_END } from '../../resume/scope.ts'

/**
 * Knows where a list may lack messages although the follower has no gap there. The list can have a message from before the time that
 * is followed: an own one that was never stored, or one that retention has removed since.
 */
export class Holes {
  /** The times that were not known to be complete in the list, at the last update or when retention removed them. */
  #open: readonly TimeRange[] = [{ from: 0n, to: NO_END }]
  #keptSince = 0n

  /**
   * Takes a new state.
   *
   * @param state - of the topic
   * @param since - the list has no message of the archive from before this time
   * @param isWhole - whether all messages of that state have reached the list
   */
  update(state: FollowerState, since: bigint, isWhole: boolean): void {
    const { keptSince = 0n, checkedUntil, gaps, unverified = [] } = state
    const tail = { from: checkedUntil ?? 0n, to: NO_END }
    const left = intersectRanges(this.#open, [{ from: 0n, to: isWhole ? keptSince : NO_END }])
    this.#open = [...gaps, ...unverified, tail, { from: 0n, to: since }].reduce(addRange, left)
    this.#keptSince = keptSince
  }

  /** Whether a message is older than all that the last state has claimed. */
  isBefore(timestamp: bigint): boolean {
    return timestamp < this.#keptSince
  }

  /** Takes times that have just been read. Their messages arrive before the state that says so. */
  close(ranges: readonly TimeRange[]): void {
    this.#open = subtractRanges(this.#open, ranges)
  }

  /** Returns the holes after the first message of the list. */
  after(first: bigint, since: bigint): readonly TimeRange[] {
    const removed = intersectRanges(this.#open, [{ from: 0n, to: this.#keptSince }])
    return intersectRanges(addRange(removed, { from: 0n, to: since }), [
      { from: first + 1n, to: NO_END }
    ])
  }
}
