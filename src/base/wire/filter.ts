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

/** Limits of the reference node. */
export const FILTER_LIMITS = {
  /** Content topics in one request. */
  contentTopics: 100,
  /** Pairs of pubsub topic and content topic that one client may hold. */
  criteria: 1000,
  /** A subscription ends this long after the client's last request. */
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

/** A request of a filter client. */
export interface FilterSubscribeRequest {
  readonly requestId: string
  readonly type: FilterRequestType
  /** For `subscribe` and `unsubscribe`. */
  readonly pubsubTopic?: string
  /** For `subscribe` and `unsubscribe`; empty otherwise. */
  readonly contentTopics: readonly string[]
}

/** The answer of the service node. */
export interface FilterSubscribeResponse {
  /** The id of the request; a placeholder (`N/A`) if the node did not read the request. */
  readonly requestId: string
  /** 200 for success; 0 if the node sent none. */
  readonly statusCode: number
  readonly statusDesc?: string
}

/** A message that the service node pushes to a subscriber. */
export interface MessagePush {
  /** The encoded WakuMessage. */
  readonly message: Uint8Array<ArrayBuffer>
  readonly pubsubTopic?: string
}

/** Encodes a request. Request id and type are always written: reference nodes before 0.40 require the id. */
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
 * Decodes a request. An absent request id is an empty one, and an absent type is a ping.
 *
 * @param maxCount - maximum number of content topics
 * @throws an {@link InvalidMessageError} if it does not decode, or its type is unknown
 * @throws a {@link LimitExceededError} for more content topics than `maxCount`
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
    throw new InvalidMessageError(`filter request has the unknown type ${filterSubscribeType}`)
  }
  return { requestId, type, ...rest }
}

/** Encodes a response. */
export function encodeFilterSubscribeResponse(
  response: FilterSubscribeResponse
): Uint8Array<ArrayBuffer> {
  return writeFields<EncodedResponse>(
    { ...response, statusDesc: response.statusDesc || undefined },
    FilterSubscribeResponseFields
  )
}

/**
 * Decodes a response.
 *
 * @throws an {@link InvalidMessageError} if it does not decode
 */
export function decodeFilterSubscribeResponse(bytes: Uint8Array): FilterSubscribeResponse {
  const {
    requestId = '',
    statusCode = 0,
    ...rest
  } = readFields<EncodedResponse>(bytes, FilterSubscribeResponseFields)
  return { requestId, statusCode, ...rest }
}

/** Encodes a push. */
export function encodeMessagePush({ message, pubsubTopic }: MessagePush): Uint8Array<ArrayBuffer> {
  return writeFields<EncodedMessagePush>(
    { wakuMessage: message, pubsubTopic: pubsubTopic || undefined },
    MessagePushFields
  )
}

/**
 * Decodes a push. The message is a view of the input.
 *
 * @throws an {@link InvalidMessageError} if it does not decode or holds no message
 */
export function decodeMessagePush(bytes: Uint8Array): MessagePush {
  const { wakuMessage: message, ...rest } = readFields<EncodedMessagePush>(bytes, MessagePushFields)
  if (message === undefined) {
    throw new InvalidMessageError('filter push has no message')
  }
  return { message, ...rest }
}
