import { generateKeyPair } from '@libp2p/crypto/keys'
import { expect } from 'chai'
import type { NoUsablePeerError } from '../../src/errors.ts'
import { type NodeState } from '../../src/node/light-node.ts'
import { waitFor } from '../helpers/wait-for.ts'
import { caught, countedSignal } from './helpers/caught.ts'
import { withHeldTimers } from './helpers/held-timers.ts'
import { askEcho, BODY, closeLightNodes, startLightNode, until } from './helpers/light-node.ts'
import { startOddNode, stopOddNodes } from './helpers/odd-node.ts'
import { closedPort, startBlackHole, startProxy, stopRawServers } from './helpers/raw-server.ts'
import {
  ECHO_PROTOCOL,
  type ScriptedNode,
  type ScriptedNodeInit,
  startScriptedNode,
  stopScriptedNodes
} from './helpers/scripted-node.ts'

const ABSENT_PEER = '12D3KooWGyCFqLm5mGxnDhCMnUxtgWTHfzLpoUq7FbqmSWXfKdmA'
const OTHER_PEER = '12D3KooWPjceQrSwdWXPyLLeABRXmuqt69Rg3sBYbU1Nft9HyQ6X'
const PUSH = '/vac/waku/lightpush/3.0.0'
const STORE = '/vac/waku/store-query/3.0.0'
const SOON = { minRedialMs: 1, maxRedialMs: 20 }

const at = (port: number, peerId = ABSENT_PEER): string =>
  `/ip4/127.0.0.1/tcp/${port}/ws/p2p/${peerId}`

/** Starts a node that lists the given protocols. */
async function startNode(
  protocols: readonly string[],
  init: ScriptedNodeInit = {}
): Promise<ScriptedNode> {
  const node = await startScriptedNode(init)
  await node.libp2p.handle([...protocols], () => undefined)
  return node
}

const isReady = ({ status }: NodeState): boolean => status === 'ready'

describe('LightNode.state', () => {
  afterEach(async () => {
    await closeLightNodes()
    await stopRawServers() // before the nodes, which wait for frozen connections to close
    await stopScriptedNodes()
  })

  it('changes from connecting to ready to closed, and reports each change once [RE-14]', async () => {
    const service = await startNode([PUSH, STORE])
    const node = await startLightNode([service.address])
    const told: NodeState[] = []
    node.onStateChange(() => {
      throw new Error('a listener that throws')
    })
    node.onStateChange((state) => told.push(state))
    expect(node.state).to.deep.equal({ status: 'connecting', services: [] })
    await until(node, isReady)
    await askEcho(node)
    await node.close()
    expect(told).to.deep.equal([
      { status: 'ready', services: ['light-push', 'store'] },
      { status: 'closed', services: [] }
    ])
    expect(node.state.status).to.equal('closed')
  })

  it('becomes ready again each time the only node comes back [RE-2]', async () => {
    const privateKey = await generateKeyPair('Ed25519')
    let service = await startNode([STORE], { privateKey })
    const { port } = service
    const node = await startLightNode([service.address], SOON)
    for (let time = 0; time < 3; time++) {
      await until(node, isReady)
      const lost = until(node, ({ nextRetryAtMs, lastError }) => {
        return lastError !== undefined && nextRetryAtMs !== undefined
      })
      await service.stop()
      const { status, lastError, nextRetryAtMs = 0 } = await lost
      expect(status).to.equal('connecting')
      expect(lastError).to.include({ code: 'ERR_NO_USABLE_PEER' })
      expect(nextRetryAtMs).to.be.above(Date.now() - 1000)
      service = await startNode([STORE], { privateKey, port })
    }
    expect((await until(node, isReady)).lastError).to.equal(undefined)
    expect((await askEcho(node)).bytes).to.deep.equal(BODY)
  })

  it('accepts a new peer id of the only node if its address does not include one [RE-2]', async () => {
    const before = await startNode([STORE])
    const [bare = ''] = before.address.split('/p2p/')
    const node = await startLightNode([bare], SOON)
    await until(node, isReady)
    const lost = until(node, ({ status }) => status !== 'ready')
    await before.stop()
    await lost
    const after = await startNode([PUSH], { port: before.port })
    expect((await until(node, isReady)).services).to.deep.equal(['light-push'])
    expect((await askEcho(node)).peerId).to.equal(after.peerId)
  })

  it('does not connect to a peer with another id than its address says', async () => {
    const stranger = await startNode([STORE])
    const node = await startLightNode([at(stranger.port)], SOON)
    const { lastError } = await until(node, (state) => state.lastError !== undefined)
    expect(lastError).to.include({ code: 'ERR_NO_USABLE_PEER' })
    expect(node.connectedPeers).to.deep.equal([])
  })

  it('reconnects without reporting an error if an idle connection ends [RE-2]', async () => {
    const service = await startNode([STORE])
    const node = await startLightNode([service.address], SOON)
    await until(node, isReady)
    const told: NodeState[] = []
    const end = node.onStateChange((state) => told.push(state))
    const back = until(node, ({ status }) => status !== 'ready').then(() => until(node, isReady))
    await Promise.all(service.libp2p.getConnections().map((connection) => connection.close()))
    await back
    end()
    expect(told.map(({ lastError }) => lastError)).to.deep.equal(told.map(() => undefined))
    expect(service.accepted()).to.equal(2)
  })

  it('detects a dead connection and connects to the other node [RE-2]', async () => {
    const services = [await startNode([STORE]), await startNode([STORE])]
    const proxies = await Promise.all(services.map(({ port }) => startProxy(port)))
    const addresses = services.map(({ peerId }, index) => at(proxies[index]?.port ?? 0, peerId))
    const node = await startLightNode(addresses, {
      ...SOON,
      pingIntervalMs: 50,
      pingTimeoutMs: 1_000
    })
    await until(node, isReady)
    const dead = services.findIndex(({ peerId }) => node.connectedPeers.includes(peerId))
    const { peerId = '' } = services[1 - dead] ?? {}
    proxies[dead]?.freeze()
    await waitFor('only the other node is connected', () => node.connectedPeers.join() === peerId)
  })

  it('pings a node that does not respond to a request long before the next regular ping', async () => {
    const [first, second] = [await startNode([STORE]), await startNode([STORE])]
    const proxy = await startProxy(first.port)
    const node = await startLightNode([at(proxy.port, first.peerId)], {
      ...SOON,
      pingIntervalMs: 1_000_000,
      pingTimeoutMs: 100
    })
    await until(node, isReady)
    node.addServiceNode(second.address) // not earlier, or it may be the one that connects
    proxy.freeze()
    const error = await caught(askEcho(node, { peerId: first.peerId }))
    expect(error).to.include({ code: 'ERR_TIMEOUT', operation: 'ping' })
    await until(node, () => node.connectedPeers.includes(second.peerId))
  })

  it('reconnect() checks the connection at once', async () => {
    const service = await startNode([STORE])
    const proxy = await startProxy(service.port)
    const node = await startLightNode([at(proxy.port, service.peerId)], {
      pingIntervalMs: Infinity,
      pingTimeoutMs: 100
    })
    await until(node, isReady)
    proxy.freeze()
    const lost = until(node, ({ status }) => status !== 'ready')
    // Bytes that were on their way when the link froze can look like an answer.
    const checking = setInterval(() => node.reconnect(), 200)
    await lost.finally(() => clearInterval(checking))
  })

  it('reconnect() ends a pause and dials at once', async () => {
    const port = await closedPort()
    const privateKey = await generateKeyPair('Ed25519')
    const peerId = privateKey.publicKey.toString()
    const node = await startLightNode([at(port, peerId)], {
      minRedialMs: 10_000_000,
      maxRedialMs: 10_000_000
    })
    await until(node, ({ nextRetryAtMs }) => nextRetryAtMs !== undefined)
    await startNode([STORE], { privateKey, port })
    node.reconnect()
    await until(node, isReady)
  })

  it('becomes ready even if other nodes accept connections and stay silent [RE-5]', async () => {
    const holes = [await startBlackHole(), await startBlackHole('websocket')]
    const service = await startNode([STORE])
    const node = await startLightNode([...holes.map(({ port }) => at(port)), service.address], {
      dialTimeoutMs: 60_000
    })
    await until(node, isReady)
    // the other dials are aborted
    await Promise.all(holes.map((hole) => hole.until(0)))
  })

  it('is incompatible, with a reason for each node, if none can ever be used, and stops dialing [RE-13]', async () => {
    const other = await startNode([STORE], { clusterId: 2 })
    const node = await startLightNode(['/ip4/10.0.0.1/tcp/1/ws', other.address], SOON)
    const { lastError, services } = await until(node, ({ status }) => status === 'incompatible')
    expect(services).to.deep.equal([])
    expect(lastError?.message).to.match(/private network.*cluster 2/)
    const accepted = other.accepted()
    node.reconnect()
    expect(await caught(node.ready('store'))).to.include({ code: 'ERR_NO_USABLE_PEER' })
    expect(other.accepted()).to.equal(accepted)
    const lonely = await startLightNode([])
    expect(lonely.state.status).to.equal('incompatible')
  })

  it('is incompatible if the node offers no wanted service', async () => {
    const service = await startNode([])
    const node = await startLightNode([service.address])
    await until(node, ({ status }) => status === 'incompatible')
  })

  it('is no longer offline as soon as the network is back, even if a dial hangs', async () => {
    const hole = await startBlackHole()
    const navigator = Object.getOwnPropertyDescriptor(globalThis, 'navigator')
    const own = { onLine: false }
    Object.defineProperty(globalThis, 'navigator', { value: own, configurable: true })
    try {
      const node = await startLightNode([at(hole.port)], { dialTimeoutMs: 60_000 })
      await hole.until(1)
      const told: string[] = []
      node.onStateChange(({ status }) => told.push(status))
      own.onLine = true
      node.reconnect()
      expect(told).to.deep.equal(['connecting'])
    } finally {
      Object.defineProperty(globalThis, 'navigator', navigator as PropertyDescriptor)
    }
  })

  it('is offline if the platform reports it', async () => {
    const navigator = Object.getOwnPropertyDescriptor(globalThis, 'navigator')
    Object.defineProperty(globalThis, 'navigator', { value: { onLine: false }, configurable: true })
    try {
      const node = await startLightNode([at(await closedPort())], SOON)
      expect(node.state.status).to.equal('offline')
      await until(node, ({ status, lastError }) => status === 'offline' && lastError !== undefined)
    } finally {
      Object.defineProperty(globalThis, 'navigator', navigator as PropertyDescriptor)
    }
  })
})

describe('ServicePeers.waitForConnection', () => {
  afterEach(async () => {
    await closeLightNodes()
    await stopRawServers()
    await stopScriptedNodes()
  })

  it('waits while the device is offline, until its signal is aborted', async () => {
    const navigator = Object.getOwnPropertyDescriptor(globalThis, 'navigator')
    Object.defineProperty(globalThis, 'navigator', { value: { onLine: false }, configurable: true })
    try {
      const port = await closedPort()
      const privateKey = await generateKeyPair('Ed25519')
      const peerId = privateKey.publicKey.toString()
      const node = await startLightNode([at(port, peerId)], SOON)
      const counted = countedSignal()
      const reason = new Error('mine')
      const aborted = caught(Promise.resolve(node.servicePeers.waitForConnection?.(counted.signal)))
      const reached = Promise.resolve(
        node.servicePeers.waitForConnection?.(new AbortController().signal)
      )
      let isReached = false
      reached.then(() => {
        isReached = true
      }, expect.fail)
      for (let tries = 0; tries < 3; tries++) {
        await until(node, ({ nextRetryAtMs }) => nextRetryAtMs === undefined)
        await until(node, ({ nextRetryAtMs }) => nextRetryAtMs !== undefined)
      }
      expect(isReached).to.equal(false)
      counted.abort(reason)
      expect(await aborted).to.equal(reason)
      expect(counted.listeners()).to.equal(0)
      await startNode([STORE], { privateKey, port })
      await reached
      expect(node.connectedPeers).to.deep.equal([peerId])
    } finally {
      Object.defineProperty(globalThis, 'navigator', navigator as PropertyDescriptor)
    }
  })

  it('resolves without a connection if the device is online but no node can be reached', async () => {
    const node = await startLightNode([at(await closedPort()), at(await closedPort(), OTHER_PEER)])
    await node.servicePeers.waitForConnection?.(new AbortController().signal)
    expect(node.connectedPeers).to.deep.equal([])
  })
})

describe('LightNode.ready', () => {
  afterEach(async () => {
    await closeLightNodes()
    await stopRawServers() // before the nodes, which wait for frozen connections to close
    await stopScriptedNodes()
    await stopOddNodes()
  })

  it('resolves to a node that offers the service, and skips the others', async () => {
    const hole = await startBlackHole()
    const pushes = await startNode([PUSH])
    const stores = await startNode([STORE])
    const node = await startLightNode([at(hole.port), pushes.address, stores.address])
    expect(await node.ready('light-push')).to.include({ peerId: pushes.peerId })
    expect(await node.ready('store')).to.include({ peerId: stores.peerId })
    expect(await node.ready('store')).to.include({ peerId: stores.peerId })
    expect(stores.accepted()).to.equal(1)
  })

  it('waits for a node that starts later', async () => {
    const port = await closedPort()
    const privateKey = await generateKeyPair('Ed25519')
    const node = await startLightNode([at(port, privateKey.publicKey.toString())], SOON)
    const ready = node.ready('store')
    await until(node, ({ nextRetryAtMs }) => nextRetryAtMs !== undefined)
    const service = await startNode([STORE], { privateKey, port })
    expect(await ready).to.include({ peerId: service.peerId })
  })

  it('rejects at its deadline with a reason for each node [RE-14]', async () => {
    const hole = await startBlackHole()
    const pushes = await startNode([PUSH])
    const port = await closedPort()
    const node = await startLightNode([pushes.address, at(port)])
    const holes = await startLightNode([`/ip4/127.0.0.1/tcp/${hole.port}/ws`, pushes.address])
    const [error, other] = await Promise.all([
      caught(node.ready('store', { timeoutMs: 3_000 })),
      caught(holes.ready('store', { timeoutMs: 3_000 }))
    ])
    expect(error).to.include({ code: 'ERR_NO_USABLE_PEER' })
    expect(error.message).to.include(`${pushes.peerId}: the node does not offer store`)
    const reason = `cannot connect to ws://127.0.0.1:${port}/`
    expect(error.message).to.include(reason)
    const absent = (error as NoUsablePeerError).failures.find(
      ({ peerId }) => peerId === ABSENT_PEER
    )
    expect(absent?.error.message).to.include(reason)
    expect(other.message).to.match(/ws: ready did not finish within 3000 ms/)
    expect(other.message).to.include(`${pushes.peerId}: the node does not offer store`)
  })

  it('stops waiting for a node that disconnects before it has listed its protocols', async () => {
    const mute = await startOddNode({ withoutIdentify: true, echoes: [ECHO_PROTOCOL] })
    const [readyMs, identifyMs] = [1_501, 5_000]
    await withHeldTimers([readyMs, identifyMs], async (timers) => {
      const node = await startLightNode([mute.address], {
        minRedialMs: 60_000,
        maxRedialMs: 60_000
      })
      const ready = caught(node.ready('store', { timeoutMs: readyMs }))
      await askEcho(node)
      await mute.closeConnections()
      await waitFor('the node has given up', () => node.state.nextRetryAtMs)
      timers.expire(readyMs)
      expect((await ready).message).to.include('the node does not offer store')
    })
  })

  it('rejects if its signal is aborted, the node is closed, or the service is unknown', async () => {
    const hole = await startBlackHole()
    const node = await startLightNode([at(hole.port)])
    const counted = countedSignal()
    const reason = new Error('mine')
    const ready = node.ready('store', { signal: counted.signal })
    counted.abort(reason)
    expect(await caught(ready)).to.equal(reason)
    expect(counted.listeners()).to.equal(0)
    const later = caught(node.ready('store'))
    expect(await caught(node.ready('relay' as 'store'))).to.include({
      code: 'ERR_INVALID_ARGUMENT'
    })
    await node.close()
    expect(await later).to.include({ code: 'ERR_CLOSED' })
    expect(await caught(node.ready('store'))).to.include({ code: 'ERR_CLOSED' })
  })
})

describe('LightNode.reconnect', () => {
  afterEach(async () => {
    await closeLightNodes()
    await stopRawServers()
  })

  for (const suffix of ['', `/p2p/${ABSENT_PEER}`]) {
    for (const isAsked of [false, true]) {
      it(`restarts a hanging dial${suffix && ' to a peer id'}${isAsked ? ' that a request is waiting for' : ''}`, async () => {
        // completes the websocket upgrade, then stays silent
        const hole = await startBlackHole('websocket')
        const address = `/ip4/127.0.0.1/tcp/${hole.port}/ws${suffix}`
        const node = await startLightNode([address], { dialTimeoutMs: Infinity })
        const asked = isAsked ? caught(askEcho(node)) : undefined
        await hole.until(1)
        const { accepted } = hole
        node.reconnect()
        while (accepted() < 2) {
          await new Promise((resolve) => setTimeout(resolve, 5))
        }
        await hole.until(1) // the first dial was aborted
        await node.close()
        if (asked !== undefined) {
          expect(await asked).to.include({ code: 'ERR_CLOSED' })
        }
      })
    }
  }
})
