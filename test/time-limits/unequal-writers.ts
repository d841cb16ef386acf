import { openChannel, text } from 'waku-light/channel'
import { LightPushClient } from 'waku-light/light-push'
import type { LightNode } from 'waku-light/node'
import { createOutbox, memoryStorage } from 'waku-light/outbox'
import { StoreClient } from 'waku-light/store'
import type { Writer } from './unequal-scenario.ts'

/** Sends a text. Returns a function that tells whether the app has been told that it is stored. */
export async function write(
  { kind, contentTopic }: Omit<Writer, 'atMs'>,
  data: string,
  node: LightNode,
  closers: (() => unknown)[]
): Promise<() => boolean> {
  const store = new StoreClient(node)
  const lightPush = new LightPushClient(node, { store })
  const message = { contentTopic, payload: new TextEncoder().encode(data) }
  if (kind === 'push') {
    const { stored } = await lightPush.push(message, { confirm: 'stored' })
    return () => stored === true
  }
  if (kind === 'outbox') {
    const components = { lightPush, store, node, storage: memoryStorage() }
    const outbox = await createOutbox(components, { confirm: 'stored', restamp: true })
    closers.push(() => outbox.close())
    const { id } = await outbox.enqueue(message)
    return () => outbox.get(id)?.state === 'stored'
  }
  const channel = await openChannel(contentTopic, { codec: text(), connect: async () => node })
  closers.push(() => channel.close())
  await channel.send(data)
  return () => channel.messages.some((one) => one.data === data && one.status === 'stored')
}
