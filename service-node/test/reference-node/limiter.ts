/** A number of requests in a period, as the operator of a node sets it. A `count` of `Infinity` lifts the limit. */
export interface ReferenceRate {
  readonly count: number
  readonly periodMs: number
  /** Whether the node's bucket starts full, as at a node that has run for a while. @default false */
  readonly startsFull?: boolean | undefined
}

/** The part of the node's bucket that one peer may use. */
const PEER_SHARE = 0.75

interface PeerBucket {
  tokens: number
  refilledAtMs: number
  seenAtMs: number
}

/**
 * The rate limiter of one service of logos-delivery. A request needs a token from its peer's bucket, which refills all at once, and
 * then one from the node's bucket, which refills evenly. Both buckets span several periods.
 */
export class ReferenceLimiter {
  /** How many requests were admitted, and how many refused. */
  readonly counts = { answers: 0, refusals: 0 }
  readonly #rate: ReferenceRate
  readonly #now: () => number
  /** The number of periods that a bucket spans. */
  readonly #periods: number
  readonly #peers = new Map<string, PeerBucket>()
  /** Exists from the first request on. */
  #node: { tokens: number; refilledAtMs: number } | undefined

  /** @param now - a clock in milliseconds */
  constructor(rate: ReferenceRate, now: () => number) {
    this.#rate = rate
    this.#now = now
    this.#periods = countPeriods(rate.periodMs)
  }

  /** Counts a request, and returns whether it may pass. The peer's token is spent even if the node's bucket refuses. */
  admit(peerId: string): boolean {
    const nowMs = this.#now()
    const isAdmitted =
      this.#rate.count === Infinity ||
      (this.#takeFromPeer(peerId, nowMs) && this.#takeFromNode(nowMs))
    this.counts[isAdmitted ? 'answers' : 'refusals']++
    return isAdmitted
  }

  #takeFromPeer(peerId: string, nowMs: number): boolean {
    const capacity = Math.floor(PEER_SHARE * this.#rate.count * this.#periods)
    const refillMs = this.#rate.periodMs * this.#periods
    let bucket = this.#peers.get(peerId)
    if (bucket === undefined || nowMs - bucket.seenAtMs >= 2 * refillMs) {
      bucket = { tokens: capacity, refilledAtMs: nowMs, seenAtMs: nowMs }
      this.#peers.set(peerId, bucket)
    }
    bucket.seenAtMs = nowMs
    const refills = Math.floor((nowMs - bucket.refilledAtMs) / refillMs)
    if (refills > 0) {
      bucket.tokens = capacity
      bucket.refilledAtMs += refills * refillMs
    }
    return take(bucket)
  }

  #takeFromNode(nowMs: number): boolean {
    const { count, periodMs, startsFull = false } = this.#rate
    const capacity = count * this.#periods
    this.#node ??= { tokens: startsFull ? capacity : count, refilledAtMs: nowMs }
    const bucket = this.#node
    const added = (Math.max(0, nowMs - bucket.refilledAtMs) * count) / periodMs
    bucket.tokens = Math.min(capacity, bucket.tokens + added)
    bucket.refilledAtMs = nowMs
    return take(bucket)
  }
}

/** The rate limiter of filter requests. Each peer has a bucket for one second, which starts full and refills evenly. */
export class ReferencePeerLimiter {
  /** How many requests were admitted, and how many refused. */
  readonly counts = { answers: 0, refusals: 0 }
  readonly #perSecond: number
  readonly #now: () => number
  readonly #peers = new Map<string, { tokens: number; refilledAtMs: number }>()

  /** @param now - a clock in milliseconds */
  constructor(perSecond: number, now: () => number) {
    this.#perSecond = perSecond
    this.#now = now
  }

  /** Counts a request, and returns whether it may pass. */
  admit(peerId: string): boolean {
    const isAdmitted = this.#perSecond === Infinity || this.#take(peerId, this.#now())
    this.counts[isAdmitted ? 'answers' : 'refusals']++
    return isAdmitted
  }

  #take(peerId: string, nowMs: number): boolean {
    const { tokens = this.#perSecond, refilledAtMs = nowMs } = this.#peers.get(peerId) ?? {}
    const added = (Math.max(0, nowMs - refilledAtMs) * this.#perSecond) / 1000
    const bucket = { tokens: Math.min(this.#perSecond, tokens + added), refilledAtMs: nowMs }
    this.#peers.set(peerId, bucket)
    return take(bucket)
  }
}

function countPeriods(periodMs: number): number {
  if (periodMs <= 1_000) {
    return 10
  }
  return periodMs <= 60_000 ? 3 : 2
}

function take(bucket: { tokens: number }): boolean {
  // Refills are fractions of a token, and their sum can fall short of a whole one by a rounding error.
  if (bucket.tokens < 1 - 1e-9) {
    return false
  }
  bucket.tokens--
  return true
}
