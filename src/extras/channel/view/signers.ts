import { isSame, toHex } from '../../../base/lib/bytes.ts'
import { isBytes } from '../../../base/lib/checks.ts'

/** The numbers p, a and b of y² = x³ + ax + b, for secp256k1 and P-256. Importing the curves would add them to apps that do not sign. */
const CURVES = [
  [0xfffffffffffffffffffffffffffffffffffffffffffffffffffffffefffffc2fn, 0n, 7n],
  [
    0xffffffff00000001000000000000000000000000ffffffffffffffffffffffffn,
    -3n,
    0x5ac635d8aa3a93e7b3ebbd55769886bc651d06b0cc53b0f63bce3c3e27d2604bn
  ]
] as const

export interface Signed {
  readonly signer?: Uint8Array | undefined
}

/** Whether one key has signed both. An empty signer is nobody's key. */
export function haveSameSigner({ signer: a }: Signed, { signer: b }: Signed): boolean {
  return isBytes(a) && isBytes(b) && a.length > 0 && (isSame(a, b) || toKeyName(a) === toKeyName(b))
}

/**
 * Names a key of any scheme. Only the two forms of a point share a name. It has an odd length, so it differs from that of any other
 * bytes. Part of the format.
 */
export function toKeyName(key: Uint8Array): string {
  return isPoint(key) ? toPointName(key) : toHex(key)
}

/** Returns x, and whether y is odd. A compressed point says that in its first byte. */
export function toPointName(key: Uint8Array): string {
  return toHex(key.subarray(1, 33)) + ((key[64] ?? key[0] ?? 0) % 2)
}

/** Whether {@link toPointName} loses nothing of a key. */
function isPoint(key: Uint8Array): boolean {
  if (key.length !== 65 || key[0] !== 4) {
    return key.length === 33 && (key[0] === 2 || key[0] === 3)
  }
  const x = BigInt(`0x${toHex(key.subarray(1, 33))}`)
  const y = BigInt(`0x${toHex(key.subarray(33))}`)
  return CURVES.some(([p, a, b]) => y < p && (x * x * x + a * x + b - y * y) % p === 0n)
}
