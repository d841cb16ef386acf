// What `follow` downloads, beside one `query` of the same messages. Each reader has a process of its own, and a service node on loopback.
import { setTimeout as sleep } from 'node:timers/promises'
import { LightPushClient } from 'waku-light/light-push'
import { createLightNode } from 'waku-light/node'
import type { FollowCost } from './lib/follow-client.ts'
import { keepResults, printTable } from './lib/results.ts'
import { runScript } from './lib/run-script.ts'

const TOPICS = [
  { topic: 'silent, after 10 messages of 100 kB', bytes: 100_000, pauseMs: 0, count: 10 },
  { topic: '1 message of 200 bytes a second', bytes: 200, pauseMs: 1_000, count: Infinity },
  { topic: '10 messages of 200 bytes a second', bytes: 200, pauseMs: 100, count: Infinity },
  { topic: '1 message of 10 kB a second', bytes: 10_000, pauseMs: 1_000, count: Infinity }
]
const SECONDS = 60

const service = await runScript<string>('service-node.ts')
const node = await createLightNode({ serviceNodes: [service.message] })
const client = new LightPushClient(node)
const ended = new AbortController()
try {
  const rows = await Promise.all(
    TOPICS.flatMap(({ topic, bytes, pauseMs, count }, index) => {
      const contentTopic = `/bench/1/follow-${index}/bytes`
      send(contentTopic, bytes, pauseMs, count).catch(console.error)
      return ['polling', 'with a filter'].map(async (way) => {
        const args = [service.message, contentTopic, way, String(SECONDS)]
        return { topic, way, ...(await runScript<FollowCost>('follow-client.ts', args)).message }
      })
    })
  )
  printTable(rows)
  keepResults('follow', { seconds: SECONDS }, rows)
} finally {
  ended.abort()
  await node.close()
  service.child.kill()
}

async function send(
  contentTopic: string,
  bytes: number,
  pauseMs: number,
  count: number
): Promise<void> {
  for (let sent = 0; sent < count && !ended.signal.aborted; sent++) {
    await Promise.all([
      client.push({ contentTopic, payload: new Uint8Array(bytes) }),
      sleep(pauseMs)
    ])
  }
}
