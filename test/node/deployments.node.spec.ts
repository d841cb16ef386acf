import { expect } from 'chai'
import { nodeSource } from 'waku-light/networks'
import { ReferenceNode } from '../../service-node/test/reference-node/reference-node.ts'
import type { NodeSource } from '../../src/base/peers/model/network.ts'
import { STORE_QUERY_3_PROTOCOL } from '../../src/base/wire/index.ts'
import { FilterClient } from '../../src/extras/filter/index.ts'
import { LightPushClient } from '../../src/light-push/index.ts'
import { StoreClient } from '../../src/store/index.ts'
import { waitFor } from '../helpers/wait-for.ts'
import { closeLightNodes, startLightNode, until } from './helpers/light-node.ts'

const network = { clusterId: 66, shards: [0] }
const contentTopic = '/test/1/deployments/bytes'
const criteria = { contentTopics: [contentTopic] }
const message = { contentTopic, payload: Uint8Array.of(1) }
const ignore = (): void => undefined

describe('a light node, at models of logos-delivery', () => {
  const running: ReferenceNode[] = []

  async function start(
    options: Partial<Parameters<typeof ReferenceNode.start>[0]> = {}
  ): Promise<ReferenceNode> {
    const node = await ReferenceNode.start({ ...network, ...options })
    running.push(node)
    return node
  }

  /** Options of a light node that remembers some nodes, and can find a further one. */
  function remembering(known: readonly ReferenceNode[], listed: ReferenceNode) {
    const cached = known.map(({ peerId, address }) => ({
      peerId,
      multiaddrs: [address],
      answeredAtMs: Date.now()
    }))
    const source: NodeSource = {
      name: 'list',
      async *find() {
        yield { peerId: listed.peerId, multiaddrs: [listed.address] }
      }
    }
    const nodeStorage = { getItem: () => JSON.stringify(cached), setItem: ignore }
    return { network: { ...network, discovery: [nodeSource(source)] }, nodeStorage, discover: true }
  }

  afterEach(async () => {
    await closeLightNodes()
    await Promise.all(running.splice(0).map((node) => node.stop()))
  })

  it('starts without nodes, and moves a subscription when nodes are added and removed', async () => {
    const [a, b] = [await start(), await start()]
    const node = await startLightNode([], { network })
    node.addServiceNode(`"${a.address}"\r\n`)
    await node.ready('filter')
    let received = 0
    const subscription = await new FilterClient(node).subscribe(criteria, () => received++)
    expect(node.removeServiceNode(a.address)).to.equal(true)
    expect(node.removeServiceNode(a.peerId)).to.equal(false)
    expect(subscription.state.missingTopics).to.deep.equal([contentTopic])
    const url = `ws://127.0.0.1:${b.address.split('/')[4]}/waku`
    expect(await node.dial(url)).to.deep.equal({ peerId: b.peerId })
    await waitFor('b pushes', () => subscription.state.peerIds.includes(b.peerId))
    await new LightPushClient(node).push(message)
    await waitFor('the message', () => received === 1)
    expect(node.connectedPeers).to.deep.equal([b.peerId])
    expect(node.removeServiceNode(url)).to.equal(true)
    expect(node.peers).to.deep.equal([])
    node.addServiceNode(a.address)
    await waitFor('a pushes again', () => subscription.state.peerIds.includes(a.peerId))
  })

  it('searches for a service that the remembered nodes lack', async () => {
    const known = [
      await start({ services: ['light-push'] }),
      await start({ services: ['light-push'] })
    ]
    const listed = await start({ services: ['store', 'filter'] })
    const reader = await startLightNode([], remembering(known, listed))
    await new StoreClient(reader).has([new Uint8Array(32)])
    expect(reader.state.services).to.include('store')
    const listener = await startLightNode([], remembering(known, listed))
    const { state } = await new FilterClient(listener).subscribe(criteria, ignore, {
      timeoutMs: 60_000
    })
    expect(state.peerIds).to.deep.equal([listed.peerId])
  })

  it('searches for light push if the remembered nodes have only a store', async () => {
    const known = [await start({ services: ['store'] }), await start({ services: ['store'] })]
    const listed = await start({ services: ['light-push'] })
    const node = await startLightNode([], remembering(known, listed))
    const { status } = await new LightPushClient(node).push(message, { timeoutMs: 60_000 })
    expect(status).to.equal('published')
  })

  it('subscribes at the node that states the shard', async () => {
    const [other, right] = [await start({ shards: [1] }), await start()]
    const node = await startLightNode([other.address, right.address], { network })
    const subscription = await new FilterClient(node).subscribe(criteria, ignore, { redundancy: 1 })
    await waitFor('only that node', () => subscription.state.peerIds.join() === right.peerId)
  })

  it('leaves no store stream open, with which an eviction would make it deaf', async () => {
    const service = await start()
    const node = await startLightNode([service.address], { network })
    await new StoreClient(node).has([new Uint8Array(32)])
    const [connection] = node.streamHost.getConnections()
    await waitFor('no store stream', () =>
      connection!.streams.every(({ protocol }) => protocol !== STORE_QUERY_3_PROTOCOL)
    )
    expect(connection?.status).to.equal('open')
  })

  it('names the likely cause if a node keeps dropping it, and prefers another', async () => {
    const [dropping, other] = [await start(), await start()]
    const node = await startLightNode([dropping.address], { network, minRedialMs: 10 })
    const named = until(node, ({ lastError }) => /clients per IP address/.test(String(lastError)))
    for (let drops = 0; drops < 3; drops++) {
      await node.ready('store')
      if (drops === 2) {
        node.addServiceNode(other.address)
      }
      dropping.libp2p
        .getConnections()
        .forEach((connection) => connection.abort(new Error('evicted')))
      await until(node, ({ status }) => status !== 'ready')
    }
    await named
    await waitFor('the other node', () => node.connectedPeers.includes(other.peerId))
  })
})
