import { bytesToHex, hexToBytes } from '@noble/hashes/utils.js'

/** The order of the curve BN254. Every value of the circuit is below it. */
export const ORDER = 21888242871839275222246405745257275088548364400416034343698204186575808495617n

export function fromLittleEndian(bytes: Uint8Array): bigint {
  return BigInt(`0x0${bytesToHex(bytes.toReversed())}`)
}

export function toLittleEndian(value: bigint | number, length = 32): Uint8Array {
  return hexToBytes(value.toString(16).padStart(2 * length, '0')).reverse()
}
