import { yamux } from '@chainsafe/libp2p-yamux'
import { generateKeyPair } from '@libp2p/crypto/keys'
import type {
  Connection,
  Libp2p,
  MessageStream,
  Stream,
  StreamMuxerFactory
} from '@libp2p/interface'
import { multiaddr } from '@multiformats/multiaddr'
import { expect } from 'chai'
import { createLightNode, type LightNode, type LightNodeOptions } from 'waku-light/node'
import { HOST_NAMES, HOSTS } from '../helpers/hosts.ts'
import { waitFor } from '../helpers/wait-for.ts'
import { caught } from './helpers/caught.ts'
import { startOddNode, stopOddNodes } from './helpers/odd-node.ts'
import { type RawServer, startBlackHole, startProxy, stopRawServers } from './helpers/raw-server.ts'
import { type ScriptedNode, startScriptedNode, stopScriptedNodes } from './helpers/scripted-node.ts'

const PROTOCOL = '/waku-light/test/held/1.0.0'
const OTHER_PROTOCOL = '/waku-light/test/other/1.0.0'

/** The id of an RSA key. It does not contain the key, so noise cannot compare it. */
const RSA_ID = 'QmNnooDu7bfjPFoTZYxMNLWUQJyrVwtbZg5gBMjTezGAJN'

const MANY = { maxInboundStreams: 1_000, maxOutboundStreams: 1_000 }

const hold = (): void => undefined

/** Both ends of one connection. */
interface Pair {
  readonly node: LightNode
  readonly host: Libp2p
  readonly service: ScriptedNode
  readonly ours: Connection
  readonly theirs: Connection
}

describe('waku-light/node', () => {
  it('is the entry that LIGHT_NODE selects', () => {
    expect(createLightNode).to.equal(process.env.LIGHT_NODE === 'mini' ? HOSTS.mini : HOSTS.libp2p)
  })
})

for (const name of HOST_NAMES) {
  describe(`the host ${name}`, () => {
    const nodes: LightNode[] = []

    afterEach(async () => {
      await Promise.all(nodes.splice(0).map((node) => node.close()))
      await Promise.all([stopScriptedNodes(), stopOddNodes(), stopRawServers()])
    })

    /** Starts a node that dials nothing by itself. */
    async function start(
      options: Partial<LightNodeOptions> = {}
    ): Promise<Pick<Pair, 'node' | 'host'>> {
      const node = await HOSTS[name]({
        serviceNodes: [],
        network: { clusterId: 1, shards: [0] },
        pingIntervalMs: Infinity,
        dialTimeoutMs: 600_000,
        ...options
      })
      nodes.push(node)
      return { node, host: node.streamHost as Libp2p }
    }

    async function connect(options: Partial<LightNodeOptions> = {}): Promise<Pair> {
      const service = await startScriptedNode()
      await service.libp2p.handle(PROTOCOL, hold, MANY)
      await service.libp2p.handle(OTHER_PROTOCOL, hold, MANY)
      const { node, host } = await start(options)
      const ours = await dial(host, service.address)
      const theirs = await waitFor('the connection', () => service.libp2p.getConnections()[0])
      return { node, host, service, ours, theirs }
    }

    for (const optimisticNegotiation of [true, false]) {
      describe(`with optimisticNegotiation: ${optimisticNegotiation}`, () => {
        for (const [kind, errorName] of [
          ['Ed25519', 'EncryptionFailedError'],
          ['RSA', 'UnexpectedPeerError']
        ]) {
          it(`refuses a peer that does not have the ${kind} id in the address, and closes the socket`, async () => {
            const proxy = await startProxy((await startScriptedNode()).port)
            const { node, host } = await start({ optimisticNegotiation })
            const id = kind === 'RSA' ? RSA_ID : (await start()).node.peerId
            const changes: unknown[] = []
            node.onConnectionChange((change) => changes.push(change))
            const error = await caught(dial(host, `${at(proxy.port)}/p2p/${id}`))
            expect(error.name).to.equal(errorName)
            await proxy.until(0)
            expect(changes).to.deep.equal([])
            expect(host.getConnections()).to.deep.equal([])
          })
        }

        it('does not show its id to an impostor at any address of a node [ST-14]', async () => {
          const [service, impostor] = [await startScriptedNode(), await startScriptedNode()]
          const proxies = [await startProxy(impostor.port), await startProxy(impostor.port)]
          const serviceNodes = proxies.map(({ port }) => `${at(port)}/p2p/${service.peerId}`)
          const { node } = await start({ optimisticNegotiation, serviceNodes })
          const { message } = await waitFor('the refusal', () => node.state.lastError)
          expect(impostor.accepted()).to.equal(0)
          expect(message.match(/does not match expected/g)).to.have.length(2)
          // Without an id, the same address leads to whoever answers.
          expect(await node.dial(at(proxies[1]!.port))).to.include({ peerId: impostor.peerId })
        })

        it('connects once to a second address that is also listed without the id', async () => {
          const [service, dead] = [await startScriptedNode(), await startBlackHole()]
          const withId = [dead, service].map(({ port }) => `${at(port)}/p2p/${service.peerId}`)
          const { node, host } = await start({ optimisticNegotiation, serviceNodes: withId })
          await dead.until(1)
          await node.dial(at(service.port))
          await dead.until(0) // The second address has won.
          expect(host.getConnections().filter(({ status }) => status === 'open')).to.have.length(1)
        })

        // The dialer closes the connection of an address that was too slow, so that must not be the one of the winner.
        it('gives a forced dial of another address a connection of its own', async () => {
          const { host, service, ours } = await connect({ optimisticNegotiation })
          const { port } = await startProxy(service.port)
          const address = multiaddr(`${at(port)}/p2p/${service.peerId}`)
          expect(await host.dial(address, { force: true })).not.to.equal(ours)
        })

        it('opens 64 streams of a protocol, and another when one has ended', async () => {
          const { ours } = await connect({ optimisticNegotiation })
          const streams = await openAll(ours, 64)
          expect((await caught(ours.newStream(PROTOCOL))).name).to.equal(
            'TooManyOutboundProtocolStreamsError'
          )
          await ours.newStream(OTHER_PROTOCOL)
          streams[0]?.abort(new Error('done'))
          await ours.newStream(PROTOCOL)
        })

        it('closes the socket when a handshake is aborted', async () => {
          const { server, begun } = await startHangingHandshake()
          const { host } = await start({ optimisticNegotiation })
          const controller = new AbortController()
          const dialing = caught(dial(host, at(server.port), controller.signal))
          await begun
          controller.abort()
          await dialing
          await server.until(0)
        })
      })
    }

    it('refuses a peer that has its own key', async () => {
      const privateKey = await generateKeyPair('Ed25519')
      const service = await startScriptedNode()
      const twin = await startScriptedNode({ privateKey })
      const { host } = await start({ privateKey })
      expect((await caught(dial(host, at(twin.port)))).name).to.equal('InvalidPeerIdError')
      await dial(host, service.address)
    })

    it('names the step of the handshake that has failed', async () => {
      const { host } = await start({ optimisticNegotiation: false })
      const odd = [{ encrypter: '/other' }, { muxerApart: true, muxers: [otherMuxer] }]
      const names: string[] = []
      for (const init of odd) {
        names.push((await caught(dial(host, (await startOddNode(init)).address))).name)
      }
      expect(names).to.deep.equal(['EncryptionFailedError', 'MuxerUnavailableError'])
    })

    it('reuses an open connection, without dialing if the address has the peer id', async () => {
      const { host, service, ours } = await connect()
      const unused = await startBlackHole()
      const signal = AbortSignal.timeout(30_000)
      expect(await dial(host, `${at(unused.port)}/p2p/${service.peerId}`, signal)).to.equal(ours)
      expect(await dial(host, at(service.port))).to.equal(ours)
      expect(host.getConnections()).to.deep.equal([ours])
      ours.abort(new Error('done'))
      expect(await dial(host, service.address)).not.to.equal(ours)
    })

    it('knows a peer until its last connection closes', async () => {
      const { host, service, ours } = await connect()
      const { remotePeer } = ours
      const second = await dial(host, at((await startProxy(service.port)).port))
      await dial(host, (await startScriptedNode()).address)
      expect(host.getConnections(remotePeer)).to.deep.equal([ours, second])
      await waitFor('identify', async () =>
        (await host.peerStore.get(remotePeer)).protocols.includes(PROTOCOL)
      )
      const gone: string[] = []
      host.addEventListener('peer:disconnect', ({ detail }) => gone.push(detail.toString()))
      ours.abort(new Error('done'))
      expect(gone).to.deep.equal([])
      expect(await host.peerStore.getInfo(remotePeer)).to.deep.equal({
        id: remotePeer,
        multiaddrs: []
      })
      second.abort(new Error('done'))
      expect(gone).to.deep.equal([service.peerId])
    })

    it('takes the limit on outbound streams from the call, unless the protocol has a handler', async () => {
      const { host, ours } = await connect()
      await openAll(ours, 65, 65)
      await caught(openAll(ours, 1, 65))
      await host.handle(PROTOCOL, hold, { maxOutboundStreams: 66 })
      await openAll(ours, 1, 1)
      await caught(openAll(ours, 1, 100))
    })

    for (const [maxInboundStreams, limit] of [
      [undefined, 32],
      [3, 3]
    ] as const) {
      it(`resets inbound streams of a protocol beyond ${limit}, with maxInboundStreams: ${maxInboundStreams}`, async () => {
        const { host, ours, theirs } = await connect()
        const handled: Stream[] = []
        await host.handle(PROTOCOL, (stream) => void handled.push(stream), { maxInboundStreams })
        await ours.newStream(PROTOCOL) // the other direction does not count
        await openAll(theirs, limit)
        const extra = await theirs.newStream(PROTOCOL).catch(() => undefined)
        await waitFor('a decision', () => extra?.status !== 'open' || handled.length > limit)
        expect(handled).to.have.length(limit)
        handled[0]?.abort(new Error('done'))
        await theirs.newStream(PROTOCOL)
        await waitFor('the next stream', () => handled.length > limit)
      })
    }

    it('gives up on a stream whose protocol is not negotiated in time [slow]', async () => {
      const { host } = await start({ optimisticNegotiation: false })
      const odd = await startOddNode({ streams: { [PROTOCOL]: hold } })
      const unanswered = await dial(host, odd.address)
      const { theirs } = await connect()
      const { muxer } = theirs as Connection & { muxer: { createStream(): Promise<Stream> } }
      const silent = await muxer.createStream()
      silent.send(Uint8Array.of(19)) // only the length of a line
      const opening = caught(unanswered.newStream(PROTOCOL))
      await waitFor('the reset', () => silent.status === 'reset')
      expect((await opening).name).to.equal('TimeoutError')
      expect(theirs.status).to.equal('open')
    })

    it('closes the connection if the peer announces a frame of 2 GiB', async () => {
      let secured: MessageStream | undefined
      const muxer = (): StreamMuxerFactory => {
        const factory = yamux()()
        const create = factory.createStreamMuxer.bind(factory)
        return Object.assign(factory, {
          createStreamMuxer: (connection: MessageStream) => create((secured = connection))
        })
      }
      const proxy = await startProxy((await startOddNode({ muxers: [muxer] })).port)
      const ours = await dial((await start()).host, at(proxy.port))
      const link = await waitFor('the muxer', () => secured)
      link.send(Uint8Array.of(0, 0, 0, 0, 0, 0, 0, 1, 128, 0, 0, 0))
      await proxy.until(0)
      expect(ours.status).not.to.equal('open')
    })

    it('resets a stream whose handler fails', async () => {
      const { host, theirs } = await connect()
      await host.handle(PROTOCOL, () => Promise.reject(new Error('mine')))
      const stream = await theirs.newStream(PROTOCOL).catch(() => undefined)
      await waitFor('the reset', () => stream?.status !== 'open')
    })

    it('replaces a handler only with force, and refuses a protocol after unhandle', async () => {
      const { host, theirs } = await connect()
      await host.handle(PROTOCOL, hold)
      expect((await caught(host.handle(PROTOCOL, hold))).name).to.equal(
        'DuplicateProtocolHandlerError'
      )
      const { promise, resolve } = Promise.withResolvers<Stream>()
      await host.handle(PROTOCOL, resolve, { force: true })
      await theirs.newStream(PROTOCOL)
      await promise
      await host.unhandle([PROTOCOL])
      expect((await caught(theirs.newStream(PROTOCOL))).name).to.equal('UnsupportedProtocolError')
    })

    it('ends dials and connections when it stops, and starts no more', async () => {
      const { host, service, ours } = await connect()
      const { server, begun } = await startHangingHandshake()
      const dialing = caught(dial(host, at(server.port)))
      await begun
      await host.stop()
      expect(ours.status).not.to.equal('open')
      await dialing
      await server.until(0)
      expect(host.getConnections()).to.deep.equal([])
      expect((await caught(ours.newStream(PROTOCOL))).name).to.equal('ConnectionClosedError')
      await caught(dial(host, service.address))
      expect(service.accepted()).to.equal(1)
    })

    it('visits the connected peers with peerStore.forEach', async () => {
      const { node, host, service } = await connect({ optimisticNegotiation: false })
      const ids: string[] = []
      await host.peerStore.forEach(({ id }) => ids.push(id.toString()))
      const own = name === 'mini' ? [] : [node.peerId] // libp2p lists itself too.
      expect(ids).to.deep.equal([...own, service.peerId])
    })
  })
}

/** Starts a node that never answers the noise handshake, behind a proxy that counts sockets. */
async function startHangingHandshake(): Promise<{ server: RawServer; begun: Promise<void> }> {
  const { promise: begun, resolve } = Promise.withResolvers<void>()
  const handshake = async (connection: MessageStream): Promise<void> => {
    resolve()
    await new Promise((closed) => connection.addEventListener('close', closed))
    throw new Error('closed')
  }
  return { server: await startProxy((await startOddNode({ handshake })).port), begun }
}

function at(port: number): string {
  return `/ip4/127.0.0.1/tcp/${port}/ws`
}

/** Dials with a signal, without which libp2p applies a time limit of its own. */
async function dial(
  host: Libp2p,
  address: string,
  signal = new AbortController().signal
): Promise<Connection> {
  return await host.dial(multiaddr(address), { signal })
}

async function openAll(
  connection: Connection,
  count: number,
  maxOutboundStreams?: number
): Promise<Stream[]> {
  const streams: Stream[] = []
  while (streams.length < count) {
    streams.push(await connection.newStream(PROTOCOL, { maxOutboundStreams }))
  }
  return streams
}

function otherMuxer(): StreamMuxerFactory {
  return Object.assign(yamux()(), { protocol: '/other' })
}
