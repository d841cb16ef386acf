import { secp256k1 } from '@noble/curves/secp256k1.js'
import { keccak_256 } from '@noble/hashes/sha3.js'

type Bytes = Uint8Array<ArrayBuffer>

const importKey = (key: Bytes) =>
  crypto.subtle.importKey('raw', key, 'AES-GCM', false, ['encrypt', 'decrypt'])

/** Decrypts a message of a room, without the library. */
export async function unseal(payload: Bytes, key: Bytes): Promise<Bytes> {
  const algorithm = { name: 'AES-GCM', iv: payload.slice(-12) }
  return new Uint8Array(
    await crypto.subtle.decrypt(algorithm, await importKey(key), payload.slice(0, -12))
  )
}

/** Encrypts an envelope for a room, without the library. */
export async function seal(
  plain: Bytes,
  key: Bytes,
  iv = crypto.getRandomValues(new Uint8Array(12))
): Promise<{ payload: Bytes; version: number }> {
  const sealed = await crypto.subtle.encrypt({ name: 'AES-GCM', iv }, await importKey(key), plain)
  return { payload: Uint8Array.of(...new Uint8Array(sealed), ...iv), version: 1 }
}

/** Returns the envelope with other spellings of its signature, which all recover the same signer. */
export function respell(plain: Bytes): Bytes[] {
  const recovery = plain.at(-1)!
  const { r, s } = secp256k1.Signature.fromBytes(plain.slice(-65, -1))
  const negated = new secp256k1.Signature(r, secp256k1.Point.Fn.neg(s)).toBytes()
  return [
    plain.with(-1, recovery + 27),
    plain.with(-1, recovery + 54),
    Uint8Array.of(...plain.slice(0, -65), ...negated, recovery ^ 1)
  ]
}

/** Reads a signed envelope of up to 255 bytes by the rules of earlier releases. */
export function readAsBefore(plain: Bytes): { payload: Bytes; signer: Bytes; writtenAt?: bigint } {
  const end = 2 + plain[1]!
  const signature = Uint8Array.of(plain.at(-1)! % 27, ...plain.slice(-65, -1))
  const signer = secp256k1.Signature.fromBytes(signature, 'recovered')
    .recoverPublicKey(keccak_256(plain.slice(0, -65)))
    .toBytes(false)
  const hasStamp = new TextDecoder().decode(plain.slice(end, end + 8)) === 'wlstamp1'
  return {
    payload: plain.slice(2, end),
    signer,
    ...(hasStamp && { writtenAt: new DataView(plain.buffer).getBigInt64(end + 8) })
  }
}
