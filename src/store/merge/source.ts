import { backoffMs } from '../../base/lib/async/backoff.ts'
import { monotonicNow } from '../../base/lib/async/clock.ts'
import { createOvertakenError } from '../../base/lib/async/hedge.ts'
import { isSame } from '../../base/lib/bytes.ts'
import { causeOf, judge } from '../../base/lib/verdict.ts'
import type { StoredMessage } from '../../base/message/message.ts'
import type { ServicePeer } from '../../base/peers/service-peers.ts'
import { hasErrorCode } from '../../errors.ts'
import type { MessagePage, RejectedEntry } from '../model/page.ts'
import type { WalkPosition } from '../model/position.ts'
import { toListingVersions } from '../session/look-up.ts'
import { RecentHashes } from '../session/verification.ts'
import { MessageQueue } from '../walk/merge.ts'
import { type BeginWalk, RunningWalk, type WalkInit } from '../walk/strategy.ts'
import { lagOf } from './lag.ts'

/** How long a read leaves a node alone after dropping it, in milliseconds. */
const MIN_REST_MS = 1_000
const MAX_REST_MS = 60_000

/** The state of one of the store nodes that {@link sources} reads from. */
export interface SourceState {
  readonly peerId: string
  /**
   * The node's progress. `complete` means that it has sent everything it has. `dropped` means that
   * it failed, so later pages don't include its messages.
   */
  readonly state: 'reading' | 'complete' | 'dropped'
  /** The number of messages that the query has delivered so far but that this node didn't have. */
  readonly lackedCount: number
  /**
   * The timestamp of the last message that the query had delivered when it started reading from
   * this store node, for example to replace a node that failed. The node is only asked for messages
   * from this time onwards, or up to this time in a backward query.
   *
   * Undefined if the node was asked for the query's whole time range.
   */
  readonly since?: bigint
  /**
   * Why and when the node was dropped. `error` is the cause, and `after` is the timestamp of the
   * last message that the query had delivered by then.
   */
  readonly failure?: { readonly error: Error; readonly after?: bigint }
}

/**
 * What a node contributes. One that `lists` sends only hashes, and takes their messages from a node that sends them. An `extra` one sends
 * messages, and was added because all others were silent.
 */
export type Role = 'sends' | 'lists' | 'extra'

/** One node, and the page of it that is being merged. */
export class Source {
  readonly peer: ServicePeer
  readonly peerId: string
  readonly since: bigint | undefined
  readonly role: Role
  readonly queue = new MessageQueue()
  readonly running: RunningWalk
  /** The rejected entries that no merged page has reported yet. */
  readonly rejected: RejectedEntry[] = []
  /** The latest page. */
  page: MessagePage | undefined
  /** The messages of the latest merged page that it lacks, in the direction of the walk. */
  readonly lacked: StoredMessage[] = []
  lackedCount = 0
  /** When the last page was requested, and how long the last answer took. */
  askedAtMs = 0
  answerMs = 0
  /** Settles when the requested page has arrived or `error` is set; undefined if no page was requested. */
  arrival: Promise<void> | undefined
  error: Error | undefined
  /** True if the read has chosen not to wait for the node, or has lost it on an earlier page. It is then the last resort. */
  isLate = false
  /** True if it was dropped while the node refused connections. */
  wasRefused = false
  /** True once the node has sent a page of this read, also for an earlier source. */
  hasServed: boolean
  /** How often the read has gone back to the node. */
  returns: number
  /** When the read may go back to a node that it has dropped. */
  restsUntilMs = 0
  /** True once its failure is known to the other reads. */
  isReviewed = false
  /** How many of the latest merged pages it has had in full. */
  wholePages = 0
  /** Where the node's walk stood when the latest page was requested. */
  askedFrom: WalkPosition
  /** Defined if the node was dropped. */
  failure: SourceState['failure']
  readonly #init: WalkInit
  /** The hashes that it has listed beyond its queue. */
  readonly #listed: Uint8Array[] = []
  #hasEnded = false
  #position: WalkPosition
  /** The messages that it has sent, but that lie outside the query or were delivered before. */
  readonly #skipped = new RecentHashes()
  /** The first of those that lies past the end of the time range. */
  #beyond: Uint8Array | undefined

  constructor(init: WalkInit, begin: BeginWalk, peer: ServicePeer, role: Role, earlier?: Source) {
    this.hasServed = earlier?.hasServed ?? false
    this.returns = earlier?.returns ?? 0
    this.role = role
    this.peer = peer
    this.peerId = peer.peerId
    this.since = init.position.last?.time
    this.#init = init
    this.askedFrom = this.#position = init.position
    const encodePosition = (position: WalkPosition): string => {
      this.#position = position
      return '' // Only the merge makes tokens.
    }
    const onSkipped = (hash: Uint8Array, isBeyond: boolean): void => {
      this.#skipped.add(hash)
      this.#beyond ??= isBeyond ? hash : undefined
    }
    const listing = role === 'lists' && {
      protocols: toListingVersions(init.protocols),
      includeData: false,
      mayOvershoot: true,
      onMet: undefined
    }
    const own = { peerId: peer.peerId, onSkipped, encodePosition, mayRepeatHashes: true }
    this.running = new RunningWalk(begin, { ...init, ...listing, ...own })
  }

  get state(): SourceState {
    const { peerId, queue, lackedCount, since, failure } = this
    const state = failure !== undefined ? 'dropped' : queue.isDone ? 'complete' : 'reading'
    return { peerId, state, lackedCount, since, failure }
  }

  get isPending(): boolean {
    return this.arrival !== undefined
  }

  /** True if it was dropped for a reason that may pass. A node that has refused the read or broken the protocol would only do so again. */
  get isAway(): boolean {
    const error = this.failure?.error
    const mayPass = hasErrorCode(error, 'ERR_CONNECTION', 'ERR_TIMEOUT', 'ERR_REMOTE_STATUS')
    return mayPass && judge(error) === 'later'
  }

  /** True if it was dropped for want of an answer. */
  get isUnreached(): boolean {
    return hasErrorCode(this.failure?.error, 'ERR_CONNECTION', 'ERR_TIMEOUT')
  }

  /** True if it has answered with an error, and can still be reached. */
  get hasDeclined(): boolean {
    const { failure, peer, isUnreached } = this
    return failure !== undefined && !isUnreached && peer.dialRefusal === undefined
  }

  /** The error of a node that refuses connections. One that has served this read gets another dial, in case it is only restarting. */
  get refusal(): Error | undefined {
    return this.hasServed ? undefined : this.peer.dialRefusal?.error
  }

  /** The share of the latest page that has yet to be merged. Infinity if no page follows. */
  get reserve(): number {
    const count = this.queue.rest.length + this.#listed.length
    return this.#hasEnded ? Infinity : count / (this.page?.messages.length || 1)
  }

  /** Requests the next page, unless it is on its way. */
  requestPage(): void {
    if (this.arrival === undefined) {
      this.askedAtMs = lagOf(this.peer).askedAtMs = monotonicNow()
      this.askedFrom = this.#position
      this.arrival = this.running.ask().then(
        (page) => this.#receive(page),
        (error: unknown) => {
          this.error ??= toCause(error)
        }
      )
    }
  }

  /**
   * Fills the queue with the messages that it has listed, as far as another node has sent them.
   *
   * @returns false if this node has a message that the other lacks
   */
  match(sender: Source): boolean {
    const sent = sender.queue.rest
    const unlisted = [...sent]
    // Nodes mostly agree on the order, so a search is quicker than building a set.
    const find = (hash: Uint8Array): number =>
      unlisted.findIndex(({ messageHash }) => isSame(messageHash, hash))
    let count = 0
    for (const hash of this.#listed) {
      const index = find(hash)
      if (index >= 0) {
        unlisted.splice(index, 1)
      } else if (!sender.#skipped.has(hash)) {
        break
      }
      count++
    }
    if (this.#listed.splice(0, count).some((hash) => isSame(hash, sender.#beyond))) {
      this.#listed.length = 0
      this.#hasEnded = true
    }
    this.queue.fill(
      sent.filter((message) => !unlisted.includes(message)),
      this.#hasEnded && this.#listed.length === 0
    )
    const hasHole = this.#listed.some((hash) => find(hash) >= 0)
    return !hasHole && (!this.queue.needsPage || this.#listed.length === 0)
  }

  /** True if it has listed a message that another node has sent. */
  overlaps({ page }: Source): boolean {
    const isSent = ({ messageHash }: StoredMessage): boolean =>
      page?.messages.some((one) => isSame(one.messageHash, messageHash)) === true
    return this.page?.messages.some(isSent) === true
  }

  /** Goes on without the node: for longer if waiting for it has cost more, or if it has failed again after a return. */
  drop(failure: NonNullable<SourceState['failure']>): void {
    const sentAtMs = Math.max(this.askedAtMs, this.peer.reachedAtMs)
    const lostMs = this.isPending ? monotonicNow() - sentAtMs : 0
    const rest = { minBackoffMs: Math.max(MIN_REST_MS, 2 * lostMs), maxBackoffMs: MAX_REST_MS }
    this.failure = failure
    this.wasRefused = this.peer.dialRefusal !== undefined
    // A dial shows well enough when a node that refuses connections is back.
    this.restsUntilMs = this.wasRefused ? 0 : monotonicNow() + backoffMs(rest, this.returns)
    this.stop()
  }

  /** Aborts its request. The log then names a node that was late, unless it was hardly given a chance. */
  stop(): void {
    if (this.isLate && !this.#init.policy?.takesFirstAnswer) {
      this.running.deadline.abort(createOvertakenError())
    }
    this.running.close().catch(() => {})
  }

  #receive(page: MessagePage): void {
    this.arrival = undefined
    this.answerMs = monotonicNow() - this.askedAtMs
    this.page = page
    this.hasServed = true
    this.#hasEnded = page.completeness !== 'more'
    this.rejected.push(...page.rejected)
    const entries = this.#init.forward ? page.messages : page.messages.toReversed()
    if (this.role === 'lists') {
      // A list starts at the time of the last delivered message, and so repeats it.
      const delivered = this.#init.position.last?.hashes ?? []
      const isNew = (hash: Uint8Array): boolean => !delivered.some((one) => isSame(one, hash))
      this.#listed.push(...entries.map(({ messageHash }) => messageHash).filter(isNew))
    } else {
      this.queue.fill(entries, this.#hasEnded)
    }
  }
}

/** Why a walk at one node failed. */
export function toCause(error: unknown): Error {
  const cause = causeOf(error)
  const last = hasErrorCode(cause, 'ERR_NO_USABLE_PEER') ? cause.failures.at(-1)?.error : undefined
  return last ?? (cause instanceof Error ? cause : new Error(String(cause)))
}
