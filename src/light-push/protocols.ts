import {
  decodeLegacyPushResponse,
  encodeLegacyPushRequest,
  LIGHT_PUSH_2_PROTOCOL
} from '../base/wire/light-push-2.ts'
import {
  decodeLightPushResponse,
  encodeLightPushRequest,
  LIGHT_PUSH_3_PROTOCOL
} from '../base/wire/light-push-3.ts'
import { ProtocolViolationError } from '../errors.ts'
import type { PushOutcome, PushReason, PushStatus } from './result.ts'

/** A version of the light push protocol. */
export interface LightPushProtocol {
  /** The protocol id. */
  readonly protocol: string
  /** Encodes the request to publish an encoded message. */
  encode(
    requestId: string,
    pubsubTopic: string,
    message: Uint8Array<ArrayBuffer>
  ): Uint8Array<ArrayBuffer>
  /**
   * Decodes a response.
   *
   * @throws an {@link InvalidMessageError} if the response is malformed
   * @throws a {@link ProtocolViolationError} if it reports success for a different request
   */
  decode(bytes: Uint8Array, requestId: string, peerId: string): PushOutcome
}

/**
 * Light push 3.0.0.
 *
 * @see WAKU-LIGHTPUSH
 */
export const LIGHT_PUSH_3: LightPushProtocol = {
  protocol: LIGHT_PUSH_3_PROTOCOL,
  encode: (requestId, pubsubTopic, message) =>
    encodeLightPushRequest({ requestId, pubsubTopic, message }),
  decode(bytes, requestId, peerId) {
    const response = decodeLightPushResponse(bytes)
    const { statusCode, statusDesc, relayPeerCount } = response
    if (isSuccess(statusCode)) {
      assertRequestId(response.requestId, requestId, peerId)
    }
    return { ...toOutcome(reasonOf(response)), statusCode, statusDesc, relayPeerCount }
  }
}

/** Status codes with which a node refuses a message. The meaning of other codes is unknown, so the message may be published. */
const REFUSALS: readonly number[] = [400, 403, 413, 420, 421, 500, 504]

/** How logos-delivery 0.40 and later say, with status 420, that they have relayed a message before. They promise to keep this text. */
const ALREADY_RELAYED = 'Dropping already-seen message'

function isSuccess(statusCode: number): boolean {
  return statusCode >= 200 && statusCode < 300
}

function reasonOf(response: ReturnType<typeof decodeLightPushResponse>): PushReason {
  const { statusCode, statusDesc, relayPeerCount } = response
  if (isSuccess(statusCode)) {
    return relayPeerCount === 0 ? 'not-relayed' : 'accepted'
  }
  if (statusCode === 420 && statusDesc === ALREADY_RELAYED) {
    return 'already-seen'
  }
  if (statusCode === 429) {
    return 'rate-limited'
  }
  // "No relay peers" is 503 in the specification. logos-delivery sends 505, and did so for duplicates too before 0.40.
  if (statusCode === 503 || statusCode === 505) {
    return 'not-relayed'
  }
  return REFUSALS.includes(statusCode) ? 'refused' : 'no-answer'
}

/**
 * Light push 2.0.0-beta1.
 *
 * @see 19/WAKU2-LIGHTPUSH
 */
export const LIGHT_PUSH_2: LightPushProtocol = {
  protocol: LIGHT_PUSH_2_PROTOCOL,
  encode: (requestId, pubsubTopic, message) =>
    encodeLegacyPushRequest({ requestId, pubsubTopic, message }),
  decode(bytes, requestId, peerId) {
    const response = decodeLegacyPushResponse(bytes)
    if (response.isSuccess) {
      assertRequestId(response.requestId, requestId, peerId)
    }
    const reason = response.isSuccess ? 'accepted' : legacyReasonOf(response.info ?? '')
    return { ...toOutcome(reason), statusDesc: response.info }
  }
}

/**
 * This version has no status codes, only the texts of the two reference nodes and ours. With any other text, the message may have been
 * published.
 */
const LEGACY_REASONS: readonly (readonly [PushReason, RegExp])[] = [
  ['rate-limited', /TOO_MANY_REQUESTS|exceeds the rate limit/],
  [
    'refused',
    /^forbidden|decode_rpc_failure|empty_request_body_failure|invalid request|message size exceed|validation failed|validator failed|missing ContentTopic|rln/i
  ],
  ['not-relayed', /not_published_to_any_peer|not enough peers/]
]

function legacyReasonOf(info: string): PushReason {
  return LEGACY_REASONS.find(([, texts]) => texts.test(info))?.[0] ?? 'no-answer'
}

/** Only for successes: the reference node sends a placeholder instead of the id of a request that it hasn't read. */
function assertRequestId(received: string | undefined, sent: string, peerId: string): void {
  if (received !== sent) {
    throw new ProtocolViolationError('request-id', 'the response is for another request', peerId)
  }
}

const STATUSES: Readonly<Record<PushReason, PushStatus>> = {
  accepted: 'published',
  'already-seen': 'published',
  'not-relayed': 'unknown',
  refused: 'failed',
  'rate-limited': 'failed',
  'no-answer': 'unknown',
  'not-sent': 'failed'
}

export function toOutcome(reason: PushReason): PushOutcome {
  return { status: STATUSES[reason], reason }
}
