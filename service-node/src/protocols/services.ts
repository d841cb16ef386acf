import type { Access } from '../access/access.ts'
import { Refusal } from '../access/refusal.ts'
import type { Archive } from '../archive/archive.ts'
import { describeForClient } from '../archive/database-errors.ts'
import { findKeptSince } from '../archive/retention.ts'
import { decodeSummary, SUMMARY_KEY } from '../archive/tombstones.ts'
import { errorMessage } from '../errors.ts'
import type { FilterSubscriptions } from '../filter/subscriptions.ts'
import type { Logger } from '../logger.ts'
import type { ResolvedOptions } from '../options.ts'
import type { PeerRemovals } from '../resume/peer-removals.ts'
import { filter } from './filter.ts'
import { lateArrivals } from './late-arrivals.ts'
import type { LightPushConfig } from './light-push.ts'
import { lightPush2 } from './light-push-2.ts'
import { lightPush3 } from './light-push-3.ts'
import { metadata } from './metadata.ts'
import { removals } from './removals.ts'
import type { Service } from './service.ts'
import { storeBeta2 } from './store-beta2.ts'
import { storeBeta4 } from './store-beta4.ts'
import type { StoreConfig } from './store-config.ts'
import { storeQuery3 } from './store-query-3.ts'
import { CUT_OFF, NOT_RELAYED, OTHER_SHARD } from './warnings.ts'

export interface ServicesInit extends Pick<LightPushConfig, 'serves' | 'publish'> {
  readonly access: Access
  readonly archive: Archive
  readonly subscriptions: FilterSubscriptions
  readonly peerRemovals: PeerRemovals
}

/** Creates the services for all request-response protocols of the node. */
export function createServices(options: ResolvedOptions, init: ServicesInit): readonly Service[] {
  const { clusterId, shards, rateLimits, logger } = options
  const { access, archive, subscriptions, peerRemovals } = init
  const publish = reportFailures(init.publish, logger)
  const serves = (pubsubTopic: string): boolean => {
    const isServed = init.serves(pubsubTopic)
    if (!isServed) {
      logger.warn({ pubsubTopic }, OTHER_SHARD)
    }
    return isServed
  }
  const pushConfig: LightPushConfig = {
    ...options,
    rateLimits: rateLimits.lightPush,
    serves,
    publish
  }
  const storeConfig: StoreConfig = {
    ...options,
    rateLimits: rateLimits.store,
    findRemoved: async (hash) => (await archive.findRemoved([hash]))[0],
    async mayBeRemoved(time) {
      // `archive.removed` may be a second old.
      const { newest, total } = decodeSummary(await archive.getMark(SUMMARY_KEY))
      const oldest = archive.isFull ? await archive.findOldestTimestamp() : undefined
      const keptSince = findKeptSince(options, oldest)
      return total > 0 && newest >= keptSince && time >= keptSince
    },
    open: (caller, contentTopics, isLookup) =>
      access.openPages(caller, archive.pages, contentTopics, isLookup)
  }
  return [
    metadata(clusterId, shards),
    lightPush3(pushConfig),
    lightPush2(pushConfig),
    storeQuery3(storeConfig),
    storeBeta4(storeConfig),
    storeBeta2(storeConfig),
    lateArrivals(archive, access, rateLimits.store),
    removals(archive, access, (peerId) => peerRemovals.noteNews(peerId), rateLimits.store),
    filter({ limits: options.filter, rateLimits: rateLimits.filter, subscriptions, serves, access })
  ]
}

/** Logs why a push has failed, and replaces the error with one that a client may read. */
function reportFailures(
  publish: LightPushConfig['publish'],
  logger: Logger
): LightPushConfig['publish'] {
  return async (pubsubTopic, ...rest) => {
    try {
      const outcome = await publish(pubsubTopic, ...rest)
      if (outcome.status === 'not-relayed') {
        logger.warn({ pubsubTopic }, NOT_RELAYED)
      } else if (outcome.isCutOff) {
        logger.warn({ pubsubTopic }, CUT_OFF)
      }
      return outcome
    } catch (cause) {
      if (cause instanceof Refusal) {
        throw cause
      }
      logger.error({ reason: errorMessage(cause) }, 'failed to publish a message')
      throw new Error(describeForClient(cause), { cause })
    }
  }
}
