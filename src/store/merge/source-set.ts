import { monotonicNow } from '../../base/lib/async/clock.ts'
import { Deadline } from '../../base/lib/async/deadline.ts'
import { MAX_HEDGED_NODES } from '../../base/lib/async/hedge.ts'
import { report } from '../../base/lib/listeners.ts'
import { isNodeError, isUnsupported } from '../../base/lib/verdict.ts'
import type { NetworkConfig } from '../../base/message/topics.ts'
import { createOutageError } from '../../base/peers/outage.ts'
import { untilOverdue } from '../../base/peers/patience.ts'
import type { ServicePeer } from '../../base/peers/service-peers.ts'
import { isUnservedError } from '../../base/peers/shards.ts'
import { hasErrorCode } from '../../errors.ts'
import type { WalkPosition } from '../model/position.ts'
import { reportFault } from '../session/failover.ts'
import type { BeginWalk, WalkInit } from '../walk/strategy.ts'
import { GRACE_MS, keepsUp, lagOf } from './lag.ts'
import { failAtLastRefusal, limitRedials, type MayRedial } from './redials.ts'
import { type Role, Source } from './source.ts'
import { type ChoiceOptions, SourceChoice } from './source-choice.ts'

/** A node may be asked for its next page when only this share of the last one is left. */
const EARLY_RESERVE = 0.5

/** One retry for the start of the device's outage, and one for its end. */
const MAX_RETRIES = 2

/** Decides how long a merge waits for a node once another one has answered. */
export interface Patience {
  /** True if a node is not even asked. */
  skips?(peer: ServicePeer, sources: SourceSet): boolean
  /** Waits for at least one of the slow nodes, and sets the `error` of those that take too long. */
  wait(slow: readonly Source[], sources: SourceSet, signal: AbortSignal | undefined): Promise<void>
  /** Deals with failures that may have been the device's own, and returns the nodes to ask again. */
  excuse?(sources: SourceSet): readonly Source[]
  /** Gets the nodes at the end, and between pages if one is away. */
  review?(sources: SourceSet): void
}

/** Which nodes a merge reads, and how. */
export interface MergeOptions extends ChoiceOptions {
  /** Reads one node. */
  readonly begin: BeginWalk
  readonly patience: Patience
}

/** The nodes of one merge. Starts them, keeps their queues filled, and replaces those that fail. */
export class SourceSet extends SourceChoice {
  /** Where a node starts that is added now. */
  position: WalkPosition
  readonly #options: MergeOptions
  /** Each node's latest source, even if that is no longer in `all`. */
  readonly #latest = new Map<ServicePeer, Source>()
  /** Doubles each time, since the next difference between the nodes costs a round trip. */
  #wholePagesNeeded = 1

  constructor(init: WalkInit, network: NetworkConfig, options: MergeOptions) {
    super(init, network)
    this.#options = options
    this.position = { digest: init.position.digest, last: init.position.last }
  }

  /** The nodes that have answered. One that was added for silent ones must not push them out with an empty history. */
  get ready(): Source[] {
    const mayBeEmpty = this.#options.mode === 'look-up'
    return this.live.filter(
      ({ isPending, role, queue }) =>
        !isPending && (mayBeEmpty || !(role === 'extra' && queue.isDone))
    )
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
   * Waits until each node has sent its next page, has sent everything, or was dropped. A look-up waits only for the next answer.
   *
   * @throws a {@link NoUsablePeerError} if none is left, or an error that no node has caused
   */
  async fill(signal: AbortSignal | undefined): Promise<void> {
    const { mode, patience } = this.#options
    const mayRedial = limitRedials(this.init.timeoutMs)
    const earlierPages = this.all.map(({ page }) => page)
    this.#readmit()
    this.#keepOneSender()
    for (let retries = 0; ;) {
      this.#dropFailed()
      signal?.throwIfAborted()
      if (retries < MAX_RETRIES && this.#retry()) {
        retries++
      }
      this.#add()
      this.#redial(mayRedial)
      const { live } = this
      if (live.length === 0) {
        throw this.toError()
      }
      if (mode === 'look-up' && live.some(({ page }) => page && !earlierPages.includes(page))) {
        return
      }
      this.#requestPages()
      const slow = live.filter(({ isPending }) => isPending)
      if (slow.length > 0) {
        await (this.ready.length > 0
          ? patience.wait(slow, this, signal)
          : this.#waitForFirst(mayRedial))
      } else if (this.#match()) {
        return
      }
    }
  }

  async close(): Promise<void> {
    this.#options.patience.review?.(this)
    await Promise.all(this.all.map(({ running }) => running.close()))
  }

  /** Forgets the outages of earlier pages. A node that doesn't keep up yet is the last resort, and so is any node of `sources`. */
  #readmit(): void {
    const { mode, patience } = this.#options
    const away = this.all.filter(({ isAway }) => isAway)
    const rested = away.filter(({ restsUntilMs }) => restsUntilMs <= monotonicNow())
    if (rested.length > 0 || away.some(({ isReviewed }) => !isReviewed)) {
      patience.review?.(this)
    }
    for (const source of away) {
      source.isReviewed = source.isLate = true
      if (mode !== 'all' && rested.includes(source) && keepsUp(source.peer)) {
        source.returns++
        this.all = this.all.filter((one) => one !== source)
      }
    }
  }

  /** True if any node gets another try. */
  #retry(): boolean {
    const sources = this.#options.patience.excuse?.(this) ?? []
    for (const { peer, role } of sources) {
      lagOf(peer).ms = 0
      this.#open(peer, role)
    }
    return sources.length > 0
  }

  /** Lets a node that had to send its messages go back to hashes, once another one has lacked nothing for some pages. */
  #keepOneSender(): void {
    const senders = this.live.filter(
      ({ role }) => this.#options.mode === 'listed' && role !== 'lists'
    )
    for (const source of senders) {
      source.wholePages = source.lacked.length > 0 ? 0 : source.wholePages + 1
    }
    const whole = senders.find(({ wholePages }) => wholePages >= this.#wholePagesNeeded)
    for (const { peer, reserve, since } of whole ? senders.filter((one) => one !== whole) : []) {
      // Unless the walk has moved on, the list would differ at the same place again.
      if (reserve <= EARLY_RESERVE && since !== this.position.last?.time && this.mayList(peer)) {
        this.#open(peer, 'lists')
        this.#wholePagesNeeded *= 2
      }
    }
  }

  /** While no node has answered, asks those again that have refused a dial: a proxy may be restarting. The dialer sets the pace. */
  #redial(mayRedial: MayRedial): void {
    const refused = this.all.filter(({ wasRefused, isLate }) => wasRefused && !isLate)
    const hasAnswer = this.ready.length > 0 || this.all.some(({ hasDeclined }) => hasDeclined)
    if (!hasAnswer && mayRedial(monotonicNow())) {
      refused.forEach(({ peer, role }) => this.#open(peer, role))
    }
  }

  #requestPages(): void {
    const { live } = this
    // If the pages of two nodes end at different messages, asking each only when it runs out would double the round trips.
    const asksEarly =
      this.#options.mode === 'listed' && live.some(({ page, reserve }) => page && reserve === 0)
    for (const source of live.filter(({ reserve }) => reserve <= (asksEarly ? EARLY_RESERVE : 0))) {
      source.requestPage()
    }
  }

  #add(isExtra = false): void {
    for (const { peer, role, maySkip } of this.choose(this.#options, isExtra)) {
      const source = this.#open(peer, role)
      if (maySkip && this.#options.patience.skips?.(peer, this)) {
        source.isLate = true
        this.#drop(source, lagOf(peer).toError(GRACE_MS))
      }
    }
  }

  /** Starts to read a node, in place of an earlier source for it. */
  #open(peer: ServicePeer, role: Role): Source {
    const earlier = this.#latest.get(peer)
    // Hashes carry no time, so a list of them can only go on from the node's own cursor.
    const cursor = this.init.includeData ? undefined : earlier?.askedFrom
    const position = cursor ?? { ...this.position, recent: this.init.position.recent }
    const source = new Source({ ...this.init, position }, this.#options.begin, peer, role, earlier)
    const replaced = this.find(peer)
    replaced?.stop()
    this.all = [...this.all.filter((one) => one !== replaced), source]
    this.#latest.set(peer, source)
    return source
  }

  /** Compares the lists of hashes with the messages, and asks a node that has others for its messages. True if all queues are filled. */
  #match(): boolean {
    const sender = this.live.find(({ role }) => role !== 'lists')
    for (const source of this.live.filter(({ role }) => role === 'lists')) {
      if (sender && source.match(sender)) {
        continue
      }
      if (this.init.policy?.takesFirstAnswer && sender && source.overlaps(sender)) {
        source.isLate = true
        this.#drop(source, lagOf(source.peer).toError(0))
      } else {
        this.#open(source.peer, 'sends')
      }
    }
    return !this.live.some(({ queue }) => queue.needsPage)
  }

  /** Waits until a node is ready. If all are silent, adds another one instead. */
  async #waitForFirst(mayRedial: MayRedial): Promise<void> {
    const { live } = this
    const { mode } = this.#options
    const waiting = new Deadline()
    live.forEach(({ running }) => waiting.follow(running.deadline))
    const mayAdd =
      live.length < MAX_HEDGED_NODES && (mode !== 'all' || !live.some(({ page }) => page))
    const patienceMs = mode !== 'all' && live.length === 1 ? GRACE_MS : undefined
    const mayGiveUp = (): boolean =>
      !live.some(({ peer, askedAtMs }) => peer.mayBeSending(askedAtMs))
    const options = { patienceMs, mayGiveUp, signal: waiting.signal }
    const adding = mayAdd ? [untilOverdue(waiting, options).then(() => this.#add(true))] : []
    const arrivals = live.flatMap(({ arrival }) => arrival ?? [])
    const unreached = this.init.servicePeers.isConnected ? [] : live
    const refusals = unreached.map((source) => failAtLastRefusal(source, mayRedial, waiting))
    await Promise.race([...arrivals, ...adding, ...refusals]).finally(() => waiting.abort(null))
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
      } else if (isTooOld && !this.init.includeData && this.#options.mode === 'listed') {
        // An old node may drop `meta`, which changes a hash. So only messages show what the nodes have in common.
        this.init = { ...this.init, includeData: true, protocols: this.init.messageProtocols }
        this.live.forEach((one) => this.#open(one.peer, 'sends'))
      } else {
        reportFault(this.init, source.peer, error)
        this.#drop(source, error)
      }
    }
  }

  #drop(source: Source, error: Error): void {
    // A node's walk reports all other failures itself.
    if (source.isLate || (hasErrorCode(error, 'ERR_TIMEOUT') && error.operation === 'source')) {
      const detail = { peerId: source.peerId, error }
      report(this.init.onProgress, { type: 'store:peer-failed', detail })
    }
    source.drop({ error, after: this.position.last?.time })
  }
}
