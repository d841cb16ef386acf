import { webSockets } from '@libp2p/websockets'
import { multiaddr } from '@multiformats/multiaddr'
import { expect } from 'chai'
import { closingWebSockets } from '../../src/node/websockets.ts'
import { caught } from './helpers/caught.ts'
import { askEcho, closeLightNodes, startLightNode } from './helpers/light-node.ts'
import { startScriptedNode, stopScriptedNodes } from './helpers/scripted-node.ts'

describe('an aborted dial', () => {
  afterEach(async () => {
    await closeLightNodes()
    await stopScriptedNodes()
  })

  it('causes no unhandled rejection, whenever it is aborted', async () => {
    const unhandled: unknown[] = []
    const note = (error: unknown): void => void unhandled.push(error)
    const others = process.listeners('unhandledRejection')
    process.removeAllListeners('unhandledRejection')
    process.on('unhandledRejection', note)
    try {
      const [first, second] = [await startScriptedNode(), await startScriptedNode()]
      const node = await startLightNode([first.address, second.address])
      await askEcho(node, { peerId: first.peerId }) // the node makes no connection to the second peer on its own from now on
      for (let turns = 0; turns < 400; turns += 1) {
        const controller = new AbortController()
        const asked = caught(node.dial(second.address, { signal: controller.signal }))
        for (let count = 0; count < turns; count++) {
          await Promise.resolve()
        }
        controller.abort()
        await asked
      }
      await new Promise((resolve) => setTimeout(resolve, 50))
    } finally {
      process.off('unhandledRejection', note)
      for (const other of others) process.on('unhandledRejection', other)
    }
    expect(unhandled).to.deep.equal([])
  })
})

/** A logger that discards everything. */
function forComponent(): object {
  const say = (): void => undefined
  return Object.assign(say, { error: say, trace: say, newScope: forComponent })
}

describe('closingWebSockets', () => {
  it('rejects without an unhandled rejection if the signal is already aborted', async () => {
    const unhandled: unknown[] = []
    const note = (error: unknown): void => {
      unhandled.push(error)
    }
    const others = process.listeners('unhandledRejection')
    process.removeAllListeners('unhandledRejection')
    process.on('unhandledRejection', note)
    try {
      const { transport } = closingWebSockets(webSockets())
      const components = { logger: { forComponent } } as unknown as Parameters<typeof transport>[0]
      const made = transport(components)
      const reason = new Error('mine')
      const upgrader = {} as Parameters<typeof made.dial>[1]['upgrader']
      const options = { signal: AbortSignal.abort(reason), upgrader }
      expect(await caught(made.dial(multiaddr('/ip4/127.0.0.1/tcp/1/ws'), options))).to.equal(
        reason
      )
      await new Promise((resolve) => setTimeout(resolve))
      expect(unhandled).to.deep.equal([])
    } finally {
      process.off('unhandledRejection', note)
      for (const other of others) {
        process.on('unhandledRejection', other)
      }
    }
  })
})
