// A program that floods the guide's deployment on loopback from 127.0.0.2, for some seconds. Its arguments are the port of nginx and
// the seconds. It prints a line when the flood has begun.
import { randomBytes, randomUUID } from 'node:crypto'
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

const [port = 0, seconds = 0] = process.argv.slice(2).map(Number)
const NETWORK = { clusterId: 66, shards: [0, 1, 2, 3, 4, 5, 6, 7] }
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

const pushes = (contentTopic: string, bytes: number): Task =>
  hammer(20, LIGHT_PUSH_3_PROTOCOL, () => {
    const message = encodeMessage({ contentTopic, payload: randomBytes(bytes) })
    return encodeLightPushRequest({ requestId: 'a', pubsubTopic, message })
  })

/** Without a content topic, this would list everything. */
const query = (...contentTopics: string[]): Uint8Array =>
  encodeStoreQueryRequest({
    requestId: 'a',
    includeData: true,
    ...(contentTopics.length > 0 && { pubsubTopic }),
    contentTopics,
    messageHashes: [],
    paginationForward: true,
    paginationLimit: 100
  })

const subscription = (contentTopics: string[]): Uint8Array =>
  encodeFilterSubscribeRequest({ requestId: 'a', type: 'subscribe', pubsubTopic, contentTopics })

const newTopic = (): string => `/my-app/1/${randomUUID()}/bin`

/** Subscribes to as many topics as possible, and reads no push. */
const subscribe: Task = async ({ client, address }) => {
  await client.libp2p.handle(FILTER_PUSH_PROTOCOL, (stream) => stream.pause())
  for (const topics of [[OWN_TOPIC], ...many(3, () => many(99, newTopic))]) {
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
      const route = { port, ...NETWORK, from: '127.0.0.2', transport: 'nginx', muxer } as const
      const stranger = await connectStranger(resources, route)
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

setTimeout(() => process.exit(), seconds * 1000)
process.stdout.write('started\n')
const first = [
  repeat(pushes(OWN_TOPIC, 150_000)),
  repeat(pushes('/other-app/1/x/bin', 140_000)),
  repeat(hammer(4, STORE_QUERY_3_PROTOCOL, query)),
  repeat(hammer(16, STORE_QUERY_3_PROTOCOL, () => query(OWN_TOPIC))),
  repeat(subscribe, 500),
  ...many(12, () => hoard('an unfinished websocket frame', 8_000_000))
]
await delay(seconds * 200) // Now there are large pages.
await Promise.all([
  ...first,
  repeat(pushes('/my-app/1/small/bin', 10)),
  ...many(4, (index) => repeat(askWithoutReading, 10_000, index % 2 === 0 ? 'yamux' : 'mplex')),
  repeat(async (stranger) => pingWithoutReading(stranger, 20_000_000), 10_000),
  ...Object.keys(HOARDINGS).map((name) => hoard(name, 3_000_000))
])
