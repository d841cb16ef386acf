// Makes ten calls in a new process: `failover-client.js CLIENT CALL MAX_CALL_MS CONTENT_TOPIC MULTIADDR...`. Sends the durations of the
// first and the tenth to its parent process, in milliseconds. The first includes connecting.
import { setTimeout as sleep } from 'node:timers/promises'
import { load } from './clients.js'

const PAUSE_MS = 400
const PAGE_SIZE = 20
const CALLS = {
  push: (node) => node.push(crypto.getRandomValues(new Uint8Array(100))),
  page: async (node) => {
    const { value: count } = await node.pages('older').next()
    if (count !== PAGE_SIZE) throw new Error(`read ${count} of ${PAGE_SIZE}`)
  }
}

const [client, call, limit, contentTopic, ...addresses] = process.argv.slice(2)
const maxCallMs = Number(limit)
process.on('disconnect', () => process.exit())

const start = await load(client)
let starting
const times = []
for (let number = 1; number <= 10; number++) {
  await sleep(PAUSE_MS)
  // Waiting out the limit ten times would take minutes.
  const isAwaited = number === 10 || !times.includes(maxCallMs)
  const startMs = performance.now()
  starting ??= start(addresses, contentTopic, { hasDefaults: true })
  const ended = starting.then(CALLS[call]).then(() => performance.now() - startMs)
  if (isAwaited) times.push(await Promise.race([ended, sleep(maxCallMs, maxCallMs)]))
}
process.send({ first: times[0], tenth: times.at(-1) }, () => process.exit())
