import { expect } from 'chai'
import { upgradePeers } from '../../../src/base/peers/deprecated.ts'
import { optimisticStreamsOf } from '../../../src/base/peers/transport/connection-hooks.ts'
import { createLightNode } from '../../../src/node/index.ts'
import { askEcho, closeLightNodes, startLightNode } from '../../node/helpers/light-node.ts'
import { startScriptedNode, stopScriptedNodes } from '../../node/helpers/scripted-node.ts'

describe('earlier names of the light node and its peers', () => {
  afterEach(async () => {
    await closeLightNodes()
    await stopScriptedNodes()
  })

  it('set the network', async () => {
    const pubsubTopics = ['/waku/2/rs/5/1']
    const counted = await createLightNode({ serviceNodes: [], clusterId: 7, shardCount: 2 })
    const named = await createLightNode({ serviceNodes: [], pubsubTopics })
    const networks = [await counted.network(), await named.network()]
    await Promise.all([counted.close(), named.close()])
    expect(networks).to.deep.equal([
      { clusterId: 7, shards: [0, 1] },
      { clusterId: 5, pubsubTopics }
    ])
    expect(networks[0]).to.have.property('shardCount', 2)
  })

  it('turn off optimistic negotiation', async () => {
    const node = await startLightNode([(await startScriptedNode()).address], { sendAhead: false })
    await askEcho(node)
    expect(optimisticStreamsOf(node.streamHost.getConnections()[0]!)).to.equal(undefined)
  })

  it("work in an app's own peers that wrap ours", async () => {
    const { servicePeers: ours } = await startLightNode([(await startScriptedNode()).address])
    const calls: string[] = []
    const servicePeers = upgradePeers({
      network: (signal) => ours.network(signal),
      candidates: () => ours.candidates(),
      reach: async (signal) => {
        await ours.reach!(signal)
        calls.push('reach')
      },
      note: () => calls.push('note'),
      request: (peer, request, signal) =>
        ours.request(peer, { ...request, onDelivery: undefined }, signal)
    })
    await servicePeers.waitForConnection?.(new AbortController().signal)
    const peer = await askEcho({ servicePeers }, { onDelivery: (state) => calls.push(state) })
    servicePeers.reportResult?.(peer, [])
    expect(calls).to.deep.equal(['reach', 'sent', 'accepted', 'note'])
  })
})
