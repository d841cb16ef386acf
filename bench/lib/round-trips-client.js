// Measures one client at the far end of a link, in a new process: `round-trips-client.js CLIENT
// MULTIADDR`. Sends lists of durations in milliseconds to its parent process.
import { setTimeout as sleep } from 'node:timers/promises'
import { lpStream } from '@libp2p/utils'
import { encodeLightPushRequest, encodeWakuMessage, LIGHT_PUSH_3_PROTOCOL } from 'waku-light/wire'
import { Client } from '../../service-node/test/helpers/client.ts'
import { load } from './clients.js'

const PAUSE_MS = 400
const CONTENT_TOPIC = '/bench/1/round-trips/bytes'

const [client, address] = process.argv.slice(2)
const measured = client === 'libp2p' ? await measureStreams() : await measureClient()
process.send(measured, () => process.exit())

async function measureClient() {
  const start = await load(client)
  const cpu = process.cpuUsage()
  let node
  const coldPush = await times(1, async () => {
    node = await start(address, CONTENT_TOPIC)
    await node.push(payload())
  })
  const { user, system } = process.cpuUsage(cpu)
  const warmPush = await times(5, () => node.push(payload()))
  const backToBackPush = await times(6, () => node.push(payload()), 0)
  const pages = node.pages('single')
  await pages.next()
  const nextPage = await times(4, () => pages.next())
  const older = node.pages('singleOlder')
  await older.next()
  const olderPage = await times(4, () => older.next())
  const coldPushCpu = [(user + system) / 1_000]
  return { coldPush, coldPushCpu, warmPush, backToBackPush, nextPage, olderPage }
}

/** Measures the shortest possible request, on a stream that was opened and negotiated before. */
async function measureStreams() {
  const plain = await Client.start({ clusterId: 66 })
  const streams = []
  while (streams.length < 5) {
    streams.push(lpStream(await plain.open(address, LIGHT_PUSH_3_PROTOCOL)))
  }
  const message = encodeWakuMessage({ contentTopic: CONTENT_TOPIC, payload: payload() })
  const warmPush = await times(5, async () => {
    const frames = streams.pop()
    await frames.write(encodeLightPushRequest({ requestId: 'bench', message }))
    await frames.read()
  })
  return { warmPush }
}

/**
 * Pauses between requests, as an app does. Just after a response, the reference node is still
 * closing its stream.
 */
async function times(count, run, pauseMs = PAUSE_MS) {
  const list = []
  while (list.length < count) {
    await sleep(pauseMs)
    const start = performance.now()
    await run()
    list.push(performance.now() - start)
  }
  return list
}

function payload() {
  return crypto.getRandomValues(new Uint8Array(100))
}
