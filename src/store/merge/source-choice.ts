import { isForbiddenSomewhere, isUnsupported } from '../../base/lib/verdict.ts'
import type { NetworkConfig } from '../../base/message/topics.ts'
import { findNeeded, inListedOrder, MERGED_NODES } from '../../base/peers/listed.ts'
import { BRIEF_MS } from '../../base/peers/patience.ts'
import type { MissingNode } from '../../base/peers/read-policy.ts'
import type { ServicePeer } from '../../base/peers/service-peers.ts'
import { findUnserved, type Routed, servesTopic, toStatedTopics } from '../../base/peers/shards.ts'
import { candidatesOf, toProtocolIds } from '../session/session.ts'
import { hasTopics, selectServers, splitByShard } from '../session/shards.ts'
import type { WalkInit } from '../walk/strategy.ts'
import { isBehind, isOccupied, lagOf } from './lag.ts'
import type { Role, Source } from './source.ts'

export interface ChoiceOptions {
  /** How many nodes to read at least. */
  readonly count: number
  /**
   * - `all`: any node may be read, and each sends its messages.
   * - `listed`: listed nodes are read while one of them works, and only one sends messages while they agree.
   * - `look-up`: the same nodes are asked one after the other, and their answers are used as they come.
   */
  readonly mode: 'all' | 'listed' | 'look-up'
}

/** A node to read. */
interface Chosen {
  readonly peer: ServicePeer
  readonly role: Role
  /** False if it is asked even though it is known to be late. */
  readonly maySkip: boolean
}

/** Decides which nodes a merge needs, and in which role. It starts none, and changes none of its fields. */
export abstract class SourceChoice {
  /** The criteria, split by shard. */
  readonly shards: readonly Routed[]
  readonly network: NetworkConfig
  /** Changes if a list of hashes has to be made from messages. */
  init: WalkInit
  /** All nodes that were asked or skipped. */
  all: readonly Source[] = []

  constructor(init: WalkInit, network: NetworkConfig) {
    this.init = init
    this.network = network
    this.shards = splitByShard(init.criteria, network)
  }

  /** The nodes that were not dropped. */
  get live(): Source[] {
    return this.all.filter(({ failure }) => failure === undefined)
  }

  /** The listed nodes that belong to the history, but were dropped. */
  get missing(): MissingNode[] {
    return this.all.flatMap(({ peer, failure }) =>
      failure && this.#findListed(MERGED_NODES).some(({ peerId }) => peer.hasId(peerId))
        ? {
            peerId: peer.peerId,
            listIndex: Number(peer.listIndex),
            isFirst: this.isFirst(peer),
            error: failure.error
          }
        : []
    )
  }

  /** True for the first listed node of a shard. One that states no shards counts if those before it lack one that the query covers. */
  isFirst(peer: ServicePeer): boolean {
    const first = this.#findListed(1)
    const before = first.slice(0, first.indexOf(peer))
    const isLacking = findUnserved(before, this.shards, this.network).length > 0
    return first.includes(peer) && (isLacking || Boolean(peer.shards?.length))
  }

  /** Returns the shards that none of some nodes serves. */
  findUnserved(sources: readonly Source[]): Routed[] {
    const peers = sources.map(({ peer }) => peer)
    return findUnserved(peers, this.shards, this.network)
  }

  /** True if the query needs a node for a shard that none of some others serves. */
  fillsGap(peer: ServicePeer, others: readonly Source[]): boolean {
    return selectServers([peer], this.init.criteria).length > 0 && this.mayFillGap(peer, others)
  }

  /** True if a node may serve a shard that none of some others serves. */
  mayFillGap(peer: ServicePeer, others: readonly Source[]): boolean {
    return this.findUnserved(others).some((one) => servesTopic(peer, one.pubsubTopic, this.network))
  }

  protected find(peer: ServicePeer): Source | undefined {
    return this.all.find(({ peerId }) => peer.hasId(peerId))
  }

  /**
   * Yields the first listed nodes of each shard, and further ones until there are enough. Add each to `all` before asking for the next.
   *
   * @param isExtra - true if all nodes are silent, so that one more is wanted
   */
  protected *choose(options: ChoiceOptions, isExtra: boolean): Generator<Chosen> {
    if (!isExtra && this.#hasEnough(options)) {
      return
    }
    const { mode } = options
    const peers = candidatesOf(this.init)
    const needed = this.#rankNeeded(peers)
    const order = new Set([...needed, ...(mode === 'all' ? [] : inListedOrder(peers)), ...peers])
    const least = isExtra ? this.live.length + 1 : 1
    const startsWithOne = mode === 'look-up' && this.all.length === 0
    for (const peer of startsWithOne ? [] : order) {
      if (!this.find(peer) && (needed.includes(peer) || this.#mayStandIn(peer, options))) {
        yield { peer, role: isExtra ? 'extra' : this.#chooseRole(peer, mode), maySkip: true }
      }
    }
    for (const peer of order) {
      if (this.#isLastResort(peer, least)) {
        yield { peer, role: isExtra ? 'extra' : 'sends', maySkip: false }
      }
    }
  }

  /** A look-up asks the second node only for what the first one lacks. */
  #hasEnough({ mode, count }: ChoiceOptions): boolean {
    const isWaitingForFirst = this.all.length === 1 && this.live[0]?.queue.isDone === false
    return this.#isSettled(count) || (mode === 'look-up' && isWaitingForFirst)
  }

  /** Returns the nodes whose histories are merged, the quickest first. That one sends the messages. */
  #rankNeeded(peers: ServicePeer[]): ServicePeer[] {
    const listed = this.#findListed(MERGED_NODES, peers)
    const maxLagMs = this.init.policy?.takesFirstAnswer ? BRIEF_MS : Infinity
    const rank = (peer: ServicePeer): number =>
      isBehind(peer) ? 2 : Number(isOccupied(peer, this.init) || lagOf(peer).ms >= maxLagMs)
    return peers.filter((peer) => listed.includes(peer)).sort((a, b) => rank(a) - rank(b))
  }

  /** True if a further node is wanted, because too few are left or none of them serves one of its shards. */
  #mayStandIn(peer: ServicePeer, { mode, count }: ChoiceOptions): boolean {
    if (mode !== 'all' && peer.listIndex === undefined) {
      return false
    }
    const fillsCount = this.live.length < count && (mode === 'all' || this.mayFillGap(peer, []))
    return fillsCount || (this.shards.length > 1 && this.mayFillGap(peer, this.live))
  }

  #chooseRole(peer: ServicePeer, mode: ChoiceOptions['mode']): Role {
    return mode === 'listed' && this.mayList(peer) ? 'lists' : 'sends'
  }

  /** A late, discovered or seemingly unfit node is better than fewer than `least` nodes, or than none for a shard. */
  #isLastResort(peer: ServicePeer, least: number): boolean {
    const { isLate = true } = this.find(peer) ?? {}
    const isStated = peer.listIndex !== undefined || peer.shards !== undefined
    return isLate && (this.live.length < least || (isStated && this.fillsGap(peer, this.live)))
  }

  /** True if enough nodes were asked, and all are listed, work and serve every shard. That saves ranking the nodes for each answer. */
  #isSettled(count: number): boolean {
    const listed = inListedOrder(this.live.map(({ peer }) => peer))
    const fit = listed.filter((peer) => !findUnserved([peer], this.shards, this.network).length)
    return hasTopics(this.init.criteria) && fit.length >= Math.max(count, this.all.length)
  }

  /** The first listed nodes of each shard, in the app's order. An app can also push to a shard that is not among the network's. */
  #findListed(count: number, peers = candidatesOf(this.init)): ServicePeer[] {
    const { criteria, policy } = this.init
    const listed = inListedOrder(policy?.needs === 'any' ? [] : peers).filter((peer) => {
      const error = this.find(peer)?.failure?.error
      return !isUnsupported(error) && !isForbiddenSomewhere(error)
    })
    const stated = (hasTopics(criteria) ? [] : listed)
      .flatMap((peer) => toStatedTopics(peer, this.network))
      .map((pubsubTopic) => ({ pubsubTopic }))
    return findNeeded(listed, [...this.shards, ...stated], this.network, count)
  }

  /** True if a node needs to send only hashes, because another one sends the messages. */
  protected mayList(peer: ServicePeer): boolean {
    const listing = toProtocolIds(this.init.protocols.filter(({ looksUpHashes }) => looksUpHashes))
    const canList = listing.length > 0 && peer.mayOffer(listing)
    return this.init.includeData && canList && this.live.some(({ role }) => role !== 'lists')
  }
}
