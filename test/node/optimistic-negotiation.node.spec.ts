import { once } from 'node:events'
import type { Stream } from '@libp2p/interface'
import { expect } from 'chai'
import { TimeoutError } from 'waku-light/errors'
import { StoreClient } from 'waku-light/store'
import type { PeerRequest } from '../../src/base/peers/service-peers.ts'
import { encodeNegotiation } from '../../src/node/multistream.ts'
import { startHistoryNode, TOPIC } from '../helpers/history-node.ts'
import { SlowLink } from '../helpers/slow-link.ts'
import { caught } from './helpers/caught.ts'
import { askEcho, BODY, closeLightNodes, startLightNode } from './helpers/light-node.ts'
import { startOddNode, stopOddNodes } from './helpers/odd-node.ts'
import { ECHO_PROTOCOL, startScriptedNode, stopScriptedNodes } from './helpers/scripted-node.ts'
import { startTurnProxy, stopTurnProxies, type TurnProxy } from './helpers/turn-proxy.ts'

const NEWER_PROTOCOL = '/waku-light/test/echo/2.0.0'
const BOTH = [NEWER_PROTOCOL, ECHO_PROTOCOL]
const ANSWER = Uint8Array.of(3, ...BODY)
const REFUSAL = Uint8Array.of(...encodeNegotiation('na'))

/** Records the protocols and delivery states of a request, in order. */
function traced(): Partial<PeerRequest> & { readonly events: string[] } {
  const events: string[] = []
  return {
    events,
    encode: (protocol) => {
      events.push(protocol)
      return BODY
    },
    onDelivery: (state) => events.push(state)
  }
}

/** Sends the parts one by one, then closes the stream. */
function say(...parts: Uint8Array[]): (stream: Stream) => Promise<void> {
  return async (stream) => {
    for (const part of parts) {
      stream.send(part)
      await new Promise((resolve) => setTimeout(resolve, 5))
    }
    await stream.close()
  }
}

describe('optimistic protocol negotiation', () => {
  afterEach(async () => {
    await closeLightNodes()
    await stopTurnProxies()
    await stopOddNodes()
    await stopScriptedNodes()
  })

  async function behindTurns(node: { port: number; address: string }): Promise<{
    readonly proxy: TurnProxy
    readonly address: string
  }> {
    const proxy = await startTurnProxy(node.port)
    return { proxy, address: node.address.replace(`/tcp/${node.port}/`, `/tcp/${proxy.port}/`) }
  }

  it('takes three round trips for the first request, and one for each further request', async () => {
    for (const muxerApart of [false, true]) {
      const service = await startOddNode({ echoes: [ECHO_PROTOCOL], muxerApart })
      const { proxy, address } = await behindTurns(service)
      const node = await startLightNode([address])
      expect((await askEcho(node)).bytes).to.deep.equal(BODY)
      expect(proxy.takeTurns(), `muxer apart: ${muxerApart}`).to.equal(3)
      for (let count = 0; count < 2; count++) {
        await askEcho(node)
        expect(proxy.takeTurns()).to.equal(1)
      }
    }
  })

  async function openSocket(address: string): Promise<WebSocket> {
    const socket = new WebSocket(`ws://127.0.0.1:${/tcp\/(\d+)/.exec(address)![1]}`)
    await once(socket, 'open')
    return socket
  }

  it('takes two round trips with a socket that the app has opened', async () => {
    const { proxy, address } = await behindTurns(await startOddNode({ echoes: [ECHO_PROTOCOL] }))
    const socket = await openSocket(address)
    proxy.takeTurns()
    await askEcho(await startLightNode([address], { socket }))
    expect(proxy.takeTurns()).to.equal(2)
  })

  it('takes two round trips at each of two nodes with a socket to each', async () => {
    const start = async () => await behindTurns(await startOddNode({ echoes: [ECHO_PROTOCOL] }))
    const both = [await start(), await start()]
    const addresses = both.map(({ address }) => address)
    const socket = await Promise.all(addresses.map(openSocket))
    const takeTurns = () => both.map(({ proxy }) => proxy.takeTurns())
    takeTurns()
    const node = await startLightNode(addresses, { socket })
    await Promise.all(node.servicePeers.candidates().map(({ peerId }) => askEcho(node, { peerId })))
    expect(takeTurns()).to.deep.equal([2, 2])
  })

  it('takes two round trips for a first page from two nodes with a socket to each', async () => {
    const histories = [await startHistoryNode(3), await startHistoryNode(0)]
    try {
      const both = await Promise.all(
        histories.map(({ address }) =>
          behindTurns({ address, port: Number(address.split('/')[4]) })
        )
      )
      const addresses = both.map(({ address }) => address)
      const socket = await Promise.all(addresses.map(openSocket))
      const takeTurns = () => both.map(({ proxy }) => proxy.takeTurns())
      takeTurns()
      const network = { clusterId: 66, shards: [0, 1, 2, 3, 4, 5, 6, 7] }
      const node = await startLightNode(addresses, { socket, network })
      const page = await new StoreClient(node).page({ contentTopics: [TOPIC] })
      expect(takeTurns()).to.deep.equal([2, 2])
      expect([page.messages.length, page.completeness]).to.deep.equal([3, 'complete'])
    } finally {
      await Promise.all(histories.map((history) => history.close()))
    }
  })

  it("stays optimistic if the app's socket has died unnoticed [slow]", async () => {
    const { proxy, address } = await behindTurns(await startOddNode({ echoes: [ECHO_PROTOCOL] }))
    const link = new SlowLink({ kbitPerSecond: 100_000 })
    try {
      const relayed = await link.relay(address)
      const socket = await openSocket(relayed)
      link.switchNetwork('silence')
      const node = await startLightNode([relayed], { socket })
      await askEcho(node)
      proxy.takeTurns()
      await askEcho(node)
      expect([proxy.takeTurns(), link.countConnections(relayed)]).to.deep.equal([1, 2])
    } finally {
      await link.close()
    }
  })

  it('takes four round trips if the network is unknown', async () => {
    const { proxy, address } = await behindTurns(await startScriptedNode())
    const node = await startLightNode([address], { network: undefined })
    await node.network()
    expect(proxy.takeTurns()).to.equal(3)
    await askEcho(node)
    expect(proxy.takeTurns()).to.equal(1)
  })

  it('can be turned off', async () => {
    const service = await startOddNode({ echoes: [ECHO_PROTOCOL], muxerApart: true })
    const { proxy, address } = await behindTurns(service)
    const node = await startLightNode([address], { optimisticNegotiation: false })
    expect((await askEcho(node)).bytes).to.deep.equal(BODY)
    expect(proxy.takeTurns()).to.equal(8)
    await askEcho(node)
    expect(proxy.takeTurns()).to.equal(2)
    expect(service.asked.filter((line) => line.endsWith('with data'))).to.deep.equal([])
  })

  it('takes one more round trip, once, if the peer does not support the newest protocol', async () => {
    const service = await startOddNode({ echoes: [ECHO_PROTOCOL], withoutIdentify: true })
    const { proxy, address } = await behindTurns(service)
    const node = await startLightNode([address])
    const first = traced()
    const reply = await askEcho(node, { protocols: BOTH, ...first })
    expect(reply).to.deep.include({ protocol: ECHO_PROTOCOL, bytes: BODY })
    expect(proxy.takeTurns()).to.equal(4)
    expect(first.events).to.deep.equal([
      ...[NEWER_PROTOCOL, 'sent', 'not-sent'],
      ...[ECHO_PROTOCOL, 'sent', 'accepted']
    ])
    const second = traced()
    await askEcho(node, { protocols: BOTH, ...second })
    expect(second.events).to.deep.equal([ECHO_PROTOCOL, 'sent', 'accepted'])
    expect(proxy.takeTurns()).to.equal(1)
    expect(await protocolsOf(node.streamHost, service.peerId)).to.not.include(NEWER_PROTOCOL)
    expect(service.accepted()).to.equal(1)
  })

  it('starts with a protocol that the peer listed in identify', async () => {
    const service = await startOddNode({ echoes: [ECHO_PROTOCOL] })
    const node = await startLightNode([service.address])
    await caught(askEcho(node, { protocols: ['/other/1'] }))
    while (!(await protocolsOf(node.streamHost, service.peerId)).includes(ECHO_PROTOCOL)) {
      await new Promise((resolve) => setTimeout(resolve, 5))
    }
    // the listener runs just after the peer store is updated
    await new Promise((resolve) => setTimeout(resolve, 20))
    const { events, ...request } = traced()
    await askEcho(node, { protocols: BOTH, ...request })
    expect(events).to.deep.equal([ECHO_PROTOCOL, 'sent', 'accepted'])
  })

  it('rejects with UnsupportedError, and reports the request as not sent, if the peer supports no protocol', async () => {
    const service = await startOddNode()
    const node = await startLightNode([service.address])
    const { events, ...request } = traced()
    const error = await caught(askEcho(node, { protocols: BOTH, ...request }))
    expect(error).to.include({ code: 'ERR_UNSUPPORTED' })
    expect(error.message).to.include(BOTH.join(', '))
    expect(events.filter((event) => !event.startsWith('/'))).to.deep.equal([
      ...['sent', 'not-sent'],
      ...['sent', 'not-sent']
    ])
    expect(node.connectedPeers).to.deep.equal([service.peerId])
  })

  it('accepts a reply in pieces, together with the response, or followed by a reset', async () => {
    const hello = encodeNegotiation(ECHO_PROTOCOL)
    const handlers: ((stream: Stream) => unknown)[] = [
      say(hello, ANSWER),
      say(
        hello.subarray(0, 1),
        hello.subarray(1, 20),
        hello.subarray(20, 30),
        hello.subarray(30),
        ANSWER
      ),
      say(Uint8Array.of(...hello, ...ANSWER)),
      say(Uint8Array.of(...hello, ...ANSWER.subarray(0, 2)), ANSWER.subarray(2)),
      // as a node does that rejects a request for its rate
      (stream) => {
        stream.send(Uint8Array.of(...hello, ...ANSWER))
        stream.abort(new Error('too many'))
      }
    ]
    for (const [index, handler] of handlers.entries()) {
      const service = await startOddNode({
        streams: { [ECHO_PROTOCOL]: async (stream) => await handler(stream) }
      })
      const node = await startLightNode([service.address])
      const { events, ...request } = traced()
      const reply = await askEcho(node, request)
      expect(reply.bytes, String(index)).to.deep.equal(BODY)
      expect(events).to.deep.equal([ECHO_PROTOCOL, 'sent', 'accepted'])
      expect(service.accepted()).to.equal(1)
    }
  })

  it('accepts a refusal in pieces, or followed by garbage', async () => {
    const queue = [
      say(REFUSAL.subarray(0, 20), REFUSAL.subarray(20, 22), REFUSAL.subarray(22)),
      say(Uint8Array.of(...REFUSAL, 1, 2, 3))
    ]
    const service = await startOddNode({
      echoes: [ECHO_PROTOCOL],
      withoutIdentify: true,
      streams: { [NEWER_PROTOCOL]: async (stream) => await queue.shift()?.(stream) }
    })
    for (let count = 0; count < 2; count++) {
      const node = await startLightNode([service.address])
      const reply = await askEcho(node, { protocols: BOTH })
      expect(reply.protocol).to.equal(ECHO_PROTOCOL)
    }
    expect(queue).to.have.length(0)
  })

  it('resets a stream after an invalid reply, and keeps the connection', async () => {
    const statuses: Promise<string>[] = []
    const queue: Uint8Array[] = [Uint8Array.of(1, 2, 3), encodeNegotiation(NEWER_PROTOCOL), ANSWER]
    const service = await startOddNode({
      streams: {
        [ECHO_PROTOCOL]: (stream) => {
          statuses.push(
            new Promise((resolve) => stream.addEventListener('close', () => resolve(stream.status)))
          )
          stream.send(
            queue.shift() ?? Uint8Array.of(...encodeNegotiation(ECHO_PROTOCOL), ...ANSWER)
          )
        }
      }
    })
    const node = await startLightNode([service.address])
    for (let count = 0; count < 3; count++) {
      const { events, ...request } = traced()
      expect(await caught(askEcho(node, request))).to.include({
        code: 'ERR_PROTOCOL_VIOLATION',
        detail: 'negotiation'
      })
      // the peer may have read the request
      expect(events).to.deep.equal([ECHO_PROTOCOL, 'sent'])
    }
    expect(await Promise.all(statuses)).to.deep.equal(['reset', 'reset', 'reset'])
    expect((await askEcho(node)).bytes).to.deep.equal(BODY)
    expect(service.accepted()).to.equal(1)
  })

  for (const isIdempotent of [true, false]) {
    it(`negotiates first after the stream was reset, for ${isIdempotent ? 'a retry of an idempotent request' : 'the next request if this one may not be repeated'}`, async () => {
      let resets = 1
      const service = await startOddNode({
        streams: {
          [ECHO_PROTOCOL]: async (stream) => {
            if (resets-- > 0) {
              stream.abort(new Error('no'))
            } else {
              stream.send(encodeNegotiation(ECHO_PROTOCOL))
              await say(ANSWER)(stream)
            }
          }
        }
      })
      const node = await startLightNode([service.address])
      const { events, ...request } = traced()
      const asking = askEcho(node, { ...request, isIdempotent })
      if (isIdempotent) {
        expect((await asking).bytes).to.deep.equal(BODY)
      } else {
        expect(await caught(asking)).to.include({ code: 'ERR_CONNECTION' })
        expect(events).to.deep.equal([ECHO_PROTOCOL, 'sent'])
        expect((await askEcho(node)).bytes).to.deep.equal(BODY)
      }
      const asked = service.asked.filter((line) => line.startsWith(ECHO_PROTOCOL))
      expect(asked).to.deep.equal([`${ECHO_PROTOCOL} with data`, ECHO_PROTOCOL])
      expect(service.accepted()).to.equal(1)
    })
  }

  it('stays enabled after a caller aborts, but not after a timeout', async () => {
    for (const [reason, negotiation] of [
      [new Error('enough'), `${ECHO_PROTOCOL} with data`],
      [new TimeoutError('call', 1), ECHO_PROTOCOL]
    ] as const) {
      let isSilent = true
      const { promise: asked, resolve } = Promise.withResolvers<void>()
      const service = await startOddNode({
        streams: {
          [ECHO_PROTOCOL]: async (stream) => {
            if (isSilent) {
              isSilent = false
              resolve()
            } else {
              stream.send(encodeNegotiation(ECHO_PROTOCOL))
              await say(ANSWER)(stream)
            }
          }
        }
      })
      const node = await startLightNode([service.address])
      const call = new AbortController()
      const given = caught(askEcho(node, { signal: call.signal }))
      await asked
      call.abort(reason)
      expect(await given).to.equal(reason)
      expect((await askEcho(node)).bytes).to.deep.equal(BODY)
      const last = service.asked.filter((line) => line.startsWith(ECHO_PROTOCOL)).at(-1)
      expect(last, reason.message).to.equal(negotiation)
    }
  })

  it('limits the streams on a new connection until the peer has sent something', async () => {
    const service = await startScriptedNode()
    const node = await startLightNode([service.address])
    const replies = await Promise.all(Array.from({ length: 40 }, () => askEcho(node)))
    expect(replies).to.have.length(40)
    expect(service.accepted()).to.equal(1)
  })

  it('forgets a protocol that libp2p asks for, and keeps the connection, if the peer does not support it', async () => {
    const service = await startOddNode({ echoes: [ECHO_PROTOCOL] })
    const node = await startLightNode([service.address])
    await askEcho(node)
    await node.streamHost.getConnections()[0]?.newStream('/unknown/1.0.0')
    while ((await protocolsOf(node.streamHost, service.peerId)).includes('/unknown/1.0.0')) {
      await new Promise((resolve) => setTimeout(resolve, 1))
    }
    await askEcho(node)
    expect(service.accepted()).to.equal(1)
  })
})

/** Returns the protocols that libp2p has stored for a connected peer. */
async function protocolsOf(
  host: Awaited<ReturnType<typeof startLightNode>>['streamHost'],
  peerId: string
): Promise<readonly string[]> {
  const connection = host
    .getConnections()
    .find(({ remotePeer }) => remotePeer.toString() === peerId)
  return connection === undefined ? [] : (await host.peerStore.get(connection.remotePeer)).protocols
}
