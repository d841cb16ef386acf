import { InvalidMessageError } from '../../errors.ts'
import { createMissingFieldError } from './defects.ts'
import {
  type StoreQueryRequest as EncodedStoreQueryRequest,
  type StoreQueryResponse as EncodedStoreQueryResponse,
  type WakuMessageKeyValue as EncodedWakuMessageKeyValue,
  StoreQueryRequestFields,
  StoreQueryResponseFields,
  WakuMessageKeyValueFields
} from './generated/store-query-3.ts'
import { readFields, unlessEmpty } from './protobuf.ts'
import { writeFields } from './protobuf-writer.ts'

/** The protocol id of store-query 3, the current version of the store protocol. */
export const STORE_QUERY_3_PROTOCOL = '/vac/waku/store-query/3.0.0'

/** A store request for one page of messages (protocol version 3.0.0). */
export interface StoreQueryRequest {
  readonly requestId: string
  /** Whether to return the full messages. If false, only their hashes are returned. */
  readonly includeData: boolean
  readonly pubsubTopic?: string
  readonly contentTopics: readonly string[]
  /** The start of the time range (inclusive), in nanoseconds. */
  readonly timeStart?: bigint
  /**
   * The end of the time range, in nanoseconds. The specification defines it as exclusive, but the
   * reference node (logos-delivery) treated it as inclusive before v0.39.1.
   */
  readonly timeEnd?: bigint
  /**
   * The hashes of the messages to look up, 32 bytes each. Cannot be combined with other criteria.
   */
  readonly messageHashes: readonly Uint8Array<ArrayBuffer>[]
  /** The pagination cursor, which is a 32-byte message hash. The page starts after that message. */
  readonly paginationCursor?: Uint8Array<ArrayBuffer>
  readonly paginationForward: boolean
  readonly paginationLimit?: bigint
}

/** A store response (protocol version 3.0.0), which contains one page of results. */
export interface StoreQueryResponse {
  /**
   * The id of the request. Some error responses have an empty string or a placeholder (`N/A`)
   * instead.
   */
  readonly requestId: string
  /** The status code: 200 on success, or 0 if the store node did not send a code. */
  readonly statusCode: number
  readonly statusDesc?: string
  /**
   * The results in this page, still encoded. Decode each one with
   * {@link decodeWakuMessageKeyValue}.
   */
  readonly messages: readonly Uint8Array<ArrayBuffer>[]
  /** The cursor for the next page (32 bytes). Absent on the last page. */
  readonly paginationCursor?: Uint8Array<ArrayBuffer>
}

/** An entry in a store response (protocol version 3.0.0). */
export interface WakuMessageKeyValue {
  /** The message hash (32 bytes). */
  readonly messageHash: Uint8Array<ArrayBuffer>
  /** The encoded message; absent if only hashes were requested. */
  readonly message?: Uint8Array<ArrayBuffer>
  readonly pubsubTopic?: string
}

/**
 * Encodes a store request (protocol version 3.0.0). The paging direction is always included,
 * because a request without one is treated as paging backward.
 */
export function encodeStoreQueryRequest(request: StoreQueryRequest): Uint8Array<ArrayBuffer> {
  return writeFields<EncodedStoreQueryRequest>(
    {
      ...request,
      pubsubTopic: request.pubsubTopic || undefined
    },
    StoreQueryRequestFields
  )
}

/**
 * Decodes a store request (protocol version 3.0.0).
 *
 * @param maxCount - the maximum number of content topics, and also the maximum number of hashes
 * @throws an {@link InvalidMessageError} if the request is malformed or has no request id
 * @throws a {@link LimitExceededError} if there are more than `maxCount` content topics or hashes
 */
export function decodeStoreQueryRequest(bytes: Uint8Array, maxCount: number): StoreQueryRequest {
  const {
    requestId,
    includeData = false,
    paginationForward = false,
    ...rest
  } = readFields<EncodedStoreQueryRequest>(bytes, StoreQueryRequestFields, maxCount)
  if (requestId === undefined) {
    throw createMissingFieldError('the store query', 'request_id')
  }
  return { requestId, includeData, paginationForward, ...rest }
}

/**
 * Encodes a store response (protocol version 3.0.0). The status description is always written,
 * because the reference client rejects responses that lack it.
 */
export function encodeStoreQueryResponse(response: StoreQueryResponse): Uint8Array<ArrayBuffer> {
  const { statusDesc = '' } = response
  return writeFields<EncodedStoreQueryResponse>(
    { ...response, statusDesc },
    StoreQueryResponseFields
  )
}

/**
 * Decodes a store response (protocol version 3.0.0). The entries in it are left encoded, and an
 * empty cursor is treated as absent.
 *
 * @param maxMessages - the maximum number of entries
 * @throws an {@link InvalidMessageError} if the response is malformed
 * @throws a {@link LimitExceededError} if there are more than `maxMessages` entries
 */
export function decodeStoreQueryResponse(
  bytes: Uint8Array,
  maxMessages: number
): StoreQueryResponse {
  const {
    requestId = '',
    statusCode = 0,
    paginationCursor,
    ...rest
  } = readFields<EncodedStoreQueryResponse>(bytes, StoreQueryResponseFields, maxMessages)
  return { requestId, statusCode, ...rest, paginationCursor: unlessEmpty(paginationCursor) }
}

/** Encodes an entry of a store response (protocol version 3.0.0). */
export function encodeWakuMessageKeyValue(entry: WakuMessageKeyValue): Uint8Array<ArrayBuffer> {
  return writeFields<EncodedWakuMessageKeyValue>(entry, WakuMessageKeyValueFields)
}

/**
 * Decodes an entry of a store response (protocol version 3.0.0).
 *
 * @throws an {@link InvalidMessageError} if the entry is malformed or its hash is not 32 bytes long
 */
export function decodeWakuMessageKeyValue(bytes: Uint8Array): WakuMessageKeyValue {
  const { messageHash, message, pubsubTopic } = readFields<EncodedWakuMessageKeyValue>(
    bytes,
    WakuMessageKeyValueFields
  )
  if (messageHash?.length !== 32) {
    throw new InvalidMessageError(`invalid message hash length (${messageHash?.length ?? 0} bytes)`)
  }
  return { messageHash, message, pubsubTopic }
}
