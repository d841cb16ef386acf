// Writes to topics in a process of its own, until that is ended: `follow-writer.ts ADDRESS JSON`.
import { setTimeout as sleep } from 'node:timers/promises'
import { LightPushClient } from 'waku-light/light-push'
import { createLightNode } from 'waku-light/node'

interface Traffic {
  readonly contentTopic: string
  readonly bytes: number
  readonly pauseMs: number
  readonly count?: number
}

const [address = '', topics = ''] = process.argv.slice(2)
const client = new LightPushClient(
  await createLightNode({ serviceNodes: [address], allowPrivateAddresses: true })
)
process.on('disconnect', () => process.exit())
process.send?.('ready')
await Promise.all((JSON.parse(topics) as Traffic[]).map(send))

async function send({ contentTopic, bytes, pauseMs, count = Infinity }: Traffic): Promise<void> {
  for (let sent = 0; sent < count; sent++) {
    await Promise.all([
      client.push({ contentTopic, payload: new Uint8Array(bytes) }),
      sleep(pauseMs)
    ])
  }
}
