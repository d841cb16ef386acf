import { expect } from 'chai'
import { LightPushClient } from '../../src/light-push/index.ts'
import { askEcho, BODY, closeLightNodes, startLightNode } from '../node/helpers/light-node.ts'
import { startScriptedNode, stopScriptedNodes } from '../node/helpers/scripted-node.ts'

const PUSH = '/vac/waku/lightpush/3.0.0'

describe('LightPushClient.push, aborted at any time', () => {
  afterEach(async () => {
    await closeLightNodes()
    await stopScriptedNodes()
  })

  it('never rejects as unsent if something was sent', async () => {
    const services = [await startScriptedNode(), await startScriptedNode()]
    for (const { libp2p } of services) {
      await libp2p.handle(PUSH, () => undefined)
    }
    const node = await startLightNode(services.map(({ address }) => address))
    for (const { peerId } of services) {
      await askEcho(node, { peerId })
    }
    const send = node.servicePeers.request.bind(node.servicePeers)
    for (let turns = 8; turns < 24; turns++) {
      let wasWritten = false
      // one of two nodes gets its request immediately, the other one at its normal pace
      node.servicePeers.request = async (peer, request, signal) => {
        if (!wasWritten) {
          wasWritten = true
          request.encode(PUSH)
          request.onDelivery?.('sent')
          return await new Promise((_, reject) => {
            signal.addEventListener('abort', () => reject(signal.reason as Error))
          })
        }
        return await send(peer, request, signal)
      }
      const controller = new AbortController()
      const pushed = new LightPushClient(node).push(
        { contentTopic: '/app/1/topic/proto', payload: BODY },
        { signal: controller.signal, redundancy: 2 }
      )
      const info = pushed.then(
        ({ status }) => status,
        () => 'nothing was written'
      )
      for (let count = 0; count < turns; count++) {
        await Promise.resolve()
      }
      const isWritten = wasWritten
      controller.abort(new Error('mine'))
      expect(await info).to.equal(isWritten ? 'unknown' : 'nothing was written')
    }
  })
})
