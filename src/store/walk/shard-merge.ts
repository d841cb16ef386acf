import { Deadline } from '../../base/lib/async/deadline.ts'
import type { StoredMessage } from '../../base/message/message.ts'
import { ClosedError } from '../../errors.ts'
import type { MessagePage, RejectedEntry } from '../model/page.ts'
import type { StoreProtocol } from '../model/protocol-version.ts'
import { MessageQueue, takeMerged } from './merge.ts'
import type { WalkInit } from './strategy.ts'

/** A page of one shard. */
export interface ShardPage extends Omit<MessagePage, 'position'> {
  /** Set if no node serves the shard. The page is then empty, and names no node and no protocol. */
  readonly error?: Error
}

/** Reads one shard, at whichever node serves it. */
export interface ShardWalk {
  fetch(signal: AbortSignal): Promise<ShardPage>
  close(): Promise<void>
}

/** Merges the shards of a query that no single node serves. Holds one page of each. */
export class ShardMerge {
  readonly #init: WalkInit
  readonly #shards: { readonly walk: ShardWalk; readonly queue: MessageQueue; page?: ShardPage }[]
  readonly #closing = new Deadline()

  constructor(init: WalkInit, walks: readonly ShardWalk[]) {
    this.#init = init
    this.#shards = walks.map((walk) => ({ walk, queue: new MessageQueue() }))
  }

  /** Returns the next page, its messages in the direction of the walk, and the version whose order they have. */
  async fetch(
    signal: AbortSignal
  ): Promise<{ page: ShardPage; taken: readonly StoredMessage[]; version: StoreProtocol }> {
    const { protocols, forward } = this.#init
    const rejected = await new Deadline([signal, this.#closing]).race((deadline) =>
      this.#fill(deadline)
    )
    const queues = this.#shards.map(({ queue }) => queue)
    const pages = this.#shards.flatMap(({ page }) => page ?? [])
    const used = protocols.filter((one) => pages.some(({ protocol }) => protocol === one.protocol))
    const version = used.find(({ strictOrder }) => strictOrder) ?? used[0]
    if (version === undefined) {
      throw pages[0]?.error as Error // No node serves any of the shards.
    }
    // Readers go by the protocol of a page to learn how much its order says, so it names the weakest.
    const { protocol } = used.findLast(({ strictOrder }) => !strictOrder) ?? version
    const taken = takeMerged(queues, version, this.#init)
    const isUnverifiable = pages.some(
      (page) => page.isUnverifiable ?? page.completeness === 'unverifiable'
    )
    const missing = pages.flatMap((page) => page.missing ?? [])
    const end = isUnverifiable ? 'unverifiable' : 'complete'
    const page: ShardPage = {
      messages: forward ? taken : taken.toReversed(),
      rejected,
      completeness: queues.every(({ isDone }) => isDone) ? end : 'more',
      ...(isUnverifiable && { isUnverifiable }),
      ...(missing.length > 0 && { missing }),
      peerId: pages.find((one) => one.protocol === protocol)?.peerId ?? '',
      protocol
    }
    return { page, taken, version }
  }

  /** Aborts pending requests. */
  async close(): Promise<void> {
    this.#closing.abort(new ClosedError('the query'))
    await Promise.all(this.#shards.map(({ walk }) => walk.close()))
  }

  /** Fetches the next page of each shard that needs one. If that fails, the deadline stays open, so that closing ends the other requests. */
  async #fill(deadline: Deadline): Promise<RejectedEntry[]> {
    const rejected = await Promise.all(
      this.#shards
        .filter(({ queue }) => queue.needsPage)
        .map(async (shard) => {
          shard.page = await shard.walk.fetch(deadline.signal)
          const { messages, completeness } = shard.page
          shard.queue.fill(
            this.#init.forward ? messages : messages.toReversed(),
            completeness !== 'more'
          )
          return shard.page.rejected
        })
    )
    deadline.close()
    return rejected.flat()
  }
}
