import { generateKeyPair } from '@libp2p/crypto/keys'
import { expect } from 'chai'
import { askEcho, closeLightNodes, startLightNode, until } from './helpers/light-node.ts'
import { startOddNode, stopOddNodes } from './helpers/odd-node.ts'
import { closedPort, stopRawServers } from './helpers/raw-server.ts'
import { startScriptedNode, stopScriptedNodes } from './helpers/scripted-node.ts'

const STORE = '/vac/waku/store-query/3.0.0'
const SOON = { minRedialMs: 1, maxRedialMs: 20 }
const NEVER = { minRedialMs: 10_000_000, maxRedialMs: 10_000_000 }

describe('LightNode.state', () => {
  afterEach(async () => {
    await closeLightNodes()
    await stopRawServers()
    await stopScriptedNodes()
    await stopOddNodes()
  })

  it('reports every change to each listener in order, even if a listener closes the node', async () => {
    const service = await startScriptedNode()
    await service.libp2p.handle(STORE, () => undefined)
    const node = await startLightNode([service.address])
    const closed = Promise.withResolvers<void>()
    const told: string[] = []
    node.onStateChange(({ status }) => {
      if (status === 'ready') {
        node.close().then(closed.resolve, closed.reject)
      }
    })
    node.onStateChange(({ status }) => told.push(status))
    await closed.promise
    expect(told).to.deep.equal(['ready', 'closed'])
  })

  it('is the same object until it changes, as `connectedPeers` is', async () => {
    const service = await startScriptedNode()
    await service.libp2p.handle(STORE, () => undefined)
    const node = await startLightNode([service.address])
    const areSame: boolean[] = []
    node.onStateChange((state) => areSame.push(state === node.state))
    await until(node, ({ status }) => status === 'ready')
    const { state, connectedPeers } = node
    expect(node.connectedPeers).to.equal(connectedPeers).and.have.length(1)
    await node.close()
    expect([state.status, node.state.status, node.connectedPeers]).to.deep.equal([
      'ready',
      'closed',
      []
    ])
    expect(areSame).to.deep.equal([true, true])
  })

  it('becomes ready if only the second node offers a wanted service', async () => {
    const useless = await startScriptedNode()
    const good = await startScriptedNode()
    await good.libp2p.handle(STORE, () => undefined)
    const node = await startLightNode([useless.address, good.address], SOON)
    const told: string[] = []
    node.onStateChange(({ status }) => told.push(status))
    await until(node, ({ status }) => status === 'incompatible' || status === 'ready')
    expect(told).to.deep.equal(['ready'])
  })

  it('becomes ready if the first node never lists its protocols', async () => {
    const mute = await startOddNode({ withoutIdentify: true })
    const good = await startScriptedNode()
    await good.libp2p.handle(STORE, () => undefined)
    const node = await startLightNode([mute.address, good.address], SOON)
    await until(node, ({ status }) => status === 'ready')
  })

  /** Waits for the first failed dial of a node that is down; returns what is needed to start it. */
  async function waitForDown() {
    const port = await closedPort()
    const privateKey = await generateKeyPair('Ed25519')
    const peerId = privateKey.publicKey.toString()
    const node = await startLightNode([`/ip4/127.0.0.1/tcp/${port}/ws/p2p/${peerId}`], NEVER)
    await until(node, ({ nextRetryAtMs }) => nextRetryAtMs !== undefined)
    return { node, ready: node.ready('store'), peerId, port, privateKey }
  }

  it('ready() resolves as soon as a request has connected to the node, even during a pause', async () => {
    const { node, ready, peerId, ...place } = await waitForDown()
    await askEcho(node).catch(() => undefined) // joins the dial of ready(), which then pauses
    const service = await startScriptedNode(place)
    await service.libp2p.handle(STORE, () => undefined)
    await askEcho(node)
    expect(await ready).to.include({ peerId })
  })

  it('ready() tries again if reconnect() is called during an attempt', async () => {
    const { node, ready, peerId, ...place } = await waitForDown()
    node.reconnect()
    const service = await startScriptedNode(place)
    await service.libp2p.handle(STORE, () => undefined)
    await askEcho(node).catch(() => undefined)
    node.reconnect()
    expect(await ready).to.include({ peerId })
  })
})
