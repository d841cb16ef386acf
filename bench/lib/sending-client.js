// Sends messages through an outbox at the far end of a link: `sending-client.js MULTIADDR COUNT ORDERED`.
// Tells its parent process how long it took to publish them, and how many look-ups confirmed them.
import { LightPushClient } from 'waku-light/light-push'
import { createLightNode } from 'waku-light/node'
import { createOutbox, memoryStorage } from 'waku-light/outbox'
import { StoreClient } from 'waku-light/store'

const [address, count, ordered] = process.argv.slice(2)
const message = { contentTopic: '/bench/1/sending/bytes', payload: new Uint8Array(100) }
const node = await createLightNode({ serviceNodes: [address], allowPrivateAddresses: true })
const lightPush = new LightPushClient(node)
const client = new StoreClient(node)
let lookUps = 0
const store = {
  async has(hashes, options) {
    const answers = await client.has(hashes, options)
    lookUps += Math.ceil(hashes.length / 99) // the hashes in one request
    return answers
  }
}
const outbox = await createOutbox(
  { lightPush, store, storage: memoryStorage() },
  { confirm: 'stored' }
)
const { status, error } = await lightPush.push(message) // connects
if (status !== 'published') {
  throw new Error('the node takes no messages', { cause: error })
}

const startMs = performance.now()
let ms = 0
let stored = 0
outbox.onChange(({ entry }) => {
  if (entry.state === 'published') {
    ms = performance.now() - startMs
  } else if (entry.state === 'stored' && ++stored === Number(count)) {
    process.send({ ms, lookUps }, () => process.exit())
  }
})
for (let index = 0; index < Number(count); index++) {
  await outbox.enqueue(message, { ordered: ordered === 'true' })
}
