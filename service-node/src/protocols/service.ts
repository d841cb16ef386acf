import type { Caller } from '../access/caller.ts'
import type { RateLimits } from '../limits/rate-limiter.ts'
import type { Logger } from '../logger.ts'

/** A request-response protocol that the node serves. */
export interface Service {
  readonly protocol: string
  readonly maxRequestBytes: number
  /** If absent, requests are not limited. */
  readonly rateLimits?: RateLimits
  /** The response if a peer exceeds the rate limit. It is sent without reading the request. If absent, the stream is reset. */
  readonly refusal?: Uint8Array
  /** The response to a request larger than `maxRequestBytes`. If absent, the stream is reset. */
  readonly tooLarge?: Uint8Array
  /**
   * Answers a request.
   *
   * @returns the response, or undefined to reset the stream
   */
  respond(
    request: Uint8Array,
    log: Logger,
    caller: Caller
  ): Promise<Answer | undefined> | Answer | undefined
}

/** An encoded response, and its status for the metrics. */
export interface Answer {
  /** Undefined resets the stream, for a refusal or a failure that the protocol cannot express. */
  readonly frame: Uint8Array | undefined
  readonly status: string
}
