import { causeOf } from '../../base/lib/verdict.ts'
import type { ServicePeer } from '../../base/peers/service-peers.ts'
import { hasErrorCode } from '../../errors.ts'
import type { MessagePage, RejectedEntry } from '../model/page.ts'
import { MessageQueue } from '../walk/merge.ts'
import { RunningWalk, type WalkInit, type WalkStrategy } from '../walk/strategy.ts'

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

/** One node, and the page of it that is being merged. */
export class Source {
  readonly peer: ServicePeer
  readonly peerId: string
  readonly since: bigint | undefined
  /** True if it was added because all others were silent. */
  readonly isExtra: boolean
  readonly queue = new MessageQueue()
  protocol = ''
  lackedCount = 0
  hasAnswered = false
  /** True if the node says that it has sent everything, and serves the shard. */
  isVerified = false
  /** See {@link MessagePage.isUnverifiable}. */
  isUnverifiable: true | undefined
  /** Settles when the requested page has arrived or `error` is set; undefined if no page was requested. */
  arrival: Promise<void> | undefined
  error: Error | undefined
  /** Defined if the node was dropped. */
  failure: SourceState['failure']
  readonly #forward: boolean
  readonly running: RunningWalk<MessagePage>
  #rejected: readonly RejectedEntry[] = []

  constructor(init: WalkInit, strategy: WalkStrategy, peer: ServicePeer, isExtra: boolean) {
    const { peerId } = peer
    this.isExtra = isExtra
    this.peer = peer
    this.peerId = peerId
    this.since = init.position.last?.time
    this.#forward = init.forward
    this.running = new RunningWalk(strategy, { ...init, peerId })
  }

  get state(): SourceState {
    const { peerId, queue, lackedCount, since, failure } = this
    const state = failure !== undefined ? 'dropped' : queue.isDone ? 'complete' : 'reading'
    return { peerId, state, lackedCount, since, failure }
  }

  /** Requests the next page if it is needed and was not requested yet. */
  requestPage(): void {
    if (this.queue.needsPage) {
      this.arrival ??= this.running.ask().then(
        (page) => this.#receive(page),
        (error: unknown) => {
          this.error ??= toCause(error)
        }
      )
    }
  }

  /** Returns and clears the rejected entries of the current page. */
  takeRejected(): readonly RejectedEntry[] {
    const rejected = this.#rejected
    this.#rejected = []
    return rejected
  }

  async close(): Promise<void> {
    await this.running.close()
  }

  #receive(page: MessagePage | undefined): void {
    this.arrival = undefined
    this.hasAnswered = true
    const messages = page?.messages ?? []
    this.queue.fill(this.#forward ? messages : messages.toReversed(), page?.completeness !== 'more')
    this.#rejected = page?.rejected ?? []
    this.isVerified = page?.completeness === 'complete'
    this.isUnverifiable = page?.isUnverifiable
    this.protocol = page?.protocol ?? this.protocol
  }
}

/** Why a walk at one node failed. */
export function toCause(error: unknown): Error {
  const cause = causeOf(error)
  const last = hasErrorCode(cause, 'ERR_NO_USABLE_PEER') ? cause.failures.at(-1)?.error : undefined
  return last ?? (cause instanceof Error ? cause : new Error(String(cause)))
}
