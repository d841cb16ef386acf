// An anchor is base64url of 48 bytes: the version (1), a timestamp (8, signed, big-endian), a message hash (32), a side (1), and the
// start of the SHA-256 of all that (6). Side 0 is the place before that message, side 1 the place after it. Apps store anchors.

import { sha256 } from '@noble/hashes/sha2.js'
import { InvalidArgumentError } from '../errors.ts'
import { fromBase64, toBase64 } from '../lib/base64url.ts'
import { isBytes, isDate } from '../lib/checks.ts'
import { unwrap } from '../lib/input.ts'
import { type TimeInput, toNanoseconds } from '../lib/time.ts'
import { MESSAGE_HASH_BYTES } from '../message/message.ts'
import type { SortKey } from '../message/order.ts'
import { isPosition } from './position.ts'

const VERSION = 1

/** Where a page lies: an anchor of another page, a time, or a message. */
export type PageTarget = string | TimeInput | SortKey

/**
 * A place between messages. Its hash has the side as a 33rd byte, so `compareMessages` orders places and messages together. A place with
 * side 0 has no such byte, and equals its message.
 */
export interface Place extends SortKey {
  readonly timestamp: bigint
}

/** The place before a message (side 0), or after it (side 1). */
export function placeAt({ timestamp = 0n, messageHash }: SortKey, side: number): Place {
  return { timestamp, messageHash: side ? Uint8Array.of(...messageHash, side) : messageHash }
}

/** The place before all messages of a time. */
export function placeAtTime(timestamp: bigint): Place {
  return { timestamp, messageHash: new Uint8Array(MESSAGE_HASH_BYTES) }
}

/** Encodes a place as 64 URL-safe characters. */
export function toAnchor({ timestamp, messageHash }: Place): string {
  const bytes = new Uint8Array(48)
  bytes[0] = VERSION
  new DataView(bytes.buffer).setBigInt64(1, timestamp)
  bytes.set(messageHash, 9)
  bytes.set(sha256(bytes.subarray(0, 42)).subarray(0, 6), 42)
  return toBase64(bytes)
}

/**
 * Finds the place that an option stands for.
 *
 * @param side - applies if the target is a message
 * @throws {@link InvalidArgumentError} for a damaged anchor, or a value of another type
 */
export function toPlace(target: PageTarget, side: number, parameter: string): Place {
  if (typeof target === 'bigint' || isDate(target)) {
    return placeAtTime(toNanoseconds(target, parameter))
  }
  if (typeof target === 'string') {
    const anchor = unwrap(target)
    const bytes = /^[\w-]{64}$/.test(anchor) ? fromBase64(anchor) : new Uint8Array(48)
    const timestamp = new DataView(bytes.buffer).getBigInt64(1)
    const place = placeAt({ timestamp, messageHash: bytes.subarray(9, 41) }, bytes[41] as number)
    // This checks the version and the checksum.
    if (toAnchor(place) === anchor) {
      return place
    }
    if (isPosition(anchor)) {
      const problem =
        'is a position, which only query and queryPages take; pass an anchor such as page.older'
      throw new InvalidArgumentError(parameter, problem)
    }
  } else if (isBytes(target?.messageHash) && target.messageHash.length === MESSAGE_HASH_BYTES) {
    const { timestamp = 0n, messageHash } = target
    return placeAt({ timestamp: toNanoseconds(timestamp, parameter), messageHash }, side)
  }
  throw new InvalidArgumentError(
    parameter,
    'is not a valid anchor, Date or message; pass page.older or page.newer, or new Date(time)'
  )
}
