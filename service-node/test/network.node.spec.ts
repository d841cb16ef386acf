import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import https from 'node:https'
import { type AddressInfo, createServer } from 'node:net'
import { yamux } from '@chainsafe/libp2p-yamux'
import type { StreamMuxerFactory } from '@libp2p/interface'
import { mplex } from '@libp2p/mplex'
import { lpStream } from '@libp2p/utils'
import { multiaddr } from '@multiformats/multiaddr'
import { expect } from 'chai'
import { hasErrorCode } from 'waku-light/errors'
import { fromHex } from 'waku-light/message'
import {
  decodeMetadata,
  encodeMetadata,
  LIGHT_PUSH_3_PROTOCOL,
  METADATA_PROTOCOL
} from 'waku-light/wire'
import { type ServiceNode } from 'waku-light-service-node'
import { findPort } from '../../scripts/lib/ports.ts'
import { waitFor } from '../../test/helpers/wait-for.ts'
import { generateKey } from '../src/input/key-file.ts'
import { resolveOptions } from '../src/input/resolve-options.ts'
import { RELAY_PROTOCOL } from '../src/relay/relay.ts'
import { createRelayNode } from '../src/relay/relay-node.ts'
import { failureOf } from './helpers/failure.ts'
import { CLUSTER, encodeMessage, TOPIC } from './helpers/messages.ts'
import { metric } from './helpers/metric.ts'
import { push } from './helpers/push.ts'
import { Resources } from './helpers/resources.ts'
import { NO_LIMITS } from './reference-node/limits.ts'
import { ReferenceNode } from './reference-node/reference-node.ts'

type Muxer = () => StreamMuxerFactory

const MUXERS: Record<string, Muxer[]> = {
  'yamux alone': [yamux()],
  'mplex alone': [mplex()],
  'yamux before mplex': [yamux(), mplex()],
  'mplex before yamux': [mplex(), yamux()]
}

describe('connections', () => {
  const resources = new Resources()
  afterEach(() => resources.release())

  for (const [name, muxers] of Object.entries(MUXERS)) {
    for (const transport of ['tcp', 'ws']) {
      it(`serves a client that offers ${name} over ${transport}`, async () => {
        const node = await resources.node({ standalone: true })
        const client = await resources.client({ clusterId: CLUSTER, muxers })
        const address = node.multiaddrs.find(
          (each) => each.includes('/ws/') === (transport === 'ws')
        )
        expect(await client.dial(address)).to.have.property(
          'multiplexer',
          name.startsWith('mplex') ? '/mplex/6.7.0' : '/yamux/1.0.0'
        )
        expect((await push(client, address, encodeMessage())).statusCode).to.equal(200)
      })
    }

    it(`connects to a peer that offers ${name}`, async () => {
      const listen = ['/ip4/127.0.0.1/tcp/0']
      const { libp2p } = await resources.client({ clusterId: CLUSTER, muxers, listen })
      await (await resources.node()).connect(String(libp2p.getMultiaddrs()[0]))
      expect(libp2p.getConnections().map(({ multiplexer }) => multiplexer)).to.deep.equal([
        name === 'mplex alone' ? '/mplex/6.7.0' : '/yamux/1.0.0'
      ])
    })
  }

  it('serves wss when it has a certificate', async () => {
    const read = (name: string) =>
      readFileSync(new URL(`./fixtures/${name}`, import.meta.url), 'utf8')
    const tls = { cert: read('cert.pem'), key: read('key.pem') }
    const node = await resources.node({ tls })
    expect(node.multiaddrs).to.have.lengthOf(3)
    const port = /\/tcp\/(\d+)\/tls\/ws\//.exec(node.multiaddrs.join('\n'))?.[1]
    const headers = {
      connection: 'upgrade',
      upgrade: 'websocket',
      'sec-websocket-version': '13',
      'sec-websocket-key': Buffer.alloc(16).toString('base64')
    }
    const request = https.get(`https://127.0.0.1:${port}/`, { ca: tls.cert, headers })
    const [response, socket] = await once(request, 'upgrade')
    socket.destroy()
    expect(response.statusCode).to.equal(101)
  })

  it('serves other clients while one peer stalls as many streams as it can [slow]', async () => {
    const node = await resources.node({ standalone: true })
    const [staller, client] = [await resources.client(), await resources.client()]
    const connection = await staller.dial(node.multiaddrs[0])
    const stalled = await Promise.allSettled(
      Array.from({ length: 400 }, () => staller.open(node.multiaddrs[0], LIGHT_PUSH_3_PROTOCOL))
    )
    const streams = stalled.flatMap((each) => (each.status === 'fulfilled' ? [each.value] : []))
    expect(streams.length).to.be.at.least(256)
    const open = () => streams.filter(({ status }) => status === 'open').length
    await waitFor('those over the limit to be reset', () => open() <= 256)
    expect(open()).to.be.greaterThan(0)
    expect((await push(client, node.multiaddrs[0], encodeMessage())).statusCode).to.equal(200)
    expect(connection.status).to.equal('open')
  })

  it('loses no acknowledged message when it closes during requests', async () => {
    const file = `${resources.directory()}/archive.db`
    const node = await resources.node({ standalone: true, database: file })
    const client = await resources.client()
    await client.dial(node.multiaddrs[0])
    let acknowledged = 0
    const first = Promise.withResolvers<void>()
    const pushes = Array.from({ length: 50 }, async () => {
      const { statusCode } = await push(client, node.multiaddrs[0], encodeMessage())
      acknowledged += statusCode === 200 ? 1 : 0
      first.resolve()
    })
    await first.promise
    await node.close()
    await Promise.allSettled(pushes)
    const again = await resources.node({ database: file })
    expect(again.messageCount()).to.be.within(acknowledged, 50)
  })

  it('forgets clients that have disconnected', async () => {
    const node = await createRelayNode(resolveOptions({ clusterId: CLUSTER }), await generateKey())
    resources.add(() => node.stop())
    await node.start()
    const client = await resources.client()
    await client.dial(String(node.getMultiaddrs()[0]))
    const count = async () => (await node.peerStore.all()).length
    await waitFor('the client to be known', async () => (await count()) === 1)
    await client.stop()
    await waitFor('the client to be forgotten', async () => (await count()) === 0)
  })

  it('forgets a peer of its mesh that has disconnected', async () => {
    const node = await createRelayNode(resolveOptions({ clusterId: CLUSTER }), await generateKey())
    const peer = await createRelayNode(resolveOptions({ clusterId: CLUSTER }), await generateKey())
    for (const one of [node, peer]) {
      resources.add(() => one.stop())
      await one.start()
      one.services.pubsub.subscribe(TOPIC)
    }
    const { pubsub } = node.services
    const joined = once(pubsub, 'gossipsub:graft')
    const connection = await node.dial(peer.getMultiaddrs())
    await joined
    connection.abort(new Error('the link broke'))
    await waitFor('the peer to leave', () => pubsub.getPeers().length === 0)
    await once(pubsub, 'gossipsub:heartbeat')
    expect(await node.peerStore.has(peer.peerId)).to.equal(false)
  })

  it('advertises the protocols that it serves', async () => {
    const node = await resources.node()
    const client = await resources.client()
    const { remotePeer } = await client.dial(node.multiaddrs[0])
    const protocols = await waitFor('identify', async () => {
      const peer = await client.libp2p.peerStore.get(remotePeer)
      return peer.protocols.includes(RELAY_PROTOCOL) ? peer.protocols : undefined
    })
    expect(protocols).to.include.members([
      '/ipfs/id/1.0.0',
      '/ipfs/ping/1.0.0',
      RELAY_PROTOCOL,
      '/vac/waku/lightpush/3.0.0',
      '/vac/waku/lightpush/2.0.0-beta1',
      '/vac/waku/store-query/3.0.0',
      '/vac/waku/store/2.0.0-beta4',
      '/vac/waku/store/2.0.0-beta2',
      METADATA_PROTOCOL
    ])
    expect(protocols.filter((each) => /meshsub|floodsub/.test(each))).to.deep.equal([])
  })
})

describe('metadata', () => {
  const resources = new Resources()
  afterEach(() => resources.release())

  it('answers with its cluster and shards [MD-1]', async () => {
    const node = await resources.node({ clusterId: 16, shards: [0, 3] })
    const client = await resources.client({ clusterId: 16 })
    const answer = await client.request(node.multiaddrs[0], METADATA_PROTOCOL, fromHex('0810'))
    expect(decodeMetadata(answer)).to.deep.equal({ clusterId: 16, shards: [0, 3] })
  })

  it('answers a peer from another cluster, then disconnects it', async () => {
    const node = await resources.node()
    const client = await resources.client({ clusterId: CLUSTER + 1 })
    const connection = await client.dial(node.multiaddrs[0])
    const stream = await connection.newStream(METADATA_PROTOCOL)
    const frames = lpStream(stream)
    await frames.write(encodeMetadata({ clusterId: CLUSTER + 1, shards: [] }))
    expect(decodeMetadata((await frames.read()).subarray()).clusterId).to.equal(CLUSTER)
    await waitFor('the connection to end', () =>
      ['closed', 'aborted', 'reset'].includes(connection.status)
    )
  })

  it('disconnects a peer that does not support metadata [MD-2]', async () => {
    const node = await resources.node()
    const client = await resources.client({})
    const connection = await client.dial(node.multiaddrs[0])
    await waitFor('the connection to end', () =>
      ['closed', 'aborted', 'reset'].includes(connection.status)
    )
  })

  it('disconnects a peer that does not answer in time', async () => {
    const node = await resources.node({ handshakeTimeoutMs: 1000 })
    const client = await resources.client({})
    await client.libp2p.handle(METADATA_PROTOCOL, () => undefined)
    // A busy machine may need several attempts.
    const connection = await waitFor('a connection', () =>
      client.dial(node.multiaddrs[0]).catch(() => undefined)
    )
    await waitFor('the connection to end', () =>
      ['closed', 'aborted', 'reset'].includes(connection.status)
    )
  })

  it('stays connected to a peer from its own cluster', async () => {
    const node = await resources.node()
    const client = await resources.client()
    const asked = Promise.withResolvers<void>()
    await client.libp2p.handle(
      METADATA_PROTOCOL,
      async (stream) => {
        const frames = lpStream(stream)
        await frames.read()
        await frames.write(encodeMetadata({ clusterId: CLUSTER, shards: [] }))
        await stream.close()
        asked.resolve()
      },
      { force: true }
    )
    const connection = await client.dial(node.multiaddrs[0])
    await asked.promise
    const { statusCode } = await push(client, node.multiaddrs[0], encodeMessage())
    expect([statusCode, connection.status]).to.deep.equal([505, 'open'])
  })

  it('refuses to connect to a node in another cluster, and reports both cluster ids', async () => {
    const [a, b] = [await resources.node(), await resources.node({ clusterId: CLUSTER + 1 })]
    const error = await a.connect(b.multiaddrs[0] ?? '').then(
      () => undefined,
      (reason: unknown) => reason
    )
    if (!hasErrorCode(error, 'ERR_CLUSTER_MISMATCH')) {
      throw new Error('not a cluster mismatch', { cause: error })
    }
    expect([error.clusterId, error.remoteClusterId]).to.deep.equal([CLUSTER, CLUSTER + 1])
  })
})

describe('relay', () => {
  const resources = new Resources()
  afterEach(() => resources.release())

  const joined = (...nodes: ServiceNode[]) =>
    waitFor('the nodes joined', () => nodes.every((node) => node.relayPeerCount(TOPIC) > 0))

  it('relays messages along a chain of nodes', async () => {
    const a = await resources.node()
    const b = await resources.node({ peers: [a.multiaddrs[0] ?? ''] })
    const c = await resources.node({ peers: [b.multiaddrs[1] ?? ''] })
    await joined(a, b, c)
    const client = await resources.client()
    await waitFor('a message at the far end', async () => {
      await push(client, a.multiaddrs[0], encodeMessage())
      return c.messageCount() > 0
    })
    expect(b.messageCount()).to.be.at.least(c.messageCount())
  })

  it('relays ten messages of 50 kB at once to a slow reference node', async () => {
    const node = await resources.node()
    const slow = await ReferenceNode.start({
      clusterId: CLUSTER,
      shards: [0],
      isSlow: true,
      release: '0.38', // Its window is smaller than yamux assumes.
      limits: NO_LIMITS
    })
    resources.add(() => slow.stop())
    await node.connect(slow.address)
    await waitFor('a peer that relays', () => node.relayPeerCount(TOPIC) > 0)
    const client = await resources.client()
    const messages = Array.from({ length: 10 }, (_, index) =>
      encodeMessage({ payload: new Uint8Array(50_000).fill(index) })
    )
    const answers = await Promise.all(
      messages.map((message) => push(client, node.multiaddrs[0], message))
    )
    expect(answers.map(({ statusCode }) => statusCode)).to.deep.equal(messages.map(() => 200))
    await waitFor('all messages at the slow node', () => slow.archive.rows.length === 10)
  })

  it('drops messages that are too large without storing or relaying them', async () => {
    const strict = { maxMessageBytes: 1000, admin: { port: 0 } }
    const a = await resources.node()
    const b = await resources.node({ ...strict, peers: [a.multiaddrs[0] ?? ''] })
    await joined(a, b)
    const client = await resources.client()
    expect(
      (await push(client, a.multiaddrs[0], encodeMessage({ payload: new Uint8Array(1000) })))
        .statusCode
    ).to.equal(200)
    expect((await push(client, a.multiaddrs[0], encodeMessage())).statusCode).to.equal(200)
    await waitFor('the small one', () => b.messageCount() === 1)
    expect(await metric(b, 'waku_relay_received_total')).to.equal(1)
  })

  it('drops messages that do not decode without storing or relaying them', async () => {
    const [a, b] = [
      await resources.node({ admin: { port: 0 } }),
      await resources.node({ admin: { port: 0 } })
    ]
    await a.connect(b.multiaddrs[0] ?? '')
    const hostile = await createRelayNode(
      resolveOptions({ clusterId: CLUSTER }),
      await generateKey()
    )
    resources.add(() => hostile.stop())
    await hostile.handle(METADATA_PROTOCOL, async (stream) => {
      await lpStream(stream).write(encodeMetadata({ clusterId: CLUSTER, shards: [] }))
      await stream.close()
    })
    await hostile.start()
    const { pubsub } = hostile.services
    pubsub.subscribe(TOPIC)
    await hostile.dial(multiaddr(a.multiaddrs[0] ?? ''))
    await waitFor(
      'the nodes joined',
      () => a.relayPeerCount(TOPIC) === 2 && pubsub.getSubscribers(TOPIC).length === 1
    )
    await joined(a, b)
    expect((await pubsub.publish(TOPIC, Uint8Array.of(1, 2, 3))).recipients).to.have.lengthOf(1)
    await waitFor('a message at the far end', async () => {
      await pubsub.publish(TOPIC, encodeMessage())
      return b.messageCount() > 0
    })
    expect(await metric(a, 'waku_relay_received_total')).to.equal(a.messageCount())
    expect(await metric(b, 'waku_relay_received_total')).to.equal(b.messageCount())
  })

  it('reconnects to a peer that restarts', async () => {
    const directory = resources.directory()
    const listen = [`/ip4/127.0.0.1/tcp/${await findPort()}`]
    const options = { keyFile: `${directory}/key`, listen }
    const first = await resources.node(options)
    const address = first.multiaddrs[0] ?? ''
    const b = await resources.node({ peers: [address] })
    await joined(b)
    await first.close()
    await waitFor('the peer gone', () => b.relayPeerCount(TOPIC) === 0)
    const second = await resources.node(options)
    expect(second.peerId).to.equal(first.peerId)
    await joined(second, b)
  })

  it('gives a peer that it dials handshakeTimeoutMs to answer', async () => {
    const silent = createServer((socket) => resources.add(() => socket.destroy()))
    await once(silent.listen(0, '127.0.0.1'), 'listening')
    resources.add(() => silent.close())
    const address = `/ip4/127.0.0.1/tcp/${(silent.address() as AddressInfo).port}`
    const patient = await resources.node({ handshakeTimeoutMs: 3_600_000 })
    const hasty = await resources.node({ handshakeTimeoutMs: 50 })
    const first = failureOf(patient.connect(address)).then(() => 'patient')
    await once(silent, 'connection')
    const second = failureOf(hasty.connect(address)).then(() => 'hasty')
    expect(await Promise.race([first, second])).to.equal('hasty')
  })

  it('can be closed, even twice, while it is dialing an unreachable peer', async () => {
    const gone = await resources.node()
    const [address] = gone.multiaddrs
    await gone.close()
    const b = await resources.node({ peers: [address ?? ''] })
    await b.close()
    await b.close()
    expect(b.multiaddrs).to.deep.equal([])
  })
})
