import { InvalidMessageError } from '../../errors.ts'
import { type PushRpc as EncodedPushRpc, PushRpcFields } from './generated/light-push-2.ts'
import { readFields } from './protobuf.ts'
import { writeFields } from './protobuf-writer.ts'

/** Protocol id of the older version of light push. */
export const LIGHT_PUSH_2_PROTOCOL = '/vac/waku/lightpush/2.0.0-beta1'

/** A push of one message. */
export interface LegacyPushRequest {
  readonly requestId: string
  readonly pubsubTopic: string
  /** The encoded message, see {@link encodeWakuMessage}. */
  readonly message: Uint8Array<ArrayBuffer>
}

/** The response to a push. */
export interface LegacyPushResponse {
  /** The id of the request; for some errors a placeholder, or empty. */
  readonly requestId: string
  readonly isSuccess: boolean
  readonly info?: string
}

/** Encodes a request. */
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
 * Decodes a request.
 *
 * @throws an {@link InvalidMessageError} if it does not decode or a field is missing
 */
export function decodeLegacyPushRequest(bytes: Uint8Array): LegacyPushRequest {
  const { requestId, request } = readFields<EncodedPushRpc>(bytes, PushRpcFields)
  if (requestId === undefined || request === undefined) {
    throw new InvalidMessageError(
      `light push request has no ${requestId === undefined ? 'request id' : 'request'}`
    )
  }
  const { pubsubTopic, message } = request
  if (pubsubTopic === undefined || message === undefined) {
    throw new InvalidMessageError(
      `light push request has no ${pubsubTopic === undefined ? 'pubsub topic' : 'message'}`
    )
  }
  return { requestId, pubsubTopic, message }
}

/** Encodes a response. */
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
 * Decodes a response.
 *
 * @throws an {@link InvalidMessageError} if it does not decode or is not a response
 */
export function decodeLegacyPushResponse(bytes: Uint8Array): LegacyPushResponse {
  const { requestId = '', response } = readFields<EncodedPushRpc>(bytes, PushRpcFields)
  if (response === undefined) {
    throw new InvalidMessageError('light push answer has no response')
  }
  return {
    requestId,
    isSuccess: response.isSuccess ?? false,
    ...(response.info === undefined ? undefined : { info: response.info })
  }
}
