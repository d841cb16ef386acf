import { LARGE_BYTES } from '../transport/link.ts'

/** From this size on, a request may have been refused for its bytes. Requests of less than half its size then go on. */
const MIN_REFUSED_BYTES = 1_024

/** How long an answer speaks against a limit on size, in milliseconds. */
const MEMORY_MS = 60_000

/** How nodes name their limit. In light push 2, our node puts "TOO_MANY_REQUESTS:" before any reason. */
const BY_SIZE = /too many bytes/
const BY_COUNT = /too.many.(requests|messages)(?!:)|exceeds the rate limit/i

/**
 * How well it is known that a node refuses requests for their size.
 *
 * - `strong`: the node says so, or it has refused very large requests before it took any from us.
 * - `weak`: lately it has taken only much smaller ones.
 * - `none`: it has taken requests of a similar size, so a limit on their number explains it just as well.
 */
export type SizeEvidence = 'strong' | 'weak' | 'none'

/** Learns whether a node refuses requests for their size or for their number. The status code is 429 for both. */
export class SizeLimit {
  readonly #now: () => number
  /** The smallest request that the node has refused since it began to, or 0 if size is not the reason. */
  #refusedBytes = 0
  #isStated = false
  #hadTakenNone = false
  /** Until when the node counts as one that limits the number of requests. */
  #countsUntilMs = -Infinity
  /** The largest request that the node has taken lately. */
  #taken = { bytes: 0, untilMs: -Infinity }

  constructor(now: () => number) {
    this.#now = now
  }

  /** True if the node has only refused much larger requests, so that one of this size is worth a try. */
  letsPass(bytes: number): boolean {
    return 2 * bytes < this.#refusedBytes
  }

  get evidence(): SizeEvidence {
    if (this.#isStated) {
      return 'strong'
    }
    if (!this.letsPass(this.#takenBytes ?? 0)) {
      return 'none'
    }
    return this.#hadTakenNone && this.#refusedBytes >= LARGE_BYTES ? 'strong' : 'weak'
  }

  /** @param isFirst - true if the node was taking requests until now */
  refuse(bytes: number, statusDesc: string, isFirst: boolean): void {
    this.#isStated = BY_SIZE.test(statusDesc)
    if (isFirst) {
      this.#hadTakenNone = this.#takenBytes === undefined
    }
    if (bytes < MIN_REFUSED_BYTES || BY_COUNT.test(statusDesc)) {
      this.#refusedBytes = 0
      this.#countsUntilMs = this.#now() + MEMORY_MS
    } else if (this.#isStated || this.#now() >= this.#countsUntilMs) {
      this.#refusedBytes = Math.min(bytes, this.#refusedBytes || bytes)
    }
  }

  /** @param isOver - true if the node takes requests of any size again */
  accept(bytes: number, isOver: boolean): void {
    const takenBytes = this.#takenBytes ?? 0
    // Similar sizes renew the memory too, so that it does not run out in the middle of a burst.
    if (2 * bytes >= takenBytes) {
      this.#taken = { bytes: Math.max(bytes, takenBytes), untilMs: this.#now() + MEMORY_MS }
    }
    if (isOver) {
      this.#refusedBytes = 0
    }
  }

  get #takenBytes(): number | undefined {
    return this.#now() < this.#taken.untilMs ? this.#taken.bytes : undefined
  }
}
