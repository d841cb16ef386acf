import { MESSAGE_VERSION, toAnchor } from '../base/message/anchor.ts'
import type { IfCodec, InputOf, MaybeCodec } from '../base/message/codec-types.ts'
import { idOf } from '../base/message/identity.ts'
import type { WakuMessage } from '../base/message/message.ts'
import { upgradeArguments } from './deprecated.ts'
import {
  type LightPushClientInit,
  type LightPushComponents,
  type OutgoingData,
  type OutgoingMessage,
  type PushOptions,
  type PushProgress,
  type PushSettings,
  toSettings
} from './options.ts'
import type { PushResult } from './result.ts'
import { Confirmation } from './sending/confirmation.ts'
import { startInOrder } from './sending/encoding-line.ts'
import { checkMessage, copyOptions, encodeData } from './sending/prepare.ts'
import { Push } from './sending/push.ts'
import { SPREAD, type Spread, spread } from './sending/spread.ts'

/* eslint-disable @typescript-eslint/no-unsafe-declaration-merging -- the interface only adds an overload */
// TypeScript 7 reports only the overload that it tries last, so this repeats the one with a codec.
export interface LightPushClient {
  /** @hidden */
  push<C extends MaybeCodec = MaybeCodec>(
    message: IfCodec<C, OutgoingData<InputOf<C>>, OutgoingMessage>,
    options: PushOptions & { readonly codec: C }
  ): Promise<PushResult>
}

/**
 * Publishes messages through service nodes.
 *
 * @see WAKU-LIGHTPUSH and 19/WAKU2-LIGHTPUSH
 *
 * @example
 * ```ts
 * const lightPush = new LightPushClient(node)
 * const { status, messageHash } = await lightPush.push({ contentTopic: '/chat/1/lobby/proto', payload })
 * ```
 */
export class LightPushClient {
  readonly #components: LightPushComponents
  readonly #settings: PushSettings

  /**
   * @param components - a light node, or anything else with service peers
   * @param options - pass `{ store }` to use `confirm: 'stored'`
   * @throws an {@link InvalidArgumentError} for wrong components or options
   */
  constructor(components: LightPushComponents, options: LightPushClientInit = {}) {
    const upgraded = upgradeArguments(components, options)
    this.#settings = toSettings(...upgraded)
    this.#components = upgraded[0]
  }

  /** Keeps Vue from wrapping the client in a proxy, which cannot reach private fields. */
  get [Symbol.toStringTag](): string {
    return 'LightPushClient'
  }

  /** Our own `push`. If an app has replaced it, a {@link Sender} may not get through. @internal */
  get pushWithSender(): unknown {
    return PUSH
  }

  /** @internal */
  get [SPREAD](): Spread {
    return (...args) => spread(this.#components.servicePeers, this.#settings, ...args)
  }

  /** The size limit of an encoded message, in bytes: the option of that name, or the network's limit. */
  get maxMessageBytes(): number {
    return this.#settings.maxMessageBytes
  }

  /**
   * Encodes your data, and publishes it through the first service node that accepts it. If a node
   * fails, others are asked, and after a pause the same ones again. The network sees one message.
   *
   * While an asynchronous codec is encoding a message, later pushes to the same topic wait, so that
   * they keep their order. That wait counts towards their `timeoutMs`.
   *
   * @returns the outcome, whose `status` is `published`, `failed` or `unknown`. Check it and its
   * `error`: the call does not throw for a timeout, a refusal, or nodes that cannot be reached
   * @throws what the codec throws, {@link InvalidArgumentError} or {@link MessageTooLargeError}, before any I/O
   * @throws a {@link ClosedError} if the node is closed, or the signal's own reason, if nothing was
   * sent yet
   */
  push<C extends MaybeCodec = MaybeCodec>(
    message: IfCodec<C, OutgoingData<InputOf<C>>, OutgoingMessage>,
    options: PushOptions & { readonly codec: C }
  ): Promise<PushResult>
  /**
   * Publishes a message through the first service node that accepts it. If a node fails, others are asked, and after a pause the same
   * ones again. Once the message may have left, all attempts send identical bytes, so the network sees one message. A node that may
   * have the message already is asked at most once more, and only if no other node is left. Many pushes at once wait for their turn,
   * and get their timestamps then. A message that cannot have left gets a new one if it has to wait again. Nodes that state the shard
   * of the message are asked first.
   *
   * @returns the outcome with all attempts. A timeout, and nodes that cannot be reached or break the protocol, are outcomes too, as
   * is an abort after something was sent
   * @throws an {@link InvalidArgumentError}, {@link MessageTooLargeError} before any I/O
   * @throws a {@link ClosedError} if the node is closed, or the signal's own reason, if nothing was
   * sent yet
   */
  push<_C extends MaybeCodec = MaybeCodec>(
    message: OutgoingMessage,
    options?: PushOptions
  ): Promise<PushResult>
  async push(
    message: OutgoingMessage | OutgoingData<unknown>,
    options: PushOptions & { readonly codec?: MaybeCodec } = {}
  ): Promise<PushResult> {
    const { servicePeers, store } = this.#components
    const settings = this.#settings
    const hasCodec = Boolean(options?.codec)
    const draft = hasCodec
      ? encodeData(message as OutgoingData<unknown>, options, this.#components, settings)
      : checkMessage(message as OutgoingMessage, options, this.#components, settings)
    const confirmation =
      options.confirm === 'stored'
        ? store && new Confirmation(store, settings, this[SPREAD])
        : undefined
    const start = async (ready: WakuMessage, copied: PushOptions): Promise<PushResult> => {
      const own = hasCodec ? withPreparedId(copied, ready) : copied
      const result = await new Push(servicePeers, settings, own, ready, confirmation).run()
      const { messageHash, timestamp } = result
      if (!hasCodec || !messageHash) {
        return result
      }
      const anchor = toAnchor({ messageHash, timestamp }, MESSAGE_VERSION)
      return { ...result, id: idOf({ ...ready, messageHash }), anchor }
    }
    const { contentTopic } = message
    return await startInOrder(servicePeers, settings, {
      contentTopic,
      draft,
      options: copyOptions(options),
      start
    })
  }
}

/** Adds the id that readers will see to the event `light-push:prepared`. */
function withPreparedId(options: PushOptions, message: WakuMessage): PushOptions {
  const { onProgress } = options
  const addId = (event: PushProgress): PushProgress => {
    if (event.type !== 'light-push:prepared') {
      return event
    }
    const id = idOf({ ...message, messageHash: event.detail.messageHash })
    return { ...event, detail: { ...event.detail, id } }
  }
  return onProgress ? { ...options, onProgress: (event) => onProgress(addId(event)) } : options
}

const PUSH: unknown = /* @__PURE__ */ (() => LightPushClient.prototype.push)()
