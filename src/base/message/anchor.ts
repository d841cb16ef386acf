// An anchor is base64url of 48 bytes: the version (1), a timestamp (8, signed, big-endian), a message hash (32), a side (1), and the
// start of the SHA-256 of all that (6). Apps store anchors.
//
// Version 1 is a place between messages: side 0 is the place before that message, and side 1 the place after it.
// Version 2 is the message itself, so that both `before` and `after` leave it out. Its side is 0.

import { sha256 } from '@noble/hashes/sha2.js'
import { fromBase64, toBase64 } from '../lib/base64url.ts'
import { compareMessages, type SortKey } from './order.ts'

const PLACE_VERSION = 1
export const MESSAGE_VERSION = 2

const DIGITS = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_'
/** The characters in this range hold only the timestamp, without its sign, and the hash. */
const SORTED_FROM = 2
const SORTED_UNTIL = 54

/** Everything before the checksum. */
const CHECKED_DIGITS = 56
const CANDIDATES = /(?=(A[\w-]{55,63}))/g
/** No link is longer, and each candidate takes a hash. */
const MAX_TEXT_LENGTH = 8_000

// Allocating these for each anchor would take half of the time.
const anchorBytes = /* @__PURE__ */ new Uint8Array(48)
const anchorView = /* @__PURE__ */ (() => new DataView(anchorBytes.buffer))()
const checkedBytes = /* @__PURE__ */ anchorBytes.subarray(0, 42)

/** Encodes a place or a message as 64 URL-safe characters. */
export function toAnchor(
  { timestamp = 0n, messageHash }: SortKey,
  version: number = PLACE_VERSION
): string {
  anchorBytes.fill(0)
  anchorBytes[0] = version
  anchorView.setBigInt64(1, timestamp)
  anchorBytes.set(messageHash, 9)
  anchorBytes.set(sha256(checkedBytes).slice(0, 6), 42)
  return toBase64(anchorBytes)
}

/** Compares the timestamps and hashes in two anchors. Decoding them is slow, and seldom needed. */
export function compareAnchors(a: string, b: string): number {
  let index = 0
  while (index < SORTED_UNTIL && a[index] === b[index]) {
    index++
  }
  return index >= SORTED_FROM && index < SORTED_UNTIL
    ? Math.sign(DIGITS.indexOf(a.charAt(index)) - DIGITS.indexOf(b.charAt(index)))
    : compareMessages(readAnchor(a), readAnchor(b))
}

/** The timestamp and hash in an anchor, which is not checked. */
export function readAnchor(anchor: string): SortKey {
  const { timestamp, messageHash } = decode(anchor)
  return { timestamp, messageHash }
}

/** The fields of an anchor. */
export interface Anchor {
  readonly isMessage: boolean
  readonly timestamp: bigint
  readonly messageHash: Uint8Array<ArrayBuffer>
  readonly side: number
}

/**
 * Reads an anchor as people pass it on: with punctuation around it, or in a link, which may also have a page's cursor. Returns undefined
 * if it is damaged, or if there are several.
 */
export function parseAnchor(text: string): Anchor | undefined {
  const found = new Map<string, Anchor>()
  const isLink = /[/?#]|=./.test(text)
  for (const [, digits = ''] of text.length > MAX_TEXT_LENGTH ? [] : text.matchAll(CANDIDATES)) {
    const anchor = decode(digits.slice(0, CHECKED_DIGITS))
    const { isMessage, timestamp, messageHash, side } = anchor
    const key = { timestamp, messageHash: Uint8Array.of(...messageHash, isMessage ? 0 : side) }
    const whole = toAnchor(key, isMessage ? MESSAGE_VERSION : PLACE_VERSION)
    // Markdown and chat apps take a final `_` or `-` for punctuation, and leave it out of the link.
    const isIntact = whole.startsWith(digits) && !hasWords(whole.slice(digits.length))
    if (isIntact && (isLink || !hasWords(text.replace(digits, '')))) {
      found.set(whole, anchor)
    }
  }
  const messages = [...found.values()].filter(({ isMessage }) => isMessage)
  const [anchor, other] = messages.length > 0 ? messages : found.values()
  return other ? undefined : anchor
}

function decode(digits: string): Anchor {
  const bytes = fromBase64(digits)
  return {
    isMessage: bytes[0] === MESSAGE_VERSION,
    timestamp: new DataView(bytes.buffer).getBigInt64(1),
    messageHash: bytes.subarray(9, 41),
    side: bytes[41] as number
  }
}

/** Whether a text is more than punctuation. */
function hasWords(text: string): boolean {
  return /[a-z\d=]/i.test(text)
}
