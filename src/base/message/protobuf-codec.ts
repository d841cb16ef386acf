import { DecryptionError, InvalidArgumentError } from '../../errors.ts'
import { whenReady } from '../lib/async/when-ready.ts'
import { copyBytes } from '../lib/bytes.ts'
import { assertMethod, isBytes } from '../lib/checks.ts'
import { type Codec, IS_ENCRYPTED } from './codec.ts'
import { isProtobufjsType, toEncodable } from './protobufjs-values.ts'

/** What {@link protobuf} needs of a message type. */
export interface ProtobufType<T, Input = T> {
  /** Returns the bytes, or a writer that has them. */
  encode(data: Input): Uint8Array | Record<'finish', () => Uint8Array>
  /** Throws if the bytes are not a message of this type. */
  decode(bytes: Uint8Array): T | Promise<T>
}

/**
 * Encodes data with a message type of protobufjs, protons or ts-proto. The payload is exactly what
 * the type encodes, and readers skip a message that is encrypted or does not decode.
 *
 * If protobufjs builds the type at run time, name its fields in the type argument. Such a type
 * needs `'unsafe-eval'` on a page with a Content Security Policy.
 *
 * @example
 * ```ts
 * import protobufjs from 'protobufjs'
 *
 * const { root } = protobufjs.parse('syntax = "proto3"; message Post { string text = 1; }')
 * const codec = protobuf<{ text: string }>(root.lookupType('Post'))
 * ```
 */
// eslint-disable-next-line @typescript-eslint/no-explicit-any -- as protobufjs types such fields
export function protobuf<T = Record<string, any>, Input = T>(
  type: ProtobufType<unknown, never> & { readonly fieldsArray: unknown }
): Codec<T, Input>
/**
 * Encodes data with a message type of protobufjs, protons or ts-proto, or with any other object
 * that encodes and decodes bytes. The payload is exactly what the type encodes, and readers skip a
 * message that is encrypted or does not decode.
 *
 * If `encode` throws, sending throws `ERR_INVALID_ARGUMENT` with that error as its `cause`. With
 * protobufjs, you can pass a `bigint` or the name of an enum value, and a `Date` that its field
 * cannot hold throws too.
 *
 * @throws an {@link InvalidArgumentError} if the type lacks `encode` or `decode`
 */
export function protobuf<T, Input = T>(type: ProtobufType<T, Input>): Codec<T, Input>
export function protobuf(type: ProtobufType<unknown>): Codec<unknown> {
  assertMethod('type', type, 'encode')
  assertMethod('type', type, 'decode')
  return {
    encode(data) {
      let payload: Uint8Array | undefined
      try {
        const encoded = type.encode(isProtobufjsType(type) ? toEncodable(type, data) : data)
        payload = isBytes(encoded) ? encoded : encoded?.finish?.()
      } catch (cause) {
        throw new InvalidArgumentError('data', `cannot be encoded: ${String(cause)}`, { cause })
      }
      if (!isBytes(payload)) {
        throw new InvalidArgumentError('type.encode', 'must return a Uint8Array or a writer')
      }
      return { payload: copyBytes(payload) } // Some encoders reuse their buffer.
    },
    decode({ payload, version }) {
      // Protobuf checks so little that cipher text can pass for a message.
      if (version === 1) {
        throw new DecryptionError(IS_ENCRYPTED)
      }
      return whenReady(type.decode(payload), (data) => ({ data }))
    }
  }
}
