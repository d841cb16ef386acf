import { isSame } from '../../base/lib/bytes.ts'
import type { StoredMessage } from '../../base/message/message.ts'
import { compareMessages } from '../../base/message/order.ts'
import type { StoreProtocol } from '../model/protocol-version.ts'

/** Sorted messages that arrive page by page. */
export class MessageQueue {
  #messages: readonly StoredMessage[] = []
  #index = 0
  #isLastPage = false

  /** The next message of the page. */
  get head(): StoredMessage | undefined {
    return this.#messages[this.#index]
  }

  /** The message that was taken last from this page. */
  get taken(): StoredMessage | undefined {
    return this.#messages[this.#index - 1]
  }

  /** The messages that have not been taken. */
  get rest(): readonly StoredMessage[] {
    return this.#messages.slice(this.#index)
  }

  /** True if the next message is unknown until {@link MessageQueue.fill} is called. */
  get needsPage(): boolean {
    return this.head === undefined && !this.#isLastPage
  }

  /** True after the last message of the last page. */
  get isDone(): boolean {
    return this.head === undefined && this.#isLastPage
  }

  /** Adds the next page, and forgets the messages that were taken. */
  fill(messages: readonly StoredMessage[], isLastPage: boolean): void {
    this.#messages = this.rest.concat(messages)
    this.#index = 0
    this.#isLastPage = isLastPage
  }

  /** Removes and returns up to this many messages. */
  take(count: number): readonly StoredMessage[] {
    const taken = this.#messages.slice(this.#index, this.#index + count)
    this.#index += taken.length
    return taken
  }
}

/**
 * Takes messages in order from several queues, until one of them needs its next page or all are done. A message that
 * several queues have is taken from each of them.
 */
export function* mergeQueues(
  queues: readonly MessageQueue[],
  compare: (a: StoredMessage, b: StoredMessage) => number
): Generator<{ readonly message: StoredMessage; readonly holders: readonly MessageQueue[] }> {
  while (!queues.some(({ needsPage }) => needsPage)) {
    const message = queues.reduce<StoredMessage | undefined>(
      (first, { head }) => (first && (!head || compare(first, head) <= 0) ? first : head),
      undefined
    )
    if (message === undefined) {
      return
    }
    const holders = queues.filter(({ head }) => isSame(head?.messageHash, message.messageHash))
    for (const queue of holders) {
      queue.take(1)
    }
    yield { message, holders }
  }
}

/** Takes up to a page of messages from several queues, in the order of a version. */
export function takeMerged(
  queues: readonly MessageQueue[],
  version: StoreProtocol,
  { forward, pageLimit }: { readonly forward: boolean; readonly pageLimit: number }
): StoredMessage[] {
  // The app may change its message, and the walk still needs the fields of ours.
  const copy = (message: StoredMessage): StoredMessage => ({ ...message })
  if (queues.length === 1) {
    return (queues[0] as MessageQueue).take(pageLimit).map(copy)
  }
  const compare = (a: StoredMessage, b: StoredMessage): number =>
    compareMessages(version.sortKey(a), version.sortKey(b)) * (forward ? 1 : -1)
  const messages: StoredMessage[] = []
  for (const { message } of mergeQueues(queues, compare)) {
    if (messages.push(copy(message)) === pageLimit) {
      break
    }
  }
  return messages
}
