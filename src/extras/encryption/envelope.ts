import { secp256k1 } from '@noble/curves/secp256k1.js'
import { keccak_256 } from '@noble/hashes/sha3.js'
import { DecryptionError } from '../../errors.ts'

/** Bits of the first byte: how many bytes the length takes, and whether there is a signature. */
const LENGTH_BITS = 0b011
const IS_SIGNED = 0b100

const SIGNATURE_BYTES = 65

/** The plain text is padded to a multiple of this, so that its size reveals less. */
const BLOCK_BYTES = 256

/** The length field has at most three bytes. */
export const MAX_PAYLOAD_BYTES = 0xffffff

/** Decrypted content. */
export interface Decrypted {
  readonly payload: Uint8Array<ArrayBuffer>
  /** The signer's 65-byte public key, or undefined if the message is not signed. */
  readonly signer?: Uint8Array<ArrayBuffer> | undefined
}

/** Decrypted content with its padding. */
export interface Envelope extends Decrypted {
  readonly padding: Uint8Array
  /** It is signed, with a low s and a recovery byte of 0 or 1. Anybody can turn that signature into others that name the same signer. */
  readonly isCanonical: boolean
}

/**
 * Builds the plain text: flags, length, payload, random padding and signature.
 *
 * @param paddingStart - the first bytes of the padding
 * @param optionalBytes - this many at its end are cut off if they would take another block
 * @see 26/WAKU2-PAYLOAD
 */
export function encodeEnvelope(
  payload: Uint8Array,
  signingKey?: Uint8Array,
  paddingStart: Uint8Array = new Uint8Array(),
  optionalBytes = 0
): Uint8Array<ArrayBuffer> {
  const length: number[] = []
  for (let rest = payload.length; rest > 0 || length.length === 0; rest >>>= 8) {
    length.push(rest & 0xff)
  }
  const signatureBytes = signingKey === undefined ? 0 : SIGNATURE_BYTES
  const paddingAt = 1 + length.length + payload.length
  const contentBytes = paddingAt + paddingStart.length - optionalBytes + signatureBytes
  const plain = new Uint8Array(contentBytes + BLOCK_BYTES - (contentBytes % BLOCK_BYTES))
  const signatureAt = plain.length - signatureBytes
  plain.set([length.length | (signingKey === undefined ? 0 : IS_SIGNED), ...length])
  plain.set(payload, 1 + length.length)
  crypto
    .getRandomValues(plain.subarray(paddingAt, signatureAt))
    .set(paddingStart.subarray(0, signatureAt - paddingAt))
  if (signingKey !== undefined) {
    const hash = keccak_256(plain.subarray(0, signatureAt))
    const [recovery = 0, ...signature] = secp256k1.sign(hash, signingKey, {
      prehash: false,
      format: 'recovered'
    })
    plain.set([...signature, recovery], signatureAt)
  }
  return plain
}

/** Whether a plain text says that it has a signature. */
export function hasSignature([flags = 0]: Uint8Array): boolean {
  return (flags & IS_SIGNED) !== 0
}

/**
 * Reads the plain text, and recovers the signer, unless that was done before.
 *
 * @throws a {@link DecryptionError} if it is malformed
 */
export function decodeEnvelope(plain: Uint8Array, signer?: Envelope['signer']): Envelope {
  const [flags = 0] = plain
  const lengthBytes = flags & LENGTH_BITS
  const isSigned = hasSignature(plain)
  const signatureAt = plain.length - (isSigned ? SIGNATURE_BYTES : 0)
  const start = 1 + lengthBytes
  const length = plain.subarray(1, start).reduceRight((value, byte) => value * 256 + byte, 0)
  if (lengthBytes === 0 || start + length > signatureAt) {
    throw new DecryptionError('the decrypted content is malformed')
  }
  const payload = new Uint8Array(plain.subarray(start, start + length))
  const padding = plain.subarray(start + length, signatureAt)
  const signature = isSigned ? readSignature(plain, signatureAt, signer) : { isCanonical: false }
  return { payload, padding, ...signature }
}

function readSignature(
  plain: Uint8Array,
  signatureAt: number,
  signer: Envelope['signer']
): Pick<Envelope, 'signer' | 'isCanonical'> {
  const compact = plain.subarray(signatureAt, signatureAt + SIGNATURE_BYTES - 1)
  const recovery = plain.at(-1) ?? 0
  try {
    // The specification says 27 or 28, implementations write 0 or 1.
    const bytes = Uint8Array.of(recovery % 27, ...compact)
    const signature = secp256k1.Signature.fromBytes(bytes, 'recovered')
    const signed = plain.subarray(0, signatureAt)
    return {
      signer: signer ?? signature.recoverPublicKey(keccak_256(signed)).toBytes(false),
      isCanonical: recovery < 2 && !signature.hasHighS()
    }
  } catch (cause) {
    throw new DecryptionError('the signature is malformed', { cause })
  }
}
