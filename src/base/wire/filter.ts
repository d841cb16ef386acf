import { InvalidMessageError } from '../../errors.ts'
import {
  type MessagePush as EncodedMessagePush,
  type FilterSubscribeRequest as EncodedRequest,
  type FilterSubscribeResponse as EncodedResponse,
  FilterSubscribeRequestFields,
  FilterSubscribeResponseFields,
  MessagePushFields
} from './generated/filter.ts'
import { DEFAULT_MAX_COUNT, readFields } from './protobuf.ts'
import { writeFields } from './protobuf-writer.ts'

/** Protocol id of filter requests. The client opens the stream. */
export const FILTER_SUBSCRIBE_PROTOCOL = '/vac/waku/filter-subscribe/2.0.0-beta1'

/** Protocol id of filter pushes. The service node opens the stream and writes one frame for each message. */
export const FILTER_PUSH_PROTOCOL = '/vac/waku/filter-push/2.0.0-beta1'

/** The filter limits of the reference node (logos-delivery). */
export const FILTER_LIMITS = {
  /** The maximum number of content topics per request. */
  contentTopics: 100,
  /** The maximum number of (pubsub topic, content topic) pairs that a client can subscribe to. */
  criteria: 1000,
  /** The lifetime of a subscription, measured from the client's last request. */
  subscriptionMs: 300_000
} as const

/** The type of a filter request. */
export type FilterRequestType = 'ping' | 'subscribe' | 'unsubscribe' | 'unsubscribe-all'

/** In the order of their numbers on the wire. */
const REQUEST_TYPES: readonly FilterRequestType[] = [
  'ping',
  'subscribe',
  'unsubscribe',
  'unsubscribe-all'
]

/** A request from a filter client to a service node. */
export interface FilterSubscribeRequest {
  readonly requestId: string
  readonly type: FilterRequestType
  /** The pubsub topic of a `subscribe` or `unsubscribe` request. */
  readonly pubsubTopic?: string
  /**
   * The content topics of a `subscribe` or `unsubscribe` request. Empty for other request types.
   */
  readonly contentTopics: readonly string[]
}

/** A service node's response to a filter request. */
export interface FilterSubscribeResponse {
  /**
   * The id of the request, or a placeholder (`N/A`) if the service node did not read the request.
   */
  readonly requestId: string
  /** The status code: 200 on success, or 0 if the service node did not send a code. */
  readonly statusCode: number
  readonly statusDesc?: string
}

/** A message that the service node pushes to a subscriber. */
export interface MessagePush {
  /** The encoded WakuMessage. */
  readonly message: Uint8Array<ArrayBuffer>
  readonly pubsubTopic?: string
}

/**
 * Encodes a filter request. The request id and type are always written, because logos-delivery
 * before v0.40 requires the id.
 */
export function encodeFilterSubscribeRequest(
  request: FilterSubscribeRequest
): Uint8Array<ArrayBuffer> {
  const { type, pubsubTopic, ...rest } = request
  return writeFields<EncodedRequest>(
    {
      ...rest,
      filterSubscribeType: REQUEST_TYPES.indexOf(type),
      pubsubTopic: pubsubTopic || undefined
    },
    FilterSubscribeRequestFields
  )
}

/**
 * Decodes a filter request. A missing request id is decoded as an empty string, and a missing type
 * as `'ping'`.
 *
 * @param maxCount - the maximum number of content topics
 * @throws an {@link InvalidMessageError} if the request is malformed or has an unknown type
 * @throws a {@link LimitExceededError} if there are more than `maxCount` content topics
 */
export function decodeFilterSubscribeRequest(
  bytes: Uint8Array,
  maxCount = DEFAULT_MAX_COUNT
): FilterSubscribeRequest {
  const {
    requestId = '',
    filterSubscribeType = 0,
    ...rest
  } = readFields<EncodedRequest>(bytes, FilterSubscribeRequestFields, maxCount)
  const type = REQUEST_TYPES[filterSubscribeType]
  if (type === undefined) {
    throw new InvalidMessageError(`filter request has unknown type ${filterSubscribeType}`)
  }
  return { requestId, type, ...rest }
}

/** Encodes a filter response. */
export function encodeFilterSubscribeResponse(
  response: FilterSubscribeResponse
): Uint8Array<ArrayBuffer> {
  return writeFields<EncodedResponse>(
    { ...response, statusDesc: response.statusDesc || undefined },
    FilterSubscribeResponseFields
  )
}

/**
 * Decodes a filter response.
 *
 * @throws an {@link InvalidMessageError} if the response is malformed
 */
export function decodeFilterSubscribeResponse(bytes: Uint8Array): FilterSubscribeResponse {
  const {
    requestId = '',
    statusCode = 0,
    ...rest
  } = readFields<EncodedResponse>(bytes, FilterSubscribeResponseFields)
  return { requestId, statusCode, ...rest }
}

/** Encodes a filter push. */
export function encodeMessagePush({ message, pubsubTopic }: MessagePush): Uint8Array<ArrayBuffer> {
  return writeFields<EncodedMessagePush>(
    { wakuMessage: message, pubsubTopic: pubsubTopic || undefined },
    MessagePushFields
  )
}

/**
 * Decodes a filter push. The returned `message` is a view of `bytes`, not a copy.
 *
 * @throws an {@link InvalidMessageError} if the push is malformed or contains no message
 */
export function decodeMessagePush(bytes: Uint8Array): MessagePush {
  const { wakuMessage: message, ...rest } = readFields<EncodedMessagePush>(bytes, MessagePushFields)
  if (message === undefined) {
    throw new InvalidMessageError('filter push has no message')
  }
  return { message, ...rest }
}
