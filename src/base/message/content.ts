// Runs an app's codec. Channels and clients both do it here, so that they accept the same messages.

import { InvalidArgumentError, MessageTooLargeError } from '../../errors.ts'
import { whenReady } from '../lib/async/when-ready.ts'
import { copyBytes } from '../lib/bytes.ts'
import { assertMethod, assertObject, isBytes } from '../lib/checks.ts'
import type { Codec, DecodedContent, EncodeContext, EncodedContent } from './codec.ts'
import type { WakuMessage } from './message.ts'
import { isSchema } from './schema.ts'

type Content = Pick<WakuMessage, 'payload' | 'version'>

/** By a payload that states its time of writing: a function that encodes the same data for another time. */
export const REDATERS: WeakMap<
  Uint8Array,
  (writtenAt: bigint) => Promise<Uint8Array<ArrayBuffer>>
> = /* @__PURE__ */ new WeakMap()

const USE_PROTOBUF = 'for a protobuf message type, pass protobuf(Type)'

/**
 * Checks the option `codec` of a client.
 *
 * @throws an {@link InvalidArgumentError}
 */
export function assertCodec(codec: unknown, method: 'encode' | 'decode'): void {
  // The schemas of zod have both methods.
  if (isSchema(codec)) {
    throw new InvalidArgumentError('codec', 'cannot be a bare schema; pass json(schema)')
  }
  assertMethod('codec', codec, method)
}

/**
 * Checks that a message has data for a codec.
 *
 * @throws an {@link InvalidArgumentError}
 */
export function assertData(message: object, codec: unknown): void {
  assertCodec(codec, 'encode')
  assertObject('message', message, '{ contentTopic, data }')
  // Sending the payload as it is could publish what the app means to encrypt.
  if (!('data' in message) || (message as Partial<Content>).payload !== undefined) {
    throw new InvalidArgumentError(
      'message.data',
      'is required when you pass a codec, and message.payload must be omitted'
    )
  }
}

/**
 * Encodes data, and copies the payload. Returns a promise only if the codec does.
 *
 * @throws what the codec throws, {@link InvalidArgumentError} or {@link MessageTooLargeError}
 */
export function encodeContent<Input>(
  codec: Codec<unknown, Input>,
  data: Input,
  context: EncodeContext & { readonly maxPayloadBytes: number }
): Content | Promise<Content> {
  const limit = context.maxPayloadBytes
  return whenReady(callEncode(codec, data, context, isBytes), ({ payload, version }) => {
    if (payload.length > limit) {
      throw new MessageTooLargeError(payload.length, limit) // Hashing it could take seconds.
    }
    const copy = copyBytes(payload)
    const redater = REDATERS.get(payload)
    if (redater !== undefined) {
      REDATERS.set(copy, redater)
    }
    return { payload: copy, version }
  })
}

/**
 * Decodes a message. Returns a promise only if the codec does.
 *
 * @param isEphemeral - the way in which it has come
 * @throws what the codec throws, or an error for others if the author has chosen the other way
 */
export function decodeContent<T>(
  codec: Codec<T, never>,
  message: WakuMessage,
  isEphemeral: boolean
): DecodedContent<T> | Promise<DecodedContent<T>> {
  return whenReady(callDecode(codec, message), (content) => {
    const { ephemeral = isEphemeral } = content
    if (ephemeral !== isEphemeral) {
      throw Object.assign(new Error('the ephemeral flag was modified in transit'), {
        isForOthers: true
      })
    }
    return content
  })
}

/** Calls `encode`, and checks the shape of its result. Returns a promise only if the codec does. */
export function callEncode<Input>(
  codec: Codec<unknown, Input>,
  data: Input,
  context: EncodeContext | undefined,
  isPayload: (payload: unknown) => boolean
): EncodedContent | Promise<EncodedContent> {
  const encoding = explainMessageType(codec, () => codec.encode(data, context))
  return whenReady(encoding, (content) => {
    if (!isPayload(content?.payload)) {
      throw new InvalidArgumentError('codec.encode', `must return { payload }; ${USE_PROTOBUF}`)
    }
    return content
  })
}

/** Calls `decode`, and checks the shape of its result. Returns a promise only if the codec does. */
export function callDecode<T>(
  codec: Codec<T, never>,
  message: WakuMessage
): DecodedContent<T> | Promise<DecodedContent<T>> {
  const decoding = explainMessageType(codec, () => codec.decode(message))
  return whenReady(decoding, (content) => {
    if (!('data' in Object(content))) {
      throw new InvalidArgumentError('codec.decode', `must return { data }; ${USE_PROTOBUF}`)
    }
    return content
  })
}

/** A message type of protobufjs, ts-proto or protons has both methods of a codec, and throws riddles if it is used as one. */
function explainMessageType<T>(codec: Codec<unknown, never>, call: () => T): T {
  try {
    return call()
  } catch (cause) {
    const hasMark = ['encodeDelimited', 'fromPartial', 'codec'].some(
      (name) => typeof Reflect.get(codec, name) === 'function'
    )
    // An app's codec can have those too, as `{ ...Post, encode, decode }` does. But its `decode` has
    // only one parameter. So has that of early protons, which calls a method that a message lacks.
    const lacksMethod = cause instanceof TypeError && cause.message.includes('is not a function')
    if (hasMark && (codec.decode?.length > 1 || lacksMethod)) {
      throw new InvalidArgumentError(
        'codec',
        'cannot be a bare protobuf message type; pass protobuf(Type)',
        {
          cause
        }
      )
    }
    throw cause
  }
}

/** True if a codec has refused a message only because it is meant for somebody else. */
export function isForOthers(error: unknown): boolean {
  return Boolean((error as { isForOthers?: boolean } | undefined)?.isForOthers)
}
