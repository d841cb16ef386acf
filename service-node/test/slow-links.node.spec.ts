import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import type { Stream } from '@libp2p/interface'
import { mplex } from '@libp2p/mplex'
import { lpStream } from '@libp2p/utils'
import { expect } from 'chai'
import {
  encodeMetadata,
  encodeStoreQueryRequest,
  LIGHT_PUSH_3_PROTOCOL,
  METADATA_PROTOCOL,
  STORE_QUERY_3_PROTOCOL
} from 'waku-light/wire'
import type { ServiceNode, ServiceNodeOptions } from 'waku-light-service-node'
import { useFakeClock } from '../../test/helpers/fake-clock.ts'
import { waitFor } from '../../test/helpers/wait-for.ts'
import { askFilter, takePushes } from './helpers/filter.ts'
import { CLUSTER, encodeMessage, NOW } from './helpers/messages.ts'
import { metric } from './helpers/metric.ts'
import { push } from './helpers/push.ts'
import { Resources } from './helpers/resources.ts'
import { query } from './helpers/store.ts'

const STORE = `waku_requests_total\\{protocol="${STORE_QUERY_3_PROTOCOL}",status=`
const IDLE = 'waku_connections_closed_total\\{limit="idle"\\}'

const sleep = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms))
const large = (bytes: number, mark = 0) =>
  encodeMessage({ payload: new Uint8Array(bytes).fill(mark), timestamp: NOW })

describe('a client on a slow link', () => {
  const resources = new Resources()
  const { timeout } = AbortSignal
  useFakeClock({ mode: 'fast' }) // All times and rates in this file are in its time.

  beforeEach(() => {
    // Only limits as long as the node's. libp2p's shorter ones would end on a busy machine.
    AbortSignal.timeout = (ms) => {
      if (ms < 20_000 || ms > 30_000) {
        return timeout(ms)
      }
      const limit = new AbortController()
      setTimeout(() => limit.abort(new DOMException('timed out', 'TimeoutError')), ms)
      return limit.signal
    }
  })

  afterEach(() => {
    Object.assign(AbortSignal, { timeout })
    return resources.release()
  })

  const start = (options?: ServiceNodeOptions) =>
    resources.node({
      standalone: true,
      admin: { port: 0 },
      listen: ['/ip4/127.0.0.1/tcp/0/ws'],
      handshakeTimeoutMs: 3_000_000,
      now: () => NOW,
      ...options
    })

  /** Starts a TCP relay that buffers without limit, as a proxy may. It is fast until a test sets `bytesPerSecond`. */
  async function startLink({ multiaddrs: [direct = ''] }: ServiceNode) {
    const link = { address: '', bytesPerSecond: Infinity }
    function forward(from: Socket, to: Socket): void {
      let waiting = Buffer.alloc(0)
      let sentAtMs = performance.now()
      const send = (): void => {
        const bytes = ((performance.now() - sentAtMs + 0.001) / 1000) * link.bytesPerSecond
        sentAtMs = performance.now()
        to.write(waiting.subarray(0, bytes))
        waiting = waiting.subarray(bytes)
      }
      const timer = setInterval(send, 5)
      from.on('data', (data: Buffer) => (waiting = Buffer.concat([waiting, data])))
      from.on('error', () => undefined).on('close', () => to.destroy())
      to.on('close', () => clearInterval(timer))
      resources.add(() => from.destroy())
    }
    const server = createServer({ noDelay: true }, (client) => {
      const port = Number(/\/tcp\/(\d+)/.exec(direct)?.[1])
      const upstream = connect({ port, host: '127.0.0.1', noDelay: true })
      forward(client, upstream)
      forward(upstream, client)
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    resources.add(() => server.close())
    link.address = direct.replace(/\/tcp\/\d+/, `/tcp/${(server.address() as AddressInfo).port}`)
    return link
  }

  /** Publishes messages of 100 kB over a fast link. */
  async function publish(node: ServiceNode, count: number): Promise<void> {
    const client = await resources.client()
    for (let mark = 0; mark < count; mark++) {
      await push(client, node.multiaddrs[0], large(100_000, mark))
    }
    await client.stop()
  }

  async function connectSlowly(node: ServiceNode, init = {}) {
    const link = await startLink(node)
    const client = await resources.client({ clusterId: CLUSTER, ...init })
    const connection = await client.dial(link.address)
    await askFilter(client, link.address, { type: 'ping' })
    link.bytesPerSecond = 6_000
    return { link, client, connection }
  }

  const isReset = ({ status }: Stream) => status !== 'open'

  for (const [muxer, init] of Object.entries({ yamux: {}, mplex: { muxers: [mplex()] } })) {
    it(`gets a page that takes 100 s, with ${muxer} [slow]`, async () => {
      const node = await start()
      await publish(node, 6)
      const { link, client } = await connectSlowly(node, init)
      expect((await query(client, link.address)).hashes).to.have.length(6)
      await waitFor('the metric', () => metric(node, `${STORE}"200"\\}`))
    })
  }

  it('uploads for 100 s, with the answer to a ping behind its messages [slow]', async () => {
    const { link, client } = await connectSlowly(await start())
    const answers = await Promise.all(
      [1, 2, 3, 4].map((mark) => push(client, link.address, large(150_000, mark)))
    )
    expect(answers.map(({ statusCode }) => statusCode)).to.deep.equal([200, 200, 200, 200])
  })

  it('gets each push once while its stream waits behind a page [slow]', async () => {
    const node = await start()
    await publish(node, 2)
    const { link, client } = await connectSlowly(node)
    const pushes = await takePushes(client)
    await askFilter(client, link.address)
    await waitFor('the stream', () => pushes.streams.length === 1)
    const page = query(client, link.address)
    const publisher = await resources.client()
    for (const mark of [11, 12, 13, 14]) {
      await push(publisher, node.multiaddrs[0], large(80_000, mark))
    }
    await page
    await waitFor('four pushes', () => pushes.messages.length >= 4)
    expect(pushes.messages.map(({ payload }) => payload[0])).to.deep.equal([11, 12, 13, 14])
    expect(pushes.streams).to.have.length(1)
  })

  it('gets the pushes again that a dead link has swallowed [slow]', async () => {
    let deadSinceMs = Infinity
    const node = await start({
      now: () =>
        NOW + BigInt(Math.floor(Math.max(0, performance.now() - deadSinceMs))) * 1_000_000n,
      filter: { subscriptionMs: 3_000_000 }
    })
    const { link, client, connection } = await connectSlowly(node)
    const pushes = await takePushes(client)
    await askFilter(client, link.address)
    await push(client, link.address, large(1))
    await waitFor('a first push', () => pushes.messages.length === 1)
    link.bytesPerSecond = 0
    await publish(node, 2)
    deadSinceMs = performance.now()
    await waitFor('the node to give up', () => metric(node, IDLE))
    await waitFor('the node to close its socket', () => connection.status !== 'open')
    await askFilter(client, node.multiaddrs[0], { type: 'ping' })
    const lost = () => pushes.messages.filter(({ payload }) => payload.length > 1)
    await waitFor('the pushes', () => lost().length >= 2)
    expect(lost().map(({ payload }) => payload[0])).to.deep.equal([0, 1])
  })

  it('stays connected while its metadata waits behind an upload', async () => {
    const node = await start({ handshakeTimeoutMs: undefined })
    const link = await startLink(node)
    const client = await resources.client({})
    const asked = Promise.withResolvers<Stream>()
    await client.libp2p.handle(METADATA_PROTOCOL, asked.resolve)
    const connection = await client.dial(link.address)
    const frames = lpStream(await asked.promise)
    const upload = await client.open(link.address, LIGHT_PUSH_3_PROTOCOL)
    link.bytesPerSecond = 6_000
    upload.send(new Uint8Array(250_000).fill(1))
    await frames.write(encodeMetadata({ clusterId: CLUSTER, shards: [] }))
    expect((await push(client, link.address, large(1))).statusCode).to.equal(200)
    expect(connection.status).to.equal('open')
  })

  it('is given up if it trickles a request, and keeps its connection', async () => {
    const { link, client, connection } = await connectSlowly(await start())
    const stream = await client.open(link.address, LIGHT_PUSH_3_PROTOCOL)
    stream.send(Uint8Array.of(0x80, 0x80, 0x08)) // announces 128 KiB
    let sentBytes = 0
    for (; !isReset(stream) && sentBytes < 100_000; sentBytes += 300) {
      stream.send(new Uint8Array(300))
      await sleep(1000)
    }
    expect([stream.status, connection.status]).to.deep.equal(['reset', 'open'])
  })

  it('is given up if it never reads [slow]', async () => {
    const node = await start()
    await publish(node, 10)
    const client = await resources.client()
    const stream = await client.open(node.multiaddrs[0], STORE_QUERY_3_PROTOCOL)
    const criteria = { contentTopics: [], messageHashes: [], paginationForward: true }
    await lpStream(stream).write(
      encodeStoreQueryRequest({ requestId: 'q', includeData: true, ...criteria })
    )
    stream.pause()
    await waitFor('the reset', () => isReset(stream))
    expect(await metric(node, `${STORE}"unread"\\}`)).to.equal(1)
  })

  for (const [option, name] of Object.entries({
    requestTimeoutMs: `${STORE}"unread"\\}`,
    idleTimeoutMs: IDLE
  })) {
    it(`is held to the ${option} that the operator gives [slow]`, async () => {
      const node = await start({ [option]: 80_000 })
      await publish(node, 10)
      const { link, client } = await connectSlowly(node)
      query(client, link.address).catch(() => undefined)
      expect(await waitFor('the metric', () => metric(node, name))).to.equal(1)
    })
  }
})
