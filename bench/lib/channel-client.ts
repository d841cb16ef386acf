// A chat on `openChannel`, with default options and IndexedDB. Runs in a page of chat-site.ts.
import { type Channel, openChannel, text } from 'waku-light/channel'
import type { createLightNode } from 'waku-light/node'
import { type Chat, show, TOPIC, toText } from './chat.ts'

export function createChat(createNode: typeof createLightNode): Chat {
  let channel: Channel<string>
  return {
    async open({ serviceNodes, history }) {
      channel = await openChannel(TOPIC, {
        codec: text(),
        storage: 'bench',
        history: history === 'all' ? history : undefined,
        connect: () => createNode({ serviceNodes })
      })
      const { promise: isLive, resolve } = Promise.withResolvers<void>()
      const render = (): void => {
        show(channel.messages.length, channel.messages.at(-1)?.data ?? '')
        if (channel.status.connection === 'live') {
          resolve()
        }
      }
      channel.onChange(render)
      render()
      await isLive
    },
    async send(numbers, pauseMs) {
      for (const number of numbers) {
        await channel.send(toText(number))
        await new Promise((resolve) => setTimeout(resolve, pauseMs))
      }
      await channel.flush()
    }
  }
}
