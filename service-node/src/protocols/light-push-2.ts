import { findDefect, messageSizeBytes } from 'waku-light/internal'
import {
  decodeLegacyPushRequest,
  decodeWakuMessage,
  encodeLegacyPushResponse,
  type LegacyPushResponse,
  LIGHT_PUSH_2_PROTOCOL
} from 'waku-light/wire'
import type { Caller } from '../access/caller.ts'
import { Refusal } from '../access/refusal.ts'
import { describeStorage, MUST_STORE, REFUSAL_KINDS } from '../client-texts.ts'
import { errorMessage } from '../errors.ts'
import type { Logger } from '../logger.ts'
import { formatDecodeFailure } from './decode-failure.ts'
import { type LightPushConfig, PUSH_OVERHEAD_BYTES, type PushRequest } from './light-push.ts'
import type { Service } from './service.ts'
import { TOO_LARGE } from './warnings.ts'

/** Serves light push 2.0.0-beta1, with the same error texts as the reference node. */
export function lightPush2(config: LightPushConfig): Service {
  return {
    protocol: LIGHT_PUSH_2_PROTOCOL,
    maxRequestBytes: config.maxMessageBytes + PUSH_OVERHEAD_BYTES,
    rateLimits: config.rateLimits,
    refusal: encodeLegacyPushResponse(refuse('N/A', 'TOO_MANY_REQUESTS')),
    tooLarge: encodeLegacyPushResponse(refuse('N/A', tooLarge(config.maxMessageBytes))),
    async respond(request, log, caller) {
      const response = await answer(request, config, log, caller)
      return {
        frame: encodeLegacyPushResponse(response),
        status: response.isSuccess ? 'success' : 'failure'
      }
    }
  }
}

async function answer(
  request: Uint8Array,
  config: LightPushConfig,
  log: Logger,
  caller: Caller
): Promise<LegacyPushResponse> {
  const push = readPush(request)
  if ('isSuccess' in push) {
    return push
  }
  const { requestId, pubsubTopic, message, encoded } = push
  if (Math.max(encoded.length, messageSizeBytes(message)) > config.maxMessageBytes) {
    log.warn({}, TOO_LARGE)
    return refuse(requestId, tooLarge(config.maxMessageBytes))
  }
  if (!config.serves(pubsubTopic)) {
    return refuse(requestId, 'not_published_to_any_peer')
  }
  try {
    const mustStore = requestId.endsWith(MUST_STORE)
    const outcome = await config.publish(pubsubTopic, message, encoded, caller, mustStore)
    return outcome.status === 'published'
      ? { requestId, isSuccess: true, info: describeStorage(outcome) ?? 'OK' }
      : refuse(requestId, 'not_published_to_any_peer')
  } catch (error) {
    if (error instanceof Refusal) {
      return refuse(requestId, `${REFUSAL_KINDS[error.statusCode]}: ${error.message}`)
    }
    log.debug({ reason: errorMessage(error) }, 'light push failed')
    return refuse(requestId, errorMessage(error))
  }
}

function readPush(request: Uint8Array): PushRequest | LegacyPushResponse {
  try {
    const { message: encoded, ...rest } = decodeLegacyPushRequest(request)
    return { ...rest, message: decodeWakuMessage(encoded), encoded }
  } catch (error) {
    return refuse(
      '',
      findDefect(error)?.field === 'request'
        ? 'empty_request_body_failure'
        : `decode_rpc_failure: ${formatDecodeFailure(error)}`
    )
  }
}

function refuse(requestId: string, info: string): LegacyPushResponse {
  return { requestId, isSuccess: false, info }
}

function tooLarge(maxMessageBytes: number): string {
  return `Message size exceeded maximum of ${maxMessageBytes} bytes`
}
