import { toHex, type WakuMessage } from 'waku-light/message'
import {
  type ArchivedMessage,
  isArchivable,
  toArchivedMessage
} from '../archive/archived-message.ts'
import type { Clock } from '../clock.ts'
import type { FilterSubscriptions } from '../filter/subscriptions.ts'
import type { Relay } from './relay.ts'

/** The result of a push. */
export type PublishOutcome =
  /** The count is absent if it is unknown: for a duplicate that arrived by relay, and for a standalone node. */
  | { readonly status: 'published'; readonly relayPeerCount?: number }
  | { readonly status: 'not-relayed' }

export interface PublisherComponents {
  readonly archive: { insert(message: ArchivedMessage): Promise<unknown> }
  readonly relay: Pick<Relay, 'publish'>
  readonly subscriptions: Pick<FilterSubscriptions, 'push'>
  readonly now: Clock
}

// Clients may retry after gossipsub has forgotten a message, which it does after two minutes.
const MAX_REMEMBERED = 65_536

/** Archives incoming messages, pushes them to filter subscribers, and relays them, each message hash once. */
export class Publisher {
  readonly #components: PublisherComponents
  readonly #isStandalone: boolean
  /** Hashes of relayed messages, oldest first, with the number of peers if it is known. */
  readonly #relayed = new Map<string, number | undefined>()
  readonly #inFlight = new Map<string, Promise<PublishOutcome>>()

  /** @param isStandalone - whether a message counts as published without a relay peer */
  constructor(components: PublisherComponents, isStandalone: boolean) {
    this.#components = components
    this.#isStandalone = isStandalone
  }

  /**
   * Publishes a pushed message.
   *
   * @param encoded - `message` as received; relayed and archived verbatim
   * @throws {@link ServiceNodeError} if the archive failed: nothing was relayed then
   */
  async publish(
    pubsubTopic: string,
    message: WakuMessage,
    encoded: Uint8Array
  ): Promise<PublishOutcome> {
    const row = this.#toRow(pubsubTopic, message, encoded)
    // Archive the message even if it was relayed before: it may have been ephemeral then, or too far from the node's clock.
    await this.#archive(row, message)
    this.#components.subscriptions.push(row)
    const key = toHex(row.hash)
    if (this.#relayed.has(key)) {
      return { status: 'published', relayPeerCount: this.#relayed.get(key) }
    }
    let outcome = this.#inFlight.get(key)
    if (outcome === undefined) {
      outcome = this.#relay(pubsubTopic, encoded, key).finally(() => this.#inFlight.delete(key))
      this.#inFlight.set(key, outcome)
    }
    return outcome
  }

  /**
   * Pushes a message that arrived by relay to filter subscribers, and archives it.
   *
   * @throws {@link ServiceNodeError} if the archive failed
   */
  async receive(pubsubTopic: string, message: WakuMessage, encoded: Uint8Array): Promise<void> {
    const row = this.#toRow(pubsubTopic, message, encoded)
    this.#components.subscriptions.push(row)
    await this.#archive(row, message)
    this.#remember(toHex(row.hash), undefined)
  }

  #toRow(pubsubTopic: string, message: WakuMessage, encoded: Uint8Array): ArchivedMessage {
    return toArchivedMessage(pubsubTopic, message, encoded, this.#components.now())
  }

  async #archive(row: ArchivedMessage, message: WakuMessage): Promise<void> {
    if (isArchivable(message, this.#components.now())) {
      await this.#components.archive.insert(row)
    }
  }

  async #relay(pubsubTopic: string, encoded: Uint8Array, key: string): Promise<PublishOutcome> {
    const result = await this.#components.relay.publish(pubsubTopic, encoded)
    if (result.status === 'no-peers') {
      return { status: this.#isStandalone ? 'published' : 'not-relayed' }
    }
    const relayPeerCount = result.status === 'relayed' ? result.relayPeerCount : undefined
    this.#remember(key, relayPeerCount)
    return { status: 'published', relayPeerCount }
  }

  #remember(key: string, relayPeerCount: number | undefined): void {
    this.#relayed.set(key, this.#relayed.get(key) ?? relayPeerCount)
    for (const oldest of this.#relayed.keys()) {
      if (this.#relayed.size <= MAX_REMEMBERED) {
        break
      }
      this.#relayed.delete(oldest)
    }
  }
}
