// A bot that answers every post once, also those that arrive while it is not running: npx node examples/bot.ts MULTIADDR [KEY]
// With a KEY, the part of an invitation after the #, it answers in the private room "bots".
import { json, openChannel } from 'waku-light/channel'
import { encrypted, parseKey } from 'waku-light/encryption'
import { createLightNode } from 'waku-light/node'
import { sqliteStorage } from 'waku-light/sqlite'

const [address, key] = process.argv.slice(2)
if (!address?.trim() || address.startsWith('-')) {
  console.error(
    'Usage: npx node examples/bot.ts MULTIADDR [KEY]\nRun `npm start` to get an address.'
  )
  process.exit(2)
}

// Anybody can publish anything on a topic.
const codec = json<{ nick: string; text: string; type?: unknown }>((value) => {
  const { nick, text } = Object(value) as Record<string, unknown>
  return typeof nick === 'string' && typeof text === 'string'
})

try {
  const isPublic = key === undefined
  const node = await createLightNode({ serviceNodes: [address] })
  const chat = await openChannel(`/waku-light-chat/1/bots/${isPublic ? 'json' : 'rfc26'}`, {
    codec: isPublic ? codec : encrypted(codec, { key: parseKey(key.replace(/^.*#/, '')) }),
    storage: sqliteStorage('bot.db'),
    connect: async () => node
  })
  let problem: string | undefined
  chat.onChange(() => {
    const { message } = chat.status.error ?? {}
    if (message !== undefined && message !== problem) console.error(message)
    problem = message
  })

  const since = new Date() // Counts only at the very first start, which would otherwise answer the history.
  console.log('Join the room "bots" on the example page and say something.')
  await chat.consume(
    'echo',
    async ({ id, data, isOwn }) => {
      if (isOwn || data.nick === 'Echo') return // Two of these bots would answer each other for ever.
      if (data.type !== undefined && data.type !== 'reply') return // a reaction, edit or deletion
      console.log(`${data.nick}: ${data.text}`.replace(/\p{Cc}/gu, ' '))
      // After a crash, a message may come again. The key keeps its answer from being sent twice.
      await chat.send(
        { nick: 'Echo', text: `You said: ${data.text.slice(0, 20_000)}` },
        { key: id }
      )
    },
    { since }
  )
} catch (error) {
  console.error((error as Error).message)
  process.exit(1)
}
