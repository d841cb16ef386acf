import type { Stream } from '@libp2p/interface'
import { lpStream } from '@libp2p/utils'
import { expect } from 'chai'
import type { LightNode } from '../../../../src/node/index.ts'
import { waitFor } from '../../../helpers/wait-for.ts'
import { caught } from '../../../node/helpers/caught.ts'
import { askEcho, BODY, closeLightNodes, startLightNode } from '../../../node/helpers/light-node.ts'
import {
  ECHO_PROTOCOL,
  echo,
  startScriptedNode,
  stopScriptedNodes
} from '../../../node/helpers/scripted-node.ts'

/**
 * Starts a node that handles its first streams with these handlers, in order, and echoes on all
 * others. Also starts a client that has sent one request.
 */
async function start(...handlers: ((stream: Stream) => unknown)[]) {
  const streams: Stream[] = []
  const requests: number[] = []
  const service = await startScriptedNode({
    echo: async (stream) => {
      const index = streams.push(stream) - 1
      stream.addEventListener('message', () => requests.push(index), { once: true })
      await (handlers[index - 1] && index > 0 ? handlers[index - 1]?.(stream) : echo(stream))
    }
  })
  const node = await startLightNode([service.address])
  await askEcho(node)
  await waitFor('a spare stream', () => streams.length === 2)
  await roundTrip(node)
  return { node, streams, requests }
}

/** Waits until everything that the node has sent so far has arrived. */
async function roundTrip(node: LightNode): Promise<void> {
  await caught(askEcho(node, { protocols: ['/other/1'] }))
}

describe('a spare stream', () => {
  afterEach(async () => {
    await closeLightNodes()
    await stopScriptedNodes()
  })

  it('carries the next request, and is then replaced', async () => {
    const { node, streams, requests } = await start()
    expect((await askEcho(node)).bytes).to.deep.equal(BODY)
    expect(requests).to.deep.equal([0, 1])
    await waitFor('another spare stream', () => streams.length === 3)
  })

  it('is used only if the node has no version that the request prefers', async () => {
    const { node, requests } = await start()
    const older = { protocols: ['/unknown/2', ECHO_PROTOCOL] }
    await askEcho(node, older)
    await askEcho(node, older)
    expect(requests).to.deep.equal([0, 2, 1])
  })

  it('is not used if the node has already written to it, for example a rate limit error', async () => {
    const { node, requests } = await start((stream) => stream.send(Uint8Array.of(1, 9)))
    await roundTrip(node)
    expect((await askEcho(node)).bytes).to.deep.equal(BODY)
    expect(requests).to.deep.equal([0, 2])
  })

  it('is not replaced while there are no requests', async () => {
    const { node, streams, requests } = await start((stream) => stream.close())
    await roundTrip(node)
    expect(streams).to.have.length(2)
    await askEcho(node)
    expect(requests).to.deep.equal([0, 2])
  })

  it('is not used if nothing was received on the connection for a minute', async () => {
    const { node, requests } = await start()
    const { now } = performance
    performance.now = () => now.call(performance) + 60_001
    try {
      await askEcho(node)
    } finally {
      performance.now = now
    }
    expect(requests).to.deep.equal([0, 2])
  })

  it('hands an idempotent request over to a new stream if it breaks', async () => {
    const read = async (stream: Stream): Promise<void> => {
      await lpStream(stream).read()
      stream.abort(new Error('too late'))
    }
    const first = await start(read)
    expect(await askEcho(first.node)).to.deep.include({ bytes: BODY, isRepeated: true })
    expect(first.requests).to.deep.equal([0, 1, 2])
    const second = await start(read)
    const states: string[] = []
    const request = { isIdempotent: false, onDelivery: (state: string) => states.push(state) }
    expect(await caught(askEcho(second.node, request))).to.include({ code: 'ERR_CONNECTION' })
    expect(states).to.deep.equal(['sent'])
  })
})
