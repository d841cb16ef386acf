import { expect } from 'chai'
import { StoreClient } from 'waku-light'
import type { LightNode, LightNodeOptions } from 'waku-light/node'
import { sources } from 'waku-light/store'
import { parseAddress } from '../../src/base/peers/model/addresses.ts'
import { hooksOf } from '../../src/base/peers/transport/connection-hooks.ts'
import { serviceNodes } from '../browser/service-nodes.ts'
import type { ServiceNodes } from '../browser/start-service-nodes.ts'
import { HOST_NAMES, HOSTS } from '../helpers/hosts.ts'
import { waitFor } from '../helpers/wait-for.ts'
import { caught } from './helpers/caught.ts'
import { withHeldTimers } from './helpers/held-timers.ts'

const { WebSocket: Platform } = globalThis
/** Browsers and Node.js refuse this port without any traffic. */
const DOWN = 'ws://127.0.0.1:1/'
/** How long a socket waits for its dial. */
const UNUSED_MS = 20_000
/** If the first node takes longer than this, as on a busy machine, a light node dials the second by itself. */
const HEAD_START_MS = 250
/** A light node opens another socket if a handshake or a ping takes five seconds, as it can on a busy machine. */
const PATIENT = { dialTimeoutMs: Infinity, pingTimeoutMs: Infinity }

for (const host of HOST_NAMES) {
  describe(`the first socket, on the host ${host}`, () => {
    let services: ServiceNodes
    let address: string
    let spare: string
    const nodes: LightNode[] = []
    /** The sockets that the light nodes have opened, and those that the test has. */
    const own: WebSocket[] = []
    const given: WebSocket[] = []

    before(async () => {
      services = await serviceNodes()
      ;[address, spare] = services.addresses.map(([first]) => first!) as [string, string]
    })
    after(() => services.close())
    beforeEach(() => {
      globalThis.WebSocket = new Proxy(Platform, {
        construct: (_, args) => own[own.push(Reflect.construct(Platform, args)) - 1]!
      })
    })
    afterEach(async () => {
      globalThis.WebSocket = Platform
      await Promise.all(nodes.splice(0).map((node) => node.close()))
      for (const socket of [...own.splice(0), ...given.splice(0)]) socket.close()
    })

    const urlOf = (one: string) => parseAddress(one).url!.href
    const idOf = (one: string) => one.split('/p2p/')[1]
    const reaches = (socket: WebSocket, state: number) =>
      waitFor(`the socket is in state ${state}`, () => socket.readyState === state)
    const startSocket = (one = address) => given[given.push(new Platform(urlOf(one))) - 1]!
    async function openSocket(one = address) {
      const socket = startSocket(one)
      await reaches(socket, Platform.OPEN)
      return socket
    }
    async function create(options: LightNodeOptions) {
      const network = { clusterId: services.clusterId, shards: services.shards }
      const node = await HOSTS[host]({ serviceNodes: [address], network, ...PATIENT, ...options })
      nodes.push(node)
      return node
    }
    const headStartOf = ({ streamHost }: LightNode) =>
      hooksOf(streamHost.getConnections()[0]!).headStartMs
    /** Reads a page, and returns the nodes that are connected then. */
    async function read(node: LightNode) {
      const page = await new StoreClient(node).page({ contentTopics: ['/first-socket/1/a/plain'] })
      expect(page.messages).to.deep.equal([])
      return node.connectedPeers
    }

    it('is opened before anything is awaited, and is the only one', async () => {
      const creating = create({ socket: null })
      expect(own.map(({ url }) => url)).to.deep.equal([urlOf(address)])
      const node = await creating
      await read(node)
      expect(own).to.have.length(1)
      expect(headStartOf(node)).to.be.above(0).and.below(Infinity)
    })

    for (const [state, make] of Object.entries({ open: openSocket, connecting: startSocket })) {
      it(`is the app's, if that is ${state}, and closes with the light node`, async () => {
        const socket = await make()
        const node = await create({ socket })
        expect(await read(node)).to.deep.equal([idOf(address)])
        expect([own, headStartOf(node)]).to.deep.equal([[], Infinity])
        await node.close()
        await reaches(socket, Platform.CLOSED)
      })
    }

    it('is replaced if the node has closed it, or closes it during the handshake', async () => {
      for (const hasClosed of [true, false]) {
        const socket = await openSocket()
        socket.send(Uint8Array.of(4, 1, 2, 3, 10)) // The node hangs up, as it does on an idle socket.
        if (hasClosed) await reaches(socket, Platform.CLOSED)
        expect(await read(await create({ socket }))).to.deep.equal([idOf(address)])
        expect(own.splice(0)).to.have.length(1)
      }
    })

    it('serves only the first of two light nodes, which Strict Mode closes at once', async () => {
      for (const closesFirst of [false, true]) {
        const socket = await openSocket()
        const [first, second] = await Promise.all([create({ socket }), create({ socket })])
        await (closesFirst ? first.close() : read(first))
        await read(second)
        expect(own.splice(0)).to.have.length(1)
      }
    })

    it('fails over if the first node is down', async () => {
      const node = await create({ serviceNodes: [DOWN, spare], socket: startSocket(DOWN) })
      expect(await read(node)).to.deep.equal([idOf(spare)])
    })

    it('is left alone if it leads to a spare node, or to an address that is refused', async () => {
      const socket = await openSocket(spare)
      const error = await caught(create({ serviceNodes: [address, spare], socket }))
      expect(error).to.include({ code: 'ERR_INVALID_ARGUMENT', parameter: 'socket' })
      expect(error.message).to.include(urlOf(address))
      expect(own).to.deep.equal([])
      const refused = await create({ serviceNodes: [`${urlOf(spare)}p2p/16Uiu2`], socket })
      expect(await caught(read(refused))).to.have.property('code', 'ERR_ADDRESS')
      await caught(create({ socket, pingIntervalMs: -1 }))
      expect(socket.readyState).to.equal(Platform.OPEN)
    })

    it('has to prove the peer id of its address', async () => {
      const impostor = address.replace(idOf(address)!, idOf(spare)!)
      const node = await create({ serviceNodes: [impostor], socket: await openSocket() })
      expect(await caught(read(node))).to.have.property('code', 'ERR_NO_USABLE_PEER')
      expect(node.connectedPeers).to.deep.equal([])
    })

    it('is closed if the light node cannot be created, or `optimisticNegotiation` is off', async () => {
      for (const options of [
        { dialTimeoutMs: -1 },
        { serviceNodes: address as never },
        { privateKey: { publicKey: {} } as never }
      ]) {
        const socket = await openSocket()
        expect(await caught(create({ ...options, socket }))).to.be.instanceOf(Error)
        await reaches(socket, Platform.CLOSED)
      }
      await caught(create({ privateKey: { publicKey: {} } as never }))
      expect(own.pop()!.readyState).to.be.at.least(Platform.CLOSING)
      const socket = await openSocket()
      const creating = create({ socket, optimisticNegotiation: false })
      expect(own).to.deep.equal([])
      await read(await creating)
      await reaches(socket, Platform.CLOSED)
    })

    it('must be a WebSocket', async () => {
      const url = urlOf(address)
      for (const socket of [url, { url, readyState: 1 }, false, 0, Promise.resolve()]) {
        const error = await caught(create({ socket: socket as never }))
        expect(error).to.include({ code: 'ERR_INVALID_ARGUMENT', parameter: 'socket' })
      }
      expect(own).to.deep.equal([])
    })

    describe('in a list', () => {
      const createWith = (socket: LightNodeOptions['socket'], options?: LightNodeOptions) =>
        create({ serviceNodes: [address, spare], socket, ...options })
      const openBoth = () => Promise.all([openSocket(), openSocket(spare)])
      const allClose = (sockets: WebSocket[]) =>
        Promise.all(sockets.map((socket) => reaches(socket, Platform.CLOSED)))
      /** For a test that counts sockets. */
      const withoutHeadStart = (run: () => Promise<void>) => () =>
        withHeldTimers([HEAD_START_MS], run)
      const ownUrls = () => own.map(({ url }) => url)
      async function readBoth(node: LightNode) {
        const filter = { contentTopics: ['/first-socket/1/a/plain'] }
        await new StoreClient(node).page(filter, {
          strategy: sources(2, { nodeTimeoutMs: Infinity })
        })
        await node.dial(spare)
        expect(node.connectedPeers).to.have.members([idOf(address), idOf(spare)])
      }

      it(
        'serves each node, in any order, and closes with the light node',
        withoutHeadStart(async () => {
          const [first, second] = [await openSocket(), startSocket(spare)]
          const node = await createWith([second, null, first, undefined])
          await readBoth(node)
          expect(own).to.deep.equal([])
          await node.close()
          await allClose([first, second])
        })
      )

      it(
        'is opened early only to the first node, if the app has none that works',
        withoutHeadStart(async () => {
          const closed = await openSocket(spare)
          closed.close()
          for (const socket of [[], [null], [closed], [await openSocket(spare)]]) {
            const creating = createWith(socket)
            expect(ownUrls()).to.deep.equal([urlOf(address)])
            await (await creating).dial(address)
            expect(own.splice(0)).to.have.length(1)
          }
        })
      )

      it(
        'is replaced if the second node closes it before its dial, or during the handshake',
        withoutHeadStart(async () => {
          for (const hasClosed of [true, false]) {
            const sockets = await openBoth()
            const node = await createWith(sockets)
            sockets[1].send(Uint8Array.of(4, 1, 2, 3, 10))
            if (hasClosed) await reaches(sockets[1], Platform.CLOSED)
            await readBoth(node)
            expect(own.splice(0).map(({ url }) => url)).to.deep.equal([urlOf(spare)])
          }
        })
      )

      it('is closed if its node is not dialed in time', async () => {
        await withHeldTimers([UNUSED_MS, HEAD_START_MS], async (timers) => {
          const [first, second] = await openBoth()
          const node = await createWith([first, second])
          await node.dial(address)
          expect(second.readyState).to.equal(Platform.OPEN)
          timers.expire(UNUSED_MS)
          await reaches(second, Platform.CLOSED)
          await readBoth(node)
          expect(ownUrls()).to.deep.equal([urlOf(spare)])
        })
      })

      it('closes with the light node if it was never used, and leaves no timer', async () => {
        await withHeldTimers([UNUSED_MS], async (timers) => {
          for (const make of [openSocket, startSocket]) {
            const second = await make(spare)
            await (await createWith([second])).close()
            expect(second.readyState).to.be.at.least(Platform.CLOSING)
            expect(timers.pending()).to.equal(0)
          }
        })
      })

      it(
        'serves only the first of two light nodes',
        withoutHeadStart(async () => {
          const sockets = await openBoth()
          const [first, second] = await Promise.all([createWith(sockets), createWith(sockets)])
          await readBoth(first)
          await first.close()
          await allClose(sockets)
          await readBoth(second)
          expect(ownUrls()).to.deep.equal([urlOf(address), urlOf(spare)])
        })
      )

      it('is closed if a later one leads to the same node', async () => {
        const [earlier, later] = [await openSocket(), await openSocket()]
        await read(await create({ socket: [earlier, later, later] }))
        await reaches(earlier, Platform.CLOSED)
        expect(own).to.deep.equal([])
      })

      it('is closed if the light node cannot be created, or `optimisticNegotiation` is off', async () => {
        for (const options of [
          { dialTimeoutMs: -1 },
          { privateKey: { publicKey: {} } as never },
          { optimisticNegotiation: false }
        ]) {
          const sockets = await openBoth()
          await createWith(sockets, options).catch(() => undefined)
          await allClose(sockets)
        }
      })

      it(
        'is left alone, like the others, if one entry is wrong',
        withoutHeadStart(async () => {
          const sockets = await openBoth()
          const unlisted = await caught(create({ socket: sockets }))
          expect(unlisted.message).to.include(urlOf(spare)).and.include(urlOf(address))
          const noSocket = await caught(createWith([...sockets, urlOf(spare) as never]))
          for (const error of [unlisted, noSocket]) {
            expect(error).to.include({ code: 'ERR_INVALID_ARGUMENT', parameter: 'socket' })
          }
          await readBoth(await createWith(sockets))
          expect(own).to.deep.equal([])
        })
      )

      it('serves the second node if the first address is refused', async () => {
        const serviceNodes = [`${urlOf(address)}p2p/16Uiu2`, spare]
        const sockets = await openBoth()
        expect(await read(await create({ serviceNodes, socket: sockets }))).to.deep.equal([
          idOf(spare)
        ])
        expect([own, sockets[0].readyState]).to.deep.equal([[], Platform.OPEN])
      })
    })
  })
}
