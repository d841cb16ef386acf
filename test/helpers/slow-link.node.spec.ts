import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { type AddressInfo, createConnection, createServer, type Socket } from 'node:net'
import { expect } from 'chai'
import { useFakeClock } from './fake-clock.ts'
import { SlowLink, type SlowLinkOptions } from './slow-link.ts'
import { waitFor } from './wait-for.ts'

/** One end of a connection, with the bytes that it has received. */
interface End {
  readonly socket: Socket
  received(): Buffer
}

const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms))

/** Writes bytes, and gives the link two turns of the event loop to read them. */
async function write({ socket }: End, count: number): Promise<void> {
  await new Promise((resolve) => socket.write(randomBytes(count), resolve))
  await sleep(200)
  await sleep(200)
}

describe('a slow link', () => {
  const clock = useFakeClock({ mode: 'fast' })
  const cleanUps: (() => unknown)[] = []
  afterEach(() => Promise.all(cleanUps.splice(0).map((cleanUp) => cleanUp())))

  const open = (options: SlowLinkOptions): SlowLink => {
    const link = new SlowLink(options)
    cleanUps.push(() => link.close())
    return link
  }

  const watch = (socket: Socket): End => {
    const chunks: Buffer[] = []
    socket.on('data', (data: Buffer) => chunks.push(data)).on('error', () => undefined)
    cleanUps.push(() => socket.destroy())
    return { socket, received: () => Buffer.concat(chunks) }
  }

  /** Starts a server, and connects to it over the link. */
  const connect = async (link: SlowLink): Promise<{ client: End; node: End }> => {
    const server = createServer()
    cleanUps.push(() => server.close())
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const address = await link.relay(`/ip4/127.0.0.1/tcp/${(server.address() as AddressInfo).port}`)
    const socket = createConnection(Number(address.split('/')[4]), '127.0.0.1')
    const [[accepted]] = await Promise.all([once(server, 'connection'), once(socket, 'connect')])
    return { client: watch(socket), node: watch(accepted as Socket) }
  }

  it('keeps the rest of a multiaddr, and relays only to loopback', async () => {
    const link = open({ kbitPerSecond: 50 })
    expect(await link.relay('/ip4/127.0.0.1/tcp/1/ws/p2p/id')).to.match(
      /^\/ip4\/127\.0\.0\.1\/tcp\/\d{4,}\/ws\/p2p\/id$/
    )
    expect(await link.relay('/dns4/node.invalid/tcp/1').catch(String)).to.include('expected an')
  })

  for (const how of ['silence', 'reset', 'end'] as const) {
    it(`leaves the node's half open after a switch of networks that the client sees as ${how}`, async () => {
      const link = open({ kbitPerSecond: Infinity })
      const { client, node } = await connect(link)
      link.switchNetwork(how)
      await write(node, 10)
      await waitFor('the client to notice', () => client.socket.destroyed || how === 'silence')
      client.socket.destroy()
      const next = await connect(link)
      await write(next.client, 10)
      await waitFor('a new connection to work', () => next.node.received().length === 10)
      expect([node.socket.readyState, client.received().length]).to.deep.equal(['open', 0])
      link.endAbandoned()
      await waitFor('the node to notice', () => node.socket.destroyed)
    })
  }

  it('delivers all bytes in order and then the end, no sooner than bandwidth and delay allow', async () => {
    const link = open({ kbitPerSecond: 400, roundTripMs: 1_000 })
    const { client, node } = await connect(link)
    const [request, answer] = [randomBytes(50_000), randomBytes(100_000)]
    const startMs = performance.now()
    client.socket.write(request)
    await waitFor('the request', () => node.received().length === request.length)
    node.socket.end(answer)
    await once(client.socket, 'close')
    expect(performance.now() - startMs).to.be.at.least(1_000 + 2_000 + 1_000)
    expect([node.received().equals(request), client.received().equals(answer)]).to.eql([true, true])
    expect(link.bytes).to.deep.equal({ up: 50_000, down: 100_000 })
  })

  it('takes one more round trip for a new connection if it has a handshake', async () => {
    const link = open({ kbitPerSecond: Infinity, roundTripMs: 10_000, hasHandshake: true })
    const server = createServer((socket) => watch(socket).socket.pipe(socket))
    cleanUps.push(() => server.close())
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const address = await link.relay(`/ip4/127.0.0.1/tcp/${(server.address() as AddressInfo).port}`)
    expect(link.countConnections(address)).to.equal(0)
    const startMs = performance.now()
    const client = watch(createConnection(Number(address.split('/')[4]), '127.0.0.1'))
    client.socket.end('hello')
    await once(client.socket, 'close')
    expect(performance.now() - startMs).to.be.at.least(20_000)
    expect([String(client.received()), link.countConnections(address)]).to.deep.equal(['hello', 1])
  })

  it('loses no bandwidth while the process is busy', async () => {
    const link = open({ kbitPerSecond: 80 })
    const { client } = await connect(link)
    client.socket.write(randomBytes(30_000))
    await waitFor('the first segment', () => link.bytes.up > 0)
    clock.jump(3_000)
    link.kbitPerSecond = 0
    expect(link.bytes.up).to.equal(30_000)
  })

  it('passes nothing at 0 kbit/s, and goes on when the bandwidth returns', async () => {
    const link = open({ kbitPerSecond: 0 })
    const { client, node } = await connect(link)
    client.socket.end('hello')
    await sleep(2_000)
    expect([link.bytes.up, node.socket.readableEnded]).to.deep.equal([0, false])
    link.kbitPerSecond = Infinity
    await once(node.socket, 'end')
    expect(String(node.received())).to.equal('hello')
  })

  it('has died only when the receiver has read what was on its way', async () => {
    const link = open({ kbitPerSecond: Infinity, roundTripMs: 6_000 })
    const { client, node } = await connect(link)
    await write(node, 100)
    await link.die()
    expect(client.received()).to.have.length(100)
    await write(node, 100)
    await sleep(4_000)
    expect(link.bytes.down).to.equal(100)
  })

  it('shares the bandwidth evenly between connections to several nodes', async () => {
    const link = open({ kbitPerSecond: 0 })
    const [first, second] = [await connect(link), await connect(link)]
    for (const { node } of [first, second]) {
      await write(node, 60_000)
    }
    link.kbitPerSecond = 200
    await waitFor('a part of the bytes', () => link.bytes.down > 20_000)
    link.kbitPerSecond = 0
    const counts = (): number[] => [first, second].map(({ client }) => client.received().length)
    await waitFor('the clients to read', () => counts()[0]! + counts()[1]! === link.bytes.down)
    expect(counts()[0]).to.be.closeTo(counts()[1]!, 2 * 1_460)
  })

  for (const [how, cut] of [
    ['closed', (socket: Socket) => socket.destroy()],
    ['reset', (socket: Socket) => socket.resetAndDestroy()]
  ] as const) {
    it(`drops the bytes that wait for a client that has ${how} its socket`, async () => {
      const link = open({ kbitPerSecond: 50, roundTripMs: 300 })
      const [gone, other] = [await connect(link), await connect(link)]
      gone.node.socket.write(randomBytes(4_000_000))
      await once(gone.client.socket, 'data')
      cut(gone.client.socket)
      await waitFor('the node to notice', () => gone.node.socket.destroyed)
      // The link learns of a closed socket as TCP does: a write to it fails.
      for (let segment = 0; segment < 5; segment++) {
        await sleep(300)
      }
      // With a clock that the test sets, the other connection must get the whole bandwidth.
      let nowMs = performance.now()
      performance.now = () => nowMs
      const before = link.bytes.down
      await write(other.node, 20_000)
      nowMs += ((20_000 + 1_460) * 8) / 50 + 150
      link.kbitPerSecond = 0
      expect(link.bytes.down - before).to.equal(20_000)
    })
  }
})
