// What `follow` downloads, beside one `query` of the same messages. Each reader has a process of
// its own. Our service node runs on loopback. The model of logos-delivery runs behind a link with a
// real delay, since only that makes the light node ask for filler (`src/node/nagle.ts`).
import { type DelayedLink, openDelayedLink } from './lib/delayed-link.ts'
import type { FollowCost } from './lib/follow-client.ts'
import { keepResults, printTable, type Row } from './lib/results.ts'
import { runScript } from './lib/run-script.ts'

const TOPICS = [
  { topic: 'silent, after 10 messages of 100 kB', bytes: 100_000, pauseMs: 0, count: 10 },
  { topic: '1 message of 200 bytes per second', bytes: 200, pauseMs: 1_000 },
  { topic: '10 messages of 200 bytes per second', bytes: 200, pauseMs: 100 },
  { topic: '1 message of 10 kB per second', bytes: 10_000, pauseMs: 1_000 }
].map((traffic, index) => ({ ...traffic, contentTopic: `/bench/1/follow-${index}/bytes` }))
const SECONDS = 60
const ROUND_TRIP_MS = 100

const rows = await measure('ours', 'service-node.ts')
const delayed = await openDelayedLink(ROUND_TRIP_MS / 2)
if (delayed === undefined) {
  console.log('skipped the model of logos-delivery: needs Linux, root,')
  console.log('and the packages iproute2, vde-switch and vde-wirefilter')
} else {
  try {
    rows.push(...(await measure('logos-delivery simulator', 'reference-node.ts', delayed)))
  } finally {
    delayed.close()
  }
}
printTable(rows)
keepResults('follow', { seconds: SECONDS, roundTripMs: ROUND_TRIP_MS }, rows)

async function measure(node: string, script: string, link?: DelayedLink): Promise<Row[]> {
  const { child, message: address } = await runScript<string>(script, [], link?.server)
  const writer = await runScript(
    'follow-writer.ts',
    [address, JSON.stringify(TOPICS)],
    link?.server
  )
  try {
    return await Promise.all(
      TOPICS.flatMap(({ topic, contentTopic }) =>
        ['polling', 'subscribed'].map(async (way) => {
          const args = [address, contentTopic, way, String(SECONDS)]
          const { message } = await runScript<FollowCost>('follow-client.ts', args, link?.client)
          return { node, topic, way, ...message }
        })
      )
    )
  } finally {
    writer.child.kill()
    child.kill()
  }
}
