// Follows a topic in a process of its own, and then queries the same messages: `follow-client.ts ADDRESS TOPIC WAY SECONDS`. Sends the
// bytes that its sockets have read to the process that started it.
import { subscribe } from 'node:diagnostics_channel'
import type { Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { FilterClient } from 'waku-light/filter'
import { createLightNode } from 'waku-light/node'
import { follow, StoreClient } from 'waku-light/store'

/** Cost of following a topic. */
export interface FollowCost {
  readonly megabytesPerHour: number
  /** Undefined if the topic was silent. */
  readonly timesOneQuery: number | undefined
  readonly requestsPerMinute: number
}

/** Long enough for the window of `follow` to fill. */
const WARM_UP_MS = 35_000

const sockets: Socket[] = []
subscribe('net.client.socket', (message) => sockets.push((message as { socket: Socket }).socket))
const countBytes = (): number => sockets.reduce((sum, { bytesRead }) => sum + bytesRead, 0)

const [address = '', contentTopic = '', way = '', seconds = ''] = process.argv.slice(2)
const node = await createLightNode({ serviceNodes: [address], allowPrivateAddresses: true })
const store = new StoreClient(node)
const criteria = { contentTopics: [contentTopic] }
let requests = 0
let delivered = 0
const messages = follow(store, criteria, {
  after: new Date(0),
  filter: way === 'polling' ? undefined : new FilterClient(node),
  onProgress: ({ type }) => (requests += Number(type === 'store:page'))
})
const following = (async () => {
  while (!(await messages.next()).done) {
    delivered++
  }
})()

await sleep(WARM_UP_MS)
const before = { time: new Date(), bytes: countBytes(), requests, delivered }
await sleep(Number(seconds) * 1_000)
const after = { time: new Date(), bytes: countBytes() }
await messages.return(undefined)
await following

const idleBytes = countBytes()
let queried = 0
for await (const page of store.queryPages({
  ...criteria,
  timeStart: before.time,
  timeEnd: after.time
})) {
  queried += page.messages.length
}
if (Math.abs(delivered - before.delivered - queried) > queried / 10) {
  throw new Error(`follow has delivered ${delivered - before.delivered} of ${queried} messages`)
}
const bytes = after.bytes - before.bytes
process.send?.({
  megabytesPerHour: (bytes * 3_600) / Number(seconds) / 1e6,
  timesOneQuery: queried > 0 ? bytes / (countBytes() - idleBytes) : undefined,
  requestsPerMinute: Math.round(((requests - before.requests) * 60) / Number(seconds))
} satisfies FollowCost)
await node.close()
