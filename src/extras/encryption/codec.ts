import { secp256k1 } from '@noble/curves/secp256k1.js'
import { sha256 } from '@noble/hashes/sha2.js'
import { copyBytes, encodeText, isSame, toHex } from '../../base/lib/bytes.ts'
import { assertMethod, assertObject, definedOnly } from '../../base/lib/checks.ts'
import type { Codec, EncodeContext, EncodedContent } from '../../base/message/codec.ts'
import { callDecode, callEncode, REDATERS } from '../../base/message/content.ts'
import { joinKeyId, toReaderId } from '../../base/message/key-id.ts'
import { MEMO, type WithMemo } from '../../base/message/memo.ts'
import type { WakuMessage } from '../../base/message/message.ts'
import { DecryptionError, UnsupportedError } from '../../errors.ts'
import {
  assertDecryptOptions,
  assertEncryptOptions,
  type DecryptOptions,
  type EncryptOptions,
  openEnvelope,
  sealEnvelope
} from './encryption.ts'
import { assertPublicKey } from './keys.ts'
import { readLifetime } from './lifetime.ts'
import { Memos } from './memos.ts'
import { readStamp } from './stamp.ts'

/** The keys for a room. Everyone who has `key` can read the room's messages. */
export interface RoomKeys {
  /** The room's shared 32-byte symmetric key. */
  readonly key: Uint8Array
  /** The private key used to sign the current user's messages. */
  readonly signingKey?: Uint8Array | undefined
}

/**
 * The keys for a conversation between two people. Both people sign their messages, and messages
 * from anyone else are rejected.
 */
export interface ConversationKeys {
  /** The current user's private key. */
  readonly privateKey: Uint8Array
  /** The other person's public key. */
  readonly publicKey: Uint8Array
}

/**
 * The private key for an inbox, which can receive encrypted messages but can't send any. Anyone can
 * send signed or unsigned messages to the matching public key.
 */
export interface InboxKeys {
  /** The current user's private key. */
  readonly privateKey: Uint8Array
  /**
   * Must be omitted: even an explicit `undefined` is rejected. If you pass a public key, the keys
   * are treated as {@link ConversationKeys} instead of {@link InboxKeys}.
   */
  readonly publicKey?: never
}

/**
 * Wraps a codec so that its payloads are encrypted. Signed messages have a `signer` when they are
 * decoded. Each message is bound to its topic and to the time it was written, so a replay can't be
 * mistaken for a new message.
 *
 * Messages that cannot be decrypted are counted in the channel's `status.undecodable`. With
 * {@link InboxKeys} or {@link ConversationKeys}, a message that is meant for another key pair is
 * not reported as a problem in `status.error`.
 *
 * {@link InboxKeys} can only receive messages. If you use them, sending fails with an
 * {@link UnsupportedError}.
 *
 * @throws an {@link InvalidArgumentError} if a key has an invalid length or format
 * @throws an {@link UnsupportedError} if the page is served over plain HTTP, except from localhost
 *
 * @example
 * ```ts
 * const room = await openChannel('/team-chat/1/private/json', {
 *   codec: encrypted(json<Chat>(), { key, signingKey }),
 *   connect: () => createLightNode({ serviceNodes })
 * })
 * ```
 */
export function encrypted<T, Input = T>(
  codec: Codec<T, Input>,
  keys: RoomKeys | ConversationKeys | InboxKeys
): Codec<T, Input> {
  assertMethod('codec', codec, 'decode')
  assertObject('keys', keys)
  const isRoom = 'key' in keys
  const reading = isRoom ? { key: keys.key } : keys
  assertDecryptOptions(reading)
  let writing: EncryptOptions | undefined
  let authors: readonly Uint8Array[] | undefined
  if (isRoom) {
    assertEncryptOptions(keys)
    writing = keys
  } else if ('publicKey' in keys) {
    // Also if it is undefined: a key that is missing by mistake must not let everybody in.
    const { privateKey, publicKey } = keys as ConversationKeys
    assertPublicKey('publicKey', publicKey)
    writing = { publicKey, signingKey: privateKey }
    authors = [
      secp256k1.getPublicKey(privateKey, false),
      secp256k1.Point.fromBytes(publicKey).toBytes(false)
    ]
  }
  const readingKeys = copyKeys(reading)
  const writingKeys = writing && copyKeys(writing)
  const readingKey = (readingKeys.key ?? readingKeys.privateKey) as Uint8Array
  const memos = new Memos(readingKey, authors)
  return {
    keyId: joinKeyId(
      hash([toReaderId(codec.keyId), readingKey, authors]),
      hash([codec.keyId, writingKeys])
    ),
    isUnsigned: isRoom && keys.signingKey === undefined,
    async encode(data, context) {
      if (writingKeys === undefined) {
        throw new UnsupportedError(
          'an inbox can only receive messages; to reply, open a channel with { privateKey, publicKey: message.signer }'
        )
      }
      const atCall = typeof context === 'object' ? { ...context } : context
      const encoded = callEncode(codec, data, context, Boolean) // `sealEnvelope` also takes an array.
      // A needless `await` would give the caller time to reuse the bytes.
      const payload = (encoded as Partial<EncodedContent>).payload ?? (await encoded).payload
      const plain = copyBytes(payload)
      const sealed = await sealEnvelope(plain, writingKeys, atCall)
      REDATERS.set(sealed.payload, async (writtenAt) => {
        const redated = { ...(atCall as EncodeContext), writtenAt }
        return (await sealEnvelope(plain, writingKeys, redated)).payload
      })
      return sealed
    },
    async decode(message: WakuMessage & WithMemo) {
      const { [MEMO]: slot, ...atCall } = { ...message, contentTopic: message.contentTopic }
      const memo = slot && memos.of(slot)
      const { payload, signer, padding } = await openEnvelope(message, readingKeys, memo)
      if (authors?.some((author) => isSame(author, signer)) === false) {
        throw new DecryptionError('the message is not signed by an expected author')
      }
      const writtenAt = readStamp(padding, atCall.contentTopic)
      const { data } = await callDecode(codec, { ...atCall, payload, version: 0 })
      return { data, signer, ...definedOnly({ writtenAt, ephemeral: readLifetime(padding) }) }
    }
  }
}

function hash(values: readonly unknown[]): string {
  return toHex(sha256(encodeText(JSON.stringify(values))).subarray(0, 16))
}

function copyKeys(keys: EncryptOptions & DecryptOptions): EncryptOptions & DecryptOptions {
  const entries = Object.entries(keys) as [string, Uint8Array][]
  return Object.fromEntries(entries.map(([name, key]) => [name, copyBytes(key)]))
}
