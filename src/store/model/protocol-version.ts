import type { StoredMessage } from '../../base/message/message.ts'
import type { SortKey } from '../../base/message/order.ts'

/** Largest number of entries that is read from a page. Some nodes send more than were requested. */
export const MAX_ENTRIES = 2_000

/** A request for one page. */
export interface PageQuery {
  readonly pubsubTopic?: string
  readonly contentTopics: readonly string[]
  /** Nanoseconds, inclusive. */
  readonly timeStart?: bigint
  /** Nanoseconds, exclusive. */
  readonly timeEnd?: bigint
  readonly forward: boolean
  /** Largest number of messages in the page. */
  readonly limit: number
  /** The cursor of the previous page, as the node sent it. */
  readonly cursor?: Uint8Array<ArrayBuffer>
  /** False: the page holds hashes only. */
  readonly includeData: boolean
  /** 32 bytes each. Cannot be combined with topics or times. */
  readonly messageHashes: readonly Uint8Array<ArrayBuffer>[]
}

/** One entry of a page. Its message is still encoded. */
export interface RawEntry {
  /** 32 bytes; undefined in versions that do not send it. */
  readonly messageHash?: Uint8Array<ArrayBuffer>
  readonly pubsubTopic?: string
  /** The encoded WakuMessage; undefined if only hashes were requested. */
  readonly message?: Uint8Array<ArrayBuffer>
  /** Why the entry cannot be decoded. */
  readonly error?: Error
}

/**
 * Whether there are more messages after a page. `unverifiable`: the node sent no more, but would answer in the same
 * way if it had failed; or it is a spare node, and the first listed one has not confirmed its answer.
 */
export type Completeness = 'more' | 'complete' | 'unverifiable'

/** A page as the node sent it, oldest message first. */
export interface RawPage {
  readonly entries: readonly RawEntry[]
  /** Where the next page starts; defined if and only if `completeness` is `more`. */
  readonly cursor?: Uint8Array<ArrayBuffer>
  readonly completeness: Completeness
  /** The status code of the answer, if the version has one for a success. */
  readonly statusCode?: number
}

/** The request that an answer belongs to. */
export interface PageContext {
  readonly query: PageQuery
  readonly requestId: string
  readonly peerId: string
}

/** One version of the store protocol. */
export interface StoreProtocol {
  /** The protocol id. */
  readonly protocol: string
  /** True if nodes can look up messages by hash, and list hashes without content. */
  readonly looksUpHashes: boolean
  /** True if nodes filter by time. A query can then continue at another node, from the time of the last message. */
  readonly filtersByTime: boolean
  /** True if the order of messages depends on nothing but their content, so that it can be checked. */
  readonly strictOrder: boolean
  /** Encodes a request for one page. */
  encode(query: PageQuery, requestId: string): Uint8Array<ArrayBuffer>
  /**
   * Decodes the answer.
   *
   * @throws a {@link RemoteStatusError} for any status except success
   * @throws an {@link InvalidMessageError}, {@link LimitExceededError} or
   * {@link ProtocolViolationError} for an invalid answer
   */
  decode(bytes: Uint8Array<ArrayBuffer>, context: PageContext): RawPage
  /**
   * Returns the timestamp and hash by which nodes sort a message. Older versions use a digest instead of the hash.
   */
  sortKey(message: StoredMessage): SortKey
}
