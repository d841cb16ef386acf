import { Deadline } from '../../base/lib/async/deadline.ts'
import { MAX_HEDGED_NODES } from '../../base/lib/async/hedge.ts'
import { report } from '../../base/lib/listeners.ts'
import { isForbiddenSomewhere, isNodeError, isUnsupported } from '../../base/lib/verdict.ts'
import type { NetworkConfig } from '../../base/message/topics.ts'
import { inListedOrder, MERGED_NODES } from '../../base/peers/listed.ts'
import { createOutageError } from '../../base/peers/outage.ts'
import { untilOverdue } from '../../base/peers/patience.ts'
import type { MissingNode } from '../../base/peers/read-policy.ts'
import { hasId, type ServicePeer } from '../../base/peers/service-peers.ts'
import {
  countServed,
  findUnserved,
  isUnservedError,
  type Routed,
  servesTopic,
  toStatedTopics
} from '../../base/peers/shards.ts'
import { hasErrorCode } from '../../errors.ts'
import type { WalkPosition } from '../model/position.ts'
import { reportFault } from '../session/failover.ts'
import { candidatesOf, toProtocolIds } from '../session/session.ts'
import { hasTopics, selectServers, splitByShard } from '../session/shards.ts'
import type { WalkInit, WalkStrategy } from '../walk/strategy.ts'
import { isOccupied } from './grace.ts'
import { GRACE_MS, isBehind, lagOf } from './lag.ts'
import { type Role, Source } from './source.ts'

/** Decides how long a merge waits for a node once another one has answered. */
export interface Patience {
  /** True if a node is not even asked. */
  skips?(peer: ServicePeer, sources: SourceSet): boolean
  /** Waits for at least one of the slow nodes, and sets the `error` of those that take too long. */
  wait(slow: readonly Source[], sources: SourceSet, signal: AbortSignal | undefined): Promise<void>
  /** Gets the nodes of a merge that has ended. */
  review?(sources: SourceSet): void
}

/** Which nodes a merge reads, and how. */
export interface MergeOptions {
  /** How many nodes to read at least. */
  readonly count: number
  /** Reads one node. */
  readonly strategy: WalkStrategy
  readonly patience: Patience
  /**
   * - `all`: any node may be read, and each sends its messages.
   * - `listed`: listed nodes are read while one of them works, and only one sends messages while they agree.
   * - `look-up`: the same nodes are asked one after the other, and their answers are used as they come.
   */
  readonly mode: 'all' | 'listed' | 'look-up'
}

/** The nodes of one merge. Starts them, keeps their queues filled, and replaces those that fail. */
export class SourceSet {
  /** The criteria, split by shard. */
  readonly shards: readonly Routed[]
  readonly network: NetworkConfig
  /** Where a node starts that is added now. */
  position: WalkPosition
  /** All nodes that were asked or skipped. */
  all: readonly Source[] = []
  #init: WalkInit
  readonly #options: MergeOptions

  constructor(init: WalkInit, network: NetworkConfig, options: MergeOptions) {
    const { digest, last } = init.position
    this.#init = init
    this.#options = options
    this.network = network
    this.shards = splitByShard(init.criteria, network)
    this.position = { digest, last }
  }

  /** Changes if a list of hashes has to be made from messages. */
  get init(): WalkInit {
    return this.#init
  }

  /** The nodes that were not dropped. */
  get live(): Source[] {
    return this.all.filter(({ failure }) => failure === undefined)
  }

  /** The nodes that have answered. One that was added for silent ones must not push them out with an empty history. */
  get ready(): Source[] {
    const mayBeEmpty = this.#options.mode === 'look-up'
    return this.live.filter(
      ({ isPending, role, queue }) =>
        !isPending && (mayBeEmpty || !(role === 'extra' && queue.isDone))
    )
  }

  /** The listed nodes that belong to the history, but were dropped. */
  get missing(): MissingNode[] {
    return this.all.flatMap(({ peer, failure }) =>
      failure && this.#findListed(MERGED_NODES).some(({ peerId }) => hasId(peer, peerId))
        ? {
            peerId: peer.peerId,
            listIndex: Number(peer.listIndex),
            isFirst: this.isFirst(peer),
            error: failure.error
          }
        : []
    )
  }

  /** True for the first listed node of a shard. Without topics, any node that was never reached might be that, so only the top one counts. */
  isFirst(peer: ServicePeer): boolean {
    const [top, ...others] = this.#findListed(1)
    return peer === top || selectServers(others, this.#init.criteria).includes(peer)
  }

  /** Returns the shards that none of some nodes serves. */
  findUnserved(sources: readonly Source[]): Routed[] {
    const peers = sources.map(({ peer }) => peer)
    return findUnserved(peers, this.shards, this.network)
  }

  /** True if the query needs a node for a shard that none of some others serves. */
  fillsGap(peer: ServicePeer, others: readonly Source[]): boolean {
    return selectServers([peer], this.#init.criteria).length > 0 && this.#mayFillGap(peer, others)
  }

  /** Says why the nodes were dropped. */
  toError(): Error {
    return createOutageError(
      this.all.flatMap(({ peer, failure }) =>
        failure ? { peerId: peer.peerId, error: failure.error } : []
      )
    )
  }

  /**
   * Waits until each node has sent its next page, has sent everything, or was dropped.
   *
   * @throws a {@link NoUsablePeerError} if none is left, or an error that no node has caused
   */
  async fill(signal: AbortSignal | undefined): Promise<void> {
    const { mode, patience } = this.#options
    for (;;) {
      this.#dropFailed()
      signal?.throwIfAborted()
      this.#add()
      const { live } = this
      if (live.length === 0) {
        throw this.toError()
      }
      if (mode === 'look-up' && live.some(({ queue }) => queue.head)) {
        return
      }
      // If the pages of two nodes end at different messages, asking each only when it runs out would double the round trips.
      const asksEarly = mode === 'listed' && live.some(({ page, reserve }) => page && reserve === 0)
      for (const source of live.filter(({ reserve }) => reserve <= (asksEarly ? 0.5 : 0))) {
        source.requestPage()
      }
      const slow = live.filter(({ isPending }) => isPending)
      if (slow.length > 0) {
        await (this.ready.length > 0 ? patience.wait(slow, this, signal) : this.#waitForFirst())
      } else if (this.#match()) {
        return
      }
    }
  }

  async close(): Promise<void> {
    this.#options.patience.review?.(this)
    await Promise.all(this.all.map(({ running }) => running.close()))
  }

  /** The first listed nodes of each shard, in the app's order. An app can also push to a shard that is not among the network's. */
  #findListed(count: number, peers = candidatesOf(this.#init)): ServicePeer[] {
    const { criteria, policy } = this.#init
    const listed = inListedOrder(policy?.needs === 'any' ? [] : peers).filter((peer) => {
      const error = this.#find(peer)?.failure?.error
      return !isUnsupported(error) && !isForbiddenSomewhere(error)
    })
    const stated = hasTopics(criteria) ? [] : listed.map((one) => toStatedTopics(one, this.network))
    const topics = new Set([...this.shards.map(({ pubsubTopic }) => pubsubTopic), ...stated.flat()])
    const chosen = [...topics].flatMap((topic) =>
      listed.filter((peer) => servesTopic(peer, topic, this.network)).slice(0, count)
    )
    return listed.filter((peer) => chosen.includes(peer))
  }

  #find(peer: ServicePeer): Source | undefined {
    return this.all.find(({ peerId }) => hasId(peer, peerId))
  }

  #mayFillGap(peer: ServicePeer, others: readonly Source[]): boolean {
    return countServed(peer, this.findUnserved(others), this.network) > 0
  }

  /** Adds the first listed nodes of each shard, and further ones until there are enough. */
  #add(isExtra = false): void {
    const { mode, count, patience } = this.#options
    const isWaitingForFirst = this.all.length === 1 && this.live[0]?.queue.isDone === false
    if (mode === 'look-up' && isWaitingForFirst && !isExtra) {
      return
    }
    const peers = candidatesOf(this.#init)
    const listed = this.#findListed(MERGED_NODES, peers)
    // The node that is opened first sends the messages.
    const needed = peers
      .filter((peer) => listed.includes(peer))
      .sort(
        (a, b) =>
          Number(isBehind(a)) - Number(isBehind(b)) ||
          Number(isOccupied(a, this.#init)) - Number(isOccupied(b, this.#init))
      )
    const order = [...needed, ...(mode === 'all' ? [] : inListedOrder(peers)), ...peers]
    const least = isExtra ? this.live.length + 1 : 1
    const isWanted = (peer: ServicePeer): boolean => {
      const mayStandIn = mode === 'all' || peer.listIndex !== undefined
      const serves = mode === 'all' || this.#mayFillGap(peer, [])
      return (
        needed.includes(peer) ||
        (mayStandIn && serves && this.live.length < count) ||
        (mayStandIn && this.shards.length > 1 && this.#mayFillGap(peer, this.live))
      )
    }
    const isFirstOfLookUp = mode === 'look-up' && this.all.length === 0
    for (const peer of isFirstOfLookUp ? [] : order) {
      if (this.#find(peer) === undefined && isWanted(peer)) {
        const source = this.#open(peer, isExtra ? 'extra' : this.#chooseRole(peer))
        if (patience.skips?.(peer, this)) {
          source.isLate = true
          this.#drop(source, lagOf(peer).toError(GRACE_MS))
        }
      }
    }
    // A late, discovered or seemingly unfit node is better than none.
    for (const peer of order) {
      const { isLate = true } = this.#find(peer) ?? {}
      const isStated = peer.listIndex !== undefined || peer.shards !== undefined
      if (isLate && (this.live.length < least || (isStated && this.fillsGap(peer, this.live)))) {
        this.#open(peer, isExtra ? 'extra' : 'sends')
      }
    }
  }

  #chooseRole(peer: ServicePeer): Role {
    const { includeData, protocols } = this.#init
    const listing = toProtocolIds(protocols.filter(({ looksUpHashes }) => looksUpHashes))
    const canList = listing.length > 0 && peer.mayOffer?.(listing) !== false
    const hasSender = this.live.some(({ role }) => role !== 'lists')
    return this.#options.mode === 'listed' && includeData && canList && hasSender
      ? 'lists'
      : 'sends'
  }

  /** Starts to read a node, in place of an earlier source for it. */
  #open(peer: ServicePeer, role: Role): Source {
    const init = {
      ...this.#init,
      position: { ...this.position, recent: this.#init.position.recent }
    }
    const source = new Source(init, this.#options.strategy, peer, role)
    const earlier = this.#find(peer)
    earlier?.stop()
    this.all = [...this.all.filter((one) => one !== earlier), source]
    return source
  }

  /** Compares the lists of hashes with the messages, and asks a node that has others for its messages. True if all queues are filled. */
  #match(): boolean {
    const sender = this.live.find(({ role }) => role !== 'lists')
    for (const source of this.live.filter(({ role }) => role === 'lists')) {
      if (sender === undefined || !source.match(sender)) {
        this.#open(source.peer, 'sends')
      }
    }
    return !this.live.some(({ queue }) => queue.needsPage)
  }

  /** Waits until a node is ready. If all are silent, adds another one instead. */
  async #waitForFirst(): Promise<void> {
    const { live } = this
    const { mode } = this.#options
    const waiting = new Deadline()
    live.forEach(({ running }) => waiting.follow(running.deadline))
    const mayAdd =
      live.length < MAX_HEDGED_NODES && (mode !== 'all' || !live.some(({ page }) => page))
    const patienceMs = mode !== 'all' && live.length === 1 ? GRACE_MS : undefined
    const mayGiveUp = (): boolean =>
      !live.some(({ peer, askedAtMs }) => peer.mayBeSending?.(askedAtMs))
    const options = { patienceMs, mayGiveUp, signal: waiting.signal }
    const adding = mayAdd ? [untilOverdue(waiting, options).then(() => this.#add(true))] : []
    const arrivals = live.flatMap(({ arrival }) => arrival ?? [])
    await Promise.race([...arrivals, ...adding]).finally(() => waiting.abort(null))
  }

  #dropFailed(): void {
    for (const source of this.live) {
      const { error, peer, role } = source
      if (error === undefined || !this.all.includes(source)) {
        continue
      }
      if (!isNodeError(error)) {
        throw error
      }
      const isTooOld = isUnsupported(error) && !isUnservedError(error) && !peer.lacksService
      if (isTooOld && role === 'lists') {
        this.#open(peer, 'sends')
      } else if (isTooOld && !this.#init.includeData && this.#options.mode === 'listed') {
        // An old node may drop `meta`, which changes a hash. So only messages show what the nodes have in common.
        this.#init = { ...this.#init, includeData: true, protocols: this.#init.messageProtocols }
        this.live.forEach((one) => this.#open(one.peer, 'sends'))
      } else {
        reportFault(this.#init, source, error)
        this.#drop(source, error)
      }
    }
  }

  #drop(source: Source, error: Error): void {
    // A node's walk reports all other failures itself.
    if (source.isLate || (hasErrorCode(error, 'ERR_TIMEOUT') && error.operation === 'source')) {
      const detail = { peerId: source.peerId, error }
      report(this.#init.onProgress, { type: 'store:peer-failed', detail })
    }
    source.failure = { error, after: this.position.last?.time }
    source.stop()
  }
}
