// Starts a service node, pushes 25 messages, and reads them back in pages of 10.
import { deepEqual, equal } from 'node:assert/strict'
import { LightPushClient, StoreClient } from 'waku-light'
import { createLightNode } from 'waku-light/node'
import { createServiceNode } from 'waku-light-service-node'

const serviceNode = await createServiceNode({ clusterId: 66, shardCount: 8, standalone: true })
const node = await createLightNode({ serviceNodes: serviceNode.multiaddrs })
const contentTopic = '/reach/1/pages/proto'
const numbers = Array.from({ length: 25 }, (_, index) => index)

const lightPush = new LightPushClient(node)
for (const number of numbers) {
  const { status } = await lightPush.push({ contentTopic, payload: Uint8Array.of(number) })
  equal(status, 'published')
}
const pages = []
const store = new StoreClient(node)
for await (const { messages } of store.queryPages(
  { contentTopics: [contentTopic] },
  { pageLimit: 10 }
)) {
  pages.push(messages.map(({ payload }) => payload[0]))
}
deepEqual(pages, [numbers.slice(0, 10), numbers.slice(10, 20), numbers.slice(20)])

await node.close()
await serviceNode.close()
console.log(process.env.NAME)
