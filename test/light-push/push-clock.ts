import { wallNow } from '../../src/base/lib/async/clock.ts'
import { distinctTimes } from '../../src/base/lib/time.ts'
import { type FakeClock, type FakeClockOptions, useFakeClock } from '../helpers/fake-clock.ts'

/**
 * Installs a clock for each test of a suite, and fixes the jitter. A test may replace `Math.random` again.
 *
 * @param random - 1 makes every pause as long as possible
 */
export function usePushClock(options: FakeClockOptions, random = 1): FakeClock {
  const { random: realRandom } = Math
  beforeEach(() => {
    // All clients share their last timestamp. One from the real clock keeps an earlier test from adding nanoseconds.
    distinctTimes(wallNow)()
    Math.random = () => random
  })
  afterEach(() => {
    Math.random = realRandom
  })
  return useFakeClock(options)
}

/** Measures pauses by the times of the events around them. */
export class Stopwatch {
  /** In milliseconds. */
  readonly waits: number[] = []
  #lastMs = performance.now()

  /** Records the time since the last call, if any has passed. */
  lap(): void {
    const nowMs = performance.now()
    if (nowMs > this.#lastMs) {
      this.waits.push(nowMs - this.#lastMs)
    }
    this.#lastMs = nowMs
  }
}
