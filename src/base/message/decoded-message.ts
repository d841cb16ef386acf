import type { ProgressEvent } from '../../options.ts'
import type { IfCodec } from './codec-types.ts'

/** A message that a client has read with a codec. If `data` is JSON, so is the whole message. Fields that do not apply are left out. */
export interface DecodedMessage<T = unknown> {
  /** The id that a channel shows. Copies of a message share it, and only a channel merges them. */
  readonly id: string
  /** The sender's timestamp, by which history is sorted, in milliseconds since the Unix epoch. 0 if the message has none. */
  readonly time: number
  /** Your data, as the codec has decoded it. */
  readonly data: T
  /** Stands for this message as `before`, `after` or `around`. No two messages have the same. */
  readonly anchor: string
  readonly contentTopic: string
  readonly pubsubTopic: string
  /** In hexadecimal digits. Convert it with `fromHex` for `store.has` and `store.lookup`. */
  readonly messageHash: string
  /** In hexadecimal digits, if the sender has set it. */
  readonly meta?: string | undefined
  /** Public key of the author in hexadecimal digits, if the codec checks signatures. */
  readonly signer?: string | undefined
  /** When an encrypted message was written, in milliseconds. A replay has a new `time`, but cannot change this. */
  readonly writtenAt?: number | undefined
  /** Set if store nodes do not keep the message. Only subscriptions deliver such messages. */
  readonly ephemeral?: true | undefined
}

/** What a call with a codec has skipped. */
export interface Skipped {
  /**
   * The number of messages that the codec has refused. That includes messages that were encrypted
   * for another person, although those do not set `error`.
   */
  readonly undecodable: number
  /**
   * The first of their errors, except those of messages for other people. A wrong key gives `ERR_DECRYPTION`. An error without a code
   * of its own gets `ERR_INVALID_MESSAGE`.
   */
  readonly error?: { readonly code: string; readonly message: string } | undefined
}

/** Comes for each message that is skipped, with the total of the call so far. */
export type DecodeProgress = ProgressEvent<'codec:undecodable', Skipped>

/** The options of a call that reads messages with the codec `C`. */
export type WithCodec<Options, C, Typed = Options> = IfCodec<
  C,
  Omit<Typed, 'onProgress'> & {
    /** Gets the events of the call, and one for each message that is skipped. */
    readonly onProgress?: DecodeListener<Options> | undefined
  },
  Options
> & {
  /** Turns payloads into your data: {@link json}, {@link protobuf}, {@link text}, `encrypted`, or one of your own. */
  readonly codec: C
}

/** Gets the events of a call with a codec. A listener for the call without one fits too, so that `{ ...options, codec }` compiles. */
export type DecodeListener<Options> = {
  /** TypeScript compares the parameters of a method less strictly than those of a function. */
  listen(
    event:
      | DecodeProgress
      | (Required<Options> extends Record<'onProgress', ((event: infer Event) => void) | undefined>
          ? Event
          : never)
  ): void
}['listen']
