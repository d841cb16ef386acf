import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { mock } from 'node:test'
import { getCACertificates, setDefaultCACertificates } from 'node:tls'
import type { Stream } from '@libp2p/interface'
import { mplex } from '@libp2p/mplex'
import { lpStream } from '@libp2p/utils'
import { expect } from 'chai'
import { encodeStoreQueryRequest, STORE_QUERY_3_PROTOCOL } from 'waku-light/wire'
import type { ServiceNode, ServiceNodeOptions } from 'waku-light-service-node'
import { waitFor } from '../../test/helpers/wait-for.ts'
import { askFilter } from './helpers/filter.ts'
import { CLUSTER, encodeMessage, NOW } from './helpers/messages.ts'
import { metric } from './helpers/metric.ts'
import { push } from './helpers/push.ts'
import { Resources } from './helpers/resources.ts'
import { query } from './helpers/store.ts'

const STORE = `waku_requests_total\\{protocol="${STORE_QUERY_3_PROTOCOL}",status=`

/** The part of yamux that sends pings, and answers them with a flag. */
interface YamuxMuxer {
  ping(): Promise<number>
  sendPing(id: number, flag?: number): void
}

describe('limits', () => {
  const resources = new Resources()
  afterEach(() => resources.release())

  const start = (options: ServiceNodeOptions) =>
    resources.node({ standalone: true, admin: { port: 0 }, ...options })
  const closed = (node: ServiceNode, limit: string) =>
    metric(node, `waku_connections_closed_total\\{limit="${limit}"\\}`)

  const addressOf = ({ multiaddrs }: ServiceNode, transport: string) =>
    multiaddrs.find((each) => each.includes('/ws/') === (transport === 'websocket')) ?? ''

  function open(node: ServiceNode, localAddress = '127.0.0.1', transport = 'websocket'): Socket {
    const port = Number(/\/tcp\/(\d+)/.exec(addressOf(node, transport))?.[1])
    const socket = connect({ port, host: '127.0.0.1', localAddress })
    resources.add(() => socket.destroy())
    return socket.on('error', () => undefined).resume()
  }

  const flood = (node: ServiceNode, count: number, address?: string, transport?: string) =>
    Array.from({ length: count }, () => open(node, address, transport))

  const isOpen = ({ destroyed }: Socket) => !destroyed

  /** Asks for a websocket, and returns the status. */
  async function upgrade(node: ServiceNode, forwardedFor?: string): Promise<number> {
    const socket = open(node)
    const headers = [
      'GET / HTTP/1.1',
      'Host: node',
      'Upgrade: websocket',
      'Connection: Upgrade',
      'Sec-WebSocket-Version: 13',
      'Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==',
      ...(forwardedFor === undefined ? [] : [`X-Forwarded-For: ${forwardedFor}`])
    ]
    socket.write(`${headers.join('\r\n')}\r\n\r\n`)
    const answer = await new Promise((resolve) => {
      socket.on('data', resolve)
      socket.on('close', resolve)
    })
    return Number(/^HTTP\/1.1 (\d+)/.exec(String(answer))?.[1])
  }

  /** Starts a reverse proxy that forwards the addresses of its clients, and returns the node's address behind it. */
  async function startProxy(node: ServiceNode, clientAddress: string): Promise<string> {
    const server = createServer((client) => {
      const upstream = open(node).on('close', () => client.destroy())
      client.on('error', () => undefined)
      client.once('data', (request) => {
        const headers = String(request).replace(
          '\r\n\r\n',
          `\r\nX-Forwarded-For: ${clientAddress}\r\n\r\n`
        )
        upstream.write(headers)
        client.pipe(upstream).pipe(client)
      })
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    resources.add(() => server.close())
    const { port } = server.address() as AddressInfo
    return addressOf(node, 'websocket').replace(/\/tcp\/\d+/, `/tcp/${port}`)
  }

  it('ignores the port in X-Forwarded-For', async () => {
    const node = await resources.node({
      open: true,
      trustedProxies: ['127.0.0.1'],
      maxConnectionsPerAddress: 1
    })
    for (const [header, status] of Object.entries({
      '203.0.113.7:51234': 101,
      '203.0.113.8:51234, 127.0.0.1:80': 101,
      '[2001:db8::7]:51234': 101,
      '203.0.113.7:4': 429,
      '2001:db8::7': 429
    })) {
      expect(await upgrade(node, header), header).to.equal(status)
    }
  })

  it('refuses connections beyond the total', async () => {
    const node = await start({ maxConnections: 10 })
    const sockets = flood(node, 100)
    await waitFor('the others to be closed', () => sockets.filter(isOpen).length === 10)
    expect(await closed(node, 'total')).to.equal(90)
    for (const socket of sockets) {
      socket.destroy()
    }
    const client = await resources.client()
    await waitFor('a connection', () => client.dial(node.multiaddrs[0]).catch(() => undefined))
  })

  for (const transport of ['websocket', 'tcp']) {
    it(`serves others while a few addresses flood it over ${transport}`, async function () {
      if (process.platform !== 'linux') {
        this.skip() // Only Linux has more than one loopback address.
      }
      const node = await start({ maxConnections: 50, maxConnectionsPerAddress: 10 })
      const sockets = ['127.0.0.2', '127.0.0.3', '127.0.0.4'].flatMap((address) =>
        flood(node, 100, address, transport)
      )
      await waitFor('the others to be closed', () => sockets.filter(isOpen).length === 30)
      expect(await closed(node, 'address')).to.equal(270)
      const client = await resources.client()
      const { statusCode } = await push(client, addressOf(node, transport), encodeMessage())
      expect(statusCode).to.equal(200)
    })

    it(`closes connections over ${transport} that do not finish the handshake`, async () => {
      const node = await start({ handshakeTimeoutMs: 200 })
      const sockets = flood(node, 50, undefined, transport)
      sockets[0]?.write(transport === 'tcp' ? 'a' : 'GET / HTTP/1.1\r\nHost: ')
      // Sending an occasional byte does not extend the time limit.
      const dripping = setInterval(() => sockets[0]?.write('a'), 20)
      await waitFor('all to be closed', () => !sockets.some(isOpen))
      clearInterval(dripping)
      await waitFor('the metric', async () => (await closed(node, 'handshake')) === 50)
    })
  }

  it('serves a hundred connections from one address by default', async () => {
    const node = await start({})
    const sockets = flood(node, 120)
    await waitFor('the others to be closed', () => sockets.filter(isOpen).length === 100)
    expect(await closed(node, 'address')).to.equal(20)
  })

  it('applies no time limit to a connection over wss once it is open', async () => {
    const read = (name: string) =>
      readFileSync(new URL(`./fixtures/${name}.pem`, import.meta.url), 'utf8')
    const tls = { cert: read('cert'), key: read('key') }
    const node = await start({
      handshakeTimeoutMs: 1000,
      tls,
      listen: ['/ip4/127.0.0.1/tcp/0/tls/ws']
    })
    const trusted = getCACertificates()
    setDefaultCACertificates([tls.cert])
    resources.add(() => setDefaultCACertificates(trusted))
    const client = await resources.client()
    // A busy machine may need several attempts.
    await waitFor('a connection that lasts longer', async () => {
      const connection = await client.dial(node.multiaddrs[0]).catch(() => undefined)
      const silent = open(node, undefined, 'websocket')
      await new Promise((resolve) => silent.on('close', resolve))
      return connection?.status === 'open'
    })
  })

  it('takes the address of a client from a header if the proxy is trusted', async () => {
    const limits = { maxConnectionsPerAddress: 1 }
    const node = await start({ ...limits, open: true, trustedProxies: ['10.0.0.0/8', '127.0.0.1'] })
    expect(await upgrade(node, '192.0.2.1')).to.equal(101)
    expect(await upgrade(node, '192.0.2.2')).to.equal(101)
    expect(await upgrade(node, '192.0.2.2')).to.equal(429)
    // Clients can send the header as well. The proxies add the true address at the end.
    expect(await upgrade(node, '192.0.2.3, 192.0.2.2, 10.1.2.3')).to.equal(429)
    expect(await upgrade(node, '2001:db8::1')).to.equal(101)
    expect(await upgrade(node, '2001:DB8:0:0:ffff::2')).to.equal(429)
    expect(await upgrade(node, '2001:db8:0:1::1')).to.equal(101)
    expect(await upgrade(node, '2001:db8:1:0::1')).to.equal(101)
    expect(await upgrade(node, '2001:db8:1:0:1:2:3:4')).to.equal(429)
    expect(await upgrade(node, '2001:0:0:5:1:2:3:4')).to.equal(101)
    expect(await upgrade(node, '2001:0:0:6:1:2:3:4')).to.equal(101)

    const direct = await start(limits)
    expect(await upgrade(direct, '192.0.2.1')).to.equal(101)
    expect(await upgrade(direct, '192.0.2.2')).to.be.NaN
  })

  it('serves others during a flood from one address with changing peer ids [slow]', async () => {
    const perSecond = (count: number) => ({ count, periodMs: 1000 })
    const node = await start({
      now: () => NOW,
      open: true,
      trustedProxies: ['127.0.0.1'],
      rateLimits: { lightPush: { perService: perSecond(10), perAddress: perSecond(4) } }
    })
    const statuses = async (clientAddress: string, count: number) => {
      const proxy = await startProxy(node, clientAddress)
      const answers = await Promise.all(
        Array.from({ length: count }, async () =>
          push(await resources.client(), proxy, encodeMessage({ timestamp: NOW }))
        )
      )
      return answers.map(({ statusCode }) => statusCode).sort()
    }
    expect(await statuses('192.0.2.1', 12)).to.deep.equal([
      ...Array(4).fill(200),
      ...Array(8).fill(429)
    ])
    expect(await statuses('192.0.2.2', 4)).to.deep.equal([200, 200, 200, 200])
  })

  it('counts the requests of one IPv6 /64 network together', async () => {
    const perAddress = { count: 1, periodMs: 1000 }
    const node = await start({
      now: () => NOW,
      open: true,
      trustedProxies: ['127.0.0.1'],
      rateLimits: { lightPush: { perAddress } }
    })
    const statuses = []
    for (const clientAddress of ['2001:db8::1', '2001:db8::2', '2001:db8:0:1::1']) {
      const proxy = await startProxy(node, clientAddress)
      const message = encodeMessage({ timestamp: NOW })
      statuses.push((await push(await resources.client(), proxy, message)).statusCode)
    }
    expect(statuses).to.deep.equal([200, 429, 200])
  })

  it('rejects a trusted proxy that is not an address', async () => {
    for (const proxy of ['proxy.example', '10.0.0.1/33', '']) {
      const error = await start({ trustedProxies: [proxy] }).catch((reason: unknown) => reason)
      expect(error).to.have.property('code', 'ERR_INVALID_ARGUMENT')
    }
  })

  it('pings quiet clients every minute, because proxies close silent connections', async () => {
    const node = await start({})
    const client = await resources.client()
    mock.timers.enable({ apis: ['setInterval'] })
    resources.add(() => mock.timers.reset())
    const connection = await client.dial(node.multiaddrs[0])
    await push(client, node.multiaddrs[0], encodeMessage()) // Now the node knows the connection as well.
    const { muxer } = connection as unknown as { muxer: YamuxMuxer }
    const sendPing = muxer.sendPing.bind(muxer)
    let answers = 0
    Object.assign(muxer, {
      sendPing: (id: number, flag?: number) => {
        answers += flag === undefined ? 0 : 1
        sendPing(id, flag)
      }
    })
    for (let minute = 1; minute <= 3; minute++) {
      mock.timers.tick(60_000)
      await waitFor('a ping', () => answers === minute)
      await muxer.ping() // Now the node has read the answer.
    }
    expect(connection.status).to.equal('open')
  })

  it('pings clients with mplex as well, which has no pings of its own', async () => {
    const node = await start({})
    const client = await resources.client({ clusterId: CLUSTER, muxers: [mplex()] })
    let pings = 0
    await client.libp2p.handle('/ipfs/ping/1.0.0', (stream) => {
      pings++
      stream.addEventListener('message', ({ data }) => stream.send(data))
    })
    mock.timers.enable({ apis: ['setInterval'] })
    resources.add(() => mock.timers.reset())
    const connection = await client.dial(node.multiaddrs[0])
    await push(client, node.multiaddrs[0], encodeMessage()) // Now the node knows the connection as well.
    mock.timers.tick(180_000)
    await waitFor('a ping for each minute', () => pings === 3)
    expect(connection.status).to.equal('open')
  })

  it('closes connections that do not answer', async () => {
    const node = await start({ idleTimeoutMs: 200 })
    const client = await resources.client()
    const connection = await client.dial(node.multiaddrs[0])
    Object.assign((connection as unknown as { muxer: object }).muxer, { sendPing: () => {} })
    await waitFor('the connection to end', () => connection.status !== 'open')
    await waitFor('the metric', async () => (await closed(node, 'idle')) === 1)
  })

  it('resets streams beyond the limit of a connection', async () => {
    const node = await start({ maxStreams: 20 })
    const client = await resources.client()
    await client.dial(node.multiaddrs[0])
    const opened = await Promise.allSettled(
      Array.from({ length: 40 }, () => client.open(node.multiaddrs[0], STORE_QUERY_3_PROTOCOL))
    )
    const openCount = () =>
      opened.filter((each) => each.status === 'fulfilled' && each.value.status === 'open').length
    await waitFor('streams to be reset', () => openCount() <= 20)
    expect(openCount()).to.be.greaterThan(0)
    expect(await metric(node, `${STORE}"too-many-streams"\\}`)).to.be.at.least(1)
  })

  it('refuses subscribers beyond the limit', async () => {
    const node = await start({ filter: { maxSubscribers: 3 } })
    const clients = await Promise.all(Array.from({ length: 10 }, () => resources.client()))
    const answers = await Promise.all(
      clients.map((client) => askFilter(client, node.multiaddrs[0]))
    )
    expect(answers.filter(({ statusCode }) => statusCode === 200)).to.have.length(3)
    expect(answers.filter(({ statusCode }) => statusCode === 503)).to.have.length(7)
    const name = 'waku_requests_total\\{protocol="/vac/waku/filter-subscribe/2.0.0-beta1",status='
    expect(await metric(node, `${name}"503"\\}`)).to.equal(7)
  })

  describe('for clients that do not read', () => {
    /** Asks for 1 MB several times without reading it. */
    async function askWithoutReading(node: ServiceNode, count: number): Promise<Stream[]> {
      const client = await resources.client()
      const payload = new Uint8Array(100_000)
      for (let number = 0; number < 10; number++) {
        payload[0] = number
        await push(client, node.multiaddrs[0], encodeMessage({ payload }))
      }
      const request = encodeStoreQueryRequest({
        requestId: 'q',
        includeData: true,
        contentTopics: [],
        messageHashes: [],
        paginationForward: true
      })
      return await Promise.all(
        Array.from({ length: count }, async () => {
          const stream = await client.open(node.multiaddrs[0], STORE_QUERY_3_PROTOCOL)
          await lpStream(stream).write(request)
          stream.pause()
          return stream
        })
      )
    }

    it('drops the oldest responses when their total size exceeds the limit [slow]', async () => {
      const node = await start({ maxUnreadBytes: 5_000_000 })
      const streams = await askWithoutReading(node, 30)
      const isReset = ({ status }: Stream) => status !== 'open'
      await waitFor(
        'responses to be given up',
        async () => (await metric(node, `${STORE}"unread"\\}`)) === 26
      )
      await waitFor('their streams to be reset', () => streams.filter(isReset).length === 26)
      expect((await query(await resources.client(), node.multiaddrs[0])).hashes).to.have.length(10)
    })

    it('drops a response after the time limit', async () => {
      const node = await start({ requestTimeoutMs: 1000 })
      await askWithoutReading(node, 3)
      await waitFor('the metric', async () => (await metric(node, `${STORE}"unread"\\}`)) === 3)
    })
  })
})
