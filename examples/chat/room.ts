// How this page connects to Waku, and opens a room.
import {
  type Channel,
  type ChannelMessage,
  type Codec,
  deleteForEveryone,
  json,
  openChannel
} from 'waku-light/channel'
import { createLightNode, type LightNode } from 'waku-light/node'

/** What a message carries, as JSON. */
export interface Chat {
  readonly nick: string
  /** Of a reaction: `👍`, or `none` to take that back. */
  readonly text: string
  /** What this is to the message with the id `target`. A plain post has neither. */
  readonly type?: 'reply' | 'reaction' | 'edit' | 'deletion' | undefined
  readonly target?: string
}
export type Room = Channel<Chat>
export type Message = ChannelMessage<Chat>

export interface RoomOptions {
  readonly name: string
  /** Of a private room, as text. Empty for a public one. */
  readonly key: string
  readonly serviceNodes: readonly string[]
  /** Without it, messages are gone when the page is closed. */
  readonly storage?: string
}

/** Opens a room with the messages that this browser has. The page connects in the background. */
export async function openRoom({ name, key, serviceNodes, storage }: RoomOptions): Promise<Room> {
  const codec = json<Chat>(isChat)
  const encoding = key === '' ? 'json' : 'rfc26'
  return await openChannel(`/waku-light-chat/1/${encodeURIComponent(name)}/${encoding}`, {
    codec: key === '' ? codec : await encrypt(codec, key, storage),
    storage,
    about: ({ type, target }) => type !== 'reply' && target, // A reply is a post of its own.
    // Also in public rooms: nothing is signed there, so this keeps all edits and deletions out.
    deletion: deleteForEveryone<Chat>({
      isDeletion: ({ type }) => type === 'deletion',
      isEdit: ({ type }) => type === 'edit',
      placeholder: { nick: '', text: 'This message was deleted.' }
    }),
    connect: () => connect(serviceNodes)
  })
}

let node: LightNode | undefined
let isOffline = false

async function connect(serviceNodes: readonly string[]): Promise<LightNode> {
  node = isOffline ? undefined : await createLightNode({ serviceNodes })
  if (node === undefined || isOffline) {
    await node?.close()
    throw new Error('offline mode is on')
  }
  return node
}

/** Cuts the connection, or allows it again. The rooms stay open, as they do when a train enters a tunnel. */
export function setOffline(value: boolean): void {
  isOffline = value
  if (isOffline) {
    node?.close().catch(reportError)
  } else {
    dispatchEvent(new Event('online')) // Channels then call `connect` at once, and not after their pause.
  }
}

/** Only those who have the key can read. Signatures show who has written what. */
async function encrypt(codec: Codec<Chat>, key: string, storage?: string): Promise<Codec<Chat>> {
  const { createKeyPair, encrypted, loadKeyPair, parseKey } = await import('waku-light/encryption')
  const user = storage === undefined ? createKeyPair() : await loadKeyPair(`${storage}/user`)
  return encrypted(codec, { key: parseKey(key), signingKey: user.privateKey })
}

export async function createRoomKey(): Promise<string> {
  const { createKey, formatKey } = await import('waku-light/encryption')
  return formatKey(createKey())
}

/** Anybody can publish anything on a content topic. */
function isChat(value: unknown): boolean {
  const { nick, text, type, target } = (value ?? {}) as Partial<Record<string, unknown>>
  const hasText = typeof nick === 'string' && typeof text === 'string' && nick !== '' && text !== ''
  const hasTarget = typeof target === 'string' && /^[\da-f]{32,64}$/.test(target)
  const isReaction = type === 'reaction' && (text === '👍' || text === 'none')
  const isKnown = isReaction || type === 'reply' || type === 'edit' || type === 'deletion'
  return hasText && (type === undefined ? target === undefined : isKnown && hasTarget)
}
