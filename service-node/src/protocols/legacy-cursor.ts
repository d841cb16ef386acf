import { MESSAGE_HASH_BYTES } from 'waku-light/internal'
import type { ArchiveKey } from '../archive/order.ts'

const DIGEST_BYTES = 32

/**
 * Returns the digest for a cursor of the older protocols: the last message's digest, followed by the message hash if the next message
 * has the same time and digest. Otherwise the next page would skip the rest of the equal messages. These are not rare: a float of
 * seconds covers two minutes. Clients return a cursor unchanged.
 */
export function toCursorDigest(
  last: ArchiveKey,
  next: ArchiveKey | undefined
): Uint8Array<ArrayBuffer> {
  const { time, digest = new Uint8Array(), hash = new Uint8Array() } = last
  const isTie =
    next?.digest !== undefined && next.time === time && Buffer.compare(next.digest, digest) === 0
  return isTie ? Uint8Array.of(...digest, ...hash) : Uint8Array.from(digest)
}

/** Returns the digest of a cursor, and the hash if it has one. Returns undefined if this node did not create the cursor. */
export function readCursorDigest(
  bytes: Uint8Array
): { digest: Uint8Array; hash?: Uint8Array } | undefined {
  if (bytes.length === DIGEST_BYTES) {
    return { digest: bytes }
  }
  return bytes.length === DIGEST_BYTES + MESSAGE_HASH_BYTES
    ? { digest: bytes.subarray(0, DIGEST_BYTES), hash: bytes.subarray(DIGEST_BYTES) }
    : undefined
}
