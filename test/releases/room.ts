// Continues a channel that `writeRoom` or `writeWithdrawal` of write-data.js has left, in a page or in Node.
import { type ChannelOptions, deleteForEveryone, json, openChannel } from 'waku-light/channel'
import { encrypted } from 'waku-light/encryption'
import { LightPushClient } from 'waku-light/light-push'
import { createLightNode } from 'waku-light/node'
import { type Room, toBytes, toRoomOptions } from './room-options.ts'

export interface SavedRoom extends Room {
  readonly storage: 'IndexedDB' | 'SQLite'
  /** The sent and the unsent messages, by their texts. */
  readonly messages: Record<string, { readonly id: string; readonly payload: string }>
}

/** Publishes some of the room's messages. Then returns the text of each wanted message, with those of its reactions and edits. */
export async function continueRoom(
  room: SavedRoom,
  { publish, get }: { readonly publish: string[]; readonly get: string[] },
  serviceNodes: readonly string[],
  options: Pick<ChannelOptions<unknown>, 'storage' | 'clock' | 'pageSize'>
): Promise<string[]> {
  const node = await createLightNode({ serviceNodes })
  const lightPush = new LightPushClient(node)
  for (const text of publish) {
    const payload = toBytes(room.messages[text]!.payload)
    const timestamp = new Date((options.clock ?? Date.now)())
    const { error } = await lightPush.push({
      contentTopic: room.topic,
      payload,
      version: 1,
      timestamp
    })
    if (error) throw error
  }
  const chat = await openChannel(room.topic, {
    ...toRoomOptions({ json, encrypted, deleteForEveryone }, room),
    ...options,
    connect: async () => node
  })
  try {
    await chat.synced()
    const messages = await Promise.all(get.map((text) => chat.get(room.messages[text]!.id)))
    return messages.map((message) =>
      [message, ...(message?.related ?? [])]
        .filter((one) => one?.data.type !== 'delete')
        .map((one) => one?.data.text)
        .join(', ')
    )
  } finally {
    await chat.close()
  }
}

/** Sends what is waiting in a room. */
export async function flushRoom(
  room: Room,
  serviceNodes: readonly string[],
  options: Pick<ChannelOptions<unknown>, 'storage' | 'clock'>
): Promise<void> {
  const chat = await openChannel(room.topic, {
    ...toRoomOptions({ json, encrypted, deleteForEveryone }, room),
    ...options,
    connect: () => createLightNode({ serviceNodes })
  })
  try {
    await chat.flush({ timeoutMs: Infinity })
  } finally {
    await chat.close()
  }
}
