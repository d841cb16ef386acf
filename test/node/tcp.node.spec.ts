import type { Socket } from 'node:net'
import { noise } from '@chainsafe/libp2p-noise'
import { yamux } from '@chainsafe/libp2p-yamux'
import { generateKeyPair } from '@libp2p/crypto/keys'
import { tcp } from '@libp2p/tcp'
import { webSockets } from '@libp2p/websockets'
import { expect } from 'chai'
import { createLibp2p, type Libp2pOptions } from 'libp2p'
import { createServicePeers, LightPushClient, StoreClient } from 'waku-light'
import { FilterClient } from 'waku-light/filter'
import { dnsList, type FoundNode, nodeSource } from 'waku-light/networks'
import type { LightNode, LightNodeOptions } from 'waku-light/node'
import { createServiceNode } from 'waku-light-service-node'
import { SimulatedTime } from '../../service-node/test/helpers/simulated-time.ts'
import { HOST_NAMES, HOSTS } from '../helpers/hosts.ts'
import { createRecord, createTree, resolverOf } from '../helpers/node-tree.ts'
import { waitFor } from '../helpers/wait-for.ts'
import { caught } from './helpers/caught.ts'
import { until } from './helpers/light-node.ts'
import { closedPort, startBlackHole, startProxy, stopRawServers } from './helpers/raw-server.ts'

const network = { clusterId: 66, shards: [0] }
const contentTopic = '/test/1/tcp/bytes'
const criteria = { contentTopics: [contentTopic] }
const message = { contentTopic, payload: Uint8Array.of(1) }

const portOf = (address: string): number => Number(address.split('/')[4])
const withPort = (address: string, port: number): string =>
  address.replace(/\/tcp\/\d+/, `/tcp/${port}`)
const connectionsOf = (node: LightNode): string[] =>
  node.streamHost.getConnections().map(({ remoteAddr }) => String(remoteAddr).split('/p2p/')[0]!)

describe('TCP', () => {
  const open: { close(): unknown }[] = []
  const add = <T extends { close(): unknown }>(one: T): T => {
    open.unshift(one)
    return one
  }
  const start = async (options: LightNodeOptions): Promise<LightNode> =>
    add(await HOSTS.libp2p(options))

  async function startService() {
    const privateKey = await generateKeyPair('secp256k1')
    const service = add(await createServiceNode({ ...network, privateKey, standalone: true }))
    const find = (isWebSocket: boolean): string =>
      service.multiaddrs.find((address) => address.includes('/ws/') === isWebSocket)!
    return { peerId: service.peerId, secretKey: privateKey.raw, ws: find(true), plain: find(false) }
  }

  afterEach(async () => {
    for (const one of open.splice(0)) {
      await one.close()
    }
    await stopRawServers()
  })

  for (const host of HOST_NAMES) {
    it(`carries large pushes, live messages and history, on the host ${host}`, async () => {
      const { plain } = await startService()
      const address = host === 'mini' ? plain.replace('/ip4/127.0.0.1', '/dns4/localhost') : plain
      const node = add(await HOSTS[host]({ serviceNodes: [address] }))
      let received = 0
      await new FilterClient(node).subscribe(criteria, () => received++)
      const pushes = [1, 2, 3].map((byte) =>
        new LightPushClient(node).push({ contentTopic, payload: Buffer.alloc(140_000, byte) })
      )
      for (const { status } of await Promise.all(pushes)) {
        expect(status).to.equal('published')
      }
      await waitFor('the messages', () => received === 3)
      expect(await new StoreClient(node).last(criteria, 5)).to.have.length(3)
    })

    it(`keeps a slow connection on which a live message holds up pings, on the host ${host}`, async () => {
      const time = add(new SimulatedTime())
      const { plain } = await startService()
      const downlink = Promise.withResolvers<Socket>()
      const proxy = await startProxy(portOf(plain), {
        onConnection: (_, server) => downlink.resolve(server)
      })
      const serviceNodes = [withPort(plain, proxy.port)]
      const node = add(
        await HOSTS[host]({ serviceNodes, pingIntervalMs: 2_000, pingTimeoutMs: 1_000 })
      )
      let received = 0
      await new FilterClient(node).subscribe(criteria, () => received++)
      const [connection] = node.streamHost.getConnections()
      const socket = (await downlink.promise).pause()
      const sender = new LightPushClient(await start({ serviceNodes: [plain] }))
      await sender.push({ contentTopic, payload: new Uint8Array(40_000) })
      await time.holdUntil(() => socket.readableLength > 0)
      // At 4 kB a second, the message takes ten seconds to arrive.
      while (received === 0 && connection?.status === 'open') {
        socket.read(Math.min(2_000, socket.readableLength))
        await time.pass(500)
      }
      expect([connection?.status, received]).to.deep.equal(['open', 1])
    })

    it(`closes its sockets during a handshake and on a dead link, on the host ${host}`, async () => {
      const { plain } = await startService()
      const [silent, proxy] = [await startBlackHole(), await startProxy(portOf(plain))]
      const sockets = (): number =>
        process.getActiveResourcesInfo().filter((name) => name === 'TCPSocketWrap').length
      const dialing = add(await HOSTS[host]({ serviceNodes: [withPort(plain, silent.port)] }))
      await silent.until(1)
      await dialing.close()
      await silent.until(0)
      const node = add(await HOSTS[host]({ serviceNodes: [withPort(plain, proxy.port)] }))
      await node.ready('store')
      proxy.freeze()
      const before = sockets()
      await node.close()
      await proxy.until(0)
      expect(sockets()).to.be.below(before)
    })
  }

  it('says why a dial fails', async () => {
    const [{ plain, ws, peerId }, other] = [await startService(), await startService()]
    for (const [address, reason] of [
      [
        withPort(plain, await closedPort()),
        /the node is not running, or the port is wrong \(ECONNREFUSED\)/
      ],
      [ws.replace('/ws/', '/'), /if this is a WebSocket port, add \/ws/],
      [plain.replace(peerId, other.peerId), /does not match expected [^;]*$/]
    ] as const) {
      const node = await start({ serviceNodes: [address] })
      const { lastError } = await until(node, (state) => state.lastError !== undefined)
      expect(lastError?.message).to.match(reason)
    }
  })

  it('refuses other transports', async () => {
    const node = await start({ serviceNodes: ['/ip4/127.0.0.1/udp/1/quic-v1'] })
    expect(node.state.status).to.equal('incompatible')
    expect(node.state.lastError?.message).to.include('not a WebSocket or TCP address')
  })

  it('is not used for a node that has a websocket, however slow that is', async () => {
    const { plain, ws } = await startService()
    const [silent, proxy] = [await startBlackHole(), await startProxy(portOf(plain))]
    const slow = [withPort(ws, silent.port), withPort(ws, silent.port).replace('/ws', '/wss'), ws]
    const serviceNodes = [withPort(plain, proxy.port), ...slow]
    const node = await start({ serviceNodes, dialTimeoutMs: 100_000 })
    await node.ready('store')
    expect(connectionsOf(node).join()).to.match(/\/ws$/)
    expect(proxy.accepted()).to.equal(0)
  })

  it('is used if the websocket fails, and both reasons are given if it fails too', async () => {
    const { plain, ws } = await startService()
    const port = await closedPort()
    const node = await start({ serviceNodes: [withPort(ws, port), plain] })
    await node.ready('store')
    expect(connectionsOf(node)).to.deep.equal([plain.split('/p2p/')[0]])
    const other = await start({ serviceNodes: [withPort(ws, port), withPort(plain, port)] })
    const { lastError } = await until(other, (state) => state.lastError !== undefined)
    expect(lastError?.message).to.match(/ws:.*ECONNREFUSED.*\/tcp\/.*ECONNREFUSED/)
  })

  it('reaches a node whose record has only a port, and remembers it', async () => {
    const { plain, secretKey } = await startService()
    const port = portOf(plain)
    const entries = { ip: Uint8Array.of(127, 0, 0, 1), tcp: Uint8Array.of(port >> 8, port & 0xff) }
    const tree = createTree('nodes.example', [createRecord({ secretKey, multiaddrs: [], entries })])
    let cached: string | null = null
    const nodeStorage = {
      getItem: () => cached,
      setItem: (_: string, text: string) => void (cached = text)
    }
    for (const source of [tree.url, 'cache']) {
      const discovery = [dnsList(tree.url, { resolvers: [resolverOf(tree)] })]
      const node = await start({ network: { ...network, discovery }, nodeStorage })
      await node.ready('store')
      expect(node.peers[0]).to.deep.include({ source, multiaddrs: [plain] })
    }
  })

  it('joins the entries of lists that name one node by TCP and by websocket', async () => {
    const { peerId, plain, ws } = await startService()
    const discovery = [plain, ws].map((address) =>
      nodeSource({
        name: address,
        async *find() {
          yield { peerId, multiaddrs: [address] }
        }
      })
    )
    const node = await start({ network: { ...network, discovery } })
    await node.ready('store')
    expect(node.peers.map(({ multiaddrs }) => multiaddrs)).to.deep.equal([[plain, ws]])
    expect(connectionsOf(node).join()).to.match(/\/ws$/)
  })

  for (const host of HOST_NAMES) {
    describe(`with websocketsOnly, on the host ${host} [ST-14]`, () => {
      const startOnly = async (options: LightNodeOptions) =>
        add(await HOSTS[host]({ network, websocketsOnly: true, ...options }))

      it('is not dialed, wherever its address comes from', async () => {
        const { plain, ws, peerId } = await startService()
        const counter = await startProxy(portOf(plain))
        const direct = withPort(plain, counter.port)
        const multiaddrs = [direct, withPort(ws, await closedPort())]
        const listing = (...nodes: FoundNode[]) => {
          async function* find() {
            yield* nodes
          }
          return { ...network, discovery: [nodeSource({ name: 'list', find })] }
        }
        const cached = JSON.stringify([{ peerId, multiaddrs, answeredAtMs: Date.now() }])
        for (const options of [
          { serviceNodes: multiaddrs },
          { network: listing({ peerId, multiaddrs }) },
          { network: listing(...multiaddrs.map((one) => ({ peerId, multiaddrs: [one] }))) },
          { network: listing(), nodeStorage: { getItem: () => cached, setItem() {} } }
        ]) {
          const node = await startOnly(options)
          await until(
            node,
            ({ status, lastError }) => status === 'ready' || lastError !== undefined
          )
          expect(node.state.lastError?.message).to.include('ECONNREFUSED')
          expect(() => node.addServiceNode(direct)).to.throw('not a WebSocket address')
          expect(await caught(node.dial(direct))).to.include({ code: 'ERR_ADDRESS' })
          node.addServiceNode(ws)
          await node.ready('store')
        }
        expect(counter.accepted()).to.equal(0)
      })

      it('is dialed if the option is false, and no other value passes for false', async () => {
        const serviceNodes = [(await startService()).plain]
        await (await startOnly({ serviceNodes, websocketsOnly: false })).ready('store')
        expect((await startOnly({ serviceNodes })).state.status).to.equal('incompatible')
        for (const websocketsOnly of ['true', '', 1, null] as never[]) {
          const error = await caught(startOnly({ serviceNodes, websocketsOnly }))
          expect(error).to.include({ code: 'ERR_INVALID_ARGUMENT', parameter: 'websocketsOnly' })
        }
      })
    })
  }

  describe("and other transports of the app's own libp2p", () => {
    async function startLibp2p(transports: Libp2pOptions['transports']) {
      const libp2p = await createLibp2p({
        transports,
        connectionEncrypters: [noise()],
        streamMuxers: [yamux()]
      })
      add({ close: () => libp2p.stop() })
      return libp2p
    }

    it('uses TCP if libp2p has no websockets, also for a node that is added later', async () => {
      const { plain, ws } = await startService()
      const servicePeers = add(
        await createServicePeers(await startLibp2p([tcp()]), { serviceNodes: [ws] })
      )
      servicePeers.add(plain)
      const { status } = await new LightPushClient({ servicePeers }).push(message)
      expect(status).to.equal('published')
    })

    it('tries TCP if libp2p cannot say what it dials', async () => {
      const { plain } = await startService()
      const libp2p = Object.assign(await startLibp2p([tcp()]), { isDialable: undefined })
      const servicePeers = add(await createServicePeers(libp2p, { serviceNodes: [plain] }))
      const { status } = await new LightPushClient({ servicePeers }).push(message)
      expect(status).to.equal('published')
    })

    it('refuses TCP if libp2p has only websockets', async () => {
      const libp2p = await startLibp2p([webSockets()])
      const servicePeers = add(await createServicePeers(libp2p, { serviceNodes: [] }))
      expect(() => servicePeers.add('/ip4/127.0.0.1/tcp/1')).to.throw('no other transport')
    })

    it('accepts whatever libp2p can dial, under the rules for private addresses', async () => {
      // Service peers dial only for a call, and this libp2p cannot.
      const libp2p = Object.assign(await startLibp2p([]), { isDialable: async () => true })
      const errorsOf = async (serviceNodes: string[], allowPrivateAddresses = false) => {
        const peers = await createServicePeers(libp2p, { serviceNodes, allowPrivateAddresses })
        await peers.close()
        return peers.peers.map(({ error }) => error?.message)
      }
      const ends = ['/tcp/1', '/udp/1/quic-v1', '/udp/1/quic-v1/webtransport']
      const allowed = ['/ip4/127.0.0.1', '/ip6/::1', '/dns6/a.example']
      const hosts = ['/ip4/10.0.0.1', '/ip6/fc00::1', '/dns4/0xa.1', '/dns/printer.local']
      const join = (starts: string[]) => starts.flatMap((host) => ends.map((end) => host + end))
      expect(await errorsOf(join(allowed))).to.deep.equal(Array(9).fill(undefined))
      const others = [
        ...join(hosts),
        '/ip4/10.0.0.1/tcp/1/tls/sni/a.example',
        '/ip6zone/eth0/ip6/fe80::1/tcp/1',
        '/dnsaddr/a.example',
        '/memory/a'
      ]
      for (const error of await errorsOf(others)) {
        expect(error).to.include('set allowPrivateAddresses')
      }
      expect(await errorsOf(others, true)).to.deep.equal(others.map(() => undefined))
    })
  })
})
