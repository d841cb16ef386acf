import type { ProgressEvent } from '../../options.ts'
import type { IfCodec } from './codec-types.ts'

/**
 * A message that a client has decoded with a codec. If `data` is plain JSON, so is the whole
 * message. Fields that don't apply are omitted.
 */
export interface DecodedMessage<T = unknown> {
  /**
   * The message's id, which is the same id that a channel gives it. Duplicates of a message share
   * this id, but only channels merge them into one message.
   */
  readonly id: string
  /**
   * The sender's timestamp in milliseconds since the Unix epoch, or 0 if the message has no
   * timestamp. History is sorted by this timestamp.
   */
  readonly time: number
  /** Your data, as decoded by the codec. */
  readonly data: T
  /**
   * A cursor that points to this message: pass it as `before`, `after` or `around`. It is unique to
   * each message.
   */
  readonly anchor: string
  readonly contentTopic: string
  readonly pubsubTopic: string
  /**
   * The message hash, as a hex string. Convert it with `fromHex` before passing it to `store.has`
   * or `store.lookup`.
   */
  readonly messageHash: string
  /** The message's `meta` field as a hex string, if the sender set it. */
  readonly meta?: string | undefined
  /** The author's public key as a hex string, if the codec verifies signatures. */
  readonly signer?: string | undefined
  /**
   * When an encrypted message was written, in milliseconds since the Unix epoch. A replayed message
   * has a new `time`, but keeps its original `writtenAt`.
   */
  readonly writtenAt?: number | undefined
  /**
   * Set if the message is ephemeral, meaning that store nodes don't keep it. Only subscriptions
   * deliver ephemeral messages.
   */
  readonly ephemeral?: true | undefined
}

/** Describes the messages that a call skipped because its codec couldn't decode them. */
export interface Skipped {
  /**
   * The number of messages that the codec couldn't decode. Messages that were encrypted for someone
   * else are included in this count, but aren't reported in `error`.
   */
  readonly undecodable: number
  /**
   * The first decoding error among the skipped messages. Errors from messages that were meant for
   * someone else are not reported here. If the decryption key is wrong, the code is
   * `ERR_DECRYPTION`. An error that has no code of its own is reported as `ERR_INVALID_MESSAGE`.
   */
  readonly error?: { readonly code: string; readonly message: string } | undefined
}

/**
 * The progress event that is emitted for each message that is skipped because it couldn't be
 * decoded. It includes the number of messages that the call has skipped so far.
 */
export type DecodeProgress = ProgressEvent<'codec:undecodable', Skipped>

/** The options for a call that reads messages with the codec `C`. */
export type WithCodec<Options, C, Typed = Options> = IfCodec<
  C,
  Omit<Typed, 'onProgress'> & {
    /**
     * Called with the same progress events as without a codec, plus a {@link DecodeProgress} event
     * for each message that is skipped because it couldn't be decoded.
     */
    readonly onProgress?: DecodeListener<Options> | undefined
  },
  Options
> & {
  /**
   * The codec that decodes payloads into your data: {@link json}, {@link protobuf}, {@link text},
   * `encrypted` or a custom codec.
   */
  readonly codec: C
}

/**
 * The type of the `onProgress` listener in a call that uses a codec. It also accepts a listener
 * that was written for the same call without a codec, so you can add a codec to existing options
 * with `{ ...options, codec }`.
 */
export type DecodeListener<Options> = {
  /**
   * Receives a progress event. This is declared as a method because TypeScript checks method
   * parameters less strictly than function parameters.
   */
  listen(
    event:
      | DecodeProgress
      | (Required<Options> extends Record<'onProgress', ((event: infer Event) => void) | undefined>
          ? Event
          : never)
  ): void
}['listen']
