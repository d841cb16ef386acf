import { InvalidMessageError } from '../../errors.ts'
import {
  type HistoryRpc as EncodedHistoryRpc,
  type Index as EncodedIndex,
  HistoryRpcFields,
  IndexFields
} from './generated/store-beta4.ts'
import { DEFAULT_MAX_COUNT, readFields, unlessEmpty } from './protobuf.ts'
import { writeFields } from './protobuf-writer.ts'

/**
 * The protocol id of store beta4, the version of the store protocol that preceded store-query 3.
 */
export const STORE_BETA4_PROTOCOL = '/vac/waku/store/2.0.0-beta4'

/** The values that the specification defines for `HistoryResponse.error`. */
export const HISTORY_ERROR = { NONE: 0, INVALID_CURSOR: 1 } as const

/** A store query for one page of messages (protocol version 2.0.0-beta4). */
export interface HistoryQuery {
  readonly requestId: string
  readonly pubsubTopic?: string
  readonly contentTopics: readonly string[]
  /** The start of the time range (inclusive), in nanoseconds. */
  readonly startTime?: bigint
  /** The end of the time range (inclusive), in nanoseconds. */
  readonly endTime?: bigint
  /** The number of messages per page, or 0 to use the store node's default. */
  readonly pageSize: bigint
  /**
   * The pagination cursor, which is an encoded {@link HistoryIndex}. The page starts after this
   * position.
   */
  readonly cursor?: Uint8Array<ArrayBuffer>
  readonly forward: boolean
}

/** A store response (protocol version 2.0.0-beta4), which contains one page of messages. */
export interface HistoryResponse {
  readonly requestId: string
  /** The encoded messages. See {@link decodeWakuMessage}. */
  readonly messages: readonly Uint8Array<ArrayBuffer>[]
  /** The cursor for the next page, which is an encoded {@link HistoryIndex}. */
  readonly cursor?: Uint8Array<ArrayBuffer>
  /** The error code, or 0 on success. It may be a value that the specification does not define. */
  readonly error: number
}

/**
 * A message's position in the history of a 2.0.0-beta4 store node, which sorts by receiver time and
 * then by digest.
 */
export interface HistoryIndex {
  /** The SHA-256 hash of the content topic and payload (32 bytes). */
  readonly digest: Uint8Array<ArrayBuffer>
  /** The receiver's timestamp for the message, in nanoseconds. */
  readonly receiverTime: bigint
  /** The sender's timestamp for the message, in nanoseconds. */
  readonly senderTime: bigint
  readonly pubsubTopic: string
}

const BACKWARD = 0
const FORWARD = 1

/**
 * Encodes a store query (protocol version 2.0.0-beta4). The direction is always written, because
 * store nodes disagree on its default.
 */
export function encodeHistoryQuery(query: HistoryQuery): Uint8Array<ArrayBuffer> {
  return writeFields<EncodedHistoryRpc>(
    {
      requestId: query.requestId,
      query: {
        pubsubTopic: query.pubsubTopic || undefined,
        contentFilters: query.contentTopics.map((contentTopic) => ({ contentTopic })),
        pagingInfo: {
          pageSize: query.pageSize,
          cursor: query.cursor,
          direction: query.forward ? FORWARD : BACKWARD
        },
        startTime: query.startTime,
        endTime: query.endTime
      }
    },
    HistoryRpcFields
  )
}

/**
 * Decodes a store query (protocol version 2.0.0-beta4).
 *
 * @param maxContentTopics - the maximum number of content topics
 * @throws an {@link InvalidMessageError} if the bytes are malformed, or if the request id or query
 * is missing
 * @throws a {@link LimitExceededError} if there are more than `maxContentTopics` content topics
 */
export function decodeHistoryQuery(
  bytes: Uint8Array,
  maxContentTopics = DEFAULT_MAX_COUNT
): HistoryQuery {
  const { requestId, query } = readFields<EncodedHistoryRpc>(
    bytes,
    HistoryRpcFields,
    maxContentTopics
  )
  if (requestId === undefined || query === undefined) {
    throw new InvalidMessageError(
      `history request has no ${requestId === undefined ? 'request_id' : 'query'} field`
    )
  }
  const { pubsubTopic, contentFilters, pagingInfo, startTime, endTime } = query
  return {
    requestId,
    pubsubTopic,
    contentTopics: contentFilters.map(({ contentTopic = '' }) => contentTopic),
    startTime,
    endTime,
    pageSize: pagingInfo?.pageSize ?? 0n,
    cursor: pagingInfo?.cursor,
    forward: pagingInfo?.direction === FORWARD
  }
}

/**
 * Encodes a store response (protocol version 2.0.0-beta4). Like the reference node
 * (logos-delivery), this function writes paging info only if there is a cursor.
 */
export function encodeHistoryResponse({
  requestId,
  messages,
  cursor,
  error
}: HistoryResponse): Uint8Array<ArrayBuffer> {
  return writeFields<EncodedHistoryRpc>(
    {
      requestId,
      response: {
        messages: [...messages],
        pagingInfo: cursor === undefined ? undefined : { cursor },
        error
      }
    },
    HistoryRpcFields
  )
}

/**
 * Decodes a store response (protocol version 2.0.0-beta4). The messages in it are left encoded.
 *
 * Old store nodes omit fields that have their default value, so a missing `response` field is
 * decoded as an empty page, and an empty cursor is treated as absent.
 *
 * @param maxMessages - the maximum number of messages
 * @throws an {@link InvalidMessageError} if the bytes are malformed, contain a query instead of a
 * response, or are empty. The reference node (logos-delivery) sends an empty response when it
 * cannot decode a query.
 * @throws a {@link LimitExceededError} if there are more than `maxMessages` messages
 */
export function decodeHistoryResponse(
  bytes: Uint8Array,
  maxMessages = DEFAULT_MAX_COUNT
): HistoryResponse {
  if (bytes.length === 0) {
    throw new InvalidMessageError('the node could not read the query')
  }
  const {
    requestId = '',
    query,
    response
  } = readFields<EncodedHistoryRpc>(bytes, HistoryRpcFields, maxMessages)
  if (response === undefined && query !== undefined) {
    throw new InvalidMessageError('expected a history response, but received a query')
  }
  return {
    requestId,
    messages: response?.messages ?? [],
    cursor: unlessEmpty(response?.pagingInfo?.cursor),
    error: response?.error ?? HISTORY_ERROR.NONE
  }
}

/** Encodes a store index for use as a pagination cursor (protocol version 2.0.0-beta4). */
export function encodeHistoryIndex(index: HistoryIndex): Uint8Array<ArrayBuffer> {
  return writeFields<EncodedIndex>(index, IndexFields)
}

/**
 * Decodes a store pagination cursor into an index (protocol version 2.0.0-beta4).
 *
 * @throws an {@link InvalidMessageError} if the index is malformed or has no digest
 */
export function decodeHistoryIndex(bytes: Uint8Array): HistoryIndex {
  const {
    digest,
    receiverTime = 0n,
    senderTime = 0n,
    pubsubTopic = ''
  } = readFields<EncodedIndex>(bytes, IndexFields)
  if (digest === undefined) {
    throw new InvalidMessageError('cursor has no digest')
  }
  return { digest, receiverTime, senderTime, pubsubTopic }
}
