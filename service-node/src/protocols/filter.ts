import {
  decodeFilterSubscribeRequest,
  encodeFilterSubscribeResponse,
  FILTER_SUBSCRIBE_PROTOCOL,
  type FilterSubscribeRequest
} from 'waku-light/wire'
import type { Access } from '../access/access.ts'
import type { Caller } from '../access/caller.ts'
import { Refusal } from '../access/refusal.ts'
import { SUBSCRIPTION_LIMITS } from '../client-texts.ts'
import type { FilterLimits, FilterSubscriptions } from '../filter/subscriptions.ts'
import type { RateLimits } from '../limits/rate-limiter.ts'
import type { Logger } from '../logger.ts'
import { formatDecodeFailure } from './decode-failure.ts'
import type { Service } from './service.ts'
import { TOO_MANY_CRITERIA, TOO_MANY_SUBSCRIBERS, TOO_MANY_TOPICS } from './warnings.ts'

export interface FilterConfig {
  readonly access: Pick<Access, 'check'>
  readonly limits: FilterLimits
  readonly rateLimits?: RateLimits
  readonly subscriptions: FilterSubscriptions
  /** True for the pubsub topics that this node relays. */
  serves(pubsubTopic: string): boolean
}

interface Status {
  readonly statusCode: number
  readonly statusDesc: string
}

/** Enough for a hundred long content topics. */
const MAX_REQUEST_BYTES = 64 * 1024

const OK: Status = { statusCode: 200, statusDesc: 'OK' }
const NOT_FOUND: Status = {
  statusCode: 404,
  statusDesc: 'NOT_FOUND: peer has no subscriptions'
}

/** Serves filter requests, with the status codes and texts of the reference node. */
export function filter(config: FilterConfig): Service {
  return {
    protocol: FILTER_SUBSCRIBE_PROTOCOL,
    maxRequestBytes: MAX_REQUEST_BYTES,
    rateLimits: config.rateLimits,
    refusal: encodeFilterSubscribeResponse({
      requestId: 'N/A',
      statusCode: 429,
      statusDesc: 'filter request rejected due rate limit exceeded'
    }),
    async respond(bytes, log, caller) {
      let request: FilterSubscribeRequest
      try {
        request = decodeFilterSubscribeRequest(bytes)
      } catch (error) {
        log.debug(
          { peerId: caller.peer.toString(), reason: formatDecodeFailure(error) },
          'cannot decode a filter request'
        )
        return undefined
      }
      const status = await answer(request, caller, config, log)
      return {
        frame: encodeFilterSubscribeResponse({ requestId: request.requestId, ...status }),
        status: String(status.statusCode)
      }
    }
  }
}

async function answer(
  request: FilterSubscribeRequest,
  caller: Caller,
  config: FilterConfig,
  log: Logger
): Promise<Status> {
  const { peer } = caller
  const { subscriptions, limits } = config
  const { type, pubsubTopic, contentTopics } = request
  if (type === 'ping') {
    return subscriptions.refresh(peer, caller) ? OK : NOT_FOUND
  }
  if (type === 'unsubscribe-all') {
    return subscriptions.unsubscribeAll(peer) ? OK : NOT_FOUND
  }
  if (!pubsubTopic || contentTopics.length === 0) {
    return badRequest('pubsubTopic and contentTopics must be specified')
  }
  if (contentTopics.length > limits.maxContentTopics) {
    log.warn({ client: caller.address }, TOO_MANY_TOPICS)
    return badRequest(`exceeds maximum content topics: ${limits.maxContentTopics}`)
  }
  if (type === 'unsubscribe') {
    return subscriptions.unsubscribe(peer, pubsubTopic, contentTopics) ? OK : NOT_FOUND
  }
  if (!config.serves(pubsubTopic)) {
    return { statusCode: 421, statusDesc: 'Unsupported pubsub topic' }
  }
  try {
    await config.access.check(caller, 'subscribe', contentTopics)
  } catch (error) {
    if (error instanceof Refusal) {
      return { statusCode: error.statusCode, statusDesc: error.message }
    }
    throw error
  }
  switch (subscriptions.subscribe(peer, pubsubTopic, contentTopics, caller)) {
    case 'subscribed':
      return OK
    case 'too-many-criteria':
      log.warn({ client: caller.address }, TOO_MANY_CRITERIA)
      return unavailable(SUBSCRIPTION_LIMITS.criteria)
    case 'too-many-subscribers':
      log.warn({}, TOO_MANY_SUBSCRIBERS)
      return unavailable(`${SUBSCRIPTION_LIMITS.subscribers}: ${limits.maxSubscribers}`)
  }
}

function badRequest(reason: string): Status {
  return { statusCode: 400, statusDesc: `BAD_REQUEST: ${reason}` }
}

function unavailable(reason: string): Status {
  return { statusCode: 503, statusDesc: `SERVICE_UNAVAILABLE: ${reason}` }
}
