import { expect } from 'chai'
import { createMemoryArchive } from 'waku-light/archive'
import { text } from 'waku-light/channel'
import { LightPushClient } from 'waku-light/light-push'
import { createResume } from 'waku-light/resume'
import {
  createFeed,
  type FollowOptions,
  follow,
  type SourcesPage,
  StoreClient,
  sources
} from 'waku-light/store'
import { Archive } from '../helpers/archive.ts'
import { collectTexts, FAULTS, ROOM, Setting } from './bad-nodes.ts'
import { NETWORK } from './network.ts'
import { TOPICS } from './unequal-scenario.ts'
import type { WorldInit } from './world.ts'

const codec = text()
const CRITERIA = { contentTopics: [ROOM] }
const FOREVER_MS = 36_000_000
const TWO_SHARDS = { clusterId: NETWORK.clusterId, shards: [0, 1] }

describe('restarts and sleep, in a simulation', () => {
  let setting: Setting
  afterEach(() => setting.close())

  /** Each node has a history of its own. */
  function create(nodeCount: number, init?: Partial<WorldInit>) {
    setting = new Setting(nodeCount, init)
    const { world } = setting
    const nodes = Array.from({ length: nodeCount }, (_, index) => {
      const apart = { archive: new Archive(), isCutOff: false }
      world.network.apart.set(index, apart)
      return apart
    })
    /** Somebody else's message reaches all nodes, or only one. */
    const say = (data: string, { only = -1, ageMs = 0, topic = ROOM } = {}): void => {
      nodes.forEach((one, index) => (one.isCutOff = only >= 0 && index !== only))
      world.network.publish(topic, new TextEncoder().encode(data), ageMs)
      nodes.forEach((one) => (one.isCutOff = false))
    }
    const connect = async (network = NETWORK) => setting.keep(await world.createNode({ network }))
    const run = <T>(call: Promise<T>): Promise<T> => world.waitFor(call, 60_000)
    const pass = (ms: number) => world.clock.pass(ms)
    const countRequests = (node: number, service: string): number =>
      world.network.exchanges.filter((one) => one.socket.node === node && one.service === service)
        .length
    return { world, say, connect, run, pass, countRequests }
  }

  function startFollowing(
    store: StoreClient,
    options: FollowOptions,
    criteria = CRITERIA
  ): string[] {
    const texts: string[] = []
    const stop = new AbortController()
    const messages = follow(store, criteria, { ...options, codec, signal: stop.signal })
    collectTexts(messages, texts)
    setting.keep({ close: async () => stop.abort() })
    return texts
  }

  describe('redundancy', () => {
    for (const [fault, outageMs, quietMs] of [
      ['down', 15_000, 0],
      ['down', 15_000, 20_000],
      ['silent', 30_000, 0]
    ] as const) {
      it(`reaches a distant node that was ${fault}, ${quietMs > 0 ? 'after a quiet time' : 'while pushes go on'}`, async () => {
        const { world, connect, run, pass, countRequests } = create(2, { latencyMs: 300 })
        const client = new LightPushClient(await connect())
        const push = async (): Promise<void> => {
          await run(
            client.push({ contentTopic: ROOM, payload: setting.payload() }, { redundancy: 2 })
          )
          await pass(500)
        }
        await push()
        await pass(5_000)
        FAULTS[fault](world, 1, outageMs)
        const dueAtMs = performance.now() + outageMs + (fault === 'down' ? 6_000 : 15_000)
        while (performance.now() < dueAtMs - quietMs / 2) {
          await push()
        }
        await pass(quietMs)
        const before = countRequests(1, 'push')
        for (let count = 0; count < 5; count++) {
          await push()
        }
        expect(countRequests(1, 'push') - before).to.equal(5)
      })
    }

    it('leaves no dial behind when the light node is closed', async () => {
      const { world, connect, run, pass } = create(2)
      FAULTS.silent(world, 1, FOREVER_MS)
      const node = await connect()
      const message = { contentTopic: ROOM, payload: setting.payload() }
      await run(new LightPushClient(node).push(message, { redundancy: 2 }))
      const isOpening = () => world.link.sockets.some((one) => one.record.node === 1 && one.isAlive)
      expect(isOpening()).to.equal(true)
      await run(node.close())
      await pass(0)
      expect(isOpening()).to.equal(false)
    })
  })

  describe('sources', () => {
    const strategy = sources(2)

    it('does not drop the farther node after a sleep', async () => {
      const { world, say, connect, run, pass } = create(2)
      world.link.distancesMs.set(1, 150)
      const store = new StoreClient(await connect())
      const read = async () => (await store.queryPages(CRITERIA, { strategy }).next()).value
      await run(read())
      await pass(5_000)
      world.apply({ kind: 'sleep', forMs: 600_000 })
      say('meanwhile', { only: 1, ageMs: 300_000 })
      await run(store.page(CRITERIA, { strategy, timeoutMs: 3_000 }).catch(() => {}))
      const page: SourcesPage = await run(read())
      expect(page.sources.map(({ state }) => state)).to.deep.equal(['complete', 'complete'])
      expect(page.messages).to.have.length(1)
    })

    it('waits for the dial of a node that is back from a restart', async () => {
      const { world, say, connect, run, pass } = create(2, { latencyMs: 200 })
      FAULTS.down(world, 1, 20_000)
      say('rare', { only: 1, ageMs: 300_000 })
      const store = new StoreClient(await connect())
      const count = async () => (await run(store.page(CRITERIA, { strategy }))).messages.length
      expect([await count(), await count(), await count()]).to.deep.equal([0, 0, 0])
      await pass(25_000)
      expect(await count()).to.equal(1)
    })

    for (const fault of ['down', 'silent', 'hung'] as const) {
      it(`lets follow deliver what only a node has that was ${fault}, and nothing twice`, async () => {
        const { world, say, connect, pass } = create(2)
        const texts = startFollowing(new StoreClient(await connect()), { strategy })
        await pass(5_000)
        FAULTS[fault](world, 1, 200_000)
        say('rare', { only: 1 })
        for (const data of ['one', 'two']) {
          await pass(70_000)
          say(data)
        }
        await pass(150_000)
        expect(texts).to.deep.equal(['one', 'two', 'rare'])
      })
    }

    it('does not download more and more while a node stays away', async () => {
      const { world, say, connect, pass } = create(2)
      FAULTS.down(world, 1, FOREVER_MS)
      startFollowing(new StoreClient(await connect()), { strategy })
      for (let count = 0; count < 30; count++) {
        say('x'.repeat(1_000))
        await pass(10_000)
      }
      const sizes = world.network.exchanges.map(({ answerBytes }) => answerBytes)
      expect(Math.max(...sizes)).to.be.below(10_000)
    })

    it("downloads a feed's page only once while a node stays away", async () => {
      const { world, say, connect, pass } = create(2)
      say('x'.repeat(10_000), { ageMs: 600_000 })
      say('newest', { ageMs: 300_000 })
      FAULTS.down(world, 1, FOREVER_MS)
      const feed = createFeed(new StoreClient(await connect()), CRITERIA, { codec, strategy })
      const leave = feed.subscribe(() => {})
      await pass(600_000)
      leave()
      const downloads = world.network.exchanges.filter(({ answerBytes }) => answerBytes > 10_000)
      expect(downloads).to.have.length(1)
    })

    it('adds the older messages to a feed soon after its first node has hung for long', async () => {
      const { world, say, connect, run, pass } = create(2)
      for (let index = 0; index < 12; index++) {
        say(`m${index}`, { only: index < 4 ? 0 : -1, ageMs: 3_600_000 - 60_000 * index })
      }
      FAULTS.hung(world, 0, 1_000_000)
      const options = { codec, strategy, pageSize: 5 }
      const feed = createFeed(new StoreClient(await connect()), CRITERIA, options)
      const leave = feed.subscribe(() => {})
      await pass(500_000)
      await run(feed.loadOlder())
      expect(feed.getState().hasOlder).to.equal(false)
      await pass(620_000)
      const { messages, isPartial } = feed.getState()
      leave()
      expect([messages.length, isPartial]).to.deep.equal([12, false])
    })

    it('fills the pages of a feed when a node is back, although another one is gone', async () => {
      const { world, say, connect, run, pass } = create(3)
      const all = Array.from({ length: 12 }, (_, index) => `m${index}`)
      for (const [index, data] of all.entries()) {
        say(data, { only: index % 4 === 1 ? 1 : -1, ageMs: 3_600_000 - 60_000 * index })
      }
      FAULTS.down(world, 1, 100_000)
      FAULTS.down(world, 2, FOREVER_MS)
      const options = { codec, strategy: sources('all'), pageSize: 5 }
      const feed = createFeed(new StoreClient(await connect()), CRITERIA, options)
      const leave = feed.subscribe(() => {})
      const list = () => feed.getState().messages.map(({ data }) => data)
      await pass(10_000)
      await run(feed.loadOlder())
      expect(list()).to.have.length(9)
      await pass(180_000)
      leave()
      expect(list()).to.deep.equal(all)
    })
  })

  describe('shards', () => {
    for (const isKnown of [false, true]) {
      it(`keeps follow at the working nodes when a dead one ${isKnown ? 'has' : 'may have'} all shards`, async () => {
        const { world, say, connect, run, pass, countRequests } = create(3, TWO_SHARDS)
        ;[[0], [1], [0, 1]].forEach((shards, node) => world.network.shards.set(node, shards))
        const node = await connect(TWO_SHARDS)
        if (isKnown) {
          await run(node.dial(setting.addresses[2]!))
        }
        FAULTS[isKnown ? 'hung' : 'silent'](world, 2, 30_000)
        const options = { intervalMs: 500, strategy: sources(1) }
        const texts = startFollowing(new StoreClient(node), options, { contentTopics: TOPICS })
        await pass(45_000)
        say('news', { only: 0, topic: TOPICS[0] })
        await pass(1_500)
        expect(texts).to.deep.equal(['news'])
        expect(countRequests(2, 'store')).to.be.at.most(1) // A probe.
      })
    }

    it('does not take a node that was never reached for one that has all shards', async () => {
      const { world, connect, pass, countRequests } = create(3, TWO_SHARDS)
      world.network.shards.set(1, [1])
      const store = new StoreClient(await connect(TWO_SHARDS))
      startFollowing(store, { strategy: sources(1) }, { contentTopics: TOPICS })
      await pass(20_000)
      expect([0, 1, 2].map((node) => countRequests(node, 'store') > 0)).to.deep.equal([
        true,
        true,
        false
      ])
    })

    for (const [nodeCount, maxNodes] of [
      [2, 1],
      [6, 3]
    ] as const) {
      it(`lets resume find its shard on the last of ${nodeCount} nodes, with maxNodes ${maxNodes}`, async () => {
        const { world, say, connect, run } = create(nodeCount, TWO_SHARDS)
        world.network.shards.set(nodeCount - 1, [1])
        say('old', { ageMs: 300_000, topic: TOPICS[1] })
        const node = await connect(TWO_SHARDS)
        const store = new StoreClient(node)
        await run(store.page({ contentTopics: [TOPICS[0]!] }))
        const archive = createMemoryArchive()
        const options = { contentTopics: [TOPICS[1]!], maxNodes }
        await run(createResume({ node, store, archive }, options).run())
        expect(await archive.count()).to.equal(1)
      })
    }

    for (const nodeCount of [4, 6]) {
      it(`shows a channel's history at once if its shard is on the last of ${nodeCount} nodes`, async () => {
        const { world, say, connect } = create(nodeCount, TWO_SHARDS)
        world.network.shards.set(nodeCount - 1, [1])
        say('old', { ageMs: 600_000, topic: TOPICS[1] })
        const channel = await setting.open(TOPICS[1]!, await connect(TWO_SHARDS))
        expect(await setting.time(() => channel.synced())).to.be.below(nodeCount * 600)
        expect(channel.messages).to.have.length(1)
      })
    }

    it('compares a channel with the fifth node if the three before it lack the shard', async () => {
      const { world, say, connect, run } = create(5, TWO_SHARDS)
      world.network.shards.set(0, [1]).set(4, [1])
      say('old', { ageMs: 600_000, topic: TOPICS[1] })
      say('rare', { only: 4, ageMs: 500_000, topic: TOPICS[1] })
      const channel = await setting.open(TOPICS[1]!, await connect(TWO_SHARDS))
      expect(await run(channel.loadOlder())).to.equal('end')
      expect(channel.messages).to.have.length(2)
    })

    it('compares a channel with the second of four nodes after that has failed once', async () => {
      const { world, say, connect, run, pass } = create(4)
      FAULTS.down(world, 1, 20_000)
      say('old', { ageMs: 600_000 })
      say('rare', { only: 1, ageMs: 500_000 })
      const channel = await setting.open(ROOM, await connect())
      await run(channel.synced())
      await pass(90_000)
      expect(channel.messages.map(({ data }) => data)).to.deep.equal(['old', 'rare'])
    })

    it('asks only three of four healthy nodes', async () => {
      const { say, connect, run, pass, countRequests } = create(4)
      say('old', { ageMs: 600_000 })
      await run((await setting.open(ROOM, await connect())).synced())
      await pass(200_000)
      const areAsked = [0, 1, 2, 3].map((node) => countRequests(node, 'store') > 0)
      expect(areAsked).to.deep.equal([true, true, true, false])
    })
  })
})
