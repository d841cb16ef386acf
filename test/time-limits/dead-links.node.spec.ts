import { expect } from 'chai'
import { LightPushClient, StoreClient } from 'waku-light'
import { FilterClient } from 'waku-light/filter'
import { collect } from '../helpers/collect.ts'
import { caught } from '../node/helpers/caught.ts'
import { Random } from './random.ts'
import { World, type WorldInit } from './world.ts'

const contentTopic = '/dead/1/room/bin'
const criteria = { contentTopics: [contentTopic] }
const message = { contentTopic, payload: Uint8Array.of(1) }

describe('a link that dies, in a simulation', () => {
  let world: World
  afterEach(() => world.restore())

  const start = async (init: Partial<WorldInit> = {}) => {
    world = new World(
      {
        host: 'mini',
        nodeCount: 1,
        kbit: 10_000,
        latencyMs: 25,
        maxFrameBytes: 262_144,
        keepsDeadConnections: true,
        ...init
      },
      new Random(1)
    )
    const warnings: { text: string; atMs: number }[] = []
    const ignore = (): void => {}
    const warn = (text: string) => warnings.push({ text, atMs: performance.now() })
    const node = await world.createNode({
      logger: { debug: ignore, info: ignore, error: ignore, warn }
    })
    await world.waitFor(node.ready('store'), 10_000)
    return { node, warnings, store: new StoreClient(node), lightPush: new LightPushClient(node) }
  }

  /** Runs a task, and returns when it has ended. */
  const endOf = (task: () => Promise<unknown>): Promise<number> =>
    world.waitFor(
      task().then(() => performance.now()),
      100_000
    )

  const addHistory = (count: number, bytes: number): void => {
    for (let index = 0; index < count; index++) {
      world.network.publish(contentTopic, new Uint8Array(bytes).fill(index), 60_000 + index)
    }
  }

  for (const host of ['mini', 'libp2p'] as const) {
    it(`works again within five seconds of noticing, at a round trip of 300 ms, on ${host}`, async () => {
      const { node, store, lightPush } = await start({ host, latencyMs: 150 })
      await world.waitFor(
        new FilterClient(node).subscribe(criteria, () => {}),
        10_000
      )
      await world.clock.pass(3_000)
      world.link.kill(0, 0)
      await endOf(async () => {
        const [{ status }] = await Promise.all([lightPush.push(message), store.page(criteria)])
        expect(status).to.equal('published')
      })
      await world.clock.pass(5_000)
      const [dead, ...later] = world.link.sockets.map(({ record }) => record)
      const answered = world.network.exchanges.filter(
        ({ socket, status, answeredAtMs = Infinity }) =>
          socket === later.at(-1) && status === 200 && answeredAtMs < dead!.closedAtMs! + 5_000
      )
      expect(answered.map(({ service }) => service)).to.include.members(['push', 'store', 'filter'])
      await world.waitFor(node.close(), 10_000)
    })
  }

  for (const before of ['push', 'page'] as const) {
    it(`delays a page by less than 15 s if it dies just after the answer to a ${before}`, async () => {
      const { node, store, lightPush } = await start()
      await endOf(() => store.page(criteria))
      await world.clock.pass(1_000) // The next stream is negotiated.
      let diedAtMs = 0
      const endedAtMs = await endOf(async () => {
        await (before === 'push' ? lightPush.push(message) : store.page(criteria))
        world.link.kill(0, 0)
        diedAtMs = performance.now()
        await store.page(criteria)
      })
      expect(endedAtMs - diedAtMs).to.be.below(15_000)
      await world.waitFor(node.close(), 10_000)
    })
  }

  for (const host of ['mini', 'libp2p'] as const) {
    for (const forMs of [0, 600_000]) {
      it(`delays a query at two nodes by less than 2.5 s${forMs ? ' after a sleep' : ''}, on ${host}`, async () => {
        const { node, store } = await start({ host, nodeCount: 2, keepsDeadConnections: false })
        addHistory(6, 100)
        await endOf(() => store.page(criteria))
        await world.clock.pass(3_000)
        world.apply({ kind: 'sleep', forMs })
        const diedAtMs = performance.now()
        const endedAtMs = await endOf(async () =>
          expect(await collect(store.query(criteria))).to.have.length(6)
        )
        expect(endedAtMs - diedAtMs).to.be.below(2_500)
        expect(world.link.sockets).to.have.length(4)
        await world.waitFor(node.close(), 10_000)
      })
    }
  }

  for (const nodeCount of [1, 2]) {
    it(`delays a subscriber's page by less than 7 s after a sleep, at ${nodeCount === 1 ? 'one node' : 'two nodes'}`, async () => {
      const { node, store } = await start({ nodeCount, keepsDeadConnections: false })
      addHistory(6, 100)
      await endOf(() => new FilterClient(node).subscribe(criteria, () => {}))
      await endOf(() => store.page(criteria))
      await world.clock.pass(3_000)
      world.apply({ kind: 'sleep', forMs: 600_000 })
      const wokeAtMs = performance.now()
      const endedAtMs = await endOf(async () =>
        expect((await store.page(criteria)).messages).to.have.length(6)
      )
      expect(endedAtMs - wokeAtMs).to.be.below(7_000)
      await world.waitFor(node.close(), 10_000)
    })
  }

  it('is not mistaken for a link that is congested for three seconds', async () => {
    const { node, store } = await start({ nodeCount: 2 })
    await endOf(() => store.page(criteria))
    await world.clock.pass(3_000)
    const sockets = [...world.link.sockets]
    sockets.forEach(({ record }) => world.link.distancesMs.set(record.node, 1_500))
    await endOf(() => store.count(criteria))
    await world.clock.pass(1_000)
    expect(world.link.sockets).to.have.length(4)
    expect(world.link.sockets.filter(({ isAlive }) => isAlive)).to.deep.equal(sockets)
    await world.waitFor(node.close(), 10_000)
  })

  it('is not mistaken for a large live message that both nodes are sending', async () => {
    const { node, store } = await start({ nodeCount: 2, kbit: 400 })
    const sizes: number[] = []
    await endOf(() =>
      new FilterClient(node).subscribe(criteria, ({ payload }) => sizes.push(payload.length))
    )
    await world.clock.pass(3_000)
    world.network.publish(contentTopic, new Uint8Array(100_000))
    await world.clock.pass(200)
    await endOf(() => store.count(criteria))
    await world.clock.pass(5_000)
    expect(sizes).to.deep.equal([100_000])
    expect(world.link.sockets.map(({ isAlive }) => isAlive)).to.deep.equal([true, true])
    await world.waitFor(node.close(), 10_000)
  })

  it('is not suspected because of a long round trip', async () => {
    const { node, store } = await start({ nodeCount: 2, latencyMs: 600 })
    await endOf(() => store.count(criteria, { timeoutMs: 60_000 }))
    const sockets = [...world.link.sockets]
    for (let count = 0; count < 3; count++) {
      await endOf(() => store.page(criteria))
      await world.clock.pass(20_000)
    }
    expect(world.link.sockets).to.have.length(sockets.length)
    await world.waitFor(node.close(), 10_000)
  })

  it('is not suspected if only one node is silent', async () => {
    const { node, store } = await start({ nodeCount: 2 })
    await endOf(() => store.page(criteria))
    await world.clock.pass(3_000)
    world.link.distancesMs.set(1, 1_200)
    await endOf(() => store.count(criteria))
    expect(world.link.sockets.map(({ isAlive }) => isAlive)).to.deep.equal([true, true])
    await world.waitFor(node.close(), 10_000)
  })

  it('delays the next page of a query by less than 15 s', async () => {
    const { node, store } = await start()
    addHistory(6, 100)
    const pages = store.queryPages(criteria, { pageLimit: 2 })
    let diedAtMs = 0
    const endedAtMs = await endOf(async () => {
      const { value: first } = await pages.next()
      await world.clock.sleep(100) // The next stream is negotiated.
      world.link.kill(0, 0)
      diedAtMs = performance.now()
      const rest = await collect(pages)
      expect([first, ...rest].flatMap(({ messages }) => messages)).to.have.length(6)
    })
    expect(endedAtMs - diedAtMs).to.be.below(15_000)
    await world.waitFor(node.close(), 10_000)
  })

  for (const call of ['page', 'upload'] as const) {
    it(`is in the log within 20 s, once, if it dies in the middle of a large ${call}`, async () => {
      const { node, store, lightPush, warnings } = await start({ kbit: 400 })
      addHistory(20, 5_000)
      const running =
        call === 'page'
          ? store.page(criteria)
          : lightPush.push({ contentTopic, payload: new Uint8Array(140_000) })
      await world.clock.pass(1_000)
      world.link.kill(0, 0)
      await world.clock.pass(20_000)
      expect(warnings.map(({ text }) => text)).to.deep.equal(['service node is silent'])
      await world.waitFor<unknown>(running, 100_000)
      await world.waitFor(node.close(), 10_000)
    })
  }

  it('is not suspected at 50 kbit/s while frames keep coming', async () => {
    const { node, store, warnings } = await start({ kbit: 50, maxFrameBytes: 65_536 })
    addHistory(10, 20_000)
    await endOf(() => store.page(criteria))
    expect(warnings.map(({ text }) => text)).to.not.include('service node is silent')
    expect(world.link.sockets).to.have.length(1)
    expect(world.network.exchanges).to.have.length(1)
    await world.waitFor(node.close(), 10_000)
  })

  it('is named as the cause of each timeout, until the node is back', async () => {
    const { node, store, lightPush } = await start()
    const options = { timeoutMs: 2_000 }
    const whileConnected = await world.waitFor(
      caught(store.page(criteria, { timeoutMs: 1 })),
      1_000
    )
    expect(whileConnected).to.include({ code: 'ERR_TIMEOUT' }).and.to.not.have.property('cause')
    await world.clock.pass(3_000)
    world.link.kill(0, 100_000)
    await world.clock.pass(45_000)
    const calls: Record<string, () => Promise<unknown>> = {
      page: () => store.page(criteria, options),
      count: () => store.count(criteria, options),
      has: () => store.has([new Uint8Array(32)], options),
      last: () => store.last(criteria, 1, options),
      push: () => lightPush.push(message, options).then(({ error }) => Promise.reject(error!)),
      subscribe: () => new FilterClient(node).subscribe(criteria, () => {}, options),
      ready: () => node.ready('store', options)
    }
    const failing = Object.entries(calls).map(
      async ([name, call]) => [name, await caught(call())] as const
    )
    const errors = Object.fromEntries(await world.waitFor(Promise.all(failing), 10_000))
    for (const [name, error] of Object.entries(errors)) {
      expect(String(error), name).to.include('dial did not finish within 10000 ms')
    }
    expect(errors['page']).to.include({ code: 'ERR_TIMEOUT', timeoutMs: 2_000 })
    expect(errors['page']?.cause).to.include({ code: 'ERR_NO_USABLE_PEER' })
    await world.waitFor(node.ready('store', { timeoutMs: Infinity }), 100_000)
    const later = await world.waitFor(caught(store.page(criteria, { timeoutMs: 1 })), 1_000)
    expect(later).to.include({ code: 'ERR_TIMEOUT' }).and.to.not.have.property('cause')
    await world.waitFor(node.close(), 10_000)
  })
})
