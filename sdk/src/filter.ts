import type { Callback, IDecodedMessage, IDecoder, IFilter } from '@waku/interfaces'
import { InvalidArgumentError } from 'waku-light/errors'
import { toHex } from 'waku-light/message'
import type { ReceiverSubscription } from 'waku-light/resume'
import type { StoredMessage } from 'waku-light/store'
import { FILTER_SUBSCRIBE_PROTOCOL } from 'waku-light/wire'
import { decode, toDecoders } from './messages.ts'
import { isSameCode, isSameDecoder } from './repeats.ts'
import { refuseIf } from './reword.ts'
import type { Session } from './session.ts'

/** How long later messages wait for a message that is still being decoded, in milliseconds. */
const MAX_DECODING_MS = 1_000
const MAX_SEEN = 10_000

interface Entry {
  decoder: IDecoder<IDecodedMessage>
  callback: Callback<never>
  /** True if the node was stopped since the app last subscribed. */
  isCarriedOver: boolean
  /** The hashes of the last delivered messages. After a restart, a node may push those again that it has not seen arrive. */
  readonly seen: Set<string>
  subscription?: ReceiverSubscription | undefined
}

/**
 * The filter client, available as `node.filter`. Its subscriptions deliver live messages, and also
 * catch up on messages that they missed.
 */
export class Filter implements IFilter {
  readonly multicodec: string = FILTER_SUBSCRIBE_PROTOCOL
  readonly [Symbol.toStringTag]: string = 'Filter'
  readonly #getSession: () => Promise<Session | undefined>
  readonly #entries = new Map<IDecoder<IDecodedMessage>, Entry>()
  /** Decoders are asynchronous, and must not change the order of messages. */
  #decoding: Promise<unknown> = Promise.resolve()

  constructor(getSession: () => Promise<Session | undefined>) {
    this.#getSession = getSession
  }

  /** Starts any subscriptions that were created before the light node was started. */
  async start(): Promise<void> {
    await this.#open([...this.#entries.keys()])
  }

  /** Suspends all subscriptions until the next start. */
  async stop(): Promise<void> {
    this.carryOver()
    this.suspend()
  }

  /** @internal */
  suspend(): void {
    for (const entry of this.#entries.values()) {
      entry.subscription?.close()
      entry.subscription = undefined
    }
  }

  /** Lets the next `subscribe` that repeats one of the present subscriptions replace it. @internal */
  carryOver(): void {
    this.#entries.forEach((entry) => Object.assign(entry, { isCarriedOver: true }))
  }

  /**
   * Subscribes to the decoders' topics. If a decoder is already subscribed, its callback is
   * replaced.
   *
   * Subscriptions survive a restart of the light node. If you repeat an earlier `subscribe` call
   * after a restart, the new subscription replaces the old one, so your app works whether or not it
   * resubscribes.
   *
   * @returns false if no service node is delivering the messages yet. In that case, the
   * subscription stays active and keeps retrying.
   */
  async subscribe<T extends IDecodedMessage>(
    decoders: IDecoder<T> | IDecoder<T>[],
    callback: Callback<T>
  ): Promise<boolean> {
    const list = toList(decoders, 'subscribe')
    if (typeof callback !== 'function') {
      throw new InvalidArgumentError('callback', 'must be a function')
    }
    for (const decoder of list) {
      const entry = this.#entries.get(decoder) ?? this.#toEntry(decoder, callback)
      const fields = { decoder, callback, isCarriedOver: false }
      this.#entries.set(decoder, Object.assign(entry, fields))
    }
    await this.#open(list)
    return await this.areLive(list)
  }

  /**
   * Ends the subscriptions of the given decoders.
   *
   * @returns false if there were no subscriptions on the decoders' shard. Also returns false if the
   * call ended the last subscription to a content topic, but there was no service node to send the
   * unsubscribe request to.
   */
  async unsubscribe<T extends IDecodedMessage>(
    decoders: IDecoder<T> | IDecoder<T>[]
  ): Promise<boolean> {
    const list = toList(decoders, 'unsubscribe')
    const isInUse = (decoder: IDecoder<T>, name: 'pubsubTopic' | 'contentTopic'): boolean =>
      [...this.#entries.keys()].some((other) => other[name] === decoder[name])
    const hasShard = list.some((decoder) => isInUse(decoder, 'pubsubTopic'))
    for (const decoder of list) {
      this.#entries.get(decoder)?.subscription?.close()
      this.#entries.delete(decoder)
    }
    return (
      hasShard &&
      (list.every((decoder) => isInUse(decoder, 'contentTopic')) ||
        (await this.#getSession())?.offers('filter') === true)
    )
  }

  unsubscribeAll(): void {
    this.#entries.forEach(({ subscription }) => subscription?.close())
    this.#entries.clear()
  }

  /** Waits for the running attempts to subscribe. @internal */
  async areLive(decoders = [...this.#entries.keys()]): Promise<boolean> {
    const states = decoders.map(async (one) => this.#entries.get(one)?.subscription?.isLive())
    return (await Promise.all(states)).every(Boolean)
  }

  /** Makes the entry for a new decoder, or takes over the one from before a restart that the app repeats. */
  #toEntry(decoder: IDecoder<IDecodedMessage>, callback: Callback<never>): Pick<Entry, 'seen'> {
    const earlier = [...this.#entries.values()].filter(
      (entry) =>
        entry.isCarriedOver &&
        entry.decoder.contentTopic === decoder.contentTopic &&
        entry.decoder.pubsubTopic === decoder.pubsubTopic
    )
    const ofCallback = earlier.filter((entry) => entry.callback === callback)
    const repeated = [...ofCallback, ...earlier].find(
      (entry) => isSameCode(entry.callback, callback) && isSameDecoder(entry.decoder, decoder)
    )
    if (repeated !== undefined) {
      this.#entries.delete(repeated.decoder)
    }
    // Another decoder may read other messages, so both stay. If they share the callback, only one of them calls it.
    return repeated ?? { seen: ofCallback[0]?.seen ?? new Set() }
  }

  async #open(decoders: readonly IDecoder<IDecodedMessage>[]): Promise<void> {
    const session = await this.#getSession()
    for (const decoder of decoders) {
      const entry = this.#entries.get(decoder)
      if (entry !== undefined) {
        entry.subscription ??= session?.receiver.subscribe(decoder, (message) =>
          this.#receive(entry, message)
        )
      }
    }
  }

  #receive(entry: Entry, message: StoredMessage): void {
    const { seen } = entry
    const hash = toHex(message.messageHash)
    if (seen.has(hash)) {
      return
    }
    if (seen.size > MAX_SEEN) {
      seen.delete(seen.keys().next().value as string)
    }
    const delivering = Promise.all([decode(entry.decoder, message), this.#decoding]).then(
      ([decoded]) => {
        const isOpen = entry.subscription && this.#entries.get(entry.decoder) === entry
        if (decoded && isOpen && seen.size < seen.add(hash).size) {
          // eslint-disable-next-line no-console -- the app's own error
          new Promise((resolve) => resolve(entry.callback(decoded as never))).catch(console.error)
        }
      }
    )
    this.#decoding = new Promise((resolve) => {
      const timer = setTimeout(resolve, MAX_DECODING_MS)
      delivering.finally(() => clearTimeout(timer)).then(resolve, resolve)
    })
  }
}

/** Checks the decoders of one call, and returns them as a list. */
function toList<T extends IDecodedMessage>(
  decoders: IDecoder<T> | IDecoder<T>[],
  verb: string
): IDecoder<T>[] {
  refuseIf([decoders].flat().length === 0, `Cannot ${verb} with 0 decoders.`)
  return toDecoders(decoders)
}
