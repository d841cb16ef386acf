import { createMissingFieldError } from './defects.ts'
import {
  type LightPushRequest as EncodedLightPushRequest,
  type LightPushResponse as EncodedLightPushResponse,
  LightPushRequestFields,
  LightPushResponseFields
} from './generated/light-push-3.ts'
import { readFields } from './protobuf.ts'
import { writeFields } from './protobuf-writer.ts'

/** Protocol id of the current version of light push. */
export const LIGHT_PUSH_3_PROTOCOL = '/vac/waku/lightpush/3.0.0'

/** A light push request, which asks a service node to publish a message. */
export interface LightPushRequest {
  readonly requestId: string
  /**
   * The pubsub topic to publish on. By default, the service node derives it from the content topic.
   */
  readonly pubsubTopic?: string
  /** The encoded message. See {@link encodeWakuMessage}. */
  readonly message: Uint8Array<ArrayBuffer>
}

/** The response to a light push request. */
export interface LightPushResponse {
  /** The id of the request. Some error responses have a placeholder (`N/A`) instead. */
  readonly requestId: string
  /** The status code: 200 on success, or 0 if the service node did not send a code. */
  readonly statusCode: number
  readonly statusDesc?: string
  /** The number of relay peers that the service node sent the message to. */
  readonly relayPeerCount?: number
}

/** Encodes a light push request. */
export function encodeLightPushRequest(request: LightPushRequest): Uint8Array<ArrayBuffer> {
  return writeFields<EncodedLightPushRequest>(
    { ...request, pubsubTopic: request.pubsubTopic || undefined },
    LightPushRequestFields
  )
}

/**
 * Decodes a light push request.
 *
 * @throws an {@link InvalidMessageError} if the request is malformed, or if its request id or
 * message is missing
 */
export function decodeLightPushRequest(bytes: Uint8Array): LightPushRequest {
  const { requestId, pubsubTopic, message } = readFields<EncodedLightPushRequest>(
    bytes,
    LightPushRequestFields
  )
  if (requestId === undefined || message === undefined) {
    throw createMissingFieldError(
      'the light push request',
      requestId === undefined ? 'request_id' : 'message'
    )
  }
  return { requestId, message, ...(pubsubTopic === undefined ? undefined : { pubsubTopic }) }
}

/** Encodes a light push response. */
export function encodeLightPushResponse(response: LightPushResponse): Uint8Array<ArrayBuffer> {
  return writeFields<EncodedLightPushResponse>(
    {
      ...response,
      statusDesc: response.statusDesc || undefined
    },
    LightPushResponseFields
  )
}

/**
 * Decodes a light push response.
 *
 * @throws an {@link InvalidMessageError} if the response is malformed
 */
export function decodeLightPushResponse(bytes: Uint8Array): LightPushResponse {
  const {
    requestId = '',
    statusCode = 0,
    ...rest
  } = readFields<EncodedLightPushResponse>(bytes, LightPushResponseFields)
  return { requestId, statusCode, ...rest }
}
