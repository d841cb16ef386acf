import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import { webSockets } from '@libp2p/websockets'
import { multiaddr } from '@multiformats/multiaddr'
import { expect } from 'chai'
import { WebSocket as PackageSocket, WebSocketServer } from 'ws'
import { closingWebSockets, createSocket } from '../../src/node/websockets.ts'
import { caught, withCountedTimers } from './helpers/caught.ts'
import { askEcho, BODY, closeLightNodes, nextChange, startLightNode } from './helpers/light-node.ts'
import { startBlackHole, startProxy, stopRawServers } from './helpers/raw-server.ts'
import { startScriptedNode, stopScriptedNodes } from './helpers/scripted-node.ts'

const PEER_ID = '12D3KooWGyCFqLm5mGxnDhCMnUxtgWTHfzLpoUq7FbqmSWXfKdmA'

/** Where undici keeps its global dispatcher. */
const key = Symbol.for('undici.globalDispatcher.2')
const global = globalThis as Record<symbol, { dispatch(...args: unknown[]): unknown }>

describe('createSocket', () => {
  afterEach(stopRawServers)

  async function opened(): Promise<ReturnType<typeof createSocket> & { gone(): Promise<void> }> {
    const hole = await startBlackHole('websocket')
    const made = createSocket(`ws://127.0.0.1:${hole.port}`)
    await new Promise((resolve) => made.socket.addEventListener('open', resolve, { once: true }))
    return { ...made, gone: () => hole.until(0) }
  }

  it('closes the socket at once when a connection is aborted', async () => {
    await withCountedTimers(async (pending) => {
      const { socket, closed, gone } = await opened()
      const before = pending()
      ;(socket as WebSocket & { terminate(): void }).terminate()
      expect(pending()).to.equal(before)
      await Promise.all([closed, gone()])
    })
  })

  it('gives the peer time to complete the closing handshake, with a single timer', async () => {
    await withCountedTimers(
      async (pending) => {
        const { socket, closed, gone } = await opened()
        const before = pending()
        socket.close()
        socket.close()
        expect(pending()).to.equal(before + 1)
        await Promise.all([closed, gone()])
        expect(pending()).to.be.at.most(before)
      },
      (ms) => ms >= 1_000
    )
  })
})

describe('a websocket in Node.js', () => {
  const MIB = 1024 * 1024

  /** Returns whether the socket takes a message of this size, and the extensions that it has offered. */
  async function receive(bytes: number) {
    const server = new WebSocketServer({ host: '127.0.0.1', port: 0, perMessageDeflate: true })
    await once(server, 'listening')
    const { socket, closed, terminate } = createSocket(
      `ws://127.0.0.1:${(server.address() as AddressInfo).port}`
    )
    try {
      const [peer, { headers }] = await once(server, 'connection')
      peer.on('error', () => {}).send(Buffer.alloc(bytes))
      const message = once(socket, 'message').catch(() => undefined)
      return [Boolean(await Promise.race([message, closed])), headers['sec-websocket-extensions']]
    } finally {
      terminate()
      server.close()
    }
  }

  it('offers no compression, and takes a message of 16 MiB but no more', async () => {
    expect(await receive(16 * MIB)).to.deep.equal([true, undefined])
    expect(await receive(16 * MIB + 1)).to.deep.equal([false, undefined])
  })

  it("uses the app's global dispatcher, and keeps a lower limit of that", async () => {
    expect(WebSocket).to.be.a('function') // This loads undici.
    const original = global[key]!
    let calls = 0
    const dispatch = (...args: unknown[]) => ++calls && original.dispatch(...args)
    global[key] = Object.assign({ dispatch }, { webSocketOptions: { maxPayloadSize: 10 } })
    try {
      expect([(await receive(10))[0], (await receive(11))[0], calls]).to.deep.equal([
        true,
        false,
        2
      ])
    } finally {
      global[key] = original
    }
  })
})

describe('closingWebSockets', () => {
  afterEach(async () => {
    await closeLightNodes()
    await stopScriptedNodes()
    await stopRawServers()
  })

  for (const mode of ['tcp', 'websocket'] as const) {
    it(`closes the socket of an aborted dial if the peer stays silent over ${mode}`, async () => {
      const hole = await startBlackHole(mode)
      const address = `/ip4/127.0.0.1/tcp/${hole.port}/ws/p2p/${PEER_ID}`
      const node = await startLightNode([address], { dialTimeoutMs: 200 })
      await hole.until(1)
      const reason = new Error('mine')
      const controller = new AbortController()
      const asked = askEcho(node, { signal: controller.signal })
      controller.abort(reason)
      expect(await caught(asked)).to.equal(reason)
      // the dial that the node started by itself continues until its own deadline
      expect(hole.open()).to.equal(1)
      await hole.until(0)
      // Node's client may open one more socket, which it closes at once
      await hole.until(0)

      const again = new AbortController()
      const asking = askEcho(node, { signal: again.signal })
      await hole.until(1)
      again.abort(reason)
      expect(await caught(asking)).to.equal(reason)
      await hole.until(0)
    })
  }

  it('prepares one socket for an address, and closes it if it is not wanted', async () => {
    const hole = await startBlackHole('websocket')
    const address = multiaddr(`/ip4/127.0.0.1/tcp/${hole.port}/ws`)
    const { prepare } = closingWebSockets(webSockets())
    const unwanted = new AbortController()
    await prepare(address, unwanted.signal)
    expect(prepare(address, unwanted.signal)).to.equal(undefined)
    expect(hole.open()).to.equal(1)
    unwanted.abort()
    await hole.until(0)
  })

  it('uses a global dispatcher that the app sets right after it has called createLightNode', async () => {
    const service = await startScriptedNode()
    const starting = startLightNode([service.address])
    const original = global[key]!
    let calls = 0
    global[key] = { dispatch: (...args) => ++calls && original.dispatch(...args) }
    try {
      await askEcho(await starting)
      expect([calls, service.accepted()]).to.deep.equal([1, 1])
    } finally {
      global[key] = original
    }
  })

  it("closes the app's socket of the package ws while that connects", async () => {
    const { port, address } = await startScriptedNode()
    const original = WebSocket
    Object.assign(globalThis, { WebSocket: PackageSocket })
    try {
      const socket = new WebSocket(`ws://127.0.0.1:${port}`)
      await askEcho(await startLightNode([address], { socket, optimisticNegotiation: false }))
      expect(socket.readyState).to.equal(WebSocket.CLOSED)
    } finally {
      globalThis.WebSocket = original
    }
  })

  it('closes the socket if the peer has another id than expected', async () => {
    const service = await startScriptedNode()
    const proxy = await startProxy(service.port)
    const node = await startLightNode([`/ip4/127.0.0.1/tcp/${proxy.port}/ws/p2p/${PEER_ID}`])
    expect(await caught(askEcho(node))).to.include({ code: 'ERR_CONNECTION' })
    await proxy.until(0)
    expect(node.connectedPeers).to.deep.equal([])
  })

  it('closes the socket of an aborted connection', async () => {
    const service = await startScriptedNode({ clusterId: 2 })
    const proxy = await startProxy(service.port)
    const node = await startLightNode([`/ip4/127.0.0.1/tcp/${proxy.port}/ws/p2p/${service.peerId}`])
    const error = await caught(askEcho(node))
    expect(error).to.include({ code: 'ERR_CLUSTER_MISMATCH' })
    expect(error.message).to.include('is in cluster 2, not in cluster 1; correct your cluster id')
    await proxy.until(0)
  })

  it('closes the socket of an aborted connection even if the peer does not respond [slow]', async () => {
    const service = await startScriptedNode()
    const proxy = await startProxy(service.port)
    const node = await startLightNode(
      [`/ip4/127.0.0.1/tcp/${proxy.port}/ws/p2p/${service.peerId}`],
      {
        pingIntervalMs: 50
      }
    )
    await askEcho(node)
    proxy.freeze()
    await nextChange(node, false)
    await proxy.until(0)
  })

  it('reports why a socket did not open', async () => {
    const hole = await startBlackHole()
    await hole.stop()
    const node = await startLightNode([`/ip4/127.0.0.1/tcp/${hole.port}/ws`])
    const error = await caught(askEcho(node))
    expect(error).to.include({ code: 'ERR_CONNECTION' })
    expect(error.message).to.include(`ws://127.0.0.1:${hole.port}/`)
  })

  it('works if the global WebSocket was replaced', async () => {
    const original = globalThis.WebSocket
    const made: unknown[][] = []
    class Picky extends original {
      constructor(...args: ConstructorParameters<typeof WebSocket>) {
        made.push(args)
        if (args[1] !== undefined && !Array.isArray(args[1])) {
          throw new SyntaxError('no such protocol')
        }
        super(...args)
      }
    }
    globalThis.WebSocket = Picky
    try {
      const service = await startScriptedNode()
      const node = await startLightNode([service.address])
      expect((await askEcho(node)).bytes).to.deep.equal(BODY)
      await node.close()
      expect(made.map(({ length }) => length)).to.deep.equal([2, 1])
    } finally {
      globalThis.WebSocket = original
    }
  })
})
