import { backoffMs } from '../../base/lib/async/backoff.ts'
import { monotonicNow } from '../../base/lib/async/clock.ts'
import { earlier } from '../../base/lib/ranges.ts'
import { isForbiddenSomewhere, isUnsupported } from '../../base/lib/verdict.ts'
import type { NetworkConfig } from '../../base/message/topics.ts'
import { inListedOrder, MERGED_NODES } from '../../base/peers/listed.ts'
import { isWorking } from '../../base/peers/patience.ts'
import { type ServicePeer, type ServicePeers } from '../../base/peers/service-peers.ts'
import { servesTopic } from '../../base/peers/shards.ts'
import { isBehind } from '../merge/lag.ts'
import type { Criteria } from '../model/criteria.ts'
import type { StoreProtocol } from '../model/protocol-version.ts'
import { candidatesOf } from '../session/session.ts'
import { splitByShard } from '../session/shards.ts'
import { MAX_TIME } from '../walk/request.ts'
import type { QueryKind } from './follow-schedule.ts'
import type { Doubt, Ledger } from './ledger.ts'

/** The pauses before a node that has failed is asked again. */
const RETRYING = { minBackoffMs: 3_000, maxBackoffMs: 60_000 }

/** How often a node without turns is read: as a rule, and while the others lack a pushed message. Anyone can push one that no store keeps. */
const [REST_MS, SHORT_REST_MS] = [60_000, 10_000]

/** A node that answers this much later than the other would hold up new messages. */
export const SLOW_MS = 500

/** A turn starts at most this far before the window, in nanoseconds. Any more would hold up new messages. */
const MAX_BEHIND = 60_000_000_000n

/** A node whose answer takes this much longer than its last one is missing, although its request goes on. */
const OVERDUE_MS = 5_000

/** What one call of `follow` knows about a node. */
interface NodeState {
  /** The time from which on it has to be read next. Undefined until it has caught up. */
  from?: bigint | undefined
  answerMs: number
  /** True if it can't list hashes. */
  isOld: boolean
  failures: number
  /** True if its last comparison was overdue when it failed. */
  isHung?: boolean
  /** When a comparison last ended there, or failed. */
  endedAtMs: number
  /** When the request of a comparison was sent, until its answer. */
  askedAtMs: number
}

/** What a poll has shown about the nodes. */
export interface Answers {
  /** The nodes that have had a part in all of its pages. */
  readonly heard: readonly string[]
  /** The nodes that `sources` has gone on without. */
  readonly dropped: readonly string[]
  readonly answerMs: number
  readonly isOld: boolean
}

/** A poll that has read the whole window. */
interface WholePoll {
  readonly from: bigint
  /** Where the window starts now. */
  readonly start: bigint
  /** Where a node that has answered has to be read next. */
  readonly next: bigint
}

export interface NodesInit {
  readonly criteria: Criteria
  readonly servicePeers: ServicePeers
  readonly protocols: readonly StoreProtocol[]
  /** The only node to ask. */
  readonly peerId?: string | undefined
  /** The argument of `sources`. */
  readonly count?: number | undefined
  readonly ledger: Ledger
}

/**
 * Lets the polls of `follow` take turns between the first two listed nodes, and notes what was read without each. A node that is in doubt,
 * slow or old, or that lacks a shard, gets no turns. It is left to the comparisons, which hold nothing up.
 */
export class FollowNodes {
  /** The criteria, split by shard. Empty until the network is known. */
  shards: readonly Criteria[] = []
  #network: NetworkConfig | undefined
  readonly #init: NodesInit
  readonly #states = new WeakMap<ServicePeer, NodeState>()
  readonly #turns = { whole: 0, recent: 0, news: 0 }
  /** When a node last lacked a pushed message. */
  #lackedAtMs = -Infinity

  constructor(init: NodesInit) {
    this.#init = init.peerId === undefined ? init : { ...init, count: 1 }
  }

  /** Waits until the network is known. */
  async connect(signal: AbortSignal): Promise<void> {
    if (this.#network === undefined) {
      this.#network = await this.#init.servicePeers.network(signal)
      this.shards = splitByShard(this.#init.criteria, this.#network)
    }
  }

  /** The nodes whose history the reader is owed. */
  get needed(): ServicePeer[] {
    const shards = this.#init.count === 1 ? [] : this.shards
    return [...new Set(shards.flatMap((shard) => this.#findListed(shard)))]
  }

  /** True while a needed node has yet to catch up. */
  get isLacking(): boolean {
    const lacks = (peer: ServicePeer): boolean =>
      this.stateOf(peer).from === undefined && this.stateOf(peer).failures === 0
    return this.#init.ledger.isPartial || this.needed.some(lacks)
  }

  /** Lets the ledger forget the messages before the window, as far as no node has yet to be read there. */
  trim(start: bigint): void {
    const { ledger, count } = this.#init
    if (ledger.isCrowded) {
      // Until the first poll has ended, it is not known which of them serve the shards.
      const peers =
        count === 1 ? [] : this.shards.length > 0 ? this.needed : inListedOrder(this.#all)
      const times = peers.map((peer) => this.stateOf(peer).from ?? ledger.floor)
      ledger.trim((this.#all.length > 1 ? times : []).reduce(earlier, start))
    }
  }

  /** True for a node that the app has listed, even with `sameHistory`. */
  isListed(peer: ServicePeer): boolean {
    const { peers } = this.#init.servicePeers
    const isOwn = peers.some(({ peerId, source }) => source === 'app' && peer.hasId(peerId))
    return peer.listIndex !== undefined || isOwn
  }

  /** Returns the nodes that a reload might read a shard from. */
  findWitnesses(shard: Criteria): ServicePeer[] {
    const listed = this.#findListed(shard)
    const { count = 0 } = this.#init
    const servers = this.#findServers(shard)
    const isAnyNode = count === 1 || !listed.some((peer) => this.mayAsk(peer))
    const others = servers.filter(
      (peer) => !listed.includes(peer) && (count > 1 || peer === servers[0])
    )
    return [...listed, ...others.slice(0, Math.max(count - listed.length, Number(isAnyNode)))]
  }

  /** Returns the criteria for the shards that a node is compared in. */
  split(peer: ServicePeer): readonly Criteria[] {
    const counts = (shard: Criteria): boolean =>
      this.needed.includes(peer)
        ? this.findWitnesses(shard).includes(peer)
        : this.#serves(peer, shard)
    const shards = this.shards.filter(counts)
    return shards.length === this.shards.length ? [this.#init.criteria] : shards
  }

  stateOf(peer: ServicePeer): NodeState {
    const first = { answerMs: 0, isOld: false, failures: 0 }
    const state = this.#states.get(peer) ?? { ...first, endedAtMs: -Infinity, askedAtMs: Infinity }
    this.#states.set(peer, state)
    return state
  }

  /** Returns the node to ask first. News are asked for where they were found last time. */
  takeTurn(kind: QueryKind): ServicePeer | undefined {
    const isClear = (peer: ServicePeer): boolean => this.doubtsOf(peer).length === 0
    if (this.shards.length === 0) {
      // A node that a feed's page lacks may have a long history before it.
      return this.#init.ledger.doubts.length > 0 ? this.#all.find(isClear) : undefined
    }
    const fit = this.needed.filter((peer) => this.#isFit(peer) && isClear(peer))
    return fit[(kind === 'news' ? this.#turns.news : ++this.#turns[kind]) % fit.length]
  }

  /** Notes that a node lacks a pushed message, as logos-delivery does for 100 s after an outage. */
  noteLack(): void {
    this.#turns.news++
    this.#lackedAtMs = monotonicNow()
  }

  /** Notes that a further node is connected. */
  noteConnect(): void {
    for (const state of this.#all.map((peer) => this.stateOf(peer))) {
      state.failures = Math.min(state.failures, 1)
    }
  }

  /** Notes who has answered a poll. */
  notePoll(
    turn: ServicePeer | undefined,
    { heard, dropped, answerMs, isOld }: Answers,
    whole?: WholePoll
  ): void {
    const { needed } = this
    for (const peer of this.#all) {
      const state = this.stateOf(peer)
      const isAmong = (ids: readonly string[]): boolean => ids.some((id) => peer.hasId(id))
      const isHeard = isAmong(heard) && this.#servesAll(peer)
      const hasMissed = isAmong(dropped) || (peer === turn && !isHeard)
      const from = state.from ?? whole?.from
      if (isHeard) {
        Object.assign(state, { answerMs, isOld })
      }
      if (from === undefined || !(hasMissed || (whole && needed.includes(peer)))) {
        continue
      }
      if (whole && isHeard && from >= whole.from) {
        state.from = whole.next
      } else {
        const isFar = whole !== undefined && from < whole.start - MAX_BEHIND
        state.endedAtMs = hasMissed && state.failures === 0 ? -Infinity : state.endedAtMs
        if (hasMissed || isFar || state.from === undefined || !this.#isFit(peer)) {
          this.#addDoubt(peer, from)
        }
        state.from = isFar && this.#isFit(peer) ? undefined : state.from
      }
    }
    this.update()
  }

  /** Notes how a comparison with a node has ended. */
  noteComparison(peer: ServicePeer, error?: unknown): void {
    const state = this.stateOf(peer)
    state.failures = error === undefined ? 0 : state.failures + 1
    state.endedAtMs = monotonicNow()
    state.isHung = isOverdue(state)
    state.askedAtMs = Infinity
    for (const doubt of error === undefined ? [] : this.doubtsOf(peer)) {
      doubt.isMissing = !isUnsupported(error) && !isForbiddenSomewhere(error)
    }
  }

  doubtsOf(peer: ServicePeer): Doubt[] {
    return this.#init.ledger.doubts.filter(({ peerId }) => peerId && peer.hasId(peerId))
  }

  /** False while a node rests after a failure. */
  mayAsk(peer: ServicePeer): boolean {
    const { failures, endedAtMs, isHung } = this.stateOf(peer)
    if (isHung && peer.isUnresponsive) {
      peer.recheck() // All readers share these probes.
      return false
    }
    return failures === 0 || monotonicNow() >= endedAtMs + backoffMs(RETRYING, failures - 1)
  }

  /** Returns the nodes whose doubts are to be settled now. */
  findDue(): ServicePeer[] {
    this.update()
    return this.#all.filter((peer) => {
      const { failures, endedAtMs } = this.stateOf(peer)
      const restMs = this.#lackedAtMs > endedAtMs ? SHORT_REST_MS : REST_MS
      const isRested = monotonicNow() >= endedAtMs + restMs
      const isUrgent = failures > 0 || this.#isFit(peer)
      const isDue = ({ isMissing }: Doubt): boolean => isMissing || isUrgent || isRested
      return this.mayAsk(peer) && this.doubtsOf(peer).some(isDue)
    })
  }

  /** Brings the ledger up to date with the nodes, since an app can add and remove them. */
  update(): void {
    const { ledger, count } = this.#init
    const [needed, all] = [this.needed, this.#all]
    const usable = all.filter(
      (one) => (Number(count) > 1 && !one.lacksService) || needed.includes(one)
    )
    ledger.doubts = ledger.doubts
      .flatMap((doubt) =>
        doubt.peerId ? doubt : needed.map(({ peerId }) => ({ ...doubt, peerId }))
      )
      .filter(({ peerId = '' }) => usable.some((one) => one.hasId(peerId)))
    const isMissing = (peer: ServicePeer): boolean =>
      isOverdue(this.stateOf(peer)) || this.doubtsOf(peer).some((doubt) => doubt.isMissing)
    ledger.isPartial = ledger.hasGap || (all.length > 1 && needed.some(isMissing))
  }

  /** Best first. */
  get #all(): ServicePeer[] {
    return candidatesOf(this.#init, this.#init.peerId)
  }

  #serves(peer: ServicePeer, { pubsubTopic }: Criteria): boolean {
    return servesTopic(peer, pubsubTopic, this.#network as NetworkConfig)
  }

  /** True if one request to the node covers the criteria. */
  #servesAll(peer: ServicePeer): boolean {
    return this.shards.every(
      (one) => this.#serves(peer, one) || this.#findServers(one).length === 0
    )
  }

  #findServers(shard: Criteria): ServicePeer[] {
    return this.#all.filter((peer) => this.#serves(peer, shard))
  }

  #findListed(shard: Criteria): ServicePeer[] {
    const count = this.#init.count === 1 ? 1 : MERGED_NODES
    return inListedOrder(this.#findServers(shard)).slice(0, count)
  }

  #isFit(peer: ServicePeer): boolean {
    const { answerMs, isOld } = this.stateOf(peer)
    const isBetter = (other: NodeState): boolean =>
      other.from !== undefined &&
      other.failures === 0 &&
      (other.isOld === isOld ? answerMs > other.answerMs + SLOW_MS : isOld)
    const hasBetter = this.needed.some((other) => isBetter(this.stateOf(other)))
    return isWorking(peer) && !isBehind(peer) && !hasBetter && this.#servesAll(peer)
  }

  #addDoubt(peer: ServicePeer, from: bigint): void {
    const { ledger } = this.#init
    if (this.doubtsOf(peer).every(({ page }) => page)) {
      const isMissing = this.stateOf(peer).isHung === true
      ledger.doubts = [...ledger.doubts, { peerId: peer.peerId, from, to: MAX_TIME, isMissing }]
    }
  }
}

function isOverdue({ askedAtMs, answerMs }: NodeState): boolean {
  return monotonicNow() > askedAtMs + answerMs + OVERDUE_MS
}
