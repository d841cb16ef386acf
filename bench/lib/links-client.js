// Runs the jobs of the links bench for one client, all at once: `links-client.js CLIENT`. Its parent process sends the jobs, and
// gets an answer for each: how long it took from the start of the node, or why it failed.
import { load } from './clients.js'

const [client] = process.argv.slice(2)
const JOBS = { history: readHistory, channel: openChannel, publish }

const start = await load(client)
const ours = client === 'waku-light' && {
  ...(await import('waku-light/node')),
  ...(await import('waku-light/channel'))
}

// An error that a client leaves unhandled must not end its other jobs.
process.on('uncaughtException', (error) => console.error(`${client}: unhandled: ${error}`))
process.on('disconnect', () => process.exit())
process.on('message', (job) => {
  const startMs = performance.now()
  JOBS[job.task](job).then(
    () => process.send({ id: job.id, ms: performance.now() - startMs }),
    (error) => process.send({ id: job.id, failure: describe(error) })
  )
})
process.send('loaded')

function describe(error) {
  return typeof error?.code === 'string' ? error.code : String(error?.message ?? error)
}

async function readHistory({ address, contentTopic, count }) {
  const node = await start(address, contentTopic)
  let read = 0
  for await (const length of node.pages('default')) read += length
  if (read !== count) throw new Error(`read ${read} of ${count}`)
}

async function openChannel({ address, contentTopic, count, network }) {
  const channel = await ours.openChannel(contentTopic, {
    codec: ours.bytes(),
    platform: { sessions: new Map() },
    connect: () => ours.createLightNode({ serviceNodes: [address], network })
  })
  await new Promise((resolve) => {
    channel.onChange(() => channel.messages.length === count && resolve())
  })
}

async function publish({ address, contentTopic, count, payloadBytes }) {
  const node = await start(address, contentTopic)
  const results = await Promise.allSettled(
    Array.from({ length: count }, (_, index) => node.push(new Uint8Array(payloadBytes).fill(index)))
  )
  const published = results.filter(({ status }) => status === 'fulfilled').length
  if (published !== count) throw new Error(`published ${published} of ${count}`)
}
