import type { Caller } from '../access/caller.ts'
import type { Pages } from '../archive/archive.ts'
import type { RateLimits } from '../limits/rate-limiter.ts'

/** Configuration of all store protocols. */
export interface StoreConfig {
  /**
   * Returns the part of the archive that the sender of a query may read.
   *
   * @throws a {@link Refusal}, as do the methods of the result
   */
  open(caller: Caller, contentTopics: readonly string[], isLookup?: boolean): Promise<Pages>
  /** Returns the timestamp of a removed message. */
  findRemoved(hash: Uint8Array): Promise<bigint | undefined>
  /**
   * Whether a message of this time, in nanoseconds, may be missing because it was removed, and not because of retention. The older
   * protocols need this, because their cursors have no hash to look up.
   */
  mayBeRemoved(time: bigint): Promise<boolean>
  /** Number of messages in a page if the query does not specify it. */
  readonly defaultPageLimit: number
  /** Largest number of messages in a page. */
  readonly maxPageLimit: number
  /** Largest total size of the messages in a page, in bytes. */
  readonly maxPageBytes: number
  readonly rateLimits?: RateLimits
}

/** Largest store request, in bytes. Enough for 10 content topics or 256 hashes. */
export const MAX_STORE_REQUEST_BYTES = 64 * 1024

/** Largest number of content topics in a query. The reference node has the same limit. */
export const MAX_CONTENT_TOPICS = 10

/** Returns the requested page size, limited to the maximum, or the default if the query does not specify one. */
export function pageLimit(asked: bigint, { defaultPageLimit, maxPageLimit }: StoreConfig): number {
  if (asked <= 0n) {
    return Math.min(defaultPageLimit, maxPageLimit)
  }
  return asked > BigInt(maxPageLimit) ? maxPageLimit : Number(asked)
}
