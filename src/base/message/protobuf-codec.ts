import { DecryptionError, InvalidArgumentError } from '../../errors.ts'
import { whenReady } from '../lib/async/when-ready.ts'
import { copyBytes } from '../lib/bytes.ts'
import { assertMethod, isBytes } from '../lib/checks.ts'
import { type Codec, IS_ENCRYPTED } from './codec.ts'
import { encodeWhole, isProtobufjsType } from './protobufjs-values.ts'

/** The methods that a message type must have to be used with {@link protobuf}. */
export interface ProtobufType<T, Input = T> {
  /** Encodes the data, and returns either the bytes or a writer whose `finish()` returns them. */
  encode(data: Input): Uint8Array | Record<'finish', () => Uint8Array>
  /** Decodes the bytes, or throws if they aren't a message of this type. */
  decode(bytes: Uint8Array): T | Promise<T>
}

/**
 * Creates a codec from a protobufjs, protons or ts-proto message type. The payload is exactly what
 * the type encodes. Readers skip messages that are encrypted or fail to decode.
 *
 * If protobufjs builds the type at runtime, pass the message's shape as the type argument. On a
 * page with a Content Security Policy, runtime types require `'unsafe-eval'`.
 *
 * @example
 * ```ts
 * import protobufjs from 'protobufjs'
 *
 * const { root } = protobufjs.parse('syntax = "proto3"; message Post { string text = 1; }')
 * const codec = protobuf<{ text: string }>(root.lookupType('Post'))
 * ```
 */
export function protobuf<T = Record<string, unknown>, Input = T>(
  type: ProtobufType<unknown, never> & { readonly fieldsArray: unknown }
): Codec<T, Input>
/**
 * Creates a codec from a protobufjs, protons or ts-proto message type, or from any other object
 * that encodes to and decodes from bytes. The payload is exactly what the type encodes. When you
 * read with this codec, messages that are encrypted or fail to decode are skipped.
 *
 * If the type's `encode` throws, sending throws `ERR_INVALID_ARGUMENT` with the original error as
 * its `cause`.
 *
 * With protobufjs, you can pass `bigint` values, and you can specify enum values by name. Sending
 * throws `ERR_INVALID_ARGUMENT` for an unknown field, or a value that doesn't fit its field.
 *
 * @throws an {@link InvalidArgumentError} if the type has no `encode` or `decode` method
 */
export function protobuf<T, Input = T>(type: ProtobufType<T, Input>): Codec<T, Input>
export function protobuf(type: ProtobufType<unknown>): Codec<unknown> {
  assertMethod('type', type, 'encode')
  assertMethod('type', type, 'decode')
  return {
    encode(data) {
      let payload: Uint8Array | undefined
      try {
        payload = finish(isProtobufjsType(type) ? encodeWhole(type, data) : type.encode(data))
      } catch (cause) {
        throw new InvalidArgumentError('data', `cannot be encoded: ${String(cause)}`, { cause })
      }
      if (!isBytes(payload)) {
        throw new InvalidArgumentError(
          'type.encode',
          'must return a Uint8Array or a protobuf Writer'
        )
      }
      if (lacksString(type, data, payload)) {
        throw new InvalidArgumentError(
          'data',
          "lacks a string field; build it with the type's create()"
        )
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

type TsProtoType = ProtobufType<unknown> & { fromPartial?(data: unknown): unknown }

function finish(encoded: ReturnType<ProtobufType<unknown>['encode']>): Uint8Array {
  return isBytes(encoded) ? encoded : encoded?.finish?.()
}

/** ts-proto writes a missing string as 'undefined'. If `fromPartial` removes that text, the user didn't write it. */
function lacksString(type: TsProtoType, data: unknown, payload: Uint8Array): boolean {
  const hasText = (bytes: Uint8Array): boolean =>
    new TextDecoder().decode(bytes).includes('\tundefined') // 9 is its length.
  return (
    !!type.fromPartial && hasText(payload) && !hasText(finish(type.encode(type.fromPartial(data))))
  )
}
