/** From this size on, a request may have been refused for its bytes. Requests of less than half its size then go on. */
const MIN_REFUSED_BYTES = 1_024

/** How our service node names a limit on size. logos-delivery and go-waku only limit the number of requests. */
const BY_SIZE = /too many bytes/

/** Remembers whether a node refuses requests for their size, not for their number. The status code is 429 for both. */
export class SizeLimit {
  /** The smallest request that the node has refused since it began to, or 0 if size is not the reason. */
  #refusedBytes = 0

  /** True if the node has only refused much larger requests, so that one of this size is worth a try. */
  letsPass(bytes: number): boolean {
    return 2 * bytes < this.#refusedBytes
  }

  refuse(bytes: number, statusDesc: string): void {
    const isBySize = bytes >= MIN_REFUSED_BYTES && BY_SIZE.test(statusDesc)
    this.#refusedBytes = isBySize ? Math.min(bytes, this.#refusedBytes || bytes) : 0
  }

  /** Notes that the node takes requests of any size again. */
  lift(): void {
    this.#refusedBytes = 0
  }
}
