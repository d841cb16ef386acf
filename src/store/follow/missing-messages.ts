import { fromHex, toHex } from '../../base/lib/bytes.ts'
import type { StoredMessage } from '../../base/message/message.ts'
import { compareMessages } from '../../base/message/order.ts'
import type { FollowWindow } from './follow-window.ts'

/**
 * Collects the messages that a node has listed, and that the window lacks. They come from the
 * filter, from look-ups and from downloads, so each is held until it cannot overtake another.
 */
export class MissingMessages {
  readonly #window: FollowWindow
  readonly #isSorted: boolean
  /** By hash, in the order of the list. Undefined until the message is found. */
  readonly #messages: Map<string, StoredMessage | undefined>

  /** @param isSorted - true if the list is in the order of history */
  constructor(window: FollowWindow, list: readonly StoredMessage[], isSorted: boolean) {
    this.#window = window
    this.#isSorted = isSorted
    this.#messages = new Map(list.map(({ messageHash }) => [toHex(messageHash), undefined]))
  }

  /** The hashes of the messages that were not found yet. */
  get awaited(): Uint8Array[] {
    this.#forgetDelivered()
    return [...this.#messages].flatMap(([hash, message]) => (message ? [] : [fromHex(hash)]))
  }

  /** The messages that were found but not delivered, in the order of history. */
  get held(): StoredMessage[] {
    this.#forgetDelivered()
    return [...this.#messages.values()].flatMap((message) => message ?? []).sort(compareMessages)
  }

  /** Adds messages that were found. Returns those that can be delivered now. */
  add(found: readonly StoredMessage[]): StoredMessage[] {
    for (const message of found) {
      this.#messages.set(toHex(message.messageHash), message)
    }
    this.#forgetDelivered()
    const messages = [...this.#messages.values()]
    const firstAwaited = messages.indexOf(undefined)
    if (firstAwaited === -1) {
      return this.held
    }
    return this.#isSorted ? (messages.slice(0, firstAwaited) as StoredMessage[]) : []
  }

  #forgetDelivered(): void {
    for (const hash of this.#messages.keys()) {
      if (this.#window.has(hash)) {
        this.#messages.delete(hash)
      }
    }
  }
}
