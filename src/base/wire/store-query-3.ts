import { InvalidMessageError } from '../../errors.ts'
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

/** Protocol id of the current version of store. */
export const STORE_QUERY_3_PROTOCOL = '/vac/waku/store-query/3.0.0'

/** A query for one page. */
export interface StoreQueryRequest {
  readonly requestId: string
  /** False to get only the hashes. */
  readonly includeData: boolean
  readonly pubsubTopic?: string
  readonly contentTopics: readonly string[]
  /** Nanoseconds, inclusive. */
  readonly timeStart?: bigint
  /** Nanoseconds; exclusive in the specification, inclusive at the reference node. */
  readonly timeEnd?: bigint
  /** 32 bytes each. Cannot be combined with other criteria. */
  readonly messageHashes: readonly Uint8Array<ArrayBuffer>[]
  /** The hash after which the page starts; 32 bytes. */
  readonly paginationCursor?: Uint8Array<ArrayBuffer>
  readonly paginationForward: boolean
  readonly paginationLimit?: bigint
}

/** One page. */
export interface StoreQueryResponse {
  /** The id of the request; for errors empty, or a placeholder (`N/A`). */
  readonly requestId: string
  /** 200 for success; 0 if the node sent none. */
  readonly statusCode: number
  readonly statusDesc?: string
  /** The encoded entries, see {@link decodeWakuMessageKeyValue}. */
  readonly messages: readonly Uint8Array<ArrayBuffer>[]
  /** The cursor of the next page, 32 bytes. Absent on the last page. */
  readonly paginationCursor?: Uint8Array<ArrayBuffer>
}

/** One entry of a page. */
export interface WakuMessageKeyValue {
  /** 32 bytes. */
  readonly messageHash: Uint8Array<ArrayBuffer>
  /** The encoded message; absent if only hashes were requested. */
  readonly message?: Uint8Array<ArrayBuffer>
  readonly pubsubTopic?: string
}

/** Encodes a query. Always writes the direction, because an absent one means backward. */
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
 * Decodes a query.
 *
 * @param maxCount - maximum number of content topics, and of hashes
 * @throws an {@link InvalidMessageError} if it does not decode or has no request id
 * @throws a {@link LimitExceededError} for more content topics or hashes than `maxCount`
 */
export function decodeStoreQueryRequest(bytes: Uint8Array, maxCount: number): StoreQueryRequest {
  const {
    requestId,
    includeData = false,
    paginationForward = false,
    ...rest
  } = readFields<EncodedStoreQueryRequest>(bytes, StoreQueryRequestFields, maxCount)
  if (requestId === undefined) {
    throw new InvalidMessageError('store query request has no request id')
  }
  return { requestId, includeData, paginationForward, ...rest }
}

/** Encodes a page. Always writes the description, because the reference client rejects a response without one. */
export function encodeStoreQueryResponse(response: StoreQueryResponse): Uint8Array<ArrayBuffer> {
  const { statusDesc = '' } = response
  return writeFields<EncodedStoreQueryResponse>(
    { ...response, statusDesc },
    StoreQueryResponseFields
  )
}

/**
 * Decodes a page, but not its entries. An empty cursor counts as absent.
 *
 * @param maxMessages - maximum number of entries
 * @throws an {@link InvalidMessageError} if it does not decode
 * @throws a {@link LimitExceededError} for more entries than `maxMessages`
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

/** Encodes one entry. */
export function encodeWakuMessageKeyValue(entry: WakuMessageKeyValue): Uint8Array<ArrayBuffer> {
  return writeFields<EncodedWakuMessageKeyValue>(entry, WakuMessageKeyValueFields)
}

/**
 * Decodes one entry.
 *
 * @throws an {@link InvalidMessageError} if it does not decode, or its hash is not 32 bytes long
 */
export function decodeWakuMessageKeyValue(bytes: Uint8Array): WakuMessageKeyValue {
  const { messageHash, message, pubsubTopic } = readFields<EncodedWakuMessageKeyValue>(
    bytes,
    WakuMessageKeyValueFields
  )
  if (messageHash?.length !== 32) {
    throw new InvalidMessageError(`message hash of ${messageHash?.length ?? 0} bytes`)
  }
  return { messageHash, message, pubsubTopic }
}
