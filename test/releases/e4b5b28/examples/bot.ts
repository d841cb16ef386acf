// A bot that answers every message: npx node examples/bot.ts MULTIADDR
import { json, openChannel } from 'waku-light/channel'
import { createLightNode } from 'waku-light/node'

const [address = '/dns4/node.example/tcp/443/wss/p2p/16Uiu2HA...'] = process.argv.slice(2)

const chat = await openChannel('/waku-light-chat/1/bots/json', {
  codec: json<{ nick: string; text: string }>(),
  connect: () => createLightNode({ serviceNodes: [address] })
})
console.log('Join the room "bots" on the example page, and say something.')

for await (const { data, isOwn } of chat) {
  console.log(`${data.nick}: ${data.text}`)
  if (!isOwn) await chat.send({ nick: 'Echo', text: `You said: ${data.text}` })
}
