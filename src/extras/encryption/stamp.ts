import { sha256 } from '@noble/hashes/sha2.js'
import { encodeText, isSame } from '../../base/lib/bytes.ts'
import type { EncodeContext } from '../../base/message/codec.ts'
import { DecryptionError } from '../../errors.ts'

/** A stamp consists of these bytes, the time of writing, and a hash of the topic. Random padding starts so once in 2^64 messages. */
const PREFIX = /* @__PURE__ */ encodeText('wlstamp1')
const TIME_START = 8
const TOPIC_START = 16
const STAMP_BYTES = 32

/** Says when and for which topic a message was written. It goes into the padding, which is signed, and which other libraries ignore. */
export function createStamp({ contentTopic, writtenAt }: EncodeContext): Uint8Array {
  const stamp = new Uint8Array(STAMP_BYTES)
  stamp.set(PREFIX)
  new DataView(stamp.buffer).setBigInt64(TIME_START, writtenAt)
  stamp.set(hashTopic(contentTopic), TOPIC_START)
  return stamp
}

/**
 * Returns the time of writing in nanoseconds, or undefined if the padding has no stamp.
 *
 * @throws a {@link DecryptionError} if the message was written for another topic
 */
export function readStamp(padding: Uint8Array, contentTopic: string): bigint | undefined {
  if (!hasStamp(padding)) {
    return undefined
  }
  if (!isSame(padding.subarray(TOPIC_START, STAMP_BYTES), hashTopic(contentTopic))) {
    throw new DecryptionError('the message was encrypted for a different content topic')
  }
  return new DataView(padding.buffer, padding.byteOffset).getBigInt64(TIME_START)
}

/** Returns the padding after the stamp, or all of it if there is none. */
export function skipStamp(padding: Uint8Array): Uint8Array {
  return padding.subarray(hasStamp(padding) ? STAMP_BYTES : 0)
}

function hasStamp(padding: Uint8Array): boolean {
  return isSame(padding.subarray(0, TIME_START), PREFIX)
}

function hashTopic(contentTopic: string): Uint8Array {
  return sha256(encodeText(contentTopic)).subarray(0, STAMP_BYTES - TOPIC_START)
}
