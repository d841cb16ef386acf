import { expect } from 'chai'
import { nodeSource } from 'waku-light/networks'
import { createLightNode, HealthStatus, setDefaultBootstrap } from 'waku-light-sdk'
import { serviceNodes } from '../../test/browser/service-nodes.ts'
import { waitFor } from '../../test/helpers/wait-for.ts'

describe('waku-light-sdk in a network that lists its nodes', () => {
  it('finds two of them, and receives what it sends', async () => {
    const { clusterId, shards, addresses, close } = await serviceNodes()
    async function* find() {
      yield* addresses.map((multiaddrs) => ({
        multiaddrs,
        peerId: multiaddrs[0]!.split('/p2p/')[1]!
      }))
    }
    setDefaultBootstrap({
      network: { clusterId, shards, discovery: [nodeSource({ name: 'local', find })] }
    })
    const node = await createLightNode({
      defaultBootstrap: true,
      discovery: { dns: false, peerCache: false }
    })
    try {
      await node.waitForPeers()
      await waitFor('two nodes', () => node.health === HealthStatus.SufficientlyHealthy)
      const topic = { contentTopic: `/sdk/1/${crypto.randomUUID()}/plain` }
      const received: number[] = []
      await node.filter.subscribe(
        node.createDecoder(topic),
        ({ payload }) => void received.push(...payload)
      )
      await node.lightPush.send(node.createEncoder(topic), { payload: Uint8Array.of(7) })
      await waitFor('the message', () => received.length)
      expect(received).to.deep.equal([7])
    } finally {
      setDefaultBootstrap({})
      await node.stop()
      await close()
    }
  })
})
