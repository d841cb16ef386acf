// Pushes and reads as fast as one process can, for some SECONDS each: `rates-client.js ADDRESS...`.
// Sends the rates to its parent process.
import { LIGHT_PUSH_3, LightPushClient } from 'waku-light/light-push'
import { createLightNode } from 'waku-light/node'
import { STORE_QUERY_3, StoreClient } from 'waku-light/store'

const SECONDS = Number(process.env.SECONDS ?? 4)
const AT_A_TIME = 32
const PAGE_LIMIT = 100
const CONTENT_TOPIC = '/bench/1/rates/bytes'

const serviceNodes = process.argv.slice(2)
const callers = await Promise.all(
  serviceNodes.map(async (address) => {
    const node = await createLightNode({
      serviceNodes: [address],
      network: { clusterId: 66, shards: [0, 1, 2, 3, 4, 5, 6, 7] },
      allowPrivateAddresses: true
    })
    const lightPush = new LightPushClient(node, { protocols: [LIGHT_PUSH_3] })
    const store = new StoreClient(node, { protocols: [STORE_QUERY_3] })
    return { lightPush, store }
  })
)
for (let count = 0; count < PAGE_LIMIT; count++) await push(callers[0])
const rates = {}
for (let round = 0; round < 2; round++) {
  // The first round compiles the code.
  rates.pushesPerSecond = await rate(push)
  rates.pagesPerSecond = await rate(async ({ store }) => {
    const pages = store.queryPages({ contentTopics: [CONTENT_TOPIC] }, { pageLimit: PAGE_LIMIT })
    const { value } = await pages.next()
    await pages.return()
    if (value.messages.length !== PAGE_LIMIT) throw new Error(`${value.messages.length} messages`)
  })
}
process.send(rates, () => process.exit())

async function push({ lightPush }) {
  const payload = crypto.getRandomValues(new Uint8Array(300))
  const { status, error } = await lightPush.push({ contentTopic: CONTENT_TOPIC, payload })
  if (status !== 'published') throw error ?? new Error(status)
}

/** Calls a function again and again, and returns how often it did so in a second. */
async function rate(call) {
  let count = 0
  const startedAt = performance.now()
  const isOver = () => performance.now() - startedAt > SECONDS * 1_000
  const callOn = async (_, index) => {
    while (!isOver()) {
      await call(callers[index % callers.length])
      count++
    }
  }
  await Promise.all(Array.from({ length: AT_A_TIME }, callOn))
  return (count * 1_000) / (performance.now() - startedAt)
}
