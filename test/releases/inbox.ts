// Continues the channel that `writeInbox` of write-data.js has left, in a page or in Node.
import { type ChannelOptions, openChannel, text } from 'waku-light/channel'
import { createLightNode, type LightNode } from 'waku-light/node'
import { waitFor } from '../helpers/wait-for.ts'

/** Returns what the storage knows without a connection, and then sends what is waiting. */
export async function finishInbox(
  topic: string,
  serviceNodes: readonly string[],
  options: Pick<ChannelOptions<string>, 'storage' | 'clock'>
): Promise<object> {
  const connection = Promise.withResolvers<LightNode>()
  const connect = () => connection.promise
  const inbox = await openChannel(topic, { ...options, codec: text(), connect })
  try {
    const facts = {
      messages: inbox.messages.map(({ id, data, status }) => [id, data, status]),
      missing: await inbox.get('missing'), // A miss completes the index.
      unread: inbox.status.unread,
      idOfKey: await inbox.send('again', { key: 'answer' }),
      consumed: [] as string[]
    }
    const consuming = inbox.consume('bot', ({ data }) => facts.consumed.push(data))
    connection.resolve(await createLightNode({ serviceNodes }))
    await inbox.flush({ timeoutMs: Infinity })
    await waitFor('the last message', () => facts.consumed.includes('offline'))
    await inbox.close()
    await consuming
    return facts
  } finally {
    await inbox.close()
  }
}
