import { InvalidArgumentError } from '../errors.ts'
import { encodeText } from '../lib/bytes.ts'
import type { WakuMessage } from './message.ts'

/** The parts of a message that hold its content. */
export interface EncodedContent {
  readonly payload: Uint8Array
  /** 1 if the payload is encrypted as 26/WAKU2-PAYLOAD describes. @default 0 */
  readonly version?: number | undefined
}

/** The content of a message. */
export interface DecodedContent<T> {
  readonly data: T
  /** Public key of the author, if the message is signed. */
  readonly signer?: Uint8Array | undefined
}

/** Turns the data of an app into payloads, and back. Both methods may be asynchronous. */
export interface Codec<T> {
  /** Throws if the data cannot be sent. */
  encode(data: T): EncodedContent | Promise<EncodedContent>
  /** Throws if the message does not come from this app. */
  decode(message: WakuMessage): DecodedContent<T> | Promise<DecodedContent<T>>
}

/**
 * Encodes data as JSON.
 *
 * @param isValid - checks that a value is a message of this app; anybody can publish anything on a topic
 *
 * @example
 * ```ts
 * const codec = json((value): value is Chat => typeof (value as Chat)?.text === 'string')
 * ```
 */
export function json<T>(isValid?: (value: unknown) => boolean): Codec<T> {
  const check = (value: unknown): void => {
    if (isValid !== undefined && !isValid(value)) {
      throw new InvalidArgumentError('data', 'is not valid')
    }
  }
  return {
    encode(data) {
      check(data)
      const encoded: string | undefined = JSON.stringify(data)
      if (encoded === undefined) {
        throw new InvalidArgumentError('data', 'cannot be written as JSON')
      }
      return { payload: encodeText(encoded) }
    },
    decode({ payload }) {
      const data: unknown = JSON.parse(decodeText(payload))
      check(data)
      return { data: data as T }
    }
  }
}

/** Encodes text as UTF-8. */
export function text(): Codec<string> {
  return {
    encode: (data) => ({ payload: encodeText(data) }),
    decode: ({ payload }) => ({ data: decodeText(payload) })
  }
}

/** Uses payloads as they are. */
export function bytes(): Codec<Uint8Array> {
  return {
    encode: (data) => ({ payload: data }),
    decode: ({ payload }) => ({ data: payload })
  }
}

function decodeText(payload: Uint8Array): string {
  return new TextDecoder('utf-8', { fatal: true }).decode(payload)
}
