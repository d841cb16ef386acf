import { concatBytes } from '@noble/hashes/utils.js'
import { copyBytes } from '../../base/lib/bytes.ts'
import { assertKnownKeys, assertObject, definedOnly, isBytes } from '../../base/lib/checks.ts'
import type { EncodeContext } from '../../base/message/codec.ts'
import type { WakuMessage } from '../../base/message/message.ts'
import { DecryptionError, InvalidArgumentError, MessageTooLargeError } from '../../errors.ts'
import { assertBinding, createBinding } from './binding.ts'
import {
  type CreatePlain,
  type Deciphered,
  decryptAsymmetric,
  decryptSymmetric,
  encryptAsymmetric,
  encryptSymmetric
} from './ciphers.ts'
import {
  type Decrypted,
  decodeEnvelope,
  type Envelope,
  encodeEnvelope,
  hasSignature,
  MAX_PAYLOAD_BYTES
} from './envelope.ts'
import { assertKey, assertPrivateKey, assertPublicKey, assertWebCrypto } from './keys.ts'
import { createLifetime } from './lifetime.ts'
import type { Memo } from './memos.ts'
import { createStamp } from './stamp.ts'

/** `WakuMessage.version` of encrypted payloads. */
const VERSION = 1

/** Options for {@link encrypt}. Pass either `key` or `publicKey`. */
export interface EncryptOptions {
  /** A symmetric key of 32 bytes. Anyone who has it can read the message. */
  readonly key?: Uint8Array | undefined
  /** The public key of the recipient. */
  readonly publicKey?: Uint8Array | undefined
  /** The private key to sign the message with, so that readers can identify its author. */
  readonly signingKey?: Uint8Array | undefined
}

/** Options for {@link decrypt}. Pass either `key` or `privateKey`. */
export interface DecryptOptions {
  /** The 32-byte symmetric key that the message was encrypted with. */
  readonly key?: Uint8Array | undefined
  /** The private key of the recipient. */
  readonly privateKey?: Uint8Array | undefined
  /**
   * The public key of the other person in a conversation. Pass it to also decrypt your own
   * messages: those that you encrypted for this key and signed with `privateKey`.
   */
  readonly publicKey?: Uint8Array | undefined
}

/**
 * The message fields that {@link encrypt} returns, ready to pass to {@link LightPushClient.push}.
 */
export type EncryptedPayload = Required<Pick<WakuMessage, 'payload' | 'version'>>

/**
 * Encrypts a payload using version 1 of the 26/WAKU2-PAYLOAD format, which other Waku libraries can
 * read.
 *
 * @throws a {@link MessageTooLargeError} if the payload is 16 MiB or larger, which the format
 * doesn't support
 * @throws an {@link InvalidArgumentError} if a key has an invalid length or format
 * @throws an {@link UnsupportedError} if the page is served over plain HTTP, except from localhost
 *
 * @example
 * ```ts
 * const key = createKey()
 * await lightPush.push({ contentTopic, ...(await encrypt(payload, { key })) })
 * ```
 */
export async function encrypt(
  payload: Uint8Array,
  options: EncryptOptions
): Promise<EncryptedPayload> {
  return await sealEnvelope(payload, options)
}

/** The most that encryption and the other fields of a message usually add to a payload. */
const MAX_OVERHEAD_BYTES = 1_024

/** Like {@link encrypt}. With a context, the padding states the topic, the time of writing, and whether the message is ephemeral. Reads its arguments at once. */
export async function sealEnvelope(
  payload: Uint8Array,
  options: EncryptOptions,
  context?: EncodeContext
): Promise<EncryptedPayload> {
  assertEncryptOptions(options)
  const { key, publicKey, signingKey } = options
  if (typeof payload !== 'object' || payload?.length === undefined) {
    throw new InvalidArgumentError('payload', 'must be a Uint8Array; use TextEncoder for text')
  }
  const limitBytes = Math.min(MAX_PAYLOAD_BYTES, context?.maxPayloadBytes ?? Infinity)
  if (payload.length > limitBytes) {
    throw new MessageTooLargeError(payload.length, limitBytes)
  }
  // `texts.map(codec.encode)` passes an index as the context.
  const stamp = typeof context === 'object' ? createStamp(context) : new Uint8Array()
  const lifetime = createLifetime(context?.ephemeral)
  const createPlain: CreatePlain = (parameters) =>
    encodeEnvelope(
      payload,
      signingKey,
      concatBytes(stamp, signingKey ? createBinding(parameters) : new Uint8Array(), lifetime),
      // The lifetime must not push a message past the limit.
      payload.length > limitBytes - MAX_OVERHEAD_BYTES ? lifetime.length : 0
    )
  const encrypted =
    key === undefined
      ? await encryptAsymmetric(createPlain, publicKey as Uint8Array, signingKey)
      : await encryptSymmetric(createPlain, key)
  return { payload: encrypted, version: VERSION }
}

/**
 * Decrypts the payload of a message. It doesn't detect replays of an unchanged payload.
 *
 * Decryption takes one or two milliseconds for a signed message, and is about 20 times faster for
 * an unsigned one.
 *
 * @returns the payload, and the signer's public key if the message is signed
 * @throws a {@link DecryptionError} if the message is not encrypted, was encrypted with a different
 * key, was altered, or is found to contain signed content that someone re-encrypted
 * @throws an {@link InvalidArgumentError} if a key has an invalid length or format
 * @throws an {@link UnsupportedError} if the page is served over plain HTTP, except from localhost
 *
 * @example
 * ```ts
 * for await (const message of store.query({ contentTopics })) {
 *   const { payload, signer } = await decrypt(message, { key })
 * }
 * ```
 */
export async function decrypt(
  message: Pick<WakuMessage, 'payload' | 'version'>,
  options: DecryptOptions
): Promise<Decrypted> {
  assertDecryptOptions(options)
  const { payload, signer } = await openEnvelope(message, options)
  return signer ? { payload, signer } : { payload }
}

/** Decrypts with keys that are already checked. */
export async function openEnvelope(
  message: Pick<WakuMessage, 'payload' | 'version'>,
  { key, privateKey, publicKey }: DecryptOptions,
  memo?: Memo
): Promise<Envelope> {
  if (message.version !== VERSION) {
    throw new DecryptionError('the message is not encrypted')
  }
  const payload = copyBytes(message.payload)
  let known = memo && key === undefined ? await memo.recall(payload) : undefined
  let deciphered: Deciphered
  try {
    deciphered = await (key === undefined
      ? decryptAsymmetric(payload, privateKey as Uint8Array, publicKey, known?.shared)
      : decryptSymmetric(payload, key))
  } catch (cause) {
    const error = new DecryptionError('the key is wrong, or the message was altered', { cause })
    // Many recipients share a topic, each with their own key pair. The members of a room share one key.
    throw Object.assign(error, { isForOthers: key === undefined })
  }
  const { plain, parameters, shared } = deciphered
  if (key !== undefined && hasSignature(plain)) {
    known = await memo?.recall(payload)
  }
  const envelope = decodeEnvelope(plain, known?.signer)
  assertBinding(envelope, parameters)
  if (known === undefined) {
    await memo?.keep(payload, { signer: envelope.signer, shared })
  }
  return envelope
}

/** @throws an {@link InvalidArgumentError} */
export function assertEncryptOptions(options: EncryptOptions): void {
  assertKeys(
    options,
    { key: assertKey, publicKey: assertPublicKey },
    { signingKey: assertPrivateKey }
  )
}

/** @throws an {@link InvalidArgumentError} */
export function assertDecryptOptions(options: DecryptOptions): void {
  assertKeys(
    options,
    { key: assertKey, privateKey: assertPrivateKey },
    { publicKey: assertPublicKey }
  )
}

type Assertions = Readonly<Record<string, (parameter: string, key: Uint8Array) => void>>

/** Checks that options have one of the keys in `either`, and no others than the `optional` ones. */
function assertKeys(options: object, either: Assertions, optional: Assertions): void {
  assertWebCrypto()
  assertObject('options', options)
  if (isBytes(options)) {
    throw new InvalidArgumentError(
      'options',
      'must be an object such as { key }, not the key itself'
    )
  }
  const names = Object.keys(either)
  const assertions = { ...either, ...optional }
  assertKnownKeys(options, Object.keys(assertions))
  const given = Object.entries(definedOnly(options)) as [string, Uint8Array][]
  if (given.filter(([name]) => name in either).length !== 1) {
    throw new InvalidArgumentError(
      'options',
      `must include either \`${names.join('` or `')}\`, but not both`
    )
  }
  for (const [name, key] of given) {
    assertions[name]?.(name, key)
  }
}
