// All messaging of this page. Visitors knock on the topic of the agent's public key, and each conversation has a topic of its own.
import { useEffect, useState } from 'react'
import { LightPushClient, StoreClient } from 'waku-light'
import { forgetTopic, json, openChannel } from 'waku-light/channel'
import { encrypted, formatKey, type KeyPair } from 'waku-light/encryption'
import { describeFile, downloadFile, type TransferOptions, uploadFile } from 'waku-light/files'
import { createLightNode, type LightNode } from 'waku-light/node'
import { useChannel } from 'waku-light/react'
import { serviceNodes } from './address.ts'

export type User = KeyPair & { readonly storage: string }
/** In a knock, `text` is the visitor's name. `file` is a reference. */
export type Note = { readonly text: string; readonly file?: string }

const HERE_MS = 15_000
const GONE_MS = 65_000 // Hidden tabs get a turn only once a minute.
const connect = (): Promise<LightNode> => createLightNode({ serviceNodes })
export const idOf = (key: Uint8Array): string => formatKey(key).slice(2, 24)
const topicOf = (...keys: Uint8Array[]) => `/inbox/1/${keys.map(idOf).sort().join('.')}/rfc26`

/** Strangers can send anything. `describeFile` throws for a bad reference. */
function isNote(value: unknown): boolean {
  const { text, file } = Object(value) as Note
  return typeof text === 'string' && (file === undefined || describeFile(file).size >= 0)
}

function optionsOf({ privateKey, publicKey: ownSigner, storage }: User, publicKey?: Uint8Array) {
  const keys = publicKey ? { privateKey, publicKey } : { privateKey }
  return { codec: encrypted(json<Note>(isNote), keys), ownSigner, storage, connect }
}

/** Returns the last knock of each visitor, newest first. */
export function useInbox(me: User) {
  const inbox = useChannel(topicOf(me.publicKey), { ...optionsOf(me), history: 'all' })
  const knocks = inbox.messages.flatMap(({ id, data, signer: key }) =>
    key ? { id, key, visitor: idOf(key), name: data.text } : []
  )
  const byVisitor = Map.groupBy(knocks.toReversed(), ({ visitor }) => visitor)
  async function leave(key: Uint8Array): Promise<void> {
    await forgetTopic(me.storage, topicOf(me.publicKey, key))
    for (const { id } of byVisitor.get(idOf(key)) ?? []) await inbox.channel?.remove(id)
  }
  return { ...inbox, visitors: [...byVisitor.values()].flatMap(([last]) => last ?? []), leave }
}

/** Puts a visitor at the top of the agent's list. The storage sends the knock, also after this channel is closed. */
export async function knock(me: User, agent: Uint8Array, name: string): Promise<void> {
  const door = await openChannel(topicOf(agent), optionsOf(me, agent))
  await door.send({ text: name }).finally(() => door.close())
}

export function useConversation(me: User, other: Uint8Array) {
  const chat = useChannel(topicOf(me.publicKey, other), optionsOf(me, other))
  const live = chat.status.connection === 'live' ? chat.channel : undefined
  const [seenAtMs, setSeenAtMs] = useState(0)
  useEffect(() => {
    function say(text: string): void {
      live?.send({ text }, { ephemeral: true }).catch(() => {}) // The next one makes up for it.
    }
    say('hello')
    const beat = setInterval(() => {
      say('here')
      setSeenAtMs((ms) => (Date.now() - ms < GONE_MS ? ms : 0))
    }, HERE_MS)
    const stop = live?.onEphemeral(({ data, isOwn }) => {
      if (!isOwn) setSeenAtMs(data.text === 'bye' ? 0 : Date.now())
      if (!isOwn && data.text === 'hello') say('here')
    })
    return () => {
      clearInterval(beat)
      stop?.()
    }
  }, [live])
  return { ...chat, isOnline: live !== undefined && seenAtMs > 0 }
}

let fileNode: Promise<LightNode> | undefined // The channels' node may be in another tab.
async function clients() {
  const node = await (fileNode ??= connect())
  return { lightPush: new LightPushClient(node), store: new StoreClient(node) }
}
export const upload = async (file: File, options: TransferOptions) =>
  uploadFile(await clients(), file, { contentTopic: '/inbox/1/files/proto', ...options })
export const download = async (reference: string, options: TransferOptions) =>
  downloadFile(await clients(), reference, options)
