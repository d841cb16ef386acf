import { secp256k1 } from '@noble/curves/secp256k1.js'
import { fromBase64, toBase64 } from '../../base/lib/base64url.ts'
import { encodeText, fromHex, randomBytes } from '../../base/lib/bytes.ts'
import { assertText, isBytes } from '../../base/lib/checks.ts'
import { unwrap, warnOnce } from '../../base/lib/input.ts'
import { warnAboutTopic } from '../../base/message/topics.ts'
import { InvalidArgumentError, UnsupportedError } from '../../errors.ts'

/** Length of a symmetric key and of a private key, in bytes. */
const KEY_BYTES = 32

/** Length of a public key as this package writes it, in bytes. */
export const PUBLIC_KEY_BYTES = 65

/** Other libraries may compress a public key to 33 bytes. */
const KEY_LENGTHS: readonly number[] = [KEY_BYTES, 33, PUBLIC_KEY_BYTES]

/** Rounds of PBKDF2 in {@link deriveKey}. */
const DERIVATION_ROUNDS = 600_000

/** A private key and its corresponding public key. */
export interface KeyPair {
  /** The 32-byte private key. */
  readonly privateKey: Uint8Array<ArrayBuffer>
  /** The 65-byte public key, in the uncompressed format that other Waku libraries use. */
  readonly publicKey: Uint8Array<ArrayBuffer>
}

/**
 * Creates a random symmetric key. Anyone who has the key can read the messages encrypted with it.
 */
export function createKey(): Uint8Array<ArrayBuffer> {
  return randomBytes(KEY_BYTES)
}

/**
 * Creates a random key pair. Use it to sign messages, or to receive messages that only its owner
 * can read.
 */
export function createKeyPair(): KeyPair {
  return toKeyPair(secp256k1.utils.randomSecretKey())
}

/**
 * Derives the full key pair from a private key.
 *
 * @throws an {@link InvalidArgumentError} if `privateKey` is not a valid private key
 */
export function toKeyPair(privateKey: Uint8Array<ArrayBuffer>): KeyPair {
  assertPrivateKey('privateKey', privateKey)
  const publicKey = secp256k1.getPublicKey(privateKey, false)
  return { privateKey, publicKey }
}

/**
 * Derives a key from a passphrase, using PBKDF2-SHA-256 with 600,000 iterations. This deliberately
 * takes a few tenths of a second, to slow down brute-force attacks.
 *
 * @param contentTopic - the content topic, which is used as the salt, so the same passphrase
 * produces a different key for each topic
 * @throws an {@link InvalidArgumentError} if the passphrase or the content topic is empty
 * @throws an {@link UnsupportedError} if the page is served over plain HTTP, except from localhost
 */
export async function deriveKey(
  passphrase: string,
  contentTopic: string
): Promise<Uint8Array<ArrayBuffer>> {
  assertText('passphrase', passphrase)
  assertText('contentTopic', contentTopic)
  assertWebCrypto()
  warnAboutTopic(contentTopic)
  if (unwrap(passphrase) !== passphrase) {
    warnOnce(
      'the passphrase contains stray whitespace, quotes or invisible characters, which change the derived key'
    )
  }
  const secret = encodeText(passphrase.normalize('NFKC')) // Keyboards may encode the same text differently.
  const material = await crypto.subtle.importKey('raw', secret, 'PBKDF2', false, ['deriveBits'])
  const salt = encodeText(contentTopic)
  const algorithm = { name: 'PBKDF2', hash: 'SHA-256', salt, iterations: DERIVATION_ROUNDS }
  return new Uint8Array(await crypto.subtle.deriveBits(algorithm, material, 8 * KEY_BYTES))
}

/**
 * Formats a key as a string. If you include the key in a link, put it after the `#`, because
 * browsers do not send that part to servers.
 *
 * @throws an {@link InvalidArgumentError} if the argument is not a key
 */
export function formatKey(key: Uint8Array): string {
  const isCompressed = key?.length === 33 && (key[0] === 2 || key[0] === 3)
  if (!isBytes(key) || (key.length !== PUBLIC_KEY_BYTES && !isCompressed)) {
    assertKey('key', key)
  }
  return toBase64(key)
}

/**
 * Parses a key from the output of {@link formatKey}, or from a hex or base64 string. Whitespace,
 * quotes and a leading `#` are ignored.
 *
 * @throws an {@link InvalidArgumentError} if the text is not a key in one of these formats
 */
export function parseKey(text: string): Uint8Array<ArrayBuffer> {
  assertText('text', text)
  const digits = unwrap(text).replace(/^#|\s|=$|%3D$/gi, '')
  const hex = /^(?:0x)?([\da-f]*)$/i.exec(digits)?.[1]
  if (hex !== undefined && KEY_LENGTHS.includes(hex.length / 2)) {
    return fromHex(hex)
  }
  if (/[^\w+/-]/.test(digits)) {
    throw new InvalidArgumentError('text', 'is neither base64 nor hex; pass only the key itself')
  }
  // The 44 characters of a compressed public key start with the byte 2 or 3.
  // Base64 with digits but only the letters of hex is a truncated hex key.
  if (!/^(.{43}|.{87}|A[^A-Za-f].{42})$/.test(digits) || /\d/.test(hex ?? '')) {
    throw new InvalidArgumentError(
      'text',
      `has ${(hex ?? digits).length} ${hex ? 'hex digits' : 'characters'}, but a key has 43 characters (64 in hex) and a public key has 87 (130 in hex); check that you copied it correctly`
    )
  }
  return fromBase64(digits)
}

/**
 * Checks that the page can encrypt.
 *
 * @throws an {@link UnsupportedError} in a page over plain http, unless it is from localhost
 */
export function assertWebCrypto(): void {
  if (crypto.subtle === undefined) {
    throw new UnsupportedError(
      'encryption requires WebCrypto; serve the page over HTTPS or from localhost'
    )
  }
}

/**
 * Checks a symmetric key.
 *
 * @throws an {@link InvalidArgumentError} unless it is 32 bytes that are not all zero
 */
export function assertKey(parameter: string, key: Uint8Array): void {
  if (!isBytes(key) || key.length !== KEY_BYTES || key.every((byte) => byte === 0)) {
    throw new InvalidArgumentError(
      parameter,
      `must be a key of ${KEY_BYTES} bytes${adviceFor(key)}`
    )
  }
}

/**
 * Checks a private key.
 *
 * @throws an {@link InvalidArgumentError} unless it is a valid secp256k1 key
 */
export function assertPrivateKey(parameter: string, key: Uint8Array): void {
  assertKey(parameter, key)
  if (!secp256k1.utils.isValidSecretKey(key)) {
    throw new InvalidArgumentError(parameter, 'must be a secp256k1 private key')
  }
}

/**
 * Checks a public key.
 *
 * @throws an {@link InvalidArgumentError} unless it is a valid secp256k1 key, 33 or 65 bytes long
 */
export function assertPublicKey(parameter: string, key: Uint8Array): void {
  if (!isBytes(key) || !secp256k1.utils.isValidPublicKey(key)) {
    throw new InvalidArgumentError(parameter, `must be a secp256k1 public key${adviceFor(key)}`)
  }
}

function adviceFor(key: unknown): string {
  if (typeof key === 'string') {
    return '; use parseKey for text, or deriveKey for a passphrase'
  }
  return key instanceof Promise ? '; await it first' : ''
}
