import type { Callback, IDecodedMessage, IDecoder, IFilter } from '@waku/interfaces'
import { InvalidArgumentError } from 'waku-light/errors'
import type { ReceiverSubscription } from 'waku-light/resume'
import { FILTER_SUBSCRIBE_PROTOCOL } from 'waku-light/wire'
import { decode, toDecoders } from './messages.ts'
import type { Session } from './session.ts'

interface Entry {
  callback: Callback<never>
  subscription?: ReceiverSubscription | undefined
}

/** `node.filter`. Its subscriptions also deliver what they have missed. */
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

  /** Starts the subscriptions that were made before the node was started. */
  async start(): Promise<void> {
    await this.#open([...this.#entries.keys()])
  }

  /** Ends all subscriptions. */
  async stop(): Promise<void> {
    this.unsubscribeAll()
  }

  /**
   * Subscribes. A decoder that is subscribed already gets the new callback.
   *
   * @returns false if no node pushes the messages yet. The subscription stays, and keeps trying
   */
  async subscribe<T extends IDecodedMessage>(
    decoders: IDecoder<T> | IDecoder<T>[],
    callback: Callback<T>
  ): Promise<boolean> {
    const list = toDecoders(decoders)
    if (typeof callback !== 'function') {
      throw new InvalidArgumentError('callback', 'must be a function')
    }
    for (const decoder of list) {
      this.#entries.set(decoder, Object.assign(this.#entries.get(decoder) ?? {}, { callback }))
    }
    await this.#open(list)
    return await this.areLive(list)
  }

  /** Ends the subscriptions of these decoders. Returns false if one of them has none. */
  async unsubscribe<T extends IDecodedMessage>(
    decoders: IDecoder<T> | IDecoder<T>[]
  ): Promise<boolean> {
    const found = toDecoders(decoders).map((decoder) => {
      this.#entries.get(decoder)?.subscription?.close()
      return this.#entries.delete(decoder)
    })
    return !found.includes(false)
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

  async #open(decoders: readonly IDecoder<IDecodedMessage>[]): Promise<void> {
    const session = await this.#getSession()
    for (const decoder of decoders) {
      const entry = this.#entries.get(decoder)
      if (entry !== undefined) {
        entry.subscription ??= session?.receiver.subscribe(decoder, (message) => {
          const decoding = this.#decoding.then(() => decode(decoder, message))
          this.#decoding = decoding
          decoding
            .then((decoded) =>
              decoded && this.#entries.get(decoder) === entry
                ? entry.callback(decoded as never)
                : undefined
            )
            .catch(console.error) // eslint-disable-line no-console -- the app's own error
        })
      }
    }
  }
}
