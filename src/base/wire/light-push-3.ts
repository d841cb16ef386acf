import { InvalidMessageError } from '../../errors.ts'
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

/** A push of one message. */
export interface LightPushRequest {
  readonly requestId: string
  /** @default derived from the content topic by the service node */
  readonly pubsubTopic?: string
  /** The encoded message, see {@link encodeWakuMessage}. */
  readonly message: Uint8Array<ArrayBuffer>
}

/** The response to a push. */
export interface LightPushResponse {
  /** The id of the request; for some errors a placeholder (`N/A`). */
  readonly requestId: string
  /** 200 for success; 0 if the node sent none. */
  readonly statusCode: number
  readonly statusDesc?: string
  /** How many relay peers the node sent the message to. */
  readonly relayPeerCount?: number
}

/** Encodes a request. */
export function encodeLightPushRequest(request: LightPushRequest): Uint8Array<ArrayBuffer> {
  return writeFields<EncodedLightPushRequest>(
    { ...request, pubsubTopic: request.pubsubTopic || undefined },
    LightPushRequestFields
  )
}

/**
 * Decodes a request.
 *
 * @throws an {@link InvalidMessageError} if it does not decode, or has no request id or message
 */
export function decodeLightPushRequest(bytes: Uint8Array): LightPushRequest {
  const { requestId, pubsubTopic, message } = readFields<EncodedLightPushRequest>(
    bytes,
    LightPushRequestFields
  )
  if (requestId === undefined || message === undefined) {
    throw new InvalidMessageError(
      `light push request has no ${requestId === undefined ? 'request id' : 'message'}`
    )
  }
  return { requestId, message, ...(pubsubTopic === undefined ? undefined : { pubsubTopic }) }
}

/** Encodes a response. */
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
 * Decodes a response.
 *
 * @throws an {@link InvalidMessageError} if it does not decode
 */
export function decodeLightPushResponse(bytes: Uint8Array): LightPushResponse {
  const {
    requestId = '',
    statusCode = 0,
    ...rest
  } = readFields<EncodedLightPushResponse>(bytes, LightPushResponseFields)
  return { requestId, statusCode, ...rest }
}
