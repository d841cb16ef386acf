import { sha256 } from '@noble/hashes/sha2.js'
import { encodeText, isSame, toHex } from '../lib/bytes.ts'
import { fromMilliseconds } from '../lib/time.ts'
import type { EncodedContent } from '../message/codec.ts'
import type { WakuMessage } from '../message/message.ts'

/** Identifies the layout of `meta`: these bytes, the time of writing, random bytes, and the mark of the author's browser. */
const PREFIX = /* @__PURE__ */ encodeText('wlc1')
const PREFIX_BYTES = 4
const TIME_BYTES = 8
const RANDOM_BYTES = 8
const MARK_BYTES = 8
const MARK_START = PREFIX_BYTES + TIME_BYTES + RANDOM_BYTES
const META_BYTES = MARK_START + MARK_BYTES
const ID_BYTES = 16

/** `version` of encrypted messages. */
const ENCRYPTED = 1

/** Messages are usually sent within this time after they were written, in nanoseconds. */
const DAY = 86_400_000_000_000n

/** Identifies a message across its copies. */
export interface Identity {
  /** The same for all copies of a message. */
  readonly id: string
  /** True if the message was marked with this browser's secret. */
  readonly isOwn: boolean
  /**
   * True if the copy was sent within a day of the time of writing. Always false for encrypted messages, because anyone can republish
   * them with a different time of writing.
   */
  readonly isTimely: boolean
}

/**
 * Creates the `meta` of a new message, and its id. Both stay the same when the message is sent again, so that readers recognise it.
 *
 * @param secret - 32 bytes that only this browser knows
 * @param writtenAtMs - milliseconds since the Unix epoch
 */
export function createIdentity(
  content: EncodedContent,
  secret: Uint8Array,
  writtenAtMs: number
): { readonly id: string; readonly meta: Uint8Array<ArrayBuffer> } {
  const meta = new Uint8Array(META_BYTES)
  meta.set(PREFIX)
  new DataView(meta.buffer).setBigInt64(PREFIX_BYTES, fromMilliseconds(writtenAtMs))
  crypto.getRandomValues(meta.subarray(PREFIX_BYTES + TIME_BYTES, MARK_START))
  const hash = hashContent(content, meta)
  meta.set(createMark(hash, secret), MARK_START)
  return { id: toId(hash), meta }
}

/**
 * Identifies a message. If its `meta` is not from {@link createIdentity}, the id is the message hash, or the payload hash if the
 * message is encrypted.
 */
export function identify(
  message: Pick<WakuMessage, 'meta' | 'payload' | 'version' | 'timestamp'> & {
    readonly messageHash: Uint8Array
  },
  secret: Uint8Array
): Identity {
  const { meta, timestamp = 0n, messageHash } = message
  const isEncrypted = message.version === ENCRYPTED
  if (meta?.length === META_BYTES && isSame(meta.subarray(0, PREFIX_BYTES), PREFIX)) {
    const hash = hashContent(message, meta)
    const age = timestamp - new DataView(meta.buffer, meta.byteOffset).getBigInt64(PREFIX_BYTES)
    return {
      id: toId(hash),
      isOwn: isSame(meta.subarray(MARK_START), createMark(hash, secret)),
      isTimely: !isEncrypted && age < DAY && age > -DAY
    }
  }
  const id = isEncrypted ? toId(hashContent(message)) : toHex(messageHash)
  return { id, isOwn: false, isTimely: !isEncrypted }
}

function toId(hash: Uint8Array): string {
  return toHex(hash.subarray(0, ID_BYTES))
}

/**
 * Hashes the parts that all copies of a message share. An encrypted payload is unique, so it is hashed alone. If `meta` were
 * included, anyone could replay the payload as a new message by changing `meta`, even without the key.
 */
function hashContent({ payload, version }: EncodedContent, meta = new Uint8Array()): Uint8Array {
  const hash = sha256.create()
  if (version !== ENCRYPTED) {
    hash.update(meta.subarray(0, MARK_START))
  }
  return hash.update(payload).digest()
}

/** Creates the author's mark. Without the secret, it cannot be forged and looks random. */
function createMark(hash: Uint8Array, secret: Uint8Array): Uint8Array {
  return sha256.create().update(secret).update(hash).digest().subarray(0, MARK_BYTES)
}
