import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { type AddressInfo, connect, createServer } from 'node:net'
import { pipeline } from 'node:stream'
import { getCACertificates, setDefaultCACertificates } from 'node:tls'
import { generateKeyPair } from '@libp2p/crypto/keys'
import { peerIdFromPrivateKey } from '@libp2p/peer-id'
import FakeTimers from '@sinonjs/fake-timers'
import { expect } from 'chai'
import { createLightNode } from 'waku-light/node'
import { WebSocketServer } from 'ws'
import { findPort } from '../../scripts/lib/ports.ts'
import { waitFor } from '../../test/helpers/wait-for.ts'
import { parseCommand } from '../src/cli/cli-options.ts'
import { Reconnector } from '../src/relay/reconnector.ts'
import { startNginx } from './helpers/deployment.ts'
import { failureOf } from './helpers/failure.ts'
import { readFixture } from './helpers/fixtures.ts'
import { recordLog } from './helpers/log.ts'
import { encodeMessage, NOW, TOPIC } from './helpers/messages.ts'
import { push } from './helpers/push.ts'
import { Resources } from './helpers/resources.ts'

const ID = '16Uiu2HAmPLe7Mzm8TsYUubgCAW1aJoeFScxrLj8ppHFivPo97bUZ'

describe('a peer that is named by the URL of its clients', () => {
  const resources = new Resources()
  afterEach(() => resources.release())

  const listenAt = (port: number) => ({ listen: [`/ip4/127.0.0.1/tcp/${port}/ws`] })

  /** Forwards the requests for paths that start with /waku, and records the paths. */
  async function startProxy(nodePort: number, host = '127.0.0.1') {
    const paths: string[] = []
    const server = createServer((client) => {
      resources.add(() => client.destroy())
      client.on('error', () => {})
      client.once('data', (request) => {
        paths.push(String(request).split(' ')[1]!)
        if (!paths.at(-1)?.startsWith('/waku')) {
          client.end('HTTP/1.1 404 Not Found\r\nContent-Length: 0\r\n\r\n')
          return
        }
        const node = connect(nodePort, '127.0.0.1')
        node.write(request)
        pipeline(client, node, client, () => {})
      })
    })
    await once(server.listen(0, host), 'listening')
    resources.add(() => server.close())
    return { port: (server.address() as AddressInfo).port, paths }
  }

  it('is accepted by --peer in each spelling', () => {
    for (const [given, multiaddr] of Object.entries({
      'wss://node1.example/waku': '/dns/node1.example/tcp/443/wss/http-path/waku',
      'WS://node1.example': '/dns/node1.example/tcp/80/ws',
      [`wss://node1.example/p2p/${ID}`]: `/dns/node1.example/tcp/443/wss/p2p/${ID}`,
      [`wss://node1.example/p2p/${ID}/`]: `/dns/node1.example/tcp/443/wss/p2p/${ID}`,
      [`wss://node1.example /p2p/ ${ID}`]: `/dns/node1.example/tcp/443/wss/p2p/${ID}`,
      [`"ws://[::1]:81/a/b/p2p/${ID}"\r`]: `/ip6/::1/tcp/81/ws/http-path/a%2Fb/p2p/${ID}`
    })) {
      expect(parseCommand(['--peer', given])).to.have.deep.nested.property('options.peers', [
        multiaddr
      ])
    }
  })

  it('is refused with the reason and without secrets if a client would refuse it', () => {
    for (const [given, reason] of Object.entries({
      'https://node1.example/waku': /^--peer https:\/\/node1.example\/waku: not a WebSocket URL/,
      'wss://me:secret@node1.example':
        /^(?!.*secret).*must not contain credentials, a query string/,
      'wss://node1.example/waku?secret':
        /^(?!.*secret).*must not contain credentials, a query string/,
      [`wss://node1.example/waku/p2p/${ID.slice(0, -1)}`]: /peer id is truncated/
    })) {
      expect(() => parseCommand(['--peer', given])).to.throw(reason)
    }
    expect(() => parseCommand(['--listen', 'ws://127.0.0.1:1'])).to.throw('Expected a multiaddr')
  })

  it('is not used if it has another key, wherever the address has the peer id', async () => {
    const port = await findPort()
    const { peerId } = await resources.node(listenAt(port))
    const node = await resources.node()
    const spell = (id: string) => [
      `ws://127.0.0.1:${port}/p2p/${id}/`,
      `ws://127.0.0.1:${port}/P2P/${id}/ws`,
      `/ip4/127.0.0.1/tcp/${port}/ws/ipfs/${id}/`,
      `/ip4/127.0.0.1/tcp/${port}/ws/http-path/p2p%2F${id}`,
      `/ip4/127.0.0.1/tcp/${port}/ws/p2p/${id}/p2p/${peerId}`
    ]
    for (const address of spell(ID)) {
      expect(String(await failureOf(node.connect(address))), address).to.include(ID)
    }
    for (const address of spell(peerId)) {
      await node.connect(address)
    }
  })

  it('is asked for the path that a client asks for', async () => {
    const port = await findPort()
    const { peerId } = await resources.node(listenAt(port))
    const proxy = await startProxy(port)
    const node = await resources.node()
    for (const address of [
      `ws://127.0.0.1:${proxy.port}/waku/p2p/${peerId}`,
      `ws://localhost:${proxy.port}/waku/`,
      `ws://127.0.0.1:${proxy.port}/waku/a%2Fb/c`,
      `/ip4/127.0.0.1/tcp/${proxy.port}/ws/http-path/%2Fwaku%2Fd`
    ]) {
      await node.connect(address)
    }
    expect(proxy.paths).to.deep.equal(['/waku', '/waku/', '/waku/a%2Fb/c', '/waku/d'])
    await waitFor('the relay', () => node.relayPeerCount(TOPIC) === 1)
  })

  for (const [dialer, dial] of Object.entries({
    node: (url: string) => resources.node({ peers: [url] }),
    client: async (url: string) => {
      const client = await createLightNode({ serviceNodes: [url] })
      resources.add(() => client.close())
    }
  })) {
    it(`is heard by a ${dialer} if its first words come in one packet with its HTTP answer, as go-waku's do`, async () => {
      const server = new WebSocketServer({ port: 0, host: '127.0.0.1' })
      resources.add(() => server.close())
      let received = ''
      server.on('headers', (_, { socket }) => socket.cork())
      server.on('connection', (peer, { socket }) => {
        resources.add(() => peer.terminate())
        peer.on('message', (data: Buffer) => {
          received += data.toString('latin1')
        })
        peer.send(Buffer.from('\x13/multistream/1.0.0\n\x07/noise\n'))
        socket.uncork()
      })
      await once(server, 'listening')
      await dial(`ws://127.0.0.1:${(server.address() as AddressInfo).port}/p2p/${ID}`)
      // The first message of a Noise handshake has 32 bytes.
      await waitFor('the handshake', () => received.includes('/noise\n\x00\x20'))
    })
  }

  it('is reached by IPv6', async function () {
    const port = await findPort()
    const proxy = await startProxy(port, '::1').catch(() => this.skip())
    await resources.node(listenAt(port))
    const node = await resources.node({ peers: [`ws://[::1]:${proxy.port}/waku`] })
    await waitFor('the relay', () => node.relayPeerCount(TOPIC) === 1)
  })

  it('is in the log with the cause if it cannot be dialed, unless it is the node itself', async () => {
    const [port, closed] = [await findPort(), await findPort()]
    const proxy = await startProxy(port)
    const { logger, lines } = recordLog()
    const urls = [`${proxy.port}/waku`, `${proxy.port}/other`, `${closed}/`].map(
      (rest) => `ws://127.0.0.1:${rest}`
    )
    await resources.node({ ...listenAt(port), logger, peers: urls })
    await waitFor('the second dials', () =>
      ['/waku', '/other'].every((path) => proxy.paths.filter((one) => one === path).length > 1)
    )
    expect(lines.filter((line) => line.startsWith('warn'))).to.have.members([
      `warn cannot connect to peer: cannot open ${urls[1]}: Unexpected server response: 404`,
      `warn cannot connect to peer: cannot open ${urls[2]}: connect ECONNREFUSED 127.0.0.1:${closed}`
    ])
  })

  it('is in the log again after a minute', async () => {
    const { logger, lines } = recordLog()
    let now = NOW
    const reconnector = new Reconnector({
      logger,
      now: () => now,
      connect() {
        now += 60_000_000_000n
        return Promise.reject(new Error('refused'))
      }
    })
    resources.add(() => reconnector.close())
    reconnector.add('address')
    await waitFor('the second warning', () => lines.length === 2)
  })

  describe('in simulated time', () => {
    async function dial(addresses: string[], reason: string): Promise<[string[], number]> {
      const clock = FakeTimers.install({ toFake: ['setTimeout', 'clearTimeout'] })
      syncBuiltinESMExports()
      const { logger, lines } = recordLog()
      let dials = 0
      const reconnector = new Reconnector({
        logger,
        now: () => NOW,
        connect: () => Promise.reject(new Error(reason, { cause: dials++ }))
      })
      addresses.forEach((address) => reconnector.add(address))
      await clock.tickAsync(300_000)
      await reconnector.close().finally(() => clock.uninstall())
      syncBuiltinESMExports()
      return [lines, dials]
    }

    it('is dialed every five seconds, because only a dial tells its peer id', async () => {
      expect((await dial(['/dns4/a/tcp/1/ws'], 'refused'))[1]).to.be.within(60, 130)
      expect((await dial(['/dns4/a/tcp/1/ws/p2p/id'], 'refused'))[1]).to.be.below(30)
    })

    it('is in the log if all lead to the key of this node', async () => {
      const [lines] = await dial(['first', 'second'], 'Can not dial self')
      expect(lines).to.have.length(1)
      expect(lines[0]).to.include('--key-file')
    })
  })

  for (const hasIds of [true, false]) {
    it(`relays between restricted nodes behind the guide's nginx, with one list ${hasIds ? 'with' : 'without'} peer ids [slow]`, async function () {
      if (!existsSync('/etc/debian_version')) {
        this.skip()
      }
      const sites = []
      for (const privateKey of [
        await generateKeyPair('Ed25519'),
        await generateKeyPair('Ed25519')
      ]) {
        const port = await findPort()
        const id = hasIds ? `/p2p/${peerIdFromPrivateKey(privateKey).toString()}` : ''
        const url = `wss://localhost:${await startNginx(resources, port)}/waku${id}`
        sites.push({ url, options: { ...listenAt(port), privateKey } })
      }
      const stranger = await resources.node()
      expect((await failureOf(stranger.connect(sites[0]!.url))).message).to.include('self-signed')
      const trusted = getCACertificates()
      setDefaultCACertificates([readFixture('cert.pem')])
      resources.add(() => setDefaultCACertificates(trusted))
      const common = {
        peers: sites.map(({ url }) => url),
        applications: ['toychat'],
        origins: ['https://app.example'],
        open: true,
        trustedProxies: ['127.0.0.1']
      }
      const nodes = [
        await resources.node({ ...common, ...sites[0]!.options }),
        await resources.node({ ...common, ...sites[1]!.options })
      ]
      const client = await resources.client()
      for (const node of nodes) {
        const message = encodeMessage({
          payload: new Uint8Array(140_000).fill(nodes.indexOf(node))
        })
        await waitFor('the relay', async () => {
          return (await push(client, node.multiaddrs[0], message)).statusCode === 200
        })
      }
      await waitFor('both messages', () => nodes.every((node) => node.messageCount() === 2))
    })
  }
})
