import { secp256k1 } from '@noble/curves/secp256k1.js'
import { InvalidArgumentError, UnsupportedError } from '../errors.ts'
import { encodeText } from '../lib/bytes.ts'
import { assertText, isBytes } from '../lib/checks.ts'
import { change, openDatabase, resultOf, toStorageError } from '../lib/indexed-db.ts'

/** Length of a symmetric key and of a private key, in bytes. */
const KEY_BYTES = 32

/** Length of a public key as this package writes it, in bytes. */
export const PUBLIC_KEY_BYTES = 65

/** Rounds of PBKDF2 in {@link deriveKey}. */
const DERIVATION_ROUNDS = 600_000

/** A private key and the public key that belongs to it. */
export interface KeyPair {
  /** 32 bytes. */
  readonly privateKey: Uint8Array<ArrayBuffer>
  /** 65 bytes: uncompressed, as other Waku libraries write it. */
  readonly publicKey: Uint8Array<ArrayBuffer>
}

/** Creates a random key for messages that everybody with this key can read. */
export function createKey(): Uint8Array<ArrayBuffer> {
  return crypto.getRandomValues(new Uint8Array(KEY_BYTES))
}

/** Creates a random key pair, to sign messages or to receive messages that only one person can read. */
export function createKeyPair(): KeyPair {
  return toKeyPair(secp256k1.utils.randomSecretKey())
}

/**
 * Returns the key pair of a private key.
 *
 * @throws {@link InvalidArgumentError} if it is not a private key
 */
export function toKeyPair(privateKey: Uint8Array<ArrayBuffer>): KeyPair {
  assertPrivateKey('privateKey', privateKey)
  const publicKey = secp256k1.getPublicKey(privateKey, false) as Uint8Array<ArrayBuffer>
  return { privateKey, publicKey }
}

/**
 * Derives a key from a passphrase, with PBKDF2-SHA-256 and 600,000 rounds. This takes a few tenths of a second, to slow down
 * brute-force attacks.
 *
 * @param contentTopic - the salt: the same passphrase gives a different key for each topic
 * @throws {@link InvalidArgumentError} for empty text
 * @throws {@link UnsupportedError} in a page over plain http
 */
export async function deriveKey(
  passphrase: string,
  contentTopic: string
): Promise<Uint8Array<ArrayBuffer>> {
  assertText('passphrase', passphrase)
  assertText('contentTopic', contentTopic)
  assertWebCrypto()
  const secret = encodeText(passphrase.normalize('NFKC')) // Keyboards may encode the same text differently.
  const material = await crypto.subtle.importKey('raw', secret, 'PBKDF2', false, ['deriveBits'])
  const salt = encodeText(contentTopic)
  const algorithm = { name: 'PBKDF2', hash: 'SHA-256', salt, iterations: DERIVATION_ROUNDS }
  return new Uint8Array(await crypto.subtle.deriveBits(algorithm, material, 8 * KEY_BYTES))
}

/**
 * Formats a symmetric key or a public key as text for a link. Put it after the `#`, because browsers do not send that part to servers.
 *
 * @throws {@link InvalidArgumentError} for anything else
 */
export function formatKey(key: Uint8Array): string {
  if (!isBytes(key) || key.length !== PUBLIC_KEY_BYTES) {
    assertKey('key', key)
  }
  return btoa(String.fromCharCode(...key))
    .replaceAll('+', '-')
    .replaceAll('/', '_')
    .replace('=', '')
}

/**
 * Parses a key that {@link formatKey} has formatted.
 *
 * @throws {@link InvalidArgumentError} for anything else
 */
export function parseKey(text: string): Uint8Array<ArrayBuffer> {
  if (typeof text !== 'string' || !/^([\w-]{43}|[\w-]{87})$/.test(text)) {
    throw new InvalidArgumentError('text', 'must be a key of 43 characters, or a public key of 87')
  }
  const binary = atob(text.replaceAll('-', '+').replaceAll('_', '/'))
  return Uint8Array.from(binary, (character) => character.charCodeAt(0))
}

/**
 * Loads the user's key pair from IndexedDB, and creates it on the first visit. Every script of the page's origin can read it.
 *
 * @param name - of the database
 * @throws {@link StorageError} or {@link StorageFullError} if the key cannot be read or stored
 */
export async function loadKeyPair(name: string): Promise<KeyPair> {
  assertText('name', name)
  try {
    const database = await openDatabase(name, {
      version: 1,
      upgrade: ({ result }) => result.createObjectStore('keys'),
      onLost: () => {}
    })
    try {
      const privateKey = await change(database, ['keys'], async (keys) => {
        const stored = await resultOf<Uint8Array<ArrayBuffer> | undefined>(keys?.get('private'))
        const key = stored ?? createKeyPair().privateKey
        await resultOf(keys.put(key, 'private'))
        return key
      })
      return toKeyPair(privateKey)
    } finally {
      database.close()
    }
  } catch (error) {
    throw toStorageError(error)
  }
}

/**
 * Checks that the page can encrypt.
 *
 * @throws {@link UnsupportedError} in a page over plain http, unless it is from localhost
 */
export function assertWebCrypto(): void {
  if (crypto.subtle === undefined) {
    throw new UnsupportedError('browsers encrypt only in pages from https or localhost')
  }
}

/**
 * Checks a symmetric key.
 *
 * @throws {@link InvalidArgumentError} unless it is 32 bytes that are not all zero
 */
export function assertKey(parameter: string, key: Uint8Array): void {
  if (!isBytes(key) || key.length !== KEY_BYTES || key.every((byte) => byte === 0)) {
    throw new InvalidArgumentError(parameter, `must be a key of ${KEY_BYTES} bytes`)
  }
}

/**
 * Checks a private key.
 *
 * @throws {@link InvalidArgumentError} unless it is a valid secp256k1 key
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
 * @throws {@link InvalidArgumentError} unless it is a valid secp256k1 key, 33 or 65 bytes long
 */
export function assertPublicKey(parameter: string, key: Uint8Array): void {
  if (!isBytes(key) || !secp256k1.utils.isValidPublicKey(key)) {
    throw new InvalidArgumentError(parameter, 'must be a secp256k1 public key')
  }
}
