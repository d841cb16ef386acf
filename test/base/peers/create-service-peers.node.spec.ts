import { noise } from '@chainsafe/libp2p-noise'
import { yamux } from '@chainsafe/libp2p-yamux'
import { generateKeyPair } from '@libp2p/crypto/keys'
import { identify } from '@libp2p/identify'
import type { Libp2p, Stream } from '@libp2p/interface'
import { lpStream } from '@libp2p/utils'
import { webSockets } from '@libp2p/websockets'
import { expect } from 'chai'
import { createLibp2p, type Libp2pOptions } from 'libp2p'
import { createServicePeers, LightPushClient, StoreClient } from 'waku-light'
import { RemoteStatusError } from 'waku-light/errors'
import type { ServicePeer } from 'waku-light/internal'
import { MAX_REQUESTS } from '../../../src/base/peers/model/peer.ts'
import { createPeer } from '../../helpers/fake-peers.ts'
import { isLong } from '../../helpers/property.ts'
import { caught, countedSignal } from '../../node/helpers/caught.ts'
import { askEcho, BODY, closeLightNodes, startLightNode } from '../../node/helpers/light-node.ts'
import { closedPort, stopRawServers } from '../../node/helpers/raw-server.ts'
import {
  ECHO_PROTOCOL,
  echo,
  startScriptedNode,
  stopScriptedNodes
} from '../../node/helpers/scripted-node.ts'

const PEER_ID = '12D3KooWGyCFqLm5mGxnDhCMnUxtgWTHfzLpoUq7FbqmSWXfKdmA'

describe('createServicePeers', () => {
  const own = new Set<Libp2p>()
  const warnings: Error[] = []
  const onWarning = (warning: Error): void => {
    warnings.push(warning)
  }

  before(() => process.on('warning', onWarning))
  after(() => {
    process.off('warning', onWarning)
    expect(warnings).to.deep.equal([])
  })

  afterEach(async () => {
    await closeLightNodes()
    await Promise.all(Array.from(own, async (libp2p) => await libp2p.stop()))
    own.clear()
    await stopScriptedNodes()
    await stopRawServers()
  })

  async function startLibp2p(services: Libp2pOptions['services'] = {}): Promise<Libp2p> {
    const libp2p = await createLibp2p({
      services,
      transports: [webSockets()],
      connectionEncrypters: [noise()],
      streamMuxers: [yamux()],
      connectionGater: { denyDialMultiaddr: () => false }
    })
    own.add(libp2p)
    return libp2p
  }

  it("works over the caller's libp2p and leaves it running", async () => {
    const service = await startScriptedNode({ asks: true })
    const libp2p = await startLibp2p()
    const servicePeers = await createServicePeers(libp2p, { serviceNodes: [service.address] })
    expect(service.accepted()).to.equal(0)
    const { signal } = new AbortController()
    expect(await servicePeers.network(signal)).to.deep.equal({
      clusterId: 1,
      shards: [0, 1, 2, 3, 4, 5, 6, 7]
    })
    expect((await askEcho({ servicePeers })).bytes).to.deep.equal(BODY)
    expect(await service.told).to.deep.equal({ clusterId: 1, shards: [] })
    await servicePeers.close()
    await servicePeers.close()
    expect(await caught(askEcho({ servicePeers }))).to.include({ code: 'ERR_CLOSED' })
    expect(await caught(servicePeers.network(signal))).to.include({ code: 'ERR_CLOSED' })
    expect(libp2p.status).to.equal('started')
    expect(libp2p.getConnections()).to.have.length(1)
    expect(libp2p.getProtocols()).to.deep.equal([])
    expect(new StoreClient({ servicePeers })).to.be.instanceOf(StoreClient)
    expect(new LightPushClient({ servicePeers })).to.be.instanceOf(LightPushClient)
  })

  it('completes hundreds of requests without exceeding the limit on concurrent ones [RE-8] [long]', async () => {
    let running = 0
    let most = 0
    const service = await startScriptedNode({
      echo: async (stream) => {
        const frames = lpStream(stream)
        const request = await frames.read()
        most = Math.max(most, ++running)
        // a request that arrives in one piece would otherwise be answered in the same turn of the
        // event loop
        await new Promise((resolve) => setTimeout(resolve, 1))
        await frames.write(request)
        running--
        await stream.close()
      }
    })
    const node = await startLightNode([service.address])
    const counted = countedSignal()
    const bodies = Array.from({ length: isLong ? 1000 : 200 }, (_, index) =>
      Uint8Array.of(index >> 8, index & 0xff)
    )
    const replies = await Promise.all(
      bodies.map((body) => askEcho(node, { encode: () => body, signal: counted.signal }))
    )
    expect(replies.map(({ bytes }) => bytes)).to.deep.equal(bodies)
    expect(most).to.be.within(16, 32)
    expect(counted.listeners()).to.equal(0)
    expect(service.accepted()).to.equal(1)
    expect(service.requests).to.have.length(1)
  })

  it('starts a waiting request when a running one is aborted, and skips aborted ones', async () => {
    const released = Promise.withResolvers<void>()
    const service = await startScriptedNode({
      echo: async (stream) => {
        await released.promise
        await echo(stream)
      }
    })
    const node = await startLightNode([service.address])
    const others = Array.from({ length: MAX_REQUESTS - 1 }, () => askEcho(node))
    const [running, waiting] = [new AbortController(), new AbortController()]
    const reason = new Error('mine')
    const first = Promise.withResolvers<void>()
    const one = askEcho(node, { signal: running.signal, onDelivery: () => first.resolve() })
    const two = askEcho(node, {
      signal: waiting.signal,
      onDelivery: () => expect.fail('it was sent')
    })
    const reached = Promise.withResolvers<void>()
    const three = askEcho(node, { onDelivery: () => reached.resolve() })
    await first.promise
    waiting.abort(reason)
    expect(await caught(two)).to.equal(reason)
    running.abort(reason)
    expect(await caught(one)).to.equal(reason)
    await reached.promise
    released.resolve()
    expect((await three).bytes).to.deep.equal(BODY)
    await Promise.all(others)
  })

  it('opens a stream to a node that is not connected yet', async () => {
    const service = await startScriptedNode()
    const node = await startLightNode([service.address], { optimisticNegotiation: false })
    const [peer] = node.servicePeers.candidates() as [ServicePeer]
    const opening = new AbortController()
    const open = (protocol: string) =>
      node.servicePeers.openStream(peer.peerId, protocol, opening.signal)
    const frames = lpStream(await open(ECHO_PROTOCOL))
    opening.abort()
    await frames.write(BODY)
    expect((await frames.read()).subarray()).to.deep.equal(BODY)
  })

  it('rejects with the same errors for a stream as for a request', async () => {
    const service = await startScriptedNode()
    const other = await startScriptedNode({ clusterId: 2 })
    const node = await startLightNode([service.address, other.address], {
      optimisticNegotiation: false
    })
    const { signal } = new AbortController()
    const open = (peerId: string, protocol: string): Promise<unknown> =>
      caught(node.servicePeers.openStream(peerId, protocol, signal))
    expect(await open(service.peerId, '/other/1')).to.include({ code: 'ERR_UNSUPPORTED' })
    expect(await open('nobody', ECHO_PROTOCOL)).to.include({ code: 'ERR_CONNECTION' })
    expect(await open(other.peerId, ECHO_PROTOCOL)).to.include({ code: 'ERR_CLUSTER_MISMATCH' })
    await node.close()
    expect(await open(service.peerId, ECHO_PROTOCOL)).to.include({ code: 'ERR_CLOSED' })
  })

  it('ranks nodes by recent results, separately for each service [RE-4]', async () => {
    const skipped = '/ip4/1.2.3.4/tcp/1'
    const dead = `/ip4/127.0.0.1/tcp/${await closedPort()}/ws/p2p/${PEER_ID}`
    let behave: (stream: Stream) => unknown = (stream) => stream.abort(new Error('no'))
    const flaky = await startScriptedNode({
      echo: async (stream) => {
        await behave(stream)
      }
    })
    const good = await startScriptedNode()
    const libp2p = await startLibp2p()
    const servicePeers = await createServicePeers(libp2p, {
      serviceNodes: [skipped, dead, flaky.address, good.address],
      network: { clusterId: 1, shards: [0, 1, 2, 3, 4, 5, 6, 7] }
    })
    const echoes = [ECHO_PROTOCOL]
    const order = (protocols?: string[]): string[] =>
      servicePeers.candidates(protocols).map(({ peerId }) => peerId)
    expect(order(echoes)).to.deep.equal([PEER_ID, flaky.peerId, good.peerId, skipped])
    await askEcho({ servicePeers }, { peerId: good.peerId })
    expect(order(echoes)).to.deep.equal([good.peerId, PEER_ID, flaky.peerId, skipped])
    for (const peerId of order(echoes)) {
      await askEcho({ servicePeers }, { peerId }).catch(() => undefined)
    }
    // connected but failing; unreachable and failing
    expect(order(echoes)).to.deep.equal([good.peerId, flaky.peerId, PEER_ID, skipped])
    expect(order(['/other/1'])).to.deep.equal([flaky.peerId, good.peerId, PEER_ID, skipped])

    const refused = (statusCode: number): RemoteStatusError =>
      new RemoteStatusError({ statusCode, statusDesc: '', requestId: '', peerId: good.peerId })
    servicePeers.reportResult(createPeer(good), echoes, refused(429))
    expect(order(echoes)).to.deep.equal([flaky.peerId, PEER_ID, good.peerId, skipped])
    expect(order(['/other/1'])[1]).to.equal(good.peerId)
    servicePeers.reportResult(createPeer(good), echoes)
    servicePeers.reportResult(createPeer(flaky), echoes)
    servicePeers.reportResult(createPeer(good), echoes, refused(503))
    expect(order(echoes)).to.deep.equal([flaky.peerId, good.peerId, PEER_ID, skipped])
    servicePeers.reportResult(createPeer(good), echoes)
    servicePeers.reportResult(createPeer(flaky), echoes) // reported last, because scores decay with every millisecond
    const aborting = new AbortController()
    behave = () => aborting.abort()
    await caught(askEcho({ servicePeers }, { peerId: flaky.peerId, signal: aborting.signal }))
    expect(order(echoes)[0]).to.equal(flaky.peerId)
  })

  it('ranks nodes that lack the protocol last, and nodes that could not be dialed after the others', async () => {
    const dead = `/ip4/127.0.0.1/tcp/${await closedPort()}/ws/p2p/${PEER_ID}`
    const lacking = await startScriptedNode({ noEcho: true })
    const other = await startScriptedNode()
    const servicePeers = await createServicePeers(await startLibp2p({ identify: identify() }), {
      serviceNodes: [lacking.address, dead, other.address],
      network: { clusterId: 1, shards: [0, 1, 2, 3, 4, 5, 6, 7] }
    })
    const order = (protocols: string[]): string[] =>
      servicePeers.candidates(protocols).map(({ peerId }) => peerId)
    await new Promise<void>((resolve) => {
      servicePeers.onChange(() => servicePeers.peers.some(({ services }) => services) && resolve())
      askEcho({ servicePeers }, { peerId: lacking.peerId }).catch(() => undefined)
    })
    expect(order([ECHO_PROTOCOL])).to.deep.equal([PEER_ID, other.peerId, lacking.peerId])
    const ping = '/ipfs/ping/1.0.0'
    expect(order([ping])).to.deep.equal([lacking.peerId, PEER_ID, other.peerId])
    await caught(askEcho({ servicePeers }, { peerId: PEER_ID, protocols: [ping] }))
    expect(order([ECHO_PROTOCOL])).to.deep.equal([other.peerId, PEER_ID, lacking.peerId])
  })

  it('forgets a failed dial once it has connected to the node', async () => {
    const port = await closedPort()
    const privateKey = await generateKeyPair('Ed25519')
    const peerId = privateKey.publicKey.toString()
    const untried = `/ip4/127.0.0.1/tcp/${await closedPort()}/ws/p2p/${PEER_ID}`
    const libp2p = await startLibp2p()
    const servicePeers = await createServicePeers(libp2p, {
      serviceNodes: [`/ip4/127.0.0.1/tcp/${port}/ws/p2p/${peerId}`, untried],
      network: { clusterId: 1, shards: [0, 1, 2, 3, 4, 5, 6, 7] }
    })
    const first = (): string | undefined => servicePeers.candidates(['/other/1'])[0]?.peerId
    await caught(askEcho({ servicePeers }, { peerId }))
    expect(first()).to.equal(PEER_ID)
    await startScriptedNode({ privateKey, port })
    await askEcho({ servicePeers }, { peerId })
    await Promise.all(libp2p.getConnections().map((connection) => connection.close()))
    expect(first()).to.equal(peerId)
    const others = await createServicePeers(await startLibp2p(), {
      serviceNodes: [untried, `/ip4/127.0.0.1/tcp/${port}/ws/p2p/${peerId}`],
      network: { clusterId: 1, shards: [0, 1, 2, 3, 4, 5, 6, 7] }
    })
    await askEcho({ servicePeers: others }, { peerId })
    expect(others.candidates(['/other/1'])[0]?.peerId).to.equal(peerId)
    await Promise.all([...own].flatMap((one) => one.getConnections().map((open) => open.close())))
    expect(others.candidates(['/other/1'])[0]?.peerId).to.equal(PEER_ID)
  })

  it('does not count failures while the platform is offline', async () => {
    const dead = `/ip4/127.0.0.1/tcp/${await closedPort()}/ws/p2p/${PEER_ID}`
    const good = await startScriptedNode()
    const libp2p = await startLibp2p()
    const servicePeers = await createServicePeers(libp2p, {
      serviceNodes: [dead, good.address],
      network: { clusterId: 1, shards: [0, 1, 2, 3, 4, 5, 6, 7] }
    })
    const first = (): string | undefined => servicePeers.candidates([ECHO_PROTOCOL])[0]?.peerId
    const navigator = Object.getOwnPropertyDescriptor(globalThis, 'navigator')
    Object.defineProperty(globalThis, 'navigator', { value: { onLine: false }, configurable: true })
    try {
      await caught(askEcho({ servicePeers }, { peerId: PEER_ID }))
      expect(first()).to.equal(PEER_ID)
    } finally {
      Object.defineProperty(globalThis, 'navigator', navigator as PropertyDescriptor)
    }
    await caught(askEcho({ servicePeers }, { peerId: PEER_ID }))
    expect(first()).to.equal(good.peerId)
  })

  it('reports the queue of each node and service [RE-8]', async () => {
    const released = Promise.withResolvers<void>()
    let held = 0
    const service = await startScriptedNode({
      echo: async (stream) => {
        held++
        await released.promise
        await echo(stream)
      }
    })
    const other = '/waku-light/test/other/1.0.0'
    await service.libp2p.handle(other, echo)
    const node = await startLightNode([service.address])
    const { peerId } = service
    const echoes = Array.from({ length: MAX_REQUESTS + 3 }, () => askEcho(node))
    while (held < MAX_REQUESTS) {
      await new Promise((resolve) => setImmediate(resolve))
    }
    expect(node.queues).to.deep.equal([
      { peerId, service: ECHO_PROTOCOL, running: MAX_REQUESTS, waiting: 3 }
    ])
    expect((await askEcho(node, { protocols: [other] })).protocol).to.equal(other)
    released.resolve()
    await Promise.all(echoes)
    expect(node.queues).to.deep.equal([])
  })

  it('reports why each address was skipped, even if the node has a usable one', async () => {
    const dead = `/ip4/127.0.0.1/tcp/${await closedPort()}/ws/p2p/${PEER_ID}`
    const [tcp, local] = ['/ip4/1.2.3.4/tcp/1', '/ip4/10.0.0.1/tcp/1/ws'].map(
      (address) => `${address}/p2p/${PEER_ID}`
    ) as [string, string]
    for (const serviceNodes of [
      [tcp, local],
      [tcp, dead, local]
    ]) {
      const servicePeers = await createServicePeers(await startLibp2p(), { serviceNodes })
      const error = await caught(servicePeers.network(new AbortController().signal))
      expect(error).to.include({ code: 'ERR_NO_USABLE_PEER' })
      expect(error.message).to.include(`${tcp}: not a WebSocket address`)
      expect(error.message).to.include(`${local}: private network addresses are blocked`)
      expect(error.message.includes('dial failed')).to.equal(serviceNodes.includes(dead))
    }
  })

  it('hides credentials in errors and logs', async () => {
    const lines: string[] = []
    const log = (message: string, data?: object): void => {
      lines.push(message, JSON.stringify(data))
    }
    const servicePeers = await createServicePeers(await startLibp2p(), {
      serviceNodes: [
        'wss://user:secret@a.example/?key=secret',
        '/dns4/u:secret@b.example/tcp/1/ws'
      ],
      logger: { debug: log, info: log, warn: log, error: log }
    })
    const error = await caught(servicePeers.network(new AbortController().signal))
    expect(error).to.include({ code: 'ERR_NO_USABLE_PEER' })
    const { failures } = error as unknown as { failures: { peerId: string; error: Error }[] }
    expect(failures).to.have.length(2)
    const told = [
      error.message,
      ...failures.flatMap((failure) => [failure.peerId, String(failure.error)]),
      ...servicePeers.candidates().map(({ peerId }) => peerId),
      ...lines
    ].join('\n')
    expect(told).to.include('a.example')
    expect(told).not.to.include('secret')
  })
})
