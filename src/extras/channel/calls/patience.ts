import { monotonicNow } from '../../../base/lib/async/clock.ts'
import { Deadline } from '../../../base/lib/async/deadline.ts'
import type { FollowerState } from '../../resume/follower.ts'

/** Tells when a request for a topic's history, with its repetitions, has made no progress for too long. */
export class Patience {
  readonly #limitMs: number
  #movedAtMs = monotonicNow()
  #state: FollowerState | undefined
  /** A repetition may download the same bytes again, and fail at the same place. They count only after the topic has gained something. */
  #mayCountBytes = true

  constructor(limitMs: number, state: FollowerState | undefined) {
    this.#limitMs = limitMs
    this.#state = state
  }

  get isOver(): boolean {
    return monotonicNow() - this.#movedAtMs >= this.#limitMs
  }

  /** Takes a new state of the topic. The follower also works between two requests. */
  note(state: FollowerState | undefined): void {
    if (state?.readSince === undefined) {
      return // There is no follower, or it has not loaded the topic yet.
    }
    const before = this.#state
    this.#state = state
    if (
      before?.readSince !== undefined &&
      (state.readSince < before.readSince || sumGaps(state) < sumGaps(before))
    ) {
      this.#movedAtMs = monotonicNow()
      this.#mayCountBytes = true
    }
  }

  /** Makes the request once. */
  async run<T>(request: (signal: AbortSignal) => Promise<T>, signal: AbortSignal): Promise<T> {
    const work = new Deadline([signal])
    try {
      return await work.run(() => request(work.signal))
    } finally {
      if (this.#mayCountBytes && work.movedAtMs(-Infinity) > this.#movedAtMs) {
        this.#movedAtMs = work.movedAtMs(-Infinity)
        this.#mayCountBytes = false
      }
    }
  }
}

function sumGaps({ gaps }: FollowerState): bigint {
  return gaps.reduce((sum, { from, to }) => sum + to - from, 0n)
}
