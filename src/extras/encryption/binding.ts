import { sha256 } from '@noble/hashes/sha2.js'
import { concatBytes } from '@noble/hashes/utils.js'
import { encodeText, isSame } from '../../base/lib/bytes.ts'
import { DecryptionError } from '../../errors.ts'
import type { Envelope } from './envelope.ts'
import { skipStamp } from './stamp.ts'

/** A binding consists of these bytes and a hash. Random padding starts so once in 2^64 messages. */
const PREFIX = /* @__PURE__ */ encodeText('wlbound1')
const PREFIX_BYTES = 8
const BINDING_BYTES = 24

/**
 * Ties a signature to one cipher text, so that a reader cannot encrypt the signed content again as a new message. It follows the stamp in
 * the padding, which is signed, and which other libraries ignore.
 *
 * @param parameters - everything besides the plain text that determines the cipher text
 */
export function createBinding(parameters: Uint8Array): Uint8Array {
  return concatBytes(PREFIX, sha256(parameters)).subarray(0, BINDING_BYTES)
}

/**
 * Checks the binding of an envelope, if it has one.
 *
 * @throws a {@link DecryptionError} if the cipher text is not the one that the author made
 */
export function assertBinding({ padding, isCanonical }: Envelope, parameters: Uint8Array): void {
  const binding = skipStamp(padding).subarray(0, BINDING_BYTES)
  if (isBinding(binding) && !(isCanonical && isSame(binding, createBinding(parameters)))) {
    throw new DecryptionError('the message was re-encrypted by someone other than its author')
  }
}

/** Returns the padding after the stamp and the binding, as far as it has them. */
export function skipBinding(padding: Uint8Array): Uint8Array {
  const rest = skipStamp(padding)
  return rest.subarray(isBinding(rest) ? BINDING_BYTES : 0)
}

function isBinding(bytes: Uint8Array): boolean {
  return isSame(bytes.subarray(0, PREFIX_BYTES), PREFIX)
}
