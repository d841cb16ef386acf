// A file is cut into parts, and each part is one message. If there are several, their list is stored in the same way, and so on,
// until one part is left. Parts are named by their message hashes, so that one determines every byte of the file.
//
// The format, version 1. Numbers are big-endian, and test/extras/files/format-1.json is an example.
//
// - A part is a message without `meta`. Its payload is AES-256-GCM: cipher text, tag (16 bytes), random nonce (12).
// - Its content topic is `/{application}/{version}/file-{id}/wlf1`. The id is the first 16 bytes, in hex, of SHA-256 over `wlf1 topic`
//   and the key.
// - An entry names a part: message hash (32 bytes), timestamp (8), size before encryption (4). A list is a sequence of entries.
// - If a file has several parts, each has 1,024 to 152,576 bytes. The one part that no list names is the root.
// - A reference is `wlf1.` and base64url without padding of: key (32 bytes), the root's entry (44), size of the file (4), number of
//   lists (1), four texts, and the first 4 bytes of SHA-256 over all of that. The texts are `/{application}/{version}`, pubsub topic,
//   name and type. Each is a length byte and UTF-8, and the last three may be empty.

import { DEFAULT_MAX_MESSAGE_BYTES, MESSAGE_HASH_BYTES } from '../../base/message/message.ts'
import { DecryptionError } from '../../errors.ts'

/** Where to find a part. */
export interface Part {
  readonly messageHash: Uint8Array
  /** In nanoseconds. For nodes that cannot look up hashes. */
  readonly timestamp: bigint
  /** Before encryption. */
  readonly sizeBytes: number
}

/** The size of a {@link Part} in a list: hash, timestamp and size. */
export const ENTRY_BYTES = 44

/** What encryption adds to a part: tag and nonce. */
export const CIPHER_BYTES = 28

/** No part of a list is smaller, which limits the number of requests that a sender can cause. */
export const MIN_PART_BYTES = 1_024

/** No part is larger, even if the network allows it: it has to arrive within 20 s. */
export const MAX_PART_BYTES = DEFAULT_MAX_MESSAGE_BYTES

const SIZE_START = 40

export function encodeParts(parts: readonly Part[]): Uint8Array<ArrayBuffer> {
  const bytes = new Uint8Array(parts.length * ENTRY_BYTES)
  const view = new DataView(bytes.buffer)
  parts.forEach(({ messageHash, timestamp, sizeBytes }, index) => {
    const start = index * ENTRY_BYTES
    bytes.set(messageHash, start)
    view.setBigInt64(start + MESSAGE_HASH_BYTES, timestamp)
    view.setUint32(start + SIZE_START, sizeBytes)
  })
  return bytes
}

export function decodePart(bytes: Uint8Array, start: number): Part {
  const view = new DataView(bytes.buffer, bytes.byteOffset + start, ENTRY_BYTES)
  return {
    messageHash: bytes.slice(start, start + MESSAGE_HASH_BYTES),
    timestamp: view.getBigInt64(MESSAGE_HASH_BYTES),
    sizeBytes: view.getUint32(SIZE_START)
  }
}

/**
 * Decodes a list of parts.
 *
 * @param depth - of these parts: 0 if they hold the file, 1 if they hold the list of those, and so on
 * @throws a {@link DecryptionError} unless they can belong to a file of that size
 */
export function decodeParts(bytes: Uint8Array, depth: number, fileBytes: number): Part[] {
  const parts = Array.from({ length: Math.floor(bytes.length / ENTRY_BYTES) }, (_, index) =>
    decodePart(bytes, index * ENTRY_BYTES)
  )
  if (
    bytes.length % ENTRY_BYTES !== 0 ||
    parts.some(({ sizeBytes }) => sizeBytes < MIN_PART_BYTES) ||
    !canBelong(parts, depth, fileBytes)
  ) {
    throw new DecryptionError('the file was uploaded with an invalid list of parts')
  }
  return parts
}

/** True if all parts of one depth have a size that is possible for the file. */
export function canBelong(parts: readonly Part[], depth: number, fileBytes: number): boolean {
  let maxBytes = fileBytes
  for (let level = 0; level < depth; level++) {
    maxBytes = Math.floor(maxBytes / MIN_PART_BYTES) * ENTRY_BYTES
  }
  const bytes = sumBytes(parts)
  return (
    parts.every(({ sizeBytes }) => sizeBytes <= MAX_PART_BYTES) &&
    (depth === 0 ? bytes === fileBytes : bytes >= 2 * ENTRY_BYTES && bytes <= maxBytes)
  )
}

export function sumBytes(parts: readonly Part[]): number {
  return parts.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)
}
