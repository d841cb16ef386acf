// Moves 100 kB in both directions through each entry point that makes connections.
import { deepEqual, equal } from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import * as bundle from 'waku-light/bundle'
import * as full from 'waku-light/node'
import * as mini from 'waku-light/node/mini'
import * as sdk from 'waku-light-sdk'
import { transfer } from './transfer.js'

const { SERVICE_NODE, TCP_NODE = SERVICE_NODE, NAME, RUNTIME } = process.env
const text = '0123456789'.repeat(10_000)

for (const [name, { createLightNode }] of Object.entries({ full, mini, bundle })) {
  await transfer(createLightNode, SERVICE_NODE, `${NAME}-${name}`)
}
for (const [name, { createLightNode }] of Object.entries({ full, mini })) {
  await transfer(createLightNode, TCP_NODE, `${NAME}-${name}-tcp`)
}

const contentTopic = `/reach/1/${NAME}-sdk/plain`
const networkConfig = { clusterId: 66, numShardsInCluster: 8 }
const node = await sdk.createLightNode({ bootstrapPeers: [SERVICE_NODE], networkConfig })
await node.waitForPeers()
const payload = sdk.utf8ToBytes(text)
const { failures } = await node.lightPush.send(node.createEncoder({ contentTopic }), { payload })
deepEqual(failures, [])

const command = (args, input) =>
  execFileSync('sh', ['-c', `${RUNTIME} node_modules/waku-light/cli.js ${args}`], {
    env: { ...process.env, WAKU_LIGHT_NODE: SERVICE_NODE },
    encoding: 'utf8',
    input
  })
command(`pub ${contentTopic}`, text)
equal(command(`history ${contentTopic} --since 1h`), `${text}\n${text}\n`)

const texts = []
await node.store.queryWithOrderedCallback([node.createDecoder({ contentTopic })], (message) => {
  texts.push(sdk.bytesToUtf8(message.payload))
})
deepEqual(texts, [text, text])
await node.stop()
console.log(NAME)
