import { DecryptionError, InvalidArgumentError } from '../../errors.ts'
import { isPromise, whenReady } from '../lib/async/when-ready.ts'
import { copyBytes, encodeText } from '../lib/bytes.ts'
import { warnOnce } from '../lib/input.ts'
import { describeChanges, listChanges } from './json-changes.ts'
import type { WakuMessage } from './message.ts'
import { explainIssue, isSchema, parseWith, type StandardSchema } from './schema.ts'

/** Deeper JSON overflows the stack of code that copies or renders it. */
const MAX_JSON_DEPTH = 1000
export const IS_ENCRYPTED = 'the message is encrypted; use encrypted(codec, keys)'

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
   * have different `keyId`s count their unread messages separately.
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
 * arktype or another Standard Schema library. Senders pass the schema's input, which is sent
 * unchanged, and readers receive the schema's output. The schema may be asynchronous.
 *
 * Your data is validated after it has been converted to JSON. If validation fails, the schema may
 * run again on your original data, to determine whether the conversion caused the failure.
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
 * when a `Date` has become a string.
 *
 * @example
 * ```ts
 * const codec = json((value): value is Chat => typeof (value as Chat)?.text === 'string')
 * ```
 */
export function json<T>(isValid?: (value: unknown) => boolean): Codec<T>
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
      const write: Write = (onLost = warnAboutLost) => {
        const written = toJson(data, onLost)
        // The caller refuses a payload past its limit anyway, and counting 100 MB takes a second.
        assertDepth(written.slice(0, context?.maxPayloadBytes))
        return written
      }
      if (isValid) {
        return {
          payload: encodeText(
            writeIfAccepted(data, write, isValid) ?? checkJson(data, write, isValid)
          )
        }
      }
      const encoded = write()
      // The schema sees what readers will see. It is also a copy, which the caller cannot change meanwhile.
      const checked =
        schema &&
        parseWith(schema, JSON.parse(encoded), (path) => explainIssue(schema, data, encoded, path))
      return whenReady(checked, () => ({ payload: encodeText(encoded) }))
    },
    decode(message) {
      const encoded = decodeText(message)
      assertDepth(encoded)
      const data: unknown = JSON.parse(encoded)
      assertValid(data, isValid)
      return schema ? parseWith(schema, data) : { data }
    }
  }
}

type Predicate = (value: unknown) => unknown

/** Returns the data as JSON, and reports the type of each value that gets lost. */
type Write = (onLost?: (type: string) => void) => string

/** The usual case: returns the JSON if no value is lost, and the function accepts what readers will see without changing it. */
function writeIfAccepted(data: unknown, write: Write, isValid: Predicate): string | undefined {
  try {
    const lost = new Set<string>()
    const encoded = write((type) => lost.add(type))
    const copy: unknown = JSON.parse(encoded)
    if (lost.size > 0 || !passes(copy, isValid) || JSON.stringify(copy) !== encoded) {
      return undefined
    }
    if (!usesToJson(data)) {
      return encoded
    }
    passes(data, isValid) // The function may convert a `Date` in its own way.
    return JSON.stringify(data) === encoded ? encoded : undefined
  } catch {
    return undefined
  }
}

/** Lets the function see the data before JSON too, since it may remove or convert fields, as those of Ajv can. Returns the JSON to send. */
function checkJson(data: unknown, write: Write, isValid: Predicate): string {
  const wasValid = passes(data, isValid)
  const encoded = write()
  const copy: unknown = JSON.parse(encoded)
  try {
    assertValid(copy, isValid)
  } catch (error) {
    const cause = wasValid && describeChanges(listChanges(data, encoded))
    throw cause ? new InvalidArgumentError('data', `is not valid${cause}`) : error
  }
  if (wasValid) {
    return encoded
  }
  // The function may have removed fields only now. Parsing alone rounds a raw number with many digits.
  const checked = JSON.stringify(copy)
  return checked === JSON.stringify(JSON.parse(encoded)) ? encoded : checked
}

function usesToJson(data: unknown): boolean {
  let isUsed = false
  JSON.stringify(data, function (this: Record<string, unknown>, key, value: unknown) {
    isUsed ||= !Object.is(this[key], value)
    return value
  })
  return isUsed
}

function passes(value: unknown, isValid: Predicate): boolean {
  try {
    assertValid(value, isValid)
    return true
  } catch {
    return false
  }
}

function assertValid(value: unknown, isValid: Predicate = () => true): void {
  const result = isValid(value)
  if (!result) {
    throw new InvalidArgumentError('data', 'is not valid')
  }
  // A function such as zod's `parse` returns the data, which may have fields of these names.
  const isReport = ['success', 'issues'].some(
    (name) => name in Object(result) && !(name in Object(value))
  )
  if (isReport || isPromise(result)) {
    warnOnce(
      'the validator passed to json() returned an object or a promise, so every message will be accepted; return a boolean, or pass the schema itself'
    )
    Promise.resolve(result).catch(() => {}) // A stranger's message must not end the process.
  }
}

/**
 * Creates a codec that encodes text as UTF-8. Encoding throws an {@link InvalidArgumentError} for
 * an object that has no meaningful string representation, such as one that would become
 * `[object Object]`.
 */
export function text(): Codec<string> {
  return {
    encode: (data) => ({ payload: encodeText(toText(data)) }),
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
  } catch (error) {
    throw version === 1 ? new DecryptionError(IS_ENCRYPTED) : error
  }
}

function toText(data: unknown): string {
  if (typeof data !== 'string') {
    if (!('toString' in Object(data)) || String(data).includes('[object ')) {
      throw new InvalidArgumentError('data', 'must be a string; use the json() codec for objects')
    }
    warnOnce(
      `text() converted a value of type ${typeof data} to a string; use json() or bytes() instead`
    )
  }
  return data as string // TextEncoder converts it
}

function toJson(data: unknown, onLost: (type: string) => void): string {
  // Maps, sets, bytes, files and promises have a tag, and JSON turns them into plain objects, most of them empty.
  const findLost = (_key: string, value?: { [Symbol.toStringTag]?: string } | null): unknown => {
    const tag = typeof value === 'object' && value?.[Symbol.toStringTag]
    if (tag) {
      onLost(tag)
    }
    return value
  }
  let reason: string = typeof data
  try {
    const encoded: string | undefined = JSON.stringify(data, findLost)
    if (encoded !== undefined) {
      return encoded
    }
  } catch (error) {
    reason = String(error)
  }
  throw new InvalidArgumentError('data', `cannot be serialised as JSON: ${reason}`)
}

function warnAboutLost(type: string): void {
  warnOnce(`json() cannot preserve a value of type ${type}; convert it to an array or a string`)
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
