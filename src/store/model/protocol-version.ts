import type { StoredMessage } from '../../base/message/message.ts'
import type { SortKey } from '../../base/message/order.ts'

/** Largest number of entries that is read from a page. Some nodes send more than were requested. */
export const MAX_ENTRIES = 2_000

/** A request for one page. */
export interface PageQuery {
  readonly pubsubTopic?: string
  readonly contentTopics: readonly string[]
  /** The start of the time range in nanoseconds, inclusive. */
  readonly timeStart?: bigint
  /** The end of the time range in nanoseconds, exclusive. */
  readonly timeEnd?: bigint
  readonly forward: boolean
  /** The maximum number of messages in the page. */
  readonly limit: number
  /** The cursor of the previous page, as the node sent it. */
  readonly cursor?: Uint8Array<ArrayBuffer>
  /** Whether to include the messages themselves. If false, the page only contains hashes. */
  readonly includeData: boolean
  /**
   * The 32-byte hashes of the messages to look up. They can't be combined with topics or a time
   * range.
   */
  readonly messageHashes: readonly Uint8Array<ArrayBuffer>[]
}

/** One entry of a page. Its message is still encoded. */
export interface RawEntry {
  /** The 32-byte message hash. Undefined in protocol versions that don't send it. */
  readonly messageHash?: Uint8Array<ArrayBuffer>
  readonly pubsubTopic?: string
  /** The encoded WakuMessage; undefined if only hashes were requested. */
  readonly message?: Uint8Array<ArrayBuffer>
  /** The decoding error, if the entry is malformed. */
  readonly error?: Error
}

/**
 * Whether there are more messages after a page.
 *
 * - `more`: another page follows.
 * - `complete`: the store node reports that there are no more messages.
 * - `unverifiable`: the node sent no more messages, but some may be missing.
 *
 * A page is `unverifiable` in any of these cases:
 *
 * - The response is indistinguishable from the one that the node sends after an internal error.
 * - The query covers a shard that the responding nodes may not serve.
 * - One of the first two nodes in `serviceNodes` that serve the shard has failed or was too slow,
 *   on this page or an earlier one. See {@link MessagePage.missingPeerIds}.
 */
export type Completeness = 'more' | 'complete' | 'unverifiable'

/** A page as the node sent it, oldest message first. */
export interface RawPage {
  readonly entries: readonly RawEntry[]
  /** The cursor for the next page. It is set if and only if `completeness` is `more`. */
  readonly cursor?: Uint8Array<ArrayBuffer>
  readonly completeness: Completeness
  /** The response's status code, if this protocol version sends one on success. */
  readonly statusCode?: number
}

/** The request that a response belongs to. */
export interface PageContext {
  readonly query: PageQuery
  readonly requestId: string
  readonly peerId: string
}

/** One version of the store protocol. */
export interface StoreProtocol {
  /** The protocol id. */
  readonly protocol: string
  /** Whether store nodes can look up messages by hash, and list hashes without their messages. */
  readonly looksUpHashes: boolean
  /**
   * Whether store nodes can filter by time. If so, a query can continue on another node from the
   * timestamp of the last message.
   */
  readonly filtersByTime: boolean
  /**
   * Whether this protocol version sorts messages using only data in the messages themselves, so
   * that the client can verify their order.
   */
  readonly strictOrder: boolean
  /** Encodes a request for one page. */
  encode(query: PageQuery, requestId: string): Uint8Array<ArrayBuffer>
  /**
   * Decodes a response.
   *
   * @throws a {@link RemoteStatusError} if the status isn't a success
   * @throws an {@link InvalidMessageError}, a {@link LimitExceededError} or a
   * {@link ProtocolViolationError} if the response is invalid
   */
  decode(bytes: Uint8Array<ArrayBuffer>, context: PageContext): RawPage
  /**
   * Returns the timestamp and hash by which nodes sort a message. Older versions use a digest instead of the hash.
   */
  sortKey(message: StoredMessage): SortKey
}
