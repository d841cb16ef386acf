import { setMaxListeners } from 'node:events'
import { expect } from 'chai'
import { createMemoryArchive } from 'waku-light/archive'
import { openChannel, text } from 'waku-light/channel'
import type { NoUsablePeerError, WakuLightError } from 'waku-light/errors'
import { downloadFile, uploadFile } from 'waku-light/files'
import { FilterClient } from 'waku-light/filter'
import { LightPushClient, type PushOptions } from 'waku-light/light-push'
import type { LightNode, LightNodeOptions } from 'waku-light/node'
import { createFeed, StoreClient, sources } from 'waku-light/store'
import { createSync } from 'waku-light/sync'
import { collect, failure } from '../helpers/collect.ts'
import { recordLogger } from '../helpers/warnings.ts'
import { FAULTS, HISTORY, ROOM, Setting } from './bad-nodes.ts'

const FOREVER_MS = 36_000_000
const OFFLINE = 'the browser is offline'

/** Prepares a call while the nodes work. The call throws the error that the app would see. */
type Prepare = (setting: Setting, node: LightNode) => Promise<() => Promise<unknown>>

const read =
  (call: (store: StoreClient, setting: Setting) => Promise<unknown>): Prepare =>
  async (setting, node) =>
  () =>
    call(new StoreClient(node), setting)

const push =
  (options: PushOptions): Prepare =>
  async (setting, node) =>
  async () => {
    const message = { contentTopic: ROOM, payload: setting.payload() }
    throw (await new LightPushClient(node).push(message, options)).error!
  }

const clientsOf = (node: LightNode) => ({
  lightPush: new LightPushClient(node),
  store: new StoreClient(node)
})

const upload = (node: LightNode) =>
  uploadFile(clientsOf(node), new Blob(['file']), { contentTopic: ROOM })

const CALLS: Record<string, Prepare> = {
  push: push({}),
  'push without retries': push({ retry: false }),
  'push with a timeout': push({ timeoutMs: 3_000 }),
  page: read((store) => store.page(HISTORY)),
  'page with a timeout': read((store) => store.page(HISTORY, { timeoutMs: 3_000 })),
  'page with sources': read((store) => store.page(HISTORY, { strategy: sources(2) })),
  query: read((store) => collect(store.query(HISTORY))),
  count: read((store) => store.count(HISTORY)),
  has: read((store, { hashes }) => store.has([hashes[0]!])),
  subscribe: async (_, node) => () => new FilterClient(node).subscribe(HISTORY, () => {}),
  uploadFile: async (_, node) => () => upload(node),
  downloadFile: async (_, node) => {
    const reference = await upload(node)
    return () => downloadFile(clientsOf(node), reference)
  },
  syncNow: async (setting, node) => {
    const components = { node, archive: createMemoryArchive(), store: new StoreClient(node) }
    const sync = setting.keep(await createSync(components, { ...HISTORY, automatic: false }))
    return () => sync.syncNow()
  },
  flush: async (setting, node) => {
    const channel = await setting.open(ROOM, node)
    return () => channel.send('hello').then(() => channel.flush())
  },
  synced: async (setting, node) => {
    const channel = await setting.open(ROOM, node)
    return () => channel.synced()
  },
  ready: async (setting, node) => async () => {
    await setting.until(() => node.connectedPeers.length === 0)
    await node.ready('store')
  }
}

describe('an outage in a browser, in a simulation', () => {
  let setting: Setting
  const events = new EventTarget()
  setMaxListeners(100, events)
  const PAGE = {
    location: { origin: 'http://app.example' },
    addEventListener: events.addEventListener.bind(events)
  }
  beforeEach(() => Object.assign(globalThis, PAGE))
  afterEach(async () => {
    await setting.close()
    for (const name of Object.keys(PAGE)) Reflect.deleteProperty(globalThis, name)
    Reflect.deleteProperty(navigator, 'onLine')
  })

  function setOnline(onLine: boolean): void {
    Object.assign(navigator, { onLine })
    events.dispatchEvent(new Event(onLine ? 'online' : 'offline'))
  }

  function create(nodeCount: number) {
    setting = new Setting(nodeCount)
    const { world } = setting
    const run = <T>(call: Promise<T>): Promise<T> => world.waitFor(call, 200_000)
    return {
      world,
      run,
      connect: async (options?: Partial<LightNodeOptions>) =>
        setting.keep(await world.createNode(options)),
      fail: (fault: 'down' | 'silent', forMs = FOREVER_MS) =>
        setting.addresses.forEach((_, node) => FAULTS[fault](world, node, forMs)),
      errorOf: async (call: () => Promise<unknown>) => (await run(failure(call))) as WakuLightError
    }
  }

  for (const [name, prepare] of Object.entries(CALLS)) {
    // With silent links, the connections look open for a while.
    for (const [fault, nodeCount] of [
      ['down', 1],
      ['silent', 2]
    ] as const) {
      it(`${name} says that the browser is offline, with ${nodeCount} ${fault} nodes`, async () => {
        const { run, connect, fail, errorOf } = create(nodeCount)
        const node = await connect()
        await run(node.ready('store'))
        const call = await run(prepare(setting, node))
        fail(fault)
        setOnline(false)
        const { message } = await errorOf(call)
        expect(message.split(OFFLINE), message).to.have.length(2)
      })
    }

    if (!/timeout|retries/.test(name)) {
      it(`${name} lists the nodes that are down by their addresses`, async () => {
        const { run, connect, fail, errorOf } = create(2)
        const node = await connect()
        await run(node.ready('store'))
        const call = await run(prepare(setting, node))
        fail('down')
        const { message } = await errorOf(call)
        for (const address of setting.addresses) {
          const [place, peerId] = address.split('/p2p/')
          expect(message).to.include(place).and.not.include(peerId)
        }
        expect(message.split('waku-light check'), message).to.have.length(2)
        expect(message).to.not.match(/offline|permission/)
      })
    }
  }

  it('makes the status offline within 20 seconds, even in the middle of an answer', async () => {
    const { world, run, connect, fail } = create(1)
    const node = await connect()
    const store = new StoreClient(node)
    await run(store.page(HISTORY))
    world.network.delaysMs.set(0, Infinity)
    store.page(HISTORY).catch(() => {})
    await world.clock.pass(500)
    fail('silent')
    await world.clock.pass(2_000)
    setOnline(false)
    const ms = await setting.time(() => setting.until(() => node.state.status === 'offline'))
    expect(ms).to.be.within(15_000, 20_000)
  })

  it('lets an upload go on through a short time offline', async () => {
    const { world, run, connect } = create(1)
    const node = await connect()
    await run(node.ready('light-push'))
    world.link.kbit = 64
    const message = { contentTopic: ROOM, payload: new Uint8Array(140_000) }
    const pushing = new LightPushClient(node).push(message)
    await world.clock.pass(1_000)
    setOnline(false)
    await world.clock.pass(12_000)
    setOnline(true)
    const { status, error, attempts } = await run(pushing)
    expect([status, error, attempts.length]).to.deep.equal(['published', undefined, 1])
  })

  it("keeps the error of a channel's own connect", async () => {
    const { run, errorOf } = create(1)
    setOnline(false)
    const connect = () => Promise.reject(new Error('my connect is broken'))
    const channel = setting.keep(await run(openChannel(ROOM, { codec: text(), connect })))
    const { message } = await errorOf(() => channel.synced({ timeoutMs: 3_000 }))
    expect(message).to.include('my connect is broken').and.include(OFFLINE)
  })

  it('does not call a node down that has answered since', async () => {
    const { world, connect, fail, errorOf } = create(1)
    fail('down', 100)
    world.apply({
      kind: 'refusal',
      nodes: [0],
      service: 'store',
      by: 'forbidden',
      perTenSeconds: 0,
      forMs: FOREVER_MS
    })
    const { message } = await errorOf(await CALLS.page!(setting, await connect()))
    expect(message)
      .to.include('cannot connect to ws:')
      .and.include('403')
      .and.not.include('is down')
  })

  it('keeps the codes and the failures', async () => {
    const { connect, fail, errorOf } = create(2)
    fail('down')
    const node = await connect()
    const error = (await errorOf(await CALLS.page!(setting, node))) as NoUsablePeerError
    expect(error.code).to.equal('ERR_NO_USABLE_PEER')
    expect(error.stack).to.include(error.message)
    for (const { peerId, error: cause } of error.failures) {
      expect(setting.addresses.join()).to.include(`/p2p/${peerId}`)
      expect(cause).to.include({ name: 'ConnectionError' })
      expect(cause.message).to.match(/^cannot connect to ws:\S+$/)
    }
    expect((await errorOf(await CALLS.push!(setting, node))).code).to.equal('ERR_CONNECTION')
    setOnline(false)
    for (const call of [CALLS.page!, CALLS.push!]) {
      expect((await errorOf(await call(setting, node))).code).to.equal('ERR_TIMEOUT')
    }
  })

  it('keeps the address of an unreached node out of the JSON of its errors', async () => {
    const { connect, fail, errorOf } = create(1)
    fail('down')
    const [address] = setting.addresses[0]!.split('/p2p/')
    const error = await errorOf(await CALLS.push!(setting, await connect()))
    for (const each of [error, error.cause as WakuLightError]) {
      expect(each.unreached).to.include({ address })
      expect(JSON.stringify(each)).to.not.include(address)
    }
  })

  it('adds no cause to a timeout, since apps read the code of that first', async () => {
    const { connect, fail, errorOf } = create(1)
    fail('silent')
    const node = await connect()
    const unanswered = await errorOf(await CALLS.has!(setting, node))
    expect(unanswered.message).to.include('waku-light check')
    const other = await connect()
    setOnline(false)
    for (const error of [unanswered, await errorOf(await CALLS.page!(setting, other))]) {
      expect([error.code, error.cause]).to.deep.equal(['ERR_TIMEOUT', undefined])
    }
  })

  it('says so if the browser is offline before the network is known', async () => {
    const { connect, fail, errorOf } = create(1)
    fail('down')
    setOnline(false)
    const node = await connect({ network: undefined })
    for (const call of [CALLS.page!, CALLS.push!]) {
      const { code, message } = await errorOf(await call(setting, node))
      expect(code).to.equal('ERR_NO_USABLE_PEER')
      expect(message).to.include(OFFLINE).and.not.include('waku-light check')
    }
  })

  it('names a node that never answers, and keeps the reasons of other nodes', async () => {
    const { connect, fail, errorOf } = create(1)
    fail('silent')
    const [place] = setting.addresses[0]!.split('/p2p/')
    const serviceNodes = [...setting.addresses, 'ws://192.168.1.2:8100']
    const node = await connect({ serviceNodes, network: undefined })
    const { message } = await errorOf(() => node.network())
    expect(message).to.include(`cannot connect to ${place},`).and.include('allowPrivateAddresses')
  })

  it("keeps an address's path out of logs and events", async () => {
    const { connect, fail, errorOf } = create(1)
    fail('silent')
    const port = setting.addresses[0]!.split('/')[4]
    const given = `ws://127.0.0.1:${port}/top secret`
    const { logger, lines } = recordLogger()
    const told: unknown[] = []
    const node = await connect({ serviceNodes: [given], logger, onEvent: (one) => told.push(one) })
    await setting.world.clock.pass(10_500)
    const store = new StoreClient(node, { requestTimeoutMs: 1_000 })
    const error = (await errorOf(() => store.page(HISTORY))) as NoUsablePeerError
    expect(error.message).to.include(`cannot connect to ${encodeURI(given)}`)
    const logged = JSON.stringify([lines, told])
    expect(logged)
      .to.include('cannot connect to')
      .and.not.match(/top|secret/)
  })

  describe('a feed', () => {
    async function open() {
      const created = create(1)
      const node = await created.connect()
      const feed = createFeed(new StoreClient(node), HISTORY, { codec: text() })
      const leave = feed.subscribe(() => {})
      setting.keep({ close: async () => leave() })
      const pass = (ms: number) => created.world.clock.pass(ms)
      await pass(2_000)
      return { ...created, node, feed, leave, pass, said: () => feed.getState().error?.message }
    }

    it('has an error from the moment the status is offline until it is back', async () => {
      const { node, feed, fail, pass, said } = await open()
      fail('silent', 100_000)
      setOnline(false)
      await setting.time(() => setting.until(() => node.state.status === 'offline'))
      const loading = feed.loadOlder()
      for (let second = 0; second < 100; second++) {
        expect(said()).to.include(OFFLINE)
        await pass(1_000)
      }
      setOnline(true)
      expect(said()).to.equal(undefined)
      await pass(3_000)
      await loading
      expect(feed.getState()).to.include({ status: 'ready', error: undefined })
      expect(feed.getState().messages).to.have.length(40)
    })

    it('blames the network only while it is gone, if the node is down too', async () => {
      const { fail, pass, said } = await open()
      fail('down')
      await pass(15_000)
      expect(said()).to.include('waku-light check')
      setOnline(false)
      expect(said()).to.equal(OFFLINE)
      await pass(70_000)
      setOnline(true)
      for (let second = 0; second < 40; second++) {
        expect(said()).to.include('waku-light check').and.not.include(OFFLINE)
        await pass(1_000)
      }
    })

    it('has no error while a node on the same machine works', async () => {
      const { pass, said } = await open()
      setOnline(false)
      await pass(40_000)
      expect(said()).to.equal(undefined)
    })

    it('watches the network only while it has a subscriber', async () => {
      const { feed, leave, fail, pass, said } = await open()
      leave()
      await pass(0)
      fail('down')
      setOnline(false)
      await pass(1_000)
      expect(said()).to.equal(undefined)
      const leaveAgain = feed.subscribe(() => {})
      await pass(0)
      expect(said()).to.equal(OFFLINE)
      leaveAgain()
      await pass(0)
      expect(said()).to.equal(undefined)
    })
  })
})
