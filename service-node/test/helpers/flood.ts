// A program that floods the guide's deployment on loopback from 127.0.0.2, for some seconds. Its arguments are the port of nginx,
// the seconds, and the megabytes to push first. It prints a line when the flood has begun.
import { randomBytes } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import { toPubsubTopic } from 'waku-light/message'
import {
  encodeFilterSubscribeRequest,
  encodeLightPushRequest,
  encodeStoreQueryRequest,
  FILTER_PUSH_PROTOCOL,
  FILTER_SUBSCRIBE_PROTOCOL,
  LIGHT_PUSH_3_PROTOCOL,
  STORE_QUERY_3_PROTOCOL
} from 'waku-light/wire'
import { toFrame } from '../../src/streams.ts'
import { HOARDINGS, pingWithoutReading } from './hoarding.ts'
import { encodeMessage } from './messages.ts'
import { Resources } from './resources.ts'
import { connectStranger, type Route, type Stranger } from './stranger.ts'

const [port = 0, seconds = 0, megabytes = 0] = process.argv.slice(2).map(Number)
const NETWORK = { clusterId: 66, shards: [0, 1, 2, 3, 4, 5, 6, 7] }
const ROUTE: Route = { port, ...NETWORK, from: '127.0.0.2', transport: 'nginx' }
const OWN_TOPIC = '/my-app/1/flood/bin'
const pubsubTopic = toPubsubTopic(OWN_TOPIC, NETWORK)

type Task = (stranger: Stranger) => Promise<unknown>

const many = <T>(count: number, create: (index: number) => T): T[] =>
  Array.from({ length: count }, (_, index) => create(index))

/** Repeats a request on several streams, until the connection ends. */
const hammer =
  (streams: number, protocol: string, encode: () => Uint8Array): Task =>
  ({ client, address, connection }) =>
    Promise.all(
      many(streams, async () => {
        while (connection.status === 'open') {
          await client.request(address, protocol, encode()).catch(() => delay(10))
        }
      })
    )

function toPush(contentTopic: string, bytes: number): Uint8Array {
  const message = encodeMessage({ contentTopic, payload: randomBytes(bytes) })
  return encodeLightPushRequest({ requestId: 'a', pubsubTopic, message })
}

const pushes = (contentTopic: string, bytes: number): Task =>
  hammer(20, LIGHT_PUSH_3_PROTOCOL, () => toPush(contentTopic, bytes))

/** Without a content topic, this would list everything. */
const query = (...contentTopics: string[]): Uint8Array =>
  encodeStoreQueryRequest({
    requestId: 'a',
    includeData: true,
    ...(contentTopics.length > 0 && { pubsubTopic }),
    contentTopics,
    messageHashes: [],
    paginationForward: true,
    paginationLimit: 100n
  })

const subscription = (contentTopics: string[]): Uint8Array =>
  encodeFilterSubscribeRequest({ requestId: 'a', type: 'subscribe', pubsubTopic, contentTopics })

const longTopic = (): string => `/my-app/1/${randomBytes(30_000).toString('hex')}/bin`

/** Subscribes to as many topics as possible, and reads no push. */
const subscribe: Task = async ({ client, address }) => {
  await client.libp2p.handle(FILTER_PUSH_PROTOCOL, (stream) => stream.pause())
  for (const topics of [[OWN_TOPIC], ...many(200, () => [longTopic()])]) {
    await client.request(address, FILTER_SUBSCRIBE_PROTOCOL, subscription(topics))
  }
}

const askWithoutReading: Task = async ({ open, stopReading }) => {
  const streams = await Promise.all(many(200, () => open(STORE_QUERY_3_PROTOCOL)))
  stopReading()
  for (const stream of streams) {
    stream.send(toFrame(query(OWN_TOPIC)))
  }
}

/** Runs a task on one connection after another. Each stays for `holdMs` after its task, unless the node closes it. */
async function repeat(task: Task, holdMs = 0, muxer?: Route['muxer']): Promise<never> {
  for (;;) {
    const resources = new Resources()
    try {
      const stranger = await connectStranger(resources, { ...ROUTE, muxer })
      await task(stranger)
      await Promise.race([
        delay(holdMs),
        new Promise((resolve) => stranger.socket.once('close', resolve))
      ])
    } catch {
      await delay(500) // refused
    }
    await resources.release()
  }
}

const hoard = (name: string, bytes: number): Promise<never> =>
  repeat(async (stranger) => HOARDINGS[name]?.run(stranger, bytes), 20_000, HOARDINGS[name]?.muxer)

/** Stores large messages, for the queries to ask for. */
async function fill(): Promise<void> {
  const resources = new Resources()
  const { client, address } = await connectStranger(resources, ROUTE)
  for (let sent = 0; sent < megabytes * 1e6; sent += 10 * 150_000) {
    const push = () => client.request(address, LIGHT_PUSH_3_PROTOCOL, toPush(OWN_TOPIC, 150_000))
    await Promise.all(many(10, push))
  }
  await resources.release()
}

process.stdout.write('started\n')
await fill()
setTimeout(() => process.exit(), seconds * 1000)
const loops = [
  () => repeat(pushes(OWN_TOPIC, 150_000)),
  () => repeat(pushes('/my-app/1/small/bin', 10)),
  () => repeat(pushes('/other-app/1/x/bin', 140_000)),
  () => repeat(subscribe),
  () => repeat(hammer(4, STORE_QUERY_3_PROTOCOL, query)),
  ...many(12, () => () => hoard('an unfinished websocket frame', 8_000_000)),
  () => repeat(hammer(16, STORE_QUERY_3_PROTOCOL, () => query(OWN_TOPIC))),
  () => repeat(askWithoutReading, 10_000, 'yamux'),
  () => repeat(askWithoutReading, 10_000, 'mplex'),
  () => repeat(async (stranger) => pingWithoutReading(stranger, 20_000_000), 10_000),
  ...Object.keys(HOARDINGS).map((name) => () => hoard(name, 3_000_000))
]
// They start during the first third of the time. All at once, their handshakes would time out on a busy machine.
await Promise.all(
  loops.map((loop, index) => delay((index / loops.length) * (seconds / 3) * 1000).then(loop))
)
