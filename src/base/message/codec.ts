import {
  DecryptionError,
  hasErrorCode,
  InvalidArgumentError,
  InvalidMessageError
} from '../../errors.ts'
import { isPromise, whenReady, withCatch } from '../lib/async/when-ready.ts'
import { copyBytes, encodeText } from '../lib/bytes.ts'
import { warnOnce } from '../lib/input.ts'
import { withoutDroppedKeys } from './dropped-keys.ts'
import { assertNoLoss, describeChanges, type Json, listChanges, toJson } from './json-changes.ts'
import type { WakuMessage } from './message.ts'
import { explainIssue, isSchema, parseWith, type StandardSchema } from './schema.ts'

/** Deeper JSON overflows the stack of code that copies or renders it. */
const MAX_JSON_DEPTH = 1000
export const IS_ENCRYPTED = 'the message is encrypted; use encrypted(codec, keys)'
/** Set on the error of an asynchronous check that has rejected, and so has not said whether the data is valid. */
export const FAILED_CHECK: unique symbol = /* @__PURE__ */ Symbol.for('waku-light.failedCheck')

/** Information about the message being encoded, which a client or a channel passes to the codec. */
export interface EncodeContext {
  readonly contentTopic: string
  /**
   * When the user wrote the message, in nanoseconds since the Unix epoch. The message may be sent
   * much later.
   */
  readonly writtenAt: bigint
  /** Whether the message is ephemeral, meaning that it is delivered but not stored. */
  readonly ephemeral?: boolean | undefined
  /**
   * The maximum size of a payload that can be sent. A codec can use it to reject oversized data
   * before doing expensive work.
   */
  readonly maxPayloadBytes?: number | undefined
}

/** The result of encoding: the message fields that hold the content. */
export interface EncodedContent {
  readonly payload: Uint8Array
  /**
   * The payload version: 1 if the payload is encrypted according to 26/WAKU2-PAYLOAD.
   *
   * @default 0
   */
  readonly version?: number | undefined
}

/** The decoded content of a message, as returned by a codec. */
export interface DecodedContent<T> {
  readonly data: T
  /** Public key of the author, if the message is signed. */
  readonly signer?: Uint8Array | undefined
  /**
   * When the message was written, in nanoseconds since the Unix epoch. Only set if the time is
   * recorded in the payload and protected against tampering, so that someone who replays the
   * message can't change it. For example, the `encrypted` codec stores the time inside the
   * encrypted payload.
   */
  readonly writtenAt?: bigint | undefined
  /**
   * Whether the author marked the message as ephemeral, as recorded in the payload. Undefined if
   * the payload doesn't record it. If this is set and differs from the message's own `ephemeral`
   * flag, readers reject the message.
   */
  readonly ephemeral?: boolean | undefined
}

/**
 * Converts your app's data to and from message payloads. Senders pass an `Input`, and readers
 * receive a `T`. Both methods may be asynchronous.
 */
export interface Codec<T, Input = T> {
  /**
   * Identifies the codec's keys without revealing them. Codecs with the same keys have the same
   * `keyId`.
   *
   * When the `keyId` changes, `useChannel` opens a new channel. Channels that share a topic but
   * have different `keyId`s count their unread messages separately. A query that resumes from a
   * `position` goes back for the messages that a codec with another `keyId` has skipped.
   */
  readonly keyId?: string | undefined
  /**
   * Set if the codec could have a signing key, and has none.
   *
   * @internal
   */
  readonly isUnsigned?: boolean | undefined
  /**
   * Encodes data as a payload, or throws if the data can't be sent.
   *
   * An asynchronous implementation must read `data` before its first `await`. A codec that wraps
   * another codec should forward `context` to it.
   */
  encode(data: Input, context?: EncodeContext): EncodedContent | Promise<EncodedContent>
  /**
   * Decodes a message, or throws if the message doesn't belong to this app.
   *
   * If the message is meant for another recipient, throw an error with `isForOthers: true`. The
   * message still counts as undecodable, but the error isn't reported.
   */
  decode(message: WakuMessage): DecodedContent<T> | Promise<DecodedContent<T>>
}

/**
 * Creates a codec that encodes data as JSON and validates it with a schema from zod, valibot,
 * arktype or another Standard Schema library. Senders pass the schema's input, and readers receive
 * its output. Keys that the schema drops are not sent. The schema may be asynchronous.
 *
 * Your data is validated after it has been converted to JSON. The schema may run several times for
 * one message, to find the keys that it drops or to explain a failure.
 *
 * @example
 * ```ts
 * const codec = json(z.object({ text: z.string() }))
 * ```
 */
export function json<T, Input = T>(schema: StandardSchema<Input, T>): Codec<T, Input>
/**
 * Creates a codec that encodes data as JSON. Data nested more than 1,000 levels deep is rejected,
 * both when encoding and when decoding.
 *
 * When you send a message, `isValid` checks your data as readers will see it, after conversion to
 * JSON and back. It may also be called with your original data, for two reasons:
 *
 * - If validation fails, to find out whether the conversion caused the failure.
 * - To let `isValid` modify the data, for example by removing fields or converting a `Date`. Any
 *   changes that it makes are included in the message.
 *
 * @param isValid - checks that a value is a valid message for your app, since anyone can publish
 * anything on a topic. Even on the sender's side, it must accept the value after JSON conversion,
 * when a `Date` has become a string. It returns a boolean, or a promise of one. If that promise
 * rejects, a feed or `follow` tries the message again later.
 *
 * @example
 * ```ts
 * const codec = json((value): value is Chat => typeof (value as Chat)?.text === 'string')
 * ```
 */
export function json<T>(isValid?: (value: unknown) => boolean | PromiseLike<boolean>): Codec<T>
export function json(check?: StandardSchema | Predicate): Codec<unknown> {
  const [schema, isValid] = isSchema(check) ? [check] : [undefined, check]
  if (isValid !== undefined && typeof isValid !== 'function') {
    throw new InvalidArgumentError(
      'schema',
      'must be a Standard Schema, or a function that returns true or false'
    )
  }
  return {
    encode(data, context) {
      const { encoded, losses } = isValid ? toConvertedJson(data, isValid) : toJson(data)
      // The caller refuses a payload past its limit anyway, and counting 100 MB takes a second.
      assertDepth(encoded.slice(0, context?.maxPayloadBytes))
      // A check sees what readers will see. That is also a copy, which the caller cannot change meanwhile.
      const checked = schema
        ? checkWithSchema(data, encoded, schema)
        : isValid && checkWithFunction(data, encoded, isValid)
      return whenReady(checked ?? encoded, (sent) => {
        assertNoLoss(losses, sent)
        return { payload: encodeText(sent) }
      })
    },
    decode(message) {
      const encoded = decodeText(message)
      return withCatch(() => {
        assertDepth(encoded)
        const data: unknown = JSON.parse(encoded)
        const checking = schema
          ? parseWith(schema, data)
          : whenReady(isValid && assertValid(data, isValid), () => ({ data }))
        return isPromise(checking) ? checking.catch(markFailedCheck) : checking
      }, blameMessage)
    }
  }
}

type Predicate = (value: unknown) => unknown

/** Returns the JSON to send. */
function checkWithSchema(
  data: unknown,
  encoded: string,
  schema: StandardSchema
): string | Promise<string> {
  const parsing = parseWith(schema, JSON.parse(encoded), (path) =>
    explainIssue(schema, data, encoded, path)
  )
  return whenReady(parsing, (output) => withoutDroppedKeys(schema, encoded, output.data)) as
    | string
    | Promise<string>
}

/** Returns the JSON to send. The function may remove or convert fields, as those of Ajv can. */
function checkWithFunction(
  data: unknown,
  encoded: string,
  isValid: Predicate
): string | Promise<string> {
  const copy: unknown = JSON.parse(encoded)
  const checking = withCatch(
    () => assertValid(copy, isValid),
    (error) => {
      const cause = describeChanges(listChanges(data, encoded))
      throw cause && passes(data, isValid)
        ? new InvalidArgumentError('data', `is not valid${cause}`)
        : error
    }
  )
  return whenReady(checking, () => {
    const checked = JSON.stringify(copy)
    // Parsing alone rounds a raw number with many digits.
    return checked === encoded || checked === JSON.stringify(JSON.parse(encoded))
      ? encoded
      : checked
  })
}

/** Lets the function convert or remove a value before JSON changes it. */
function toConvertedJson(data: unknown, isValid: Predicate): Json {
  const first = withCatch(
    () => toJson(data),
    () => undefined
  )
  if (first?.isChanged === false) {
    return first
  }
  passes(data, isValid)
  return toJson(data)
}

/** Doesn't wait for an asynchronous function, whose answer counts as no. */
function passes(value: unknown, isValid: Predicate): boolean {
  return (
    withCatch(
      () => assertValid(value, isValid),
      () => false
    ) === undefined
  )
}

function assertValid(value: unknown, isValid: Predicate): void | Promise<void> {
  return whenReady(isValid(value), (result) => {
    if (!result) {
      throw new InvalidArgumentError('data', 'is not valid')
    }
    // A function such as zod's `parse` returns the data, which may have fields of these names.
    const isReport = (name: string): boolean => name in Object(result) && !(name in Object(value))
    if (
      ['success', 'issues', 'valid'].some(isReport) ||
      Reflect.get(Object(result) as object, 'error') instanceof Error
    ) {
      const problem = 'must return true or false, not a report; pass the schema itself to json()'
      throw new InvalidArgumentError('isValid', problem)
    }
  })
}

/** A check that says no has led to an error of ours. */
function markFailedCheck(cause: unknown): never {
  if (hasErrorCode(cause, 'ERR_INVALID_ARGUMENT')) {
    throw cause
  }
  const error = Object.isExtensible(cause) ? (cause as Error) : new Error(String(cause), { cause })
  throw Object.assign(error, { [FAILED_CHECK]: true })
}

/** Data that is invalid when it is read is not the fault of the reader's arguments. */
function blameMessage(error: unknown): never {
  const isData = hasErrorCode(error, 'ERR_INVALID_ARGUMENT') && error.parameter === 'data'
  throw isData ? new InvalidMessageError(error.message, { cause: error }) : error
}

/**
 * Creates a codec that encodes text as UTF-8. Encoding throws an {@link InvalidArgumentError} for
 * anything but a string.
 */
export function text(): Codec<string> {
  return {
    encode(data) {
      if (typeof data !== 'string') {
        throw new InvalidArgumentError('data', 'must be a string; use json() for other values')
      }
      return { payload: encodeText(data) }
    },
    decode: (message) => ({ data: decodeText(message) })
  }
}

/**
 * Creates a codec that passes payloads through unchanged, even if they are encrypted. `encode`
 * copies the bytes, so you can safely reuse your buffer.
 */
export function bytes(): Codec<Uint8Array> {
  return {
    encode: (data) => ({ payload: copyBytes(data) }),
    decode({ payload, version }) {
      if (version === 1) {
        warnOnce(`bytes(): ${IS_ENCRYPTED}`)
      }
      return { data: payload }
    }
  }
}

/** Tries whatever the version, because anybody can change that field. Cipher text is too long to be valid UTF-8 by chance. */
function decodeText({ payload, version }: WakuMessage): string {
  try {
    return new TextDecoder('utf-8', { fatal: true }).decode(payload)
  } catch (cause) {
    throw version === 1
      ? new DecryptionError(IS_ENCRYPTED)
      : new InvalidMessageError('the payload is not UTF-8 text', { cause })
  }
}

/** Counts brackets, because parsing would already take the memory. */
function assertDepth(encoded: string): void {
  let depth = 0
  let isInString = false
  for (let index = 0; index < encoded.length; index++) {
    const character = encoded[index]
    if (character === '"') {
      isInString = !isInString
    } else if (isInString) {
      index += character === '\\' ? 1 : 0
    } else if (character === ']' || character === '}') {
      depth--
    } else if ((character === '[' || character === '{') && ++depth > MAX_JSON_DEPTH) {
      throw new InvalidArgumentError('data', `is nested more than ${MAX_JSON_DEPTH} levels deep`)
    }
  }
}
