import { InvalidMessageError } from '../../errors.ts'
import {
  type HistoryRpc as EncodedHistoryRpc,
  type Index as EncodedIndex,
  type PagingInfo as EncodedPagingInfo,
  HistoryRpcFields,
  IndexFields
} from './generated/store-beta2.ts'
import { DEFAULT_MAX_COUNT, readFields, unlessEmpty } from './protobuf.ts'
import { writeFields } from './protobuf-writer.ts'

/** The protocol id of store beta2, the first version of the store protocol with pagination. */
export const STORE_BETA2_PROTOCOL = '/vac/waku/store/2.0.0-beta2'

/** The pagination fields of a store query or response (protocol version 2.0.0-beta2). */
export interface PagingInfoBeta2 {
  /**
   * In a query, the maximum number of messages to return, or 0 for all messages. In a response, the
   * number of messages returned.
   */
  readonly pageSize: bigint
  /**
   * The pagination cursor, which is an encoded {@link HistoryIndexBeta2}. The next page starts
   * after this position.
   */
  readonly cursor?: Uint8Array<ArrayBuffer>
  readonly forward: boolean
}

/** A store query for one page of messages (protocol version 2.0.0-beta2). */
export interface HistoryQueryBeta2 extends PagingInfoBeta2 {
  readonly requestId: string
  /** The content topics to query. */
  readonly topics: readonly string[]
}

/** A store response (protocol version 2.0.0-beta2), which contains one page of messages. */
export interface HistoryResponseBeta2 {
  readonly requestId: string
  /** The encoded messages. See {@link decodeWakuMessage}. */
  readonly messages: readonly Uint8Array<ArrayBuffer>[]
  readonly pagingInfo?: PagingInfoBeta2
}

/**
 * A message's position in the history of a 2.0.0-beta2 store node, which sorts by received time and
 * then by digest.
 */
export interface HistoryIndexBeta2 {
  /** The SHA-256 hash of the content topic and payload (32 bytes). */
  readonly digest: Uint8Array<ArrayBuffer>
  /**
   * The time at which the store node received the message, in seconds since the Unix epoch. It is
   * encoded as a 32-bit float, so its resolution is only 128 seconds.
   */
  readonly receivedTime: number
}

const FORWARD = 0
const BACKWARD = 1

function toPagingInfo({
  pageSize = 0n,
  cursor,
  direction = FORWARD
}: EncodedPagingInfo): PagingInfoBeta2 {
  if (pageSize < 0n) {
    throw new InvalidMessageError(`invalid page size ${pageSize}`)
  }
  return { pageSize, cursor: unlessEmpty(cursor), forward: direction === FORWARD }
}

function fromPagingInfo({ pageSize, cursor, forward }: PagingInfoBeta2): EncodedPagingInfo {
  return { pageSize: pageSize, cursor, direction: forward ? FORWARD : BACKWARD }
}

/** Encodes a store query (protocol version 2.0.0-beta2). */
export function encodeHistoryQueryBeta2(query: HistoryQueryBeta2): Uint8Array<ArrayBuffer> {
  const { requestId, topics } = query
  return writeFields<EncodedHistoryRpc>(
    {
      requestId,
      query: { topics: [...topics], pagingInfo: fromPagingInfo(query) }
    },
    HistoryRpcFields
  )
}

/**
 * Decodes a store query (protocol version 2.0.0-beta2). A query without paging info is treated as a
 * forward query for all messages.
 *
 * @param maxTopics - the maximum number of topics
 * @throws an {@link InvalidMessageError} if the bytes are malformed, the request id or query is
 * missing, or the page size is negative
 * @throws a {@link LimitExceededError} if there are more than `maxTopics` topics
 */
export function decodeHistoryQueryBeta2(
  bytes: Uint8Array,
  maxTopics = DEFAULT_MAX_COUNT
): HistoryQueryBeta2 {
  const { requestId, query } = readFields<EncodedHistoryRpc>(bytes, HistoryRpcFields, maxTopics)
  if (requestId === undefined || query === undefined) {
    throw new InvalidMessageError(
      `history request has no ${requestId === undefined ? 'request_id' : 'query'} field`
    )
  }
  return { requestId, topics: query.topics, ...toPagingInfo(query.pagingInfo ?? {}) }
}

/** Encodes a store response (protocol version 2.0.0-beta2). */
export function encodeHistoryResponseBeta2(
  response: HistoryResponseBeta2
): Uint8Array<ArrayBuffer> {
  const { requestId, messages, pagingInfo } = response
  return writeFields<EncodedHistoryRpc>(
    {
      requestId,
      response: { messages: [...messages], pagingInfo: pagingInfo && fromPagingInfo(pagingInfo) }
    },
    HistoryRpcFields
  )
}

/**
 * Decodes a store response (protocol version 2.0.0-beta2). The messages in it are left encoded.
 *
 * @param maxMessages - the maximum number of messages
 * @throws an {@link InvalidMessageError} if the bytes are malformed or do not contain a response,
 * or if the page size is negative
 * @throws a {@link LimitExceededError} if there are more than `maxMessages` messages
 */
export function decodeHistoryResponseBeta2(
  bytes: Uint8Array,
  maxMessages = DEFAULT_MAX_COUNT
): HistoryResponseBeta2 {
  const { requestId = '', response } = readFields<EncodedHistoryRpc>(
    bytes,
    HistoryRpcFields,
    maxMessages
  )
  if (response === undefined) {
    throw new InvalidMessageError('history reply has no response field')
  }
  return {
    requestId,
    messages: response.messages,
    pagingInfo: response.pagingInfo && toPagingInfo(response.pagingInfo)
  }
}

/** Encodes a store index for use as a pagination cursor (protocol version 2.0.0-beta2). */
export function encodeHistoryIndexBeta2(index: HistoryIndexBeta2): Uint8Array<ArrayBuffer> {
  return writeFields<EncodedIndex>(index, IndexFields)
}

/**
 * Decodes a store pagination cursor into an index (protocol version 2.0.0-beta2).
 *
 * @throws an {@link InvalidMessageError} if the index is malformed, has no digest, or has a
 * received time that is not finite
 */
export function decodeHistoryIndexBeta2(bytes: Uint8Array): HistoryIndexBeta2 {
  const { digest, receivedTime = 0 } = readFields<EncodedIndex>(bytes, IndexFields)
  if (digest === undefined) {
    throw new InvalidMessageError('cursor has no digest')
  }
  if (!Number.isFinite(receivedTime)) {
    throw new InvalidMessageError("the cursor's received time is not a finite number")
  }
  return { digest, receivedTime }
}
