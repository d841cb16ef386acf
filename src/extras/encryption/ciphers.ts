import { secp256k1 } from '@noble/curves/secp256k1.js'
import { hmac } from '@noble/hashes/hmac.js'
import { sha256 } from '@noble/hashes/sha2.js'
import { concatBytes } from '@noble/hashes/utils.js'
import { isSame, randomBytes } from '../../base/lib/bytes.ts'
import { createKeyPair, type KeyPair, PUBLIC_KEY_BYTES, toKeyPair } from './keys.ts'

export const NONCE_BYTES = 12
export const TAG_BYTES = 16
const IV_BYTES = 16
const MAC_BYTES = 32
/** An uncompressed point has one byte for its form, then x and y. */
const Y_START = 33

/** Returns the plain text, given everything else that determines the cipher text. Is called before the first `await`. */
export type CreatePlain = (parameters: Uint8Array) => Uint8Array<ArrayBuffer>

/** A plain text, and the parameters that {@link CreatePlain} would get for its cipher text. */
export interface Deciphered {
  readonly plain: Uint8Array
  readonly parameters: Uint8Array
  readonly shared?: SharedSecret
}

/** What the keys of a message for a public key are made from. */
export interface SharedSecret {
  readonly secret: Uint8Array
  /** The reader has written the message, and is not its recipient. */
  readonly isOwn: boolean
}

/** The symmetric key that was imported last. Most calls use it again. */
let lastKey: { readonly bytes: Uint8Array; readonly imported: Promise<CryptoKey> } | undefined

function importSymmetricKey(bytes: Uint8Array): Promise<CryptoKey> {
  if (lastKey === undefined || !isSame(lastKey.bytes, bytes)) {
    const imported = importKey(bytes, 'AES-GCM', 'encrypt', 'decrypt')
    lastKey = { bytes: new Uint8Array(bytes), imported }
  }
  return lastKey.imported
}

/** AES-256-GCM: cipher text, tag, nonce. */
export async function encryptSymmetric(
  createPlain: CreatePlain,
  key: Uint8Array
): Promise<Uint8Array<ArrayBuffer>> {
  const iv = randomBytes(NONCE_BYTES)
  const plain = createPlain(concatBytes(key, iv))
  const aes = await importSymmetricKey(key)
  return concatBytes(
    new Uint8Array(await crypto.subtle.encrypt({ name: 'AES-GCM', iv }, aes, plain)),
    iv
  )
}

export async function decryptSymmetric(
  bytes: Uint8Array<ArrayBuffer>,
  key: Uint8Array
): Promise<Deciphered> {
  if (bytes.length < TAG_BYTES + NONCE_BYTES) {
    throw new RangeError('the ciphertext is too short')
  }
  const iv = bytes.subarray(-NONCE_BYTES)
  const parameters = concatBytes(key, iv)
  const aes = await importSymmetricKey(key)
  const content = bytes.subarray(0, -NONCE_BYTES)
  const plain = await crypto.subtle.decrypt({ name: 'AES-GCM', iv }, aes, content)
  return { plain: new Uint8Array(plain), parameters }
}

/** ECIES: ephemeral public key, initialisation vector, AES-128-CTR cipher text, HMAC-SHA-256 of the last two. */
export async function encryptAsymmetric(
  createPlain: CreatePlain,
  publicKey: Uint8Array,
  signingKey: Uint8Array | undefined
): Promise<Uint8Array<ArrayBuffer>> {
  const counter = randomBytes(IV_BYTES)
  const ephemeral = signingKey ? deriveEphemeral(signingKey, counter) : createKeyPair()
  const { cipherKey, macKey } = toKeys(deriveSecret(ephemeral.privateKey, publicKey))
  const plain = createPlain(toParameters(ephemeral.publicKey, counter, macKey))
  const aes = await importKey(cipherKey, 'AES-CTR', 'encrypt')
  const content = await crypto.subtle.encrypt({ name: 'AES-CTR', counter, length: 128 }, aes, plain)
  const body = concatBytes(counter, new Uint8Array(content))
  const mac = await crypto.subtle.sign('HMAC', await importKey(macKey, 'HMAC', 'sign'), body)
  return concatBytes(ephemeral.publicKey, body, new Uint8Array(mac))
}

/** @param known - from an earlier call with the same bytes, which has checked their authentication code */
export async function decryptAsymmetric(
  bytes: Uint8Array<ArrayBuffer>,
  privateKey: Uint8Array,
  recipient: Uint8Array | undefined,
  known?: SharedSecret
): Promise<Deciphered> {
  const sender = bytes.subarray(0, PUBLIC_KEY_BYTES)
  const body = bytes.subarray(PUBLIC_KEY_BYTES, -MAC_BYTES)
  const shared = known ?? findSecret(sender, body.subarray(0, IV_BYTES), privateKey, recipient)
  const { cipherKey, macKey } = toKeys(shared.secret)
  if (known === undefined) {
    const mac = await importKey(macKey, 'HMAC', 'verify')
    if (!(await crypto.subtle.verify('HMAC', mac, bytes.subarray(-MAC_BYTES), body))) {
      throw new RangeError('the message authentication code is invalid')
    }
  }
  const counter = body.subarray(0, IV_BYTES)
  const aes = await importKey(cipherKey, 'AES-CTR', 'decrypt')
  const content = body.subarray(IV_BYTES)
  const plain = await crypto.subtle.decrypt({ name: 'AES-CTR', counter, length: 128 }, aes, content)
  return { plain: new Uint8Array(plain), parameters: toParameters(sender, counter, macKey), shared }
}

function findSecret(
  sender: Uint8Array,
  iv: Uint8Array,
  privateKey: Uint8Array,
  recipient: Uint8Array | undefined
): SharedSecret {
  const own = recipient && deriveEphemeral(privateKey, iv)
  return recipient && own && isSameOrNegated(own.publicKey, sender)
    ? { secret: deriveSecret(own.privateKey, recipient), isOwn: true }
    : { secret: deriveSecret(privateKey, sender), isOwn: false }
}

/** Leaves out y, because the negated point gives the same message. The shared key stands for the recipient. */
function toParameters(ephemeral: Uint8Array, iv: Uint8Array, macKey: Uint8Array): Uint8Array {
  return concatBytes(ephemeral.subarray(1, Y_START), iv, macKey)
}

/** The recipient can decrypt with either point, and both have one replay id. So the author must be able to read both, too. */
function isSameOrNegated(a: Uint8Array, b: Uint8Array): boolean {
  return secp256k1.Point.fromBytes(a).x === secp256k1.Point.fromBytes(b).x
}

/**
 * Derives the key pair that is used for one message only. Its author can derive it again to read the message; to everybody else it looks
 * random.
 */
function deriveEphemeral(signingKey: Uint8Array, iv: Uint8Array): KeyPair {
  return toKeyPair(hmac(sha256, signingKey, iv))
}

/** Derives the secret that both sides share from one side's private key and the other side's public key (ECDH). */
function deriveSecret(privateKey: Uint8Array, publicKey: Uint8Array): Uint8Array {
  const [, ...x] = secp256k1.getSharedSecret(privateKey, publicKey)
  return sha256(Uint8Array.of(0, 0, 0, 1, ...x))
}

function toKeys(secret: Uint8Array): {
  readonly cipherKey: Uint8Array
  readonly macKey: Uint8Array
} {
  return { cipherKey: secret.subarray(0, 16), macKey: sha256(secret.subarray(16)) }
}

async function importKey(
  bytes: Uint8Array,
  name: string,
  ...usages: KeyUsage[]
): Promise<CryptoKey> {
  const algorithm = { name, hash: 'SHA-256' } // only HMAC has a hash
  return await crypto.subtle.importKey('raw', new Uint8Array(bytes), algorithm, false, usages)
}
