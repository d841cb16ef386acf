import { once } from 'node:events'
import { type AddressInfo, createConnection, createServer } from 'node:net'
import { yamux } from '@chainsafe/libp2p-yamux'
import type { MessageStream, StreamMuxerFactory } from '@libp2p/interface'
import { expect } from 'chai'
import { LightPushClient } from 'waku-light/light-push'
import { LIGHT_PUSH_2_PROTOCOL, LIGHT_PUSH_3_PROTOCOL } from 'waku-light/wire'
import { delay } from '../../src/base/lib/async/deadline.ts'
import { waitFor } from '../helpers/wait-for.ts'
import { caught } from './helpers/caught.ts'
import { askEcho, BODY, closeLightNodes, nextChange, startLightNode } from './helpers/light-node.ts'
import { startOddNode, stopOddNodes } from './helpers/odd-node.ts'
import { ECHO_PROTOCOL } from './helpers/scripted-node.ts'

/** A muxer that the light node does not support. */
const otherMuxer = (): StreamMuxerFactory => Object.assign(yamux()(), { protocol: '/mplex/6.7.0' })

/** Whether the first noise message arrived before the reply to its negotiation. */
function isAhead(connection: MessageStream): boolean {
  return connection.readBufferLength > 0
}

/** Bytes of the first part of a reply: the first websocket message of the negotiation is shorter, both together are longer. */
const FIRST_PART_BYTES = 30

/** Forwards what a node sends in two parts with a pause between them, as Nagle's algorithm does over a slow link. */
async function startDelayingProxy(port: number): Promise<number> {
  const server = createServer((near) => {
    const far = createConnection({ port, host: '127.0.0.1' })
    near.pipe(far)
    let previous = Promise.resolve()
    far.on('data', (data: Buffer) => {
      previous = previous.then(async () => {
        near.write(data.subarray(0, FIRST_PART_BYTES))
        await delay(40)
        near.write(data.subarray(FIRST_PART_BYTES))
      })
    })
    for (const [socket, other] of [
      [near, far],
      [far, near]
    ] as const) {
      socket.on('error', () => undefined)
      socket.on('close', () => other.destroy())
    }
  })
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  server.unref()
  return (server.address() as AddressInfo).port
}

describe('optimistic noise handshake', () => {
  afterEach(async () => {
    await closeLightNodes()
    await stopOddNodes()
  })

  it('falls back to a regular handshake if the node rejects it, and remembers that', async () => {
    const ahead: boolean[] = []
    const service = await startOddNode({
      echoes: [ECHO_PROTOCOL],
      handshake: (connection) => {
        ahead.push(isAhead(connection))
        if (isAhead(connection)) {
          throw new Error('not yet')
        }
      }
    })
    const node = await startLightNode([service.address])
    expect((await askEcho(node)).bytes).to.deep.equal(BODY)
    expect(ahead).to.deep.equal([true, false])
    expect(service.asked.filter((line) => line.endsWith('with data'))).to.deep.equal([])
    const lost = nextChange(node, false)
    await service.closeConnections()
    await lost
    expect((await askEcho(node)).bytes).to.deep.equal(BODY)
    expect(ahead).to.deep.equal([true, false, false])
  })

  it('falls back within the dial timeout if the node does not respond', async () => {
    const ahead: boolean[] = []
    const service = await startOddNode({
      echoes: [ECHO_PROTOCOL],
      handshake: async (connection) => {
        ahead.push(isAhead(connection))
        if (isAhead(connection)) {
          await new Promise((resolve) => connection.addEventListener('close', resolve))
        }
      }
    })
    const node = await startLightNode([service.address], {
      dialTimeoutMs: 1_000,
      minRedialMs: 1,
      maxRedialMs: 1
    })
    await nextChange(node, true)
    // on a busy machine, the node may have dialed several times
    expect(ahead.slice(-2)).to.deep.equal([true, false])
    expect((await askEcho(node)).bytes).to.deep.equal(BODY)
  })

  it('fails after one regular handshake', async () => {
    const service = await startOddNode({
      handshake: () => {
        throw new Error('no')
      }
    })
    const node = await startLightNode([service.address])
    expect(await caught(askEcho(node))).to.include({ code: 'ERR_CONNECTION' })
    expect(service.handshakes() % 2).to.equal(0)
  })

  it('fails if the node uses another encrypter', async () => {
    const service = await startOddNode({ encrypter: '/tls/1.0.0' })
    const node = await startLightNode([service.address])
    expect(await caught(askEcho(node))).to.include({ code: 'ERR_CONNECTION' })
    expect(service.accepted()).to.equal(0)
  })

  it('does not repeat the handshake if the node has another peer id than expected', async () => {
    const service = await startOddNode()
    const other = await startOddNode()
    const node = await startLightNode([service.address.replace(service.peerId, other.peerId)])
    await caught(askEcho(node))
    const handshakes = service.handshakes()
    await caught(askEcho(node))
    expect(service.handshakes()).to.equal(handshakes + 1)
  })

  it('fails if the node does not support the muxer, and reports the request as not sent', async () => {
    for (const muxerApart of [false, true]) {
      const service = await startOddNode({ muxers: [otherMuxer], muxerApart })
      const node = await startLightNode([service.address])
      const events: string[] = []
      const error = await caught(
        askEcho(node, {
          onDelivery: (state) => events.push(state)
        })
      )
      expect(error, String(muxerApart)).to.include({ code: 'ERR_CONNECTION' })
      expect(events.at(-1) ?? 'not-sent', String(muxerApart)).to.equal('not-sent')
      expect(events).to.not.include('accepted')
    }
  })

  it('uses yamux if the node supports several muxers, in any order', async () => {
    for (const muxerApart of [false, true]) {
      for (const muxers of [
        [otherMuxer, yamux()],
        [yamux(), otherMuxer]
      ]) {
        const service = await startOddNode({ muxers, muxerApart, echoes: [ECHO_PROTOCOL] })
        const node = await startLightNode([service.address])
        expect((await askEcho(node)).bytes).to.deep.equal(BODY)
        expect(service.accepted()).to.equal(1)
      }
    }
  })

  it('recognises a node that delays small answers, and gets the first one sooner', async () => {
    const service = await startOddNode({ echoes: [ECHO_PROTOCOL] })
    const lists = (): number => service.asked.filter((line) => line.startsWith('ls')).length
    /** Tells whether a new connection through this port leads to requests for lists of protocols. */
    const isRecognised = async (port: number): Promise<boolean> => {
      const before = lists()
      const address = service.address.replace(`/${service.port}/`, `/${port}/`)
      const node = await startLightNode([address])
      await askEcho(node)
      await delay(50)
      await node.close()
      return lists() > before
    }
    // on a busy machine, a prompt answer may take long, and a delayed one may arrive in one piece
    await waitFor('a prompt node', async () => !(await isRecognised(service.port)))
    const port = await startDelayingProxy(service.port)
    await waitFor('a delaying node', () => isRecognised(port))
  })

  it('lets a push report whether the message was sent', async () => {
    const controller = new AbortController()
    let requests = 0
    const reset = await startOddNode({
      streams: {
        [LIGHT_PUSH_3_PROTOCOL]: (stream) => {
          stream.abort(new Error('no'))
          if (++requests === 2) controller.abort()
        }
      }
    })
    const node = await startLightNode([reset.address])
    const message = { contentTopic: '/a/1/b/bytes', payload: BODY }
    // the push is retried, but must not be reported as failed
    const unsure = await new LightPushClient(node).push(message, controller)
    expect(unsure.status).to.equal('unknown')
    expect(
      reset.asked.filter((line) => line === `${LIGHT_PUSH_3_PROTOCOL} with data`)
    ).to.have.length(1)
    const lacking = await startOddNode()
    const other = await startLightNode([lacking.address])
    const { status, attempts } = await new LightPushClient(other).push(message)
    expect(status).to.equal('failed')
    expect((attempts[0]?.error as { code?: string }).code).to.equal('ERR_UNSUPPORTED')
    expect(lacking.asked).to.include.members([
      `${LIGHT_PUSH_3_PROTOCOL} with data`,
      `${LIGHT_PUSH_2_PROTOCOL} with data`
    ])
  })
})
