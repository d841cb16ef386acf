/**
 * A limit of `count` requests per `periodMs`. After an idle period, up to `count` requests are
 * allowed in a single burst.
 */
export interface RateLimit {
  readonly count: number
  readonly periodMs: number
}

/** The rate limits for one protocol. Any limit that you omit keeps its default, if it has one. */
export interface RateLimits {
  /** The limit for all peers combined. */
  readonly perService?: RateLimit
  /**
   * The limit shared by all peers with the same IPv4 address or IPv6 /64 network. Unlike `perPeer`,
   * it can't be evaded by creating new peer ids. Keep in mind that many users can share one
   * address.
   */
  readonly perAddress?: RateLimit
  /** The limit for each peer id. */
  readonly perPeer?: RateLimit
}

interface Bucket {
  readonly limit: RateLimit
  tokens: number
  refilledAtMs: number
}

/** Token buckets: one for the service, one for each address, and one for each peer. */
export class RateLimiter {
  readonly #limits: RateLimits
  readonly #nowMs: () => number
  /** Keyed by peer id or address. The bucket of the whole service has the empty string as its key. */
  readonly #buckets = new Map<string, Bucket>()

  /** @param nowMs - a clock in milliseconds */
  constructor(limits: RateLimits, nowMs: () => number) {
    this.#limits = limits
    this.#nowMs = nowMs
  }

  /** Counts a request. Returns false, without counting it, if it exceeds a limit. */
  admit(peerId: string, address: string): boolean {
    const { perService, perAddress, perPeer } = this.#limits
    const buckets = [
      perPeer && this.#find(peerId, perPeer),
      perAddress && this.#find(address, perAddress),
      perService && this.#find('', perService)
    ].filter((bucket) => bucket !== undefined)
    if (buckets.some(({ tokens }) => tokens < 1)) {
      return false
    }
    for (const bucket of buckets) {
      bucket.tokens--
    }
    return true
  }

  /** Deletes full buckets. The others stay, so that a peer does not reset its limit by reconnecting. */
  prune(): void {
    for (const [key, bucket] of this.#buckets) {
      this.#refill(bucket)
      if (bucket.tokens === bucket.limit.count) {
        this.#buckets.delete(key)
      }
    }
  }

  #find(key: string, limit: RateLimit): Bucket {
    let bucket = this.#buckets.get(key)
    if (bucket === undefined) {
      bucket = { limit, tokens: limit.count, refilledAtMs: this.#nowMs() }
      this.#buckets.set(key, bucket)
    }
    this.#refill(bucket)
    return bucket
  }

  #refill(bucket: Bucket): void {
    const { count, periodMs } = bucket.limit
    const nowMs = this.#nowMs()
    const refill = (Math.max(0, nowMs - bucket.refilledAtMs) * count) / periodMs
    bucket.tokens = Math.min(count, bucket.tokens + refill)
    bucket.refilledAtMs = nowMs
  }
}
