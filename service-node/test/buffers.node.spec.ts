import { once } from 'node:events'
import { lpStream } from '@libp2p/utils'
import { expect } from 'chai'
import { LightPushClient } from 'waku-light/light-push'
import { createLightNode } from 'waku-light/node'
import {
  decodeLightPushResponse,
  encodeLightPushRequest,
  encodeStoreQueryRequest,
  LIGHT_PUSH_3_PROTOCOL,
  STORE_QUERY_3_PROTOCOL
} from 'waku-light/wire'
import type { ServiceNode, ServiceNodeOptions } from 'waku-light-service-node'
import { isLong } from '../../test/helpers/property.ts'
import { SlowLink } from '../../test/helpers/slow-link.ts'
import { waitFor } from '../../test/helpers/wait-for.ts'
import { toFrame } from '../src/streams.ts'
import { askFilter, takePushes } from './helpers/filter.ts'
import { readFixture } from './helpers/fixtures.ts'
import { HOARDINGS, webSocketHeader } from './helpers/hoarding.ts'
import { CLUSTER, CONTENT_TOPIC, encodeMessage, NOW, TOPIC } from './helpers/messages.ts'
import { metric } from './helpers/metric.ts'
import { push } from './helpers/push.ts'
import { Resources } from './helpers/resources.ts'
import { query } from './helpers/store.ts'
import { connectStranger, type Route, type Stranger } from './helpers/stranger.ts'

const MAX_BYTES = 1_000_000

describe('the buffers of a node', () => {
  const resources = new Resources()
  afterEach(() => resources.release())
  before(function () {
    if (process.platform !== 'linux') {
      this.skip() // Only Linux has more than one loopback address.
    }
  })

  const start = (options?: ServiceNodeOptions) =>
    resources.node({ standalone: true, admin: { port: 0 }, ...options })
  const evictions = async (node: ServiceNode) =>
    (await metric(node, 'waku_connections_closed_total\\{limit="memory"\\}')) || 0
  const addressOf = ({ multiaddrs }: ServiceNode, transport = 'ws') =>
    multiaddrs.find((each) => each.includes('/ws/') === (transport === 'ws')) ?? ''

  function connect(node: ServiceNode, from: string, route: Partial<Route> = {}): Promise<Stranger> {
    const port = Number(addressOf(node, route.transport === 'tcp' ? 'tcp' : 'ws').split('/')[4])
    return connectStranger(resources, { port, clusterId: CLUSTER, from, ...route })
  }

  /** Sends a push but for its last byte. Returns a function that sends the rest, and returns the status. */
  async function startPush({ open }: Stranger, bytes: number): Promise<() => Promise<number>> {
    const message = encodeMessage({ payload: new Uint8Array(bytes) })
    const frame = toFrame(encodeLightPushRequest({ requestId: 'a', pubsubTopic: TOPIC, message }))
    const stream = await open(LIGHT_PUSH_3_PROTOCOL)
    stream.send(frame.subarray(0, -1))
    return async () => {
      stream.send(frame.subarray(-1))
      return decodeLightPushResponse((await lpStream(stream).read()).subarray()).statusCode
    }
  }

  for (const [name, { muxer, needsWebSocket, run }] of Object.entries(HOARDINGS)) {
    for (const transport of needsWebSocket ? (['ws'] as const) : (['ws', 'tcp'] as const)) {
      const tag = transport === 'ws' && name.includes('unfinished') ? '' : ' [slow]'
      it(`count ${name} over ${transport}, and a slow client stays${tag}`, async () => {
        const node = await start({ maxIncomingBytes: MAX_BYTES })
        const finishPush = await startPush(await connect(node, '127.0.0.3'), 100_000)
        const stranger = await connect(node, '127.0.0.2', { transport, muxer })
        await Promise.resolve(run(stranger, 2 * MAX_BYTES)).catch(() => undefined)
        await waitFor('the eviction', async () => (await evictions(node)) === 1)
        stranger.socket.resume()
        await waitFor('the socket to close', () => stranger.socket.destroyed)
        expect(await finishPush()).to.equal(200)
      })
    }
  }

  it('are taken from the address that holds most, even if another has the largest connection [slow]', async () => {
    const node = await start({ maxIncomingBytes: MAX_BYTES })
    const slow = await connect(node, '127.0.0.3')
    const finishers = [await startPush(slow, 140_000), await startPush(slow, 140_000)]
    for (let count = 0; count < 10; count++) {
      await startPush(await connect(node, '127.0.0.2'), 100_000)
    }
    await waitFor('evictions', async () => (await evictions(node)) >= 3)
    expect(await Promise.all(finishers.map((finish) => finish()))).to.deep.equal([200, 200])
    expect(await evictions(node)).to.be.at.most(4)
  })

  it('do not count what has been handled [slow]', async () => {
    const node = await start({ maxIncomingBytes: MAX_BYTES })
    const peer = await start({ standalone: false, peers: [addressOf(node)] })
    await waitFor('the relay', () => peer.relayPeerCount(TOPIC) === 1)
    const client = await resources.client()
    for (let count = 0; count < 24; count++) {
      const message = encodeMessage({ payload: new Uint8Array(100_000).fill(count) })
      await push(client, addressOf(count % 2 === 0 ? node : peer), message)
    }
    await waitFor('all messages', () => node.messageCount() === 24)
    expect(await evictions(node)).to.equal(0)
  })

  it('keep relaying to a peer that has fallen behind by more than 16 MiB [slow]', async () => {
    // The clock stands still, because the peer does not archive a message that arrives over 20 s late.
    const options = { maxMessageBytes: 1_100_000, now: () => NOW }
    const node = await start(options)
    const link = new SlowLink({ kbitPerSecond: 1e7 })
    resources.add(() => link.close())
    const peers = [await link.relay(addressOf(node))]
    const peer = await start({ ...options, standalone: false, peers })
    await waitFor('the relay', () => node.relayPeerCount(TOPIC) + peer.relayPeerCount(TOPIC) === 2)
    const client = await resources.client()
    link.kbitPerSecond = 0
    for (let mark = 0; mark < 18; mark++) {
      const payload = new Uint8Array(1_000_000).fill(mark)
      await push(client, addressOf(node), encodeMessage({ payload, timestamp: NOW }))
    }
    link.kbitPerSecond = 1e7
    const isCutOff = () => peer.relayPeerCount(TOPIC) === 0
    await waitFor('the burst', () => isCutOff() || peer.messageCount() >= 16)
    expect(isCutOff()).to.equal(false)
  })

  it('take a large message to every subscriber at once, although TLS makes each write wait [slow]', async () => {
    const node = await start({
      maxIncomingBytes: MAX_BYTES / 2,
      listen: ['/ip4/127.0.0.1/tcp/0/tls/ws', '/ip4/127.0.0.1/tcp/0'],
      tls: { cert: readFixture('cert.pem'), key: readFixture('key.pem') }
    })
    const subscribers = await Promise.all(
      Array.from({ length: 8 }, async (_, index) => {
        const { client, address } = await connect(node, `127.0.0.${2 + index}`, {
          transport: 'nginx'
        })
        const pushes = await takePushes(client)
        await askFilter(client, address)
        await waitFor('the stream for pushes', () => pushes.streams.length === 1)
        return pushes
      })
    )
    const message = encodeMessage({ payload: new Uint8Array(150_000) })
    await push(await resources.client(), addressOf(node, 'tcp'), message)
    const isDelivered = () => subscribers.every(({ messages }) => messages.length === 1)
    await waitFor('the pushes', async () => isDelivered() || (await evictions(node)) > 0)
    expect(await evictions(node)).to.equal(0)
  })

  it('take a large push on every stream at once, with a raised maxMessageBytes [slow]', async () => {
    const node = await start({ maxMessageBytes: 2 ** 20 })
    const stranger = await connect(node, '127.0.0.2', { muxer: 'mplex', transport: 'tcp' })
    const finishers = []
    for (let count = 0; count < 200; count++) {
      finishers.push(await startPush(stranger, 1_000_000))
    }
    for (const finish of finishers) {
      expect(await finish()).to.equal(200)
    }
  })

  it('take many large pushes of a light node at once [slow]', async () => {
    const network = { clusterId: CLUSTER, shards: [0] }
    const node = await start()
    const light = await createLightNode({ serviceNodes: [addressOf(node)], network })
    resources.add(() => light.close())
    const client = new LightPushClient(light)
    await Promise.all(
      Array.from({ length: isLong ? 250 : 50 }, async (_, mark) => {
        const payload = new Uint8Array(150_000).fill(mark)
        const { status } = await client.push({ contentTopic: CONTENT_TOPIC, payload })
        expect(status).to.equal('published')
      })
    )
    expect(await evictions(node)).to.equal(0)
  })

  it('take no websocket message of more than 8 MiB', async () => {
    const { socket, mute, stopReading } = await connect(await start(), '127.0.0.2')
    mute()
    stopReading()
    socket.write(webSocketHeader(0x82, 8 * 2 ** 20 + 1))
    const tooBig = Buffer.of(0x88, 2, 1009 >> 8, 1009 & 0xff)
    for (let data = Buffer.alloc(0); !data.includes(tooBig);) {
      ;[data] = await once(socket.resume(), 'data')
    }
  })

  /** Starts a node whose first page is full, and returns a function that asks for that page many times without reading it. */
  async function startWithFullPage(options?: ServiceNodeOptions) {
    const node = await start({ maxPageBytes: 600_000, ...options })
    const reader = await resources.client()
    for (let mark = 0; mark < 4; mark++) {
      const payload = new Uint8Array(149_000).fill(mark)
      await push(reader, addressOf(node), encodeMessage({ payload }))
    }
    const request = encodeStoreQueryRequest({
      requestId: 'q',
      includeData: true,
      contentTopics: [],
      messageHashes: [],
      paginationForward: true
    })
    const answered = () =>
      metric(node, `waku_request_duration_seconds_count\\{protocol="${STORE_QUERY_3_PROTOCOL}"\\}`)
    async function askWithoutReading(length: number) {
      const { open } = await connect(node, '127.0.0.2')
      const streams = await Promise.all(Array.from({ length }, () => open(STORE_QUERY_3_PROTOCOL)))
      for (const stream of streams) {
        stream.pause()
        stream.send(toFrame(request))
      }
      return streams
    }
    return { node, reader, answered, askWithoutReading }
  }

  it('hold eight unread pages for a client, whose other queries wait without loss [slow]', async () => {
    const { node, reader, answered, askWithoutReading } = await startWithFullPage()
    const streams = await askWithoutReading(20)
    await waitFor('eight pages', async () => (await answered()) >= 8)
    expect((await query(reader, addressOf(node))).hashes).to.have.length(4)
    expect(await answered()).to.equal(8 + 1)
    await Promise.all(
      streams.map(async (stream) => {
        const page = lpStream(stream).read()
        stream.resume()
        expect((await page).byteLength).to.be.above(4 * 149_000)
        await stream.close()
      })
    )
  })

  it('let the neighbours of a slow client query, up to twelve unread pages for the address [slow]', async () => {
    const { node, reader, answered, askWithoutReading } = await startWithFullPage()
    await askWithoutReading(20)
    await waitFor('eight pages', async () => (await answered()) >= 8)
    const { client, address } = await connect(node, '127.0.0.2')
    expect((await query(client, address)).hashes).to.have.length(4)
    expect(await answered()).to.equal(8 + 1)
    await Promise.all(Array.from({ length: 6 }, () => askWithoutReading(1)))
    await waitFor('twelve pages', async () => (await answered()) >= 12 + 1)
    await query(reader, addressOf(node))
    expect(await answered()).to.equal(12 + 2)
  })

  it('hold more pages for an address that may have more clients [slow]', async () => {
    const { answered, askWithoutReading } = await startWithFullPage({
      maxConnectionsPerAddress: 200
    })
    await askWithoutReading(20)
    await waitFor('sixteen pages', async () => (await answered()) === 16)
  })
})
