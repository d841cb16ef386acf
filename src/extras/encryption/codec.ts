import { secp256k1 } from '@noble/curves/secp256k1.js'
import { sha256 } from '@noble/hashes/sha2.js'
import { copyBytes, encodeText, isSame, toHex } from '../../base/lib/bytes.ts'
import { assertMethod, assertObject, definedOnly } from '../../base/lib/checks.ts'
import type { Codec, EncodedContent } from '../../base/message/codec.ts'
import { callDecode, callEncode } from '../../base/message/content.ts'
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

/** Keys of a room, which everybody with `key` can read. */
export interface RoomKeys {
  /** 32 bytes. */
  readonly key: Uint8Array
  /** Signs the messages of this user. */
  readonly signingKey?: Uint8Array | undefined
}

/** Keys of a conversation between two people. Both sign their messages, and messages from others are not accepted. */
export interface ConversationKeys {
  /** The private key of this user. */
  readonly privateKey: Uint8Array
  /** The other person's public key. */
  readonly publicKey: Uint8Array
}

/** The key of an inbox: anybody may write to its public key, signed or not. An inbox only receives. */
export interface InboxKeys {
  /** The private key of this user. */
  readonly privateKey: Uint8Array
  /** With a public key it is a conversation, and `undefined` is refused. */
  readonly publicKey?: never
}

/**
 * Encrypts the payloads of another codec. Signed messages have a `signer`. Each message is tied to its topic and its time of
 * writing, so that a replay does not pass for a new message. With {@link InboxKeys}, sending fails with an {@link UnsupportedError}.
 *
 * Messages that cannot be decrypted count as `undecodable`. In an inbox or a conversation, messages for other key pairs do not cause a
 * `status.error`.
 *
 * @throws an {@link InvalidArgumentError} for a key of the wrong length or form
 * @throws an {@link UnsupportedError} in a page over plain http, unless it is from localhost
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
          'an inbox only receives; to answer, open a channel with { privateKey, publicKey: message.signer }'
        )
      }
      const atCall = typeof context === 'object' ? { ...context } : context
      const encoded = callEncode(codec, data, context, Boolean) // `sealEnvelope` also takes an array.
      // A needless `await` would give the caller time to reuse the bytes.
      const payload = (encoded as Partial<EncodedContent>).payload ?? (await encoded).payload
      return await sealEnvelope(payload, writingKeys, atCall)
    },
    async decode(message: WakuMessage & WithMemo) {
      const { [MEMO]: slot, ...atCall } = { ...message, contentTopic: message.contentTopic }
      const memo = slot && memos.of(slot)
      const { payload, signer, padding } = await openEnvelope(message, readingKeys, memo)
      if (authors?.some((author) => isSame(author, signer)) === false) {
        throw new DecryptionError('the message has the wrong signer')
      }
      const writtenAt = readStamp(padding, atCall.contentTopic)
      const { data } = await callDecode(codec, { ...atCall, payload, version: 0 }, true)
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
