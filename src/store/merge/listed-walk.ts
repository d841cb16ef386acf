// The default read. History is what the first two listed nodes of each shard have between them.

import { Deadline, withDeadline } from '../../base/lib/async/deadline.ts'
import { isOffline } from '../../base/lib/listeners.ts'
import type { NetworkConfig } from '../../base/message/topics.ts'
import { inListedOrder, MERGED_NODES } from '../../base/peers/listed.ts'
import { STORE_DEFAULTS } from '../defaults.ts'
import { toSubQueries } from '../model/criteria.ts'
import type { MessagePage } from '../model/page.ts'
import type { WalkPosition } from '../model/position.ts'
import { canContinueByTime, type FailuresInit } from '../session/failover.ts'
import { candidatesOf, findVersion, toProtocolIds } from '../session/session.ts'
import { hasTopics } from '../session/shards.ts'
import { ShardMerge, type ShardWalk } from '../walk/shard-merge.ts'
import type { WalkInit } from '../walk/strategy.ts'
import { failWalk, leaveOut, readPages, SerialWalk, type Walk, walk } from '../walk/walk.ts'
import { GRACE } from './grace.ts'
import { isBehind } from './lag.ts'
import { advance, MergedWalk } from './merged-walk.ts'
import { SourceSet } from './source-set.ts'

/** Walks through the history of the listed nodes, or through that of any one node if there is nothing to merge. */
export function walkListed(init: WalkInit): AsyncGenerator<MessagePage> {
  return readPages(init, () => (isMerged(init) ? new ListedWalk(init) : new SerialWalk(init)))
}

/** Returns how many listed nodes a call may merge. */
export function countListed(init: FailuresInit): number {
  const isSingle = init.peerId !== undefined || init.policy?.needs === 'any'
  return isSingle ? 0 : inListedOrder(candidatesOf(init)).length
}

/** Waits until a node is connected, and dials the first listed ones meanwhile, so that the second does not start after the first. */
export async function connectListed(
  init: FailuresInit,
  signal: AbortSignal | undefined
): Promise<NetworkConfig> {
  const { servicePeers, protocols, timeoutMs } = init
  const listed = inListedOrder(candidatesOf(init)).slice(0, MERGED_NODES)
  for (const peer of listed) {
    if ((!servicePeers.isConnected || peer.shards === undefined) && !isBehind(peer)) {
      servicePeers.dial(peer.peerId, new Deadline().signal).catch(() => {})
    }
  }
  const limit = { signal, timeoutMs }
  return await withDeadline('query', limit, STORE_DEFAULTS.timeoutMs, async (step) => {
    const network = await servicePeers.network(step.signal)
    // In an outage, the merge itself dials for as long as a call may wait.
    if (isOffline() || !listed.some(({ dialRefusal }) => dialRefusal)) {
      await servicePeers.waitForConnection(step.signal, toProtocolIds(protocols))
    }
    return network
  })
}

function isMerged(init: WalkInit): boolean {
  const { protocols, messageProtocols, criteria, includeData } = init
  const { node, last } = init.position
  const version = findVersion(protocols, last?.protocol)
  const isPortable = last
    ? canContinueByTime(version, last) && (version?.strictOrder || last.hashes !== undefined)
    : includeData
  if ((node && !isPortable) || !messageProtocols.every(({ filtersByTime }) => filtersByTime)) {
    return false // Such a walk needs one node's cursors.
  }
  // A discovered node can stand in for the only listed one, but then the pages have to say so.
  const count = countListed(init)
  const hasStandIn = candidatesOf(init).some(({ listIndex }) => listIndex === undefined)
  return count > 1 || (count === 1 && hasStandIn && hasTopics(criteria))
}

/** Hashes are in order only within one request, so each request is merged by itself. */
class ListedWalk implements Walk<MessagePage> {
  readonly #init: WalkInit
  #position: WalkPosition
  #requests: ShardMerge | undefined

  constructor(init: WalkInit) {
    this.#init = init
    this.#position = { digest: init.position.digest, last: init.position.last }
  }

  async next(): Promise<MessagePage> {
    const init = this.#init
    return await Deadline.start('query', init, Infinity, init.servicePeers.closing)
      .run(({ signal }) => this.#fetch(signal))
      .catch((error: unknown) => failWalk(init, this.#position, error))
  }

  async close(): Promise<void> {
    await this.#requests?.close()
  }

  async #fetch(signal: AbortSignal): Promise<MessagePage> {
    const init = this.#init
    if (this.#requests === undefined) {
      const network = await connectListed(init, signal)
      const walks = toSubQueries(init.criteria, network).map(({ pubsubTopic, contentTopics }) => {
        const topics = init.criteria.contentTopics && contentTopics
        const criteria = { ...init.criteria, pubsubTopic, contentTopics: topics }
        return mergeRequest({ ...init, criteria, encodePosition: () => '' }, network)
      })
      this.#requests = new ShardMerge({ ...init, protocols: init.messageProtocols }, walks)
    }
    const { page, taken } = await this.#requests.fetch(signal)
    this.#position = advance(init, taken, page, this.#position)
    return { ...page, position: init.encodePosition(this.#position) }
  }
}

function mergeRequest(init: WalkInit, network: NetworkConfig): ShardWalk {
  const options = { count: MERGED_NODES, begin: walk, patience: GRACE, mode: 'listed' } as const
  const sources = new SourceSet(init, network, options)
  const merged = new MergedWalk(sources)
  return {
    fetch: (signal) =>
      merged.next(signal).catch((error: unknown) => {
        if (sources.all.some(({ page }) => page)) {
          throw error
        }
        return leaveOut(init, network, error)
      }),
    close: () => sources.close()
  }
}
