import { expect } from 'chai'
import { LightPushClient } from 'waku-light/light-push'
import { StoreClient } from 'waku-light/store'
import { Archive } from '../helpers/archive.ts'
import { collect } from '../helpers/collect.ts'
import { FAULTS, ROOM, Setting } from './bad-nodes.ts'
import type { World } from './world.ts'

const CRITERIA = { contentTopics: [ROOM] }
const POSTS = 6

/** The first node answers after 100 ms, and the second after 400 ms. */
const MOMENTS = { 'before the call': 0, 'between the answers': 150, 'later on': 600 }

const breakBoth = (fault: keyof typeof FAULTS, forMs: number) => (world: World) =>
  [0, 1].forEach((node) => FAULTS[fault](world, node, forMs))

const LOSSES = {
  'a sleep': (world) => world.apply({ kind: 'sleep', forMs: 600_000 }),
  'a stall': ({ link }) => {
    for (const socket of link.sockets) {
      socket.stalledUntilMs = performance.now() + 2_400 + 800 * socket.record.node
    }
  },
  'a long tunnel': breakBoth('silent', 16_000),
  'a network switch': breakBoth('down', 7_000)
} satisfies Record<string, (world: World) => void>

const READS = {
  count: (store) => store.count(CRITERIA),
  query: async (store) => (await collect(store.query(CRITERIA, { pageLimit: 2 }))).length,
  queryHashes: async (store) => (await collect(store.queryHashes(CRITERIA))).length,
  has: async (store, hashes) => (await store.has(hashes)).filter(Boolean).length
} satisfies Record<string, (store: StoreClient, hashes: string[]) => Promise<number>>

describe('a device that loses its network, in a simulation', () => {
  let setting: Setting
  afterEach(() => setting.close())

  /** Only the farther node has all posts. */
  async function start(posts = POSTS) {
    setting = new Setting(2)
    const { world } = setting
    const [near, far] = [0, 1].map(() => ({ archive: new Archive(), isCutOff: false }))
    world.network.apart.set(0, near!).set(1, far!)
    world.link.distancesMs.set(1, 150)
    for (let index = 0; index < posts; index++) {
      near!.isCutOff = index % 2 === 1
      world.network.publish(ROOM, setting.payload(), 600_000 - 1_000 * index)
    }
    near!.isCutOff = false
    const node = setting.keep(await world.createNode())
    const store = new StoreClient(node)
    const run = <T>(call: Promise<T>): Promise<T> => world.waitFor(call, 120_000)
    await run(store.count(CRITERIA))
    return { world, node, store, run, hashes: far!.archive.rows.map(({ hash }) => hash) }
  }

  for (const [name, read] of Object.entries(READS)) {
    for (const [loss, lose] of Object.entries(LOSSES)) {
      for (const [moment, atMs] of Object.entries(MOMENTS)) {
        it(`gets both histories with ${name}, despite ${loss} ${moment}`, async () => {
          const { world, store, hashes, run } = await start()
          setTimeout(() => lose(world), atMs)
          expect(await run(read(store, hashes))).to.equal(POSTS)
        })
      }
    }

    for (const fault of ['silent', 'down'] as const) {
      it(`throws from ${name} if both nodes stay ${fault} after the first has answered`, async () => {
        const { world, store, hashes, run } = await start()
        setTimeout(() => breakBoth(fault, 3_600_000)(world), 150)
        const error = await run(read(store, hashes).catch((one) => one))
        expect(error.code).to.be.oneOf(['ERR_NO_USABLE_PEER', 'ERR_INCOMPLETE_HISTORY'])
      })
    }
  }

  it('does not hold its outage against the second node, once a push has reached the first', async () => {
    const { world, node, store, run } = await start()
    setTimeout(() => breakBoth('silent', 30_000)(world), 150)
    expect((await run(store.page(CRITERIA))).missingPeerIds).to.deep.equal([setting.peerId(1)])
    await world.clock.pass(30_000)
    const message = { contentTopic: '/nodes/1/other/text', payload: setting.payload() }
    await run(new LightPushClient(node).push(message))
    expect(await run(store.count(CRITERIA))).to.equal(POSTS)
    expect(await run(store.count(CRITERIA))).to.equal(POSTS)
  })

  it('waits for the second node after a stall that ends just before that would be down', async () => {
    const { world, store, run } = await start()
    world.link.openingMs = 5_000 // A new socket would replace the stalled ones.
    setTimeout(() => LOSSES['a stall'](world), 150)
    expect(await run(store.count(CRITERIA))).to.equal(POSTS)
  })

  it('replaces a dead connection that seems to be carrying a large page', async () => {
    const { world, store, run } = await start(250)
    setTimeout(() => LOSSES['a sleep'](world), 1_400)
    expect(await run(collect(store.query(CRITERIA)))).to.have.length(250)
    expect(await run(store.count(CRITERIA))).to.equal(250)
  })

  it('keeps a connection that is carrying a large page, although its node counts as down', async () => {
    const { world, store, run } = await start()
    const large = { contentTopics: ['/nodes/1/large/text'] }
    world.network.publish(large.contentTopics[0]!, new Uint8Array(140_000), 60_000)
    world.network.delaysMs.set(1, 4_000)
    await run(store.count(CRITERIA))
    await world.clock.pass(6_000)
    world.network.delaysMs.delete(1)
    FAULTS.down(world, 0, 0)
    await world.clock.pass(1_000)
    await run(store.page(CRITERIA, { peerId: setting.peerId(0) }))
    world.link.kbit = 200
    const loading = store.page(large, { peerId: setting.peerId(1) })
    await world.clock.pass(2_000)
    await run(Promise.all([store.count(CRITERIA), loading]))
    expect(world.link.sockets.filter(({ record }) => record.node === 1)).to.have.length(1)
  })

  it('does not count the second node as down after one slow answer to a probe', async () => {
    const { world, store, run } = await start()
    world.network.delaysMs.set(1, 4_000)
    expect((await run(store.page(CRITERIA))).missingPeerIds).to.deep.equal([setting.peerId(1)])
    await world.clock.pass(1_000)
    world.network.delaysMs.delete(1)
    await world.clock.pass(5_000)
    expect(await run(store.count(CRITERIA))).to.equal(POSTS)
  })

  it('waits only once for a second node that is still hung afterwards', async () => {
    const { world, store } = await start()
    FAULTS.hung(world, 1, 3_600_000)
    setTimeout(() => LOSSES['a sleep'](world), 150)
    const count = async () => expect(await store.count(CRITERIA)).to.equal(POSTS / 2)
    expect(await setting.time(count)).to.be.below(12_000)
    expect(await setting.time(count)).to.be.below(500)
  })
})
