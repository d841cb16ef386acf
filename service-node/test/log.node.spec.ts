import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { generateKeyPair } from '@libp2p/crypto/keys'
import { lpStream } from '@libp2p/utils'
import { expect } from 'chai'
import { openChannel, text } from 'waku-light/channel'
import { createLightNode } from 'waku-light/node'
import {
  encodeLightPushRequest,
  LIGHT_PUSH_3_PROTOCOL,
  METADATA_PROTOCOL,
  STORE_BETA2_PROTOCOL
} from 'waku-light/wire'
import type { ServiceNodeOptions } from 'waku-light-service-node'
import { waitFor } from '../../test/helpers/wait-for.ts'
import { STORES } from './helpers/every-protocol.ts'
import { recordLog } from './helpers/log.ts'
import { CLUSTER, encodeMessage, TOPIC } from './helpers/messages.ts'
import { metric } from './helpers/metric.ts'
import { push } from './helpers/push.ts'
import { Resources } from './helpers/resources.ts'

const NEWS =
  /^info (the node keeps .* limits|finished fetching older history|node started|node closed|peer connected|caught up on missed messages|synced):/
/** The first bytes of a request of 100. */
const PART = Uint8Array.of(100, 1, 2)

describe('the log', () => {
  const resources = new Resources()
  afterEach(() => resources.release())

  async function start(options: ServiceNodeOptions = {}) {
    const { logger, lines } = recordLog()
    const node = await resources.node({ standalone: true, admin: { port: 0 }, logger, ...options })
    const faults = () => lines.filter((line) => !NEWS.test(line))
    const faultsAtEnd = async () => {
      await node.close()
      await new Promise(setImmediate)
      return faults()
    }
    const address = node.multiaddrs.find((one) => one.includes('/ws'))!
    const count = async (status: string) =>
      (await metric(
        node,
        `waku_requests_total\\{protocol="${LIGHT_PUSH_3_PROTOCOL}",status="${status}"\\}`
      )) || 0
    // libp2p leaves the socket of an aborted websocket open.
    const tcp = node.multiaddrs.find((one) => one !== address)
    return { node, address, tcp, faults, faultsAtEnd, count }
  }

  it('names no fault for channels, whether they close first or the node does', async () => {
    const { address, faultsAtEnd } = await start({ sync: { intervalMs: 50 }, resume: true })
    for (const isClosed of [true, false]) {
      const connect = () => createLightNode({ serviceNodes: [address] })
      const channel = await openChannel('/app/1/a/text', { codec: text(), connect })
      resources.add(() => channel.close())
      await channel.send('hello')
      await waitFor('the confirmation', () =>
        channel.messages.some(({ status }) => status === 'stored')
      )
      if (isClosed) {
        await channel.close()
      }
    }
    expect(await faultsAtEnd()).to.deep.equal([])
  })

  it('names no fault for spare streams, cancelled requests, and clients that vanish', async () => {
    const { node, tcp: address, faultsAtEnd, count } = await start()
    const client = await resources.client()
    const open = async (bytes?: Uint8Array) => {
      const stream = await client.open(address, LIGHT_PUSH_3_PROTOCOL)
      if (bytes !== undefined) {
        stream.send(bytes)
      }
      await push(client, address, encodeMessage()) // The node has seen the stream after this.
      return stream
    }
    for (const bytes of [undefined, PART]) {
      ;(await open(bytes)).abort(new Error('not needed'))
    }
    await (await open()).close()
    for (const end of ['close', 'abort'] as const) {
      await Promise.all([open(), open(PART)])
      await (await client.dial(address))[end](new Error('the page was closed'))
      await waitFor('the end', async () => (await metric(node, 'waku_connections')) === 0)
    }
    await waitFor('the broken requests', async () => (await count('reset')) >= 3)
    expect(await count('reset')).to.equal(3)
    await Promise.all([open(), open(PART)])
    expect(await faultsAtEnd()).to.deep.equal([])
  })

  it('names no fault for a client that resets a stream or leaves it open after the response', async () => {
    const { address, faultsAtEnd, count } = await start({ requestTimeoutMs: 1000 })
    const client = await resources.client()
    for (const isReset of [true, false]) {
      const stream = await client.open(address, LIGHT_PUSH_3_PROTOCOL)
      const frames = lpStream(stream)
      await frames.write(
        encodeLightPushRequest({ requestId: 'r', pubsubTopic: TOPIC, message: encodeMessage() })
      )
      await frames.read()
      if (isReset) {
        stream.abort(new Error('done'))
      }
    }
    await waitFor('both requests', async () => (await count('unread')) + (await count('200')) === 2)
    expect(await faultsAtEnd()).to.deep.equal([])
  })

  it('names no fault for a client that leaves before it has named its cluster', async () => {
    const { node, tcp: address, faults } = await start()
    const client = await resources.client({})
    await client.libp2p.handle(METADATA_PROTOCOL, (_, connection) =>
      connection.abort(new Error('closed'))
    )
    const connection = await client.dial(address)
    await waitFor(
      'the end',
      async () => connection.status !== 'open' && (await metric(node, 'waku_connections')) === 0
    )
    // Checks end in order, so the first one is over when that of a wrong peer is logged.
    await (await resources.client({ clusterId: CLUSTER + 1 })).dial(address)
    await waitFor('the wrong peer', () => faults().some((line) => line.includes('cluster')))
    expect(faults()).to.have.length(1)
  })

  it('names no fault for refusals, or for a request that waits when the node closes', async () => {
    let isAsked = false
    const { address, faultsAtEnd } = await start({
      requireContentTopics: true,
      authorize: () => new Promise(() => (isAsked = true))
    })
    const client = await resources.client()
    for (const read of Object.values(STORES)) {
      await read(client, address)
    }
    const waiting = push(client, address, encodeMessage()).catch(() => undefined)
    await waitFor('the question', () => isAsked)
    expect(await faultsAtEnd()).to.deep.equal([])
    await waiting
  })

  it('names no fault in a fleet whose list includes the node itself, or for a dial at the end', async () => {
    const silent = createServer((socket) => resources.add(() => socket.destroy()))
    await once(silent.listen(0, '127.0.0.1'), 'listening')
    resources.add(() => silent.close())
    const privateKey = await generateKeyPair('Ed25519')
    const earlier = await start({ privateKey })
    await earlier.node.close()
    const options = { sync: { intervalMs: 50 }, resume: true }
    const peer = await start(options)
    const slow = `/ip4/127.0.0.1/tcp/${(silent.address() as AddressInfo).port}`
    const { node, faultsAtEnd } = await start({
      ...options,
      privateKey,
      peers: [earlier.address, peer.address, slow]
    })
    await Promise.all([node.resumed, peer.node.resumed])
    expect([await faultsAtEnd(), await peer.faultsAtEnd()]).to.deep.equal([[], []])
  })

  it('names real faults', async () => {
    const { address, faults } = await start({
      requestTimeoutMs: 1000,
      peers: ['/ip4/127.0.0.1/tcp/0']
    })
    const client = await resources.client()
    await client.exchangeRaw(address, LIGHT_PUSH_3_PROTOCOL, PART).catch(() => undefined)
    await client.request(address, STORE_BETA2_PROTOCOL, Uint8Array.of(255)).catch(() => undefined)
    ;(await client.open(address, LIGHT_PUSH_3_PROTOCOL)).send(PART)
    await (await resources.client({ clusterId: CLUSTER + 1 })).dial(address)
    await (await resources.client({})).dial(address)
    const count = (start: string) => faults().filter((line) => line.startsWith(start)).length
    await waitFor('the broken requests', () => count('debug request failed') === 3)
    await waitFor(
      'the wrong peers',
      () => count('info peer disconnected') + count('info disconnected a peer') === 2
    )
    expect(count('warn cannot connect to peer')).to.be.above(0)
  })
})
