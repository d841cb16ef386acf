import type { ArchivedMessage } from '../../archive/archive.ts'
import { MAX_BACKDATING } from './channel-message.ts'

/** At least this many messages before a page are searched, if they are close enough to it. */
const MIN_COUNT = 100
/** While the user scrolls, one search serves several pages, because starting a walk reads more than it needs. */
const SCROLL_COUNT = 180
const SCROLL_SPAN = 120_000_000_000n

/** Goes through the messages before a page, each once. A reaction is dated before its target if the clock of its author is slow. */
export class EarlySearch {
  /** The timestamps of the searched messages that no page has reached yet. */
  #times: bigint[] = []
  /** All from this time up to the page is searched. */
  #from: bigint | undefined
  #isOutdated = false

  /** Starts again at the next page, because the list has dropped related messages. */
  reset(): void {
    this.#isOutdated = true
  }

  /**
   * Yields the messages that are left to search.
   *
   * @param since - where the page starts
   * @param walk - goes backward through a time
   */
  async *before(
    since: bigint,
    walk: (from: bigint, to: bigint) => AsyncIterable<ArchivedMessage>
  ): AsyncGenerator<ArchivedMessage> {
    const from = this.#isOutdated ? undefined : this.#from
    const isScrolling = from !== undefined && from < since
    const end = isScrolling ? from : since
    const times = isScrolling ? this.#times.filter((time) => time < since) : []
    if (times.length >= MIN_COUNT || end <= since - MAX_BACKDATING) {
      return
    }
    const limit = isScrolling ? times.length + SCROLL_COUNT : MIN_COUNT
    let start = end - (isScrolling ? SCROLL_SPAN : MAX_BACKDATING)
    this.#isOutdated = false
    this.#from = undefined // In case the walk fails.
    for await (const message of walk(start, end)) {
      const { timestamp = 0n } = message
      yield message
      if (times.push(timestamp) === limit) {
        start = timestamp + 1n
        break
      }
    }
    this.#times = times
    this.#from = start
  }
}
