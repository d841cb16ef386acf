import { expect } from 'chai'
import { Deadline } from '../../../../src/base/lib/async/deadline.ts'
import { exchange } from '../../../../src/base/peers/requests/request.ts'
import type { PeerRequest } from '../../../../src/base/peers/service-peers.ts'
import { LightPushClient } from '../../../../src/light-push/index.ts'
import { caught } from '../../../node/helpers/caught.ts'
import { askEcho, BODY, closeLightNodes, startLightNode } from '../../../node/helpers/light-node.ts'
import {
  ECHO_PROTOCOL,
  startScriptedNode,
  stopScriptedNodes
} from '../../../node/helpers/scripted-node.ts'

const PUSH = '/vac/waku/lightpush/3.0.0'

describe('PeerRequest.onDelivery', () => {
  afterEach(async () => {
    await closeLightNodes()
    await stopScriptedNodes()
  })

  it('does not report a request as sent if it cannot be encoded or is aborted before it is written', async () => {
    const service = await startScriptedNode()
    const node = await startLightNode([service.address])
    await askEcho(node)
    const [connection] = node.streamHost.getConnections()
    const error = new Error('mine')
    const controller = new AbortController()
    for (const encode of [
      () => {
        throw error
      },
      () => {
        controller.abort(error)
        return BODY
      }
    ]) {
      const states: string[] = []
      const request: PeerRequest = {
        protocols: [ECHO_PROTOCOL],
        encode,
        maxResponseBytes: 100,
        onDelivery: (state) => states.push(state)
      }
      const asked = exchange(connection as never, request, new Deadline([controller.signal]))
      expect(await caught(asked)).to.equal(error)
      expect(states).to.not.include('sent')
    }
  })

  it('lets an aborted push report whether anything was sent [slow]', async () => {
    const service = await startScriptedNode()
    await service.libp2p.handle(PUSH, () => undefined)
    for (let turns = 8; turns < 24; turns++) {
      const node = await startLightNode([service.address])
      await askEcho(node)
      const controller = new AbortController()
      const reason = new Error('mine')
      const message = { contentTopic: '/app/1/topic/proto', payload: BODY }
      const pushed = new LightPushClient(node).push(message, { signal: controller.signal }).then(
        ({ status }) => status,
        (error: unknown) => error
      )
      for (let count = 0; count < turns; count++) {
        await Promise.resolve()
      }
      controller.abort(reason)
      expect(await pushed).to.be.oneOf(['unknown', reason])
      await node.close()
    }
  })
})
