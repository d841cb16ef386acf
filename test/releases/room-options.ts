// The options of a room with reactions, edits and deletions. The caller passes the library, so that any release can use them.
import type * as channel from 'waku-light/channel'
import type * as encryption from 'waku-light/encryption'

type Library = Pick<typeof channel, 'json' | 'deleteForEveryone'> &
  Pick<typeof encryption, 'encrypted'>

export interface Data {
  readonly type: 'post' | 'reaction' | 'edit' | 'delete'
  readonly text: string
  readonly target?: string
}

export interface Room {
  readonly topic: string
  /** The RSA keys of the users in base64. Without them, the room is encrypted, and signed with secp256k1. */
  readonly rsaKeys?: readonly string[]
}

export function toBytes(base64: string): Uint8Array<ArrayBuffer> {
  return Uint8Array.from(atob(base64), (character) => character.charCodeAt(0))
}

/** User 0 is Ada, and user 1 is Eve. With RSA keys, a payload just names its signer. */
export function toRoomOptions(
  { json, encrypted, deleteForEveryone }: Library,
  { rsaKeys }: Room,
  user = 0
): Pick<channel.ChannelOptions<Data>, 'codec' | 'about' | 'deletion'> {
  const keys = { key: new Uint8Array(32).fill(9), signingKey: new Uint8Array(32).fill(user + 1) }
  const rsa: channel.Codec<Data> = {
    // With version 1, the id depends only on the payload, so a copy can have a new timestamp.
    encode: (data) => ({
      payload: new TextEncoder().encode(JSON.stringify([user, data])),
      version: 1
    }),
    decode({ payload }) {
      const [author, data] = JSON.parse(new TextDecoder().decode(payload))
      return { data, signer: toBytes(rsaKeys![author]!) }
    }
  }
  return {
    codec: rsaKeys ? rsa : encrypted(json<Data>(), keys),
    about: ({ target }) => target,
    deletion: deleteForEveryone<Data>({
      isDeletion: ({ type }) => type === 'delete',
      isEdit: ({ type }) => type === 'edit',
      placeholder: { type: 'post', text: '(deleted)' }
    })
  }
}
