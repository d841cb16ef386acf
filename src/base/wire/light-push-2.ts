import { InvalidMessageError } from '../../errors.ts'
import { createMissingFieldError } from './defects.ts'
import { type PushRpc as EncodedPushRpc, PushRpcFields } from './generated/light-push-2.ts'
import { readFields } from './protobuf.ts'
import { writeFields } from './protobuf-writer.ts'

/** The protocol id of the legacy version of light push (version 2). */
export const LIGHT_PUSH_2_PROTOCOL = '/vac/waku/lightpush/2.0.0-beta1'

/** A legacy light push request, which asks a service node to publish a message. */
export interface LegacyPushRequest {
  readonly requestId: string
  readonly pubsubTopic: string
  /** The encoded message. See {@link encodeWakuMessage}. */
  readonly message: Uint8Array<ArrayBuffer>
}

/** The response to a legacy light push request. */
export interface LegacyPushResponse {
  /** The id of the request. Some error responses have a placeholder or an empty string instead. */
  readonly requestId: string
  readonly isSuccess: boolean
  readonly info?: string
}

/** Encodes a legacy light push request. */
export function encodeLegacyPushRequest({
  requestId,
  pubsubTopic,
  message
}: LegacyPushRequest): Uint8Array<ArrayBuffer> {
  return writeFields<EncodedPushRpc>(
    { requestId, request: { pubsubTopic, message } },
    PushRpcFields
  )
}

/**
 * Decodes a legacy light push request.
 *
 * @throws an {@link InvalidMessageError} if the request is malformed or a field is missing
 */
export function decodeLegacyPushRequest(bytes: Uint8Array): LegacyPushRequest {
  const { requestId, request } = readFields<EncodedPushRpc>(bytes, PushRpcFields)
  if (requestId === undefined || request === undefined) {
    throw createMissingFieldError(
      'the light push request',
      requestId === undefined ? 'request_id' : 'request'
    )
  }
  const { pubsubTopic, message } = request
  if (pubsubTopic === undefined || message === undefined) {
    throw createMissingFieldError(
      'the light push request',
      pubsubTopic === undefined ? 'pubsub_topic' : 'message'
    )
  }
  return { requestId, pubsubTopic, message }
}

/** Encodes a legacy light push response. */
export function encodeLegacyPushResponse({
  requestId,
  isSuccess,
  info
}: LegacyPushResponse): Uint8Array<ArrayBuffer> {
  return writeFields<EncodedPushRpc>(
    { requestId, response: { isSuccess, info: info || undefined } },
    PushRpcFields
  )
}

/**
 * Decodes a legacy light push response.
 *
 * @throws an {@link InvalidMessageError} if the bytes are malformed or do not contain a response
 */
export function decodeLegacyPushResponse(bytes: Uint8Array): LegacyPushResponse {
  const { requestId = '', response } = readFields<EncodedPushRpc>(bytes, PushRpcFields)
  if (response === undefined) {
    throw new InvalidMessageError('light push reply has no response field')
  }
  return {
    requestId,
    isSuccess: response.isSuccess ?? false,
    ...(response.info === undefined ? undefined : { info: response.info })
  }
}
