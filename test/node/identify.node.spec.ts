import { setTimeout as sleep } from 'node:timers/promises'
import type { Stream } from '@libp2p/interface'
import { lpStream } from '@libp2p/utils'
import { expect } from 'chai'
import { LIGHT_PUSH_3_PROTOCOL } from '../../src/base/wire/light-push-3.ts'
import { STORE_QUERY_3_PROTOCOL } from '../../src/base/wire/store-query-3.ts'
import { closeLightNodes, startLightNode, until } from './helpers/light-node.ts'
import { type ScriptedNode, startScriptedNode, stopScriptedNodes } from './helpers/scripted-node.ts'

const IDENTIFY = '/ipfs/id/1.0.0'
const PUSH = '/ipfs/id/push/1.0.0'

describe('identify', () => {
  afterEach(async () => {
    await closeLightNodes()
    await stopScriptedNodes()
  })

  it('reads an identity that is split into several messages', async () => {
    const service = await startScriptedNode()
    await pushIdentify(service, async (stream) => {
      const frames = lpStream(stream)
      await frames.write(listed(LIGHT_PUSH_3_PROTOCOL))
      await frames.write(listed(STORE_QUERY_3_PROTOCOL))
      await stream.close()
    })
    const node = await startLightNode([service.address])
    const { services } = await until(node, (state) => state.services.length > 1)
    expect(services).to.have.members(['light-push', 'store'])
  })

  it('reads no more than ten messages, so that endless empty ones cannot block the page', async () => {
    const service = await startScriptedNode()
    const ended = Promise.withResolvers<void>()
    await pushIdentify(service, async (stream) => {
      stream.addEventListener('close', () => ended.resolve())
      const frames = lpStream(stream)
      await frames.write(listed(STORE_QUERY_3_PROTOCOL))
      for (let count = 1; count < 10; count++) {
        await frames.write(new Uint8Array(0))
      }
      await frames.write(listed(LIGHT_PUSH_3_PROTOCOL))
      await stream.close()
    })
    const node = await startLightNode([service.address])
    await ended.promise
    expect(node.state.services).to.deep.equal(['store'])
  })

  it('does not wait until the node closes the stream', async () => {
    const service = await startScriptedNode()
    await pushIdentify(service, (stream) => lpStream(stream).write(listed(STORE_QUERY_3_PROTOCOL)))
    const node = await startLightNode([service.address])
    const { services } = await until(node, ({ status }) => status === 'ready')
    expect(services).to.deep.equal(['store'])
  })

  it('gets ready if the answer is late, as on a phone that stalls while it connects [slow]', async () => {
    const service = await startScriptedNode()
    await pushIdentify(service, async (stream) => {
      await sleep(5_500)
      await lpStream(stream).write(listed(STORE_QUERY_3_PROTOCOL))
    })
    const node = await startLightNode([service.address])
    await node.ready('store')
    expect([node.state.status, service.accepted()]).to.deep.equal(['ready', 1])
  })

  it('learns of protocols that a node adds or removes later', async () => {
    const service = await startScriptedNode()
    const node = await startLightNode([service.address])
    await until(node, ({ status }) => status === 'incompatible')
    await push(service, listed(LIGHT_PUSH_3_PROTOCOL, STORE_QUERY_3_PROTOCOL))
    await until(node, ({ services }) => services.length === 2)
    await push(service, listed(STORE_QUERY_3_PROTOCOL))
    const { services } = await until(node, (state) => state.services.length === 1)
    expect(services).to.deep.equal(['store'])
  })

  it('keeps the protocols if a node sends only its new version', async () => {
    const service = await startScriptedNode()
    await service.libp2p.handle(STORE_QUERY_3_PROTOCOL, () => undefined)
    const node = await startLightNode([service.address])
    await until(node, ({ status }) => status === 'ready')
    await push(service, field(6, 'another version'))
    expect(node.state.services).to.deep.equal(['store'])
  })

  for (const [what, bytes] of Object.entries({
    'is no protobuf': Uint8Array.of(0xff, 0xff),
    'is longer than 8 KiB': listed('/'.repeat(8 * 1024)),
    'lists more than 1,000 protocols': listed(...Array<string>(1001).fill('/'))
  })) {
    it(`resets the stream if a message ${what}`, async () => {
      const service = await startScriptedNode()
      const ended = Promise.withResolvers<string>()
      await pushIdentify(service, async (stream) => {
        stream.addEventListener('close', () => ended.resolve(stream.status))
        await lpStream(stream).write(bytes)
        await stream.close()
      })
      const node = await startLightNode([service.address])
      expect(await ended.promise).to.equal('reset')
      expect(node.connectedPeers).to.deep.equal([service.peerId])
    })
  }
})

/** Changes how a node answers identify. */
async function pushIdentify(
  { libp2p }: ScriptedNode,
  answer: (stream: Stream) => Promise<unknown>
): Promise<void> {
  const handler = async (stream: Stream): Promise<void> => {
    await answer(stream)
  }
  await libp2p.handle(IDENTIFY, handler, { force: true })
}

/** Sends an identify message to the light node, and waits until it was read. */
async function push({ libp2p }: ScriptedNode, message: Uint8Array): Promise<void> {
  const [connection] = libp2p.getConnections()
  const stream = await connection?.newStream(PUSH)
  if (stream !== undefined) {
    const closed = new Promise((resolve) => stream.addEventListener('close', resolve))
    await lpStream(stream).write(message)
    await stream.close()
    await closed
  }
}

function listed(...protocols: readonly string[]): Uint8Array {
  return Uint8Array.from(protocols.flatMap((protocol) => [...field(3, protocol)]))
}

/** Encodes a text field of a protobuf message. */
function field(fieldNumber: number, text: string): Uint8Array {
  const bytes = new TextEncoder().encode(text)
  const length =
    bytes.length < 128 ? [bytes.length] : [(bytes.length & 0x7f) | 0x80, bytes.length >> 7]
  return Uint8Array.of(fieldNumber * 8 + 2, ...length, ...bytes)
}
