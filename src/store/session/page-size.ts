import type { Pace } from '../../base/peers/limits/pace.ts'

/** On a slow link, a page should take this long, in milliseconds: much longer than the round trip between two pages. */
const PAGE_MS = 5_000

/** Smaller pages than this would cost more in round trips than they save in waiting. */
const MIN_PAGE_BYTES = 64 * 1024

/** The size of an entry until a page has shown it, in bytes. */
const USUAL_ENTRY_BYTES = 240

/** After a page that was too large or too slow, ask for this many times fewer messages. */
const SHRINK_FACTOR = 10

/** How many messages to ask a node for. Nodes limit pages by count only, whatever the size of the messages and the link. */
export class PageSize {
  readonly #pace: Pace
  #entryBytes = USUAL_ENTRY_BYTES
  /** The size of the last page, or what is left of a larger one before it. */
  #recentBytes: number | undefined
  #limit = Infinity

  constructor(pace: Pace) {
    this.#pace = pace
  }

  /** Returns how many of the wanted messages fit into a page. */
  fit(wanted: number): number {
    const bytes = Math.max(MIN_PAGE_BYTES, this.#pace.bytesPerMs * PAGE_MS)
    return Math.min(wanted, this.#limit, Math.ceil(bytes / this.#entryBytes))
  }

  /** The likely size of the next page, in bytes. Most queries match less than a full one. */
  bytesOf(wanted: number): number {
    return Math.min(this.fit(wanted) * this.#entryBytes, this.#recentBytes ?? Infinity)
  }

  /** Records a page that has arrived. */
  add(count: number, bytes: number, maxBytes: number): void {
    this.#recentBytes = Math.max(bytes, (this.#recentBytes ?? 0) / 2)
    if (count > 0) {
      this.#entryBytes = bytes / count
    }
    if (bytes < maxBytes / SHRINK_FACTOR) {
      this.#limit *= 2
    }
  }

  /** Records that a page of this many messages did not arrive. */
  shrink(count: number): void {
    this.#limit = Math.ceil(count / SHRINK_FACTOR)
  }
}

const PAGE_SIZES = /* @__PURE__ */ new WeakMap<Pace, PageSize>()

/** Returns the page size that all calls to a node share. */
export function pageSizeAt(pace: Pace): PageSize {
  const size = PAGE_SIZES.get(pace) ?? new PageSize(pace)
  PAGE_SIZES.set(pace, size)
  return size
}

/** True if a new page size is worth a request that repeats the last message. Small changes would come with every page. */
export function isWorthResizing(current: number, fit: number, wanted: number): boolean {
  return fit !== current && (fit === wanted || Math.max(fit / current, current / fit) >= 1.5)
}

/** What a node may have sent before it learns that a page is no longer wanted: the window of a stream. */
export const IN_FLIGHT_BYTES = 256 * 1024

/** True if a page is so large for the link that smaller ones are worth losing what has been sent of it. */
export function isWorthSplitting(bytes: number, totalBytes: number, ms: number): boolean {
  return ms > PAGE_MS && totalBytes > 8 * (bytes + IN_FLIGHT_BYTES)
}
