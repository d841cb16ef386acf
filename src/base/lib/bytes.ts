import { bytesToHex, hexToBytes } from '@noble/hashes/utils.js'
import { compare } from 'uint8arrays/compare'
import { equals } from 'uint8arrays/equals'
import { InvalidArgumentError } from '../../errors.ts'
import { isBytes } from './checks.ts'

/** Converts bytes to a lowercase hex string. */
export function toHex(bytes: Uint8Array): string {
  return bytesToHex(bytes)
}

/**
 * Converts a hex string, in upper or lower case, to bytes.
 *
 * @throws an {@link InvalidArgumentError} if the string has an odd length or contains a character
 * that isn't a hex digit
 */
export function fromHex(text: string): Uint8Array<ArrayBuffer> {
  if (typeof text !== 'string' || text.length % 2 !== 0 || !/^[0-9a-f]*$/i.test(text)) {
    throw new InvalidArgumentError(
      'text',
      'must be an even number of hexadecimal digits, without 0x, quotes or whitespace'
    )
  }
  return hexToBytes(text)
}

/** Compares bytes in lexicographic order; for `sort()`. */
export const compareBytes: (a: Uint8Array, b: Uint8Array) => number = compare

/** True if both are defined and hold the same bytes. */
export function isSame(a: Uint8Array | undefined, b: Uint8Array | undefined): boolean {
  return a !== undefined && b !== undefined && equals(a, b)
}

/** Copies bytes that the caller may change later. Returns anything else unchanged, for validation to reject. */
export function copyBytes(bytes: Uint8Array): Uint8Array<ArrayBuffer> {
  return isBytes(bytes) ? new Uint8Array(bytes) : bytes
}

const encoder = /* @__PURE__ */ new TextEncoder()

/** Encodes text as UTF-8. */
export function encodeText(text: string): Uint8Array<ArrayBuffer> {
  return encoder.encode(text)
}

/**
 * Creates a function that calls `compute` only for another text than last time. Consecutive messages mostly have the same topics.
 * Callers share the result, and must not change it.
 */
export function rememberLast<T>(compute: (text: string) => T): (text: string) => T {
  let last: { readonly text: string; readonly result: T } | undefined
  return (text) => {
    if (last === undefined || last.text !== text) {
      last = { text, result: compute(text) }
    }
    return last.result
  }
}

/** Returns up to 65,536 random bytes. */
export function randomBytes(length: number): Uint8Array<ArrayBuffer> {
  return crypto.getRandomValues(new Uint8Array(length))
}

/** Creates a random id of hexadecimal digits, two for each byte. */
export function createRequestId(lengthBytes = 10): string {
  return toHex(randomBytes(lengthBytes))
}
