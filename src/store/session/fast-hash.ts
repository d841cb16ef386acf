import { concatBytes } from '@noble/hashes/utils.js'
import { findBuiltIn } from '../../base/lib/built-in.ts'
import { type HashedFields, messageHash, toHashedParts } from '../../base/message/message.ts'

type Hash = Uint8Array<ArrayBuffer>

/** From this size of payload on, the platform's SHA-256 saves more than calling it costs. */
const NATIVE_BYTES = 4_096

/** Like {@link messageHash}, but leaves large messages to the platform. In a page, the result can then be a promise, which never rejects. */
export function hashFast(
  pubsubTopic: string,
  message: HashedFields,
  mayWait = true
): Hash | Promise<Hash> {
  if (message.payload.length < NATIVE_BYTES) {
    return messageHash(pubsubTopic, message)
  }
  const parts = toHashedParts(pubsubTopic, message)
  const native = findBuiltIn('node:crypto')?.createHash('sha256')
  if (native !== undefined) {
    parts.forEach((part) => native.update(part))
    return new Uint8Array(native.digest())
  }
  // A page over plain http has no WebCrypto, and a polyfill may lack this method.
  if (!mayWait || globalThis.crypto?.subtle?.digest === undefined) {
    return messageHash(pubsubTopic, message)
  }
  return hashWithWebCrypto(parts).catch(() => messageHash(pubsubTopic, message))
}

async function hashWithWebCrypto(parts: readonly Uint8Array[]): Promise<Hash> {
  return new Uint8Array(await crypto.subtle.digest('SHA-256', concatBytes(...parts)))
}
