import { expect } from 'chai'
import { FilterClient } from 'waku-light/filter'
import { text } from 'waku-light/message'
import type { LightNodeOptions } from 'waku-light/node'
import {
  createFeed,
  type FeedOptions,
  type FeedState,
  type FollowOptions,
  follow,
  StoreClient,
  sources
} from 'waku-light/store'
import { Archive } from '../helpers/archive.ts'
import { collectTexts, FAULTS, ROOM, Setting } from './bad-nodes.ts'
import type { WorldInit } from './world.ts'

const codec = text()
const CRITERIA = { contentTopics: [ROOM] }
const MINUTE = 60_000
const FOREVER_MS = 600 * MINUTE

const posts = (from: number, to: number) =>
  Array.from({ length: to - from }, (_, index) => `p${from + index}`)

describe('feeds and follow at nodes that differ, in a simulation', () => {
  let setting: Setting
  afterEach(() => setting.close())

  /** Each node has a history of its own. */
  function create(nodeCount: number, init?: Partial<WorldInit>) {
    setting = new Setting(nodeCount, init)
    const { world } = setting
    const { network } = world
    const nodes = Array.from({ length: nodeCount }, (_, index) => {
      network.apart.set(index, { archive: new Archive(), isCutOff: false })
      return network.apart.get(index)!
    })
    const pass = (ms: number) => world.clock.pass(ms)
    /** Somebody else's post reaches all nodes, or only one. */
    const say = (data: string, { only = -1, ageMs = 0, bytes = 0 } = {}): void => {
      nodes.forEach((one, index) => (one.isCutOff = only >= 0 && index !== only))
      network.publish(ROOM, new TextEncoder().encode(data.padEnd(bytes)), ageMs)
      nodes.forEach((one) => (one.isCutOff = false))
    }
    /** Stores posts that are a minute apart. `where` names the only node that has one. */
    const fill = (count: number, where = (_: number) => -1, bytes = 0): void => {
      for (const [index, data] of posts(0, count).entries()) {
        say(data, { only: where(index), ageMs: (count - index + 1) * MINUTE, bytes })
      }
    }
    const remove = (data: string, from = nodes) => from.forEach((one) => one.archive.remove(data))
    const connect = async (options?: Partial<LightNodeOptions>) =>
      setting.keep(await world.createNode(options))
    const open = async (
      {
        hasFilter = false,
        ...options
      }: Partial<FeedOptions<string>> & { hasFilter?: boolean } = {},
      nodeOptions?: Partial<LightNodeOptions>
    ) => {
      const node = await connect(nodeOptions)
      const filter = hasFilter ? new FilterClient(node) : undefined
      const feed = createFeed(new StoreClient(node), CRITERIA, { codec, filter, ...options })
      const states: FeedState<string>[] = []
      const watch = () => feed.subscribe((state) => states.push(state))
      const leave = watch()
      setting.keep({ close: async () => leave() })
      const shown = () => feed.getState().messages.map(({ data }) => data.trim())
      const loadAll = async () => {
        while (feed.getState().hasOlder) await world.waitFor(feed.loadOlder(), MINUTE)
      }
      const readyMs = await setting.time(() =>
        setting.until(() => states.length > 1 || !!options.initialPage)
      )
      await pass(5_000)
      return { ...feed, states, shown, watch, leave, loadAll, readyMs }
    }
    const startFollowing = async (options: FollowOptions = {}) => {
      const [texts, ends]: string[][] = [[], []]
      const stop = new AbortController()
      const messages = follow(new StoreClient(await connect()), CRITERIA, {
        ...options,
        codec,
        signal: stop.signal,
        onProgress: ({ type, detail }) =>
          type === 'store:caught-up' && ends!.push(detail.completeness)
      })
      collectTexts(messages, texts!)
      setting.keep({ close: async () => stop.abort() })
      await pass(5_000)
      return { texts: texts!, ends: ends! }
    }
    const readPage = async (options = {}) =>
      await world.waitFor(
        new StoreClient(await connect()).page(CRITERIA, { codec, ...options }),
        MINUTE
      )
    const requests = (from = 0) =>
      network.exchanges.slice(from).filter(({ service }) => service === 'store')
    const downloaded = () => requests().reduce((sum, { answerBytes }) => sum + answerBytes, 0)
    return {
      world,
      network,
      nodes,
      pass,
      say,
      fill,
      remove,
      open,
      startFollowing,
      readPage,
      requests,
      downloaded
    }
  }

  describe('polls', () => {
    it('take turns, and are no more frequent than with one node', async () => {
      const { network, fill, open, pass, requests } = create(2)
      fill(5)
      await open()
      const { length } = network.exchanges
      await pass(31_000)
      const asked = requests(length).map(({ socket }) => socket.node)
      expect(asked.join(''))
        .to.match(/^1?(01){4,5}0?$/)
        .and.have.length.at.most(10)
    })

    for (const only of [0, 1]) {
      it(`find what only node ${only} gets within two intervals`, async () => {
        const { say, open, startFollowing, pass } = create(2)
        const [feed, { texts }] = [await open(), await startFollowing()]
        for (const [index, data] of posts(0, 8).entries()) {
          say(data, { only, ageMs: 1 })
          await pass(7_000)
          expect([feed.shown(), texts]).to.deep.equal([posts(0, index + 1), posts(0, index + 1)])
        }
      })
    }

    it('find a message that reaches one node 28 seconds late, among hundreds [slow]', async () => {
      const { say, startFollowing, pass } = create(2)
      const { texts } = await startFollowing({
        after: new Date(Date.now() - MINUTE),
        intervalMs: 10_000
      })
      for (let index = 0; index < 600; index++) {
        say(`p${index}`, index % 7 === 0 ? { only: index % 2, ageMs: 28_000 } : {})
        await pass(100)
      }
      await pass(25_000)
      expect(texts).to.have.members(posts(0, 600))
    })

    it('are not held up by a slow node, whose posts still come', async () => {
      const { network, say, open, pass } = create(2)
      network.delaysMs.set(1, 2_000)
      const feed = await open()
      await pass(10_000)
      say('rare', { only: 1, ageMs: 1 })
      for (const data of posts(0, 20)) {
        say(data)
        await pass(3_500)
        expect(feed.shown()).to.include(data)
      }
      expect([feed.shown()[0], feed.getState().isPartial]).to.deep.equal(['rare', false])
    })

    it('leave a node that is 700 ms slower to the comparisons', async () => {
      const { network, open, pass, requests } = create(2)
      await open()
      network.delaysMs.set(1, 700)
      const { length } = network.exchanges
      await pass(2 * MINUTE)
      expect(requests(length).filter(({ socket }) => socket.node === 1).length).to.be.within(2, 8)
    })

    it('stay at one node with sameHistory', async () => {
      const { fill, open, pass, requests } = create(2)
      fill(5)
      await open({}, { sameHistory: true })
      await pass(2 * MINUTE)
      expect(new Set(requests().map(({ socket }) => socket.node)).size).to.equal(1)
    })
  })

  describe('with a filter', () => {
    for (const [name, fault] of Object.entries(FAULTS)) {
      for (const away of [0, 1]) {
        it(`a pushed post is shown within two seconds when node ${away} turns ${name}`, async () => {
          const { world, fill, say, open, pass } = create(2)
          fill(5)
          const feed = await open({ hasFilter: true })
          for (const [index, data] of posts(5, 17).entries()) {
            if (index === 3) fault(world, away, 10 * MINUTE)
            say(data)
            const ms = await setting.time(() => setting.until(() => feed.shown().includes(data)))
            expect(ms, data).to.be.below(2_000)
            await pass(3_300)
          }
        })
      }
    }

    it('a moment in which both nodes are silent causes no second download, and no doubt', async () => {
      const { network, fill, say, open, pass, downloaded } = create(2)
      fill(5)
      const feed = await open({ hasFilter: true })
      for (const node of [0, 1]) network.delaysMs.set(node, 4_500)
      say('picture', { ageMs: 1, bytes: 50_000 })
      say('text')
      await pass(4_000)
      network.delaysMs.clear()
      await pass(30_000)
      expect([feed.shown().length, Math.floor(downloaded() / 50_000)]).to.deep.equal([7, 1])
      expect(feed.states.filter(({ isPartial }) => isPartial)).to.deep.equal([])
    })

    it('a post that is not pushed is a minute late, or two if only one node has it', async () => {
      const { world, fill, say, open, pass, requests } = create(2)
      fill(5)
      const feed = await open({ hasFilter: true })
      for (const only of [-1, 0, 1, -1, 1, 0]) {
        await pass(9 * MINUTE)
        const { length } = requests()
        await world.passUntil(() => requests().length > length, 2 * MINUTE)
        await pass(1_000)
        const count = feed.shown().length + 1
        say(`p${count}`, { only, ageMs: 1 })
        await pass((only < 0 ? 1 : 2) * MINUTE + 1_000)
        expect(feed.shown()).to.have.length(count)
      }
    })
  })

  describe('with sources', () => {
    it('follow catches up without reading either node again', async () => {
      const { fill, startFollowing, requests } = create(2)
      fill(1_000, (index) => (index % 3) - 1)
      const options = { after: new Date(0), strategy: sources(2), intervalMs: MINUTE }
      const { texts, ends } = await startFollowing(options)
      expect([texts, ends]).to.deep.equal([posts(0, 1_000), ['complete']])
      expect(requests()).to.have.length(2 * 7)
    })

    it('follow reads what a merge has missed at a node, once that is back', async () => {
      const { world, say, startFollowing, pass } = create(2)
      const { texts, ends } = await startFollowing({ after: new Date(0), strategy: sources(2) })
      FAULTS.down(world, 1, 2 * MINUTE)
      say('p0', { only: 1, ageMs: 1 })
      for (const data of posts(1, 111)) {
        await pass(1_000)
        say(data)
        if (data === 'p10') expect(ends.at(-1)).to.equal('unverifiable')
      }
      await pass(2 * MINUTE)
      expect([texts, ends.at(-1)]).to.deep.equal([[...posts(1, 111), 'p0'], 'complete'])
    })

    it('a feed downloads no post twice, also after a pause', async () => {
      const { fill, say, open, pass, downloaded } = create(2)
      fill(5)
      const feed = await open({ strategy: sources(2) })
      for (const data of posts(5, 10)) {
        say(data, { bytes: 50_000 })
        await pass(7_000)
      }
      feed.leave()
      await pass(1_000)
      const leave = feed.watch()
      await pass(MINUTE)
      leave()
      expect([feed.shown(), Math.floor(downloaded() / 50_000)]).to.deep.equal([posts(0, 10), 5])
    })

    it('a feed reads a page again at a third node, which the merge may have gone on without', async () => {
      const { world, fill, open, pass } = create(3)
      fill(100, (index) => (index % 10 ? -1 : 2))
      const feed = await open({
        strategy: sources(3),
        around: new Date(Date.now() - 90.5 * MINUTE)
      })
      FAULTS.down(world, 2, 20_000)
      await world.waitFor(feed.loadNewer(), MINUTE)
      await pass(40_000)
      expect(feed.shown()).to.include.members(['p30', 'p40'])
    })

    it('a feed is partial while the second node is down, but not for the third', async () => {
      const { world, fill, say, open, pass } = create(3)
      fill(5)
      const feed = await open({ strategy: sources(3) })
      FAULTS.down(world, 2, FOREVER_MS)
      await pass(2 * MINUTE)
      expect(feed.getState().isPartial).to.equal(false)
      FAULTS.down(world, 1, 2 * MINUTE)
      say('p5', { only: 1, ageMs: 1 })
      await pass(10_000)
      expect(feed.getState().isPartial).to.equal(true)
      for (const data of posts(6, 126)) {
        say(data)
        await pass(1_000)
      }
      await pass(2 * MINUTE)
      expect([feed.shown(), feed.getState().isPartial]).to.deep.equal([posts(0, 126), false])
    })
  })

  describe('a node that is away', () => {
    for (const leavesMs of [50, 250, 450]) {
      it(`is read again for a feed that was left ${leavesMs} ms into catching up with it`, async () => {
        const { world, network, fill, open, pass, requests } = create(2)
        fill(400, (index) => (index % 10 === 5 ? 1 : -1))
        FAULTS.down(world, 1, MINUTE)
        const feed = await open({ pageSize: 50 })
        await feed.loadAll()
        const { length } = network.exchanges
        const isAsked = () => requests(length).some(({ socket }) => socket.node === 1)
        await world.passUntil(isAsked, 3 * MINUTE, 50)
        await pass(leavesMs)
        feed.leave()
        await pass(200)
        const leave = feed.watch()
        await world.passUntil(() => !feed.getState().isPartial, MINUTE, 50)
        leave()
        expect(feed.shown()).to.deep.equal(posts(0, 400))
      })
    }

    it("gives an older page the posts that have the time of the list's first one", async () => {
      const { world, say, open, pass } = create(2)
      posts(0, 40).forEach((data, index) => say(data, { only: index % 2 ? 1 : -1, ageMs: MINUTE }))
      const feed = await open({ pageSize: 5 })
      FAULTS.down(world, 1, MINUTE)
      await feed.loadAll()
      await pass(3 * MINUTE)
      expect(feed.shown()).to.have.members(posts(0, 40))
    })

    for (const [away, fault] of [
      [0, 'down'],
      [1, 'hung'],
      [1, 'silent']
    ] as const) {
      it(`makes a feed partial until node ${away} is no longer ${fault}, and has filled all of it${away ? ' [slow]' : ''}`, async () => {
        const { world, fill, say, open, pass } = create(2)
        fill(300, (index) => (index % 3 === 1 ? away : -1))
        FAULTS[fault](world, away, 3 * MINUTE)
        const feed = await open()
        await feed.loadAll()
        say('p300', { only: away, ageMs: 1 })
        await pass(MINUTE)
        say('p301')
        await pass(5_000)
        expect(feed.getState()).to.include({ isPartial: true, error: undefined })
        expect(feed.shown()).to.have.length(201)
        await pass(4 * MINUTE)
        expect([feed.shown(), feed.getState().isPartial]).to.deep.equal([posts(0, 302), false])
        const partial = feed.states.filter(({ isPartial }) => !isPartial).slice(1)
        expect(partial.map(({ messages }) => messages.length)).to.deep.equal([302])
      })
    }

    it('makes a live feed partial, also across a pause', async () => {
      const { world, fill, say, open, pass } = create(2)
      fill(5)
      const feed = await open()
      FAULTS.down(world, 1, 10 * MINUTE)
      await pass(7_000)
      expect(feed.getState().isPartial).to.equal(true)
      say('p5', { only: 1, ageMs: 1 })
      for (const data of posts(6, 126)) {
        await pass(1_000)
        say(data)
      }
      await pass(5_000)
      feed.leave()
      await pass(10 * MINUTE)
      setting.keep({
        close: (
          (leave) => async () =>
            leave()
        )(feed.watch())
      })
      await pass(5_000)
      expect([feed.shown(), feed.getState().isPartial]).to.deep.equal([posts(0, 126), false])
    })

    it('does not count if it forbids reading, but then nothing is dropped', async () => {
      const { world, fill, remove, open, pass } = create(2)
      fill(5)
      const feed = await open()
      const rule = {
        service: 'store',
        by: 'forbidden',
        perTenSeconds: 0,
        forMs: FOREVER_MS
      } as const
      world.apply({ kind: 'refusal', nodes: [1], ...rule })
      remove('p2')
      await pass(6 * MINUTE)
      expect([feed.shown(), feed.getState().isPartial]).to.deep.equal([posts(0, 5), false])
    })

    it('is read for the older pages too once it allows that again', async () => {
      const { world, fill, open, pass } = create(2)
      fill(300, (index) => (index % 10 === 1 ? 1 : -1))
      const rule = { service: 'store', by: 'forbidden', perTenSeconds: 0, forMs: MINUTE } as const
      world.apply({ kind: 'refusal', nodes: [1], ...rule })
      const feed = await open()
      await feed.loadAll()
      await pass(3 * MINUTE)
      expect(feed.shown()).to.deep.equal(posts(0, 300))
    })

    it('does not cost a reader who has scrolled the list, if it has hundreds of further posts', async () => {
      const { world, fill, open, pass } = create(2)
      fill(500, (index) => (index >= 190 && index < 490 ? 1 : -1))
      FAULTS.down(world, 1, MINUTE)
      const feed = await open()
      await feed.loadAll()
      await pass(3 * MINUTE)
      expect(feed.shown()).to.deep.equal(posts(0, 500))
    })

    it('is not one that answers late now and then', async () => {
      const { network, fill, open, pass } = create(2)
      fill(5)
      const { states } = await open()
      for (let count = 0; count < 5; count++) {
        network.delaysMs.set(1, 3_000)
        await pass(7_000)
        network.delaysMs.clear()
        await pass(2 * MINUTE)
      }
      expect(states).to.have.length(2)
    })

    it('is read by follow from its start on, and each message is delivered once', async () => {
      const { world, fill, startFollowing, pass } = create(2)
      fill(700, (index) => (index % 2 ? 0 : -1))
      FAULTS.down(world, 0, MINUTE)
      const { texts, ends } = await startFollowing({ after: new Date(Date.now() - 601.5 * MINUTE) })
      expect([texts.length, new Set(ends)]).to.deep.equal([300, new Set(['unverifiable'])])
      await pass(2 * MINUTE)
      expect([texts.length, ends.at(-1)]).to.deep.equal([600, 'complete'])
      expect(texts).to.have.members(posts(100, 700))
    })

    it('is not needed for follow to be complete as soon as both have answered', async () => {
      const { fill, startFollowing } = create(2)
      fill(5, (index) => index % 2)
      const { texts, ends } = await startFollowing({ after: new Date(0), intervalMs: MINUTE })
      expect(ends).to.deep.equal(['unverifiable', 'complete'])
      expect(texts).to.have.members(posts(0, 5))
    })
  })

  describe('the first page', () => {
    for (const slow of [0, 1]) {
      it(`does not wait for node ${slow}, and gets its posts when they come`, async () => {
        const { network, fill, open, pass } = create(2)
        fill(10, (index) => (index === 4 ? slow : -1))
        const { readyMs: usualMs } = await open()
        network.delaysMs.set(slow, 3_000)
        const feed = await open()
        expect(feed.readyMs).to.be.below(usualMs + (slow ? 200 : 600))
        expect([feed.states[1]!.messages.length, feed.states[1]!.isPartial]).to.deep.equal([
          9,
          true
        ])
        await pass(15_000)
        expect([feed.shown(), feed.getState().isPartial]).to.deep.equal([posts(0, 10), false])
      })
    }

    it('is whole at once if the nodes agree', async () => {
      const { fill, open, pass } = create(2)
      fill(50)
      const { states } = await open({ hasFilter: true })
      await pass(10 * MINUTE)
      expect(states.map(({ isPartial }) => isPartial)).to.deep.equal([false, false])
    })

    it('downloads no post or junk twice if the nodes differ', async () => {
      const { fill, open, pass, downloaded } = create(2)
      fill(12, (index) => (index % 3) - 1, 50_000)
      const decode = (message: Parameters<typeof codec.decode>[0]) =>
        message.payload[2] === 0x30 ? expect.fail('junk') : codec.decode(message)
      const feed = await open({ codec: { ...codec, decode } })
      await pass(3 * MINUTE)
      expect(feed.shown()).to.deep.equal([...posts(0, 10), 'p11'])
      expect(downloaded()).to.be.below(12.9 * 50_000)
    })

    it('is read again from both nodes, instead of filling a large hole', async () => {
      const { fill, open, downloaded } = create(2)
      fill(1_000, (index) => (index >= 50 && index < 995 ? 1 : -1), 1_000)
      const feed = await open()
      expect([feed.shown(), feed.getState().isPartial]).to.deep.equal([posts(980, 1_000), false])
      expect(downloaded()).to.be.below(130_000)
    })

    it('stays if such a hole is in an older page', async () => {
      const { world, fill, open, pass } = create(2)
      fill(1_000, (index) => (index >= 50 && index < 955 ? 1 : -1))
      const feed = await open()
      await world.waitFor(feed.loadOlder().then(feed.loadOlder), MINUTE)
      await pass(5_000)
      expect(feed.shown()).to.deep.equal(posts(940, 1_000))
    })
  })

  describe('the review', () => {
    it('drops a post that both nodes lack, and lists it again if it comes back', async () => {
      const { network, nodes, fill, remove, open, pass } = create(2)
      fill(5)
      const feed = await open()
      remove('p0')
      remove('p2', [nodes[0]!])
      remove('p4')
      await pass(MINUTE)
      expect(feed.shown()).to.deep.equal(posts(1, 4))
      for (const { message, pubsubTopic } of network.archive.rows.slice(-5)) {
        nodes[1]!.archive.add(message, pubsubTopic)
      }
      await pass(MINUTE)
      expect(feed.shown()).to.deep.equal(posts(0, 5))
    })

    it('fills the page again if it has dropped all of it', async () => {
      const { fill, remove, open, pass } = create(2)
      fill(80)
      const feed = await open()
      posts(55, 80).forEach((data) => remove(data))
      await pass(MINUTE)
      expect(feed.shown()).to.deep.equal(posts(35, 55))
    })

    it('covers 100 older posts in turn, and starts again at the newest of them', async () => {
      const { fill, say, remove, open, pass, network, requests } = create(2)
      fill(350)
      const feed = await open({ pageSize: 350, hasFilter: true })
      const { length } = network.exchanges
      const countLists = () =>
        requests(length).filter(({ answerBytes }) => answerBytes > 1_500).length
      say('late', { only: 1, ageMs: 345.5 * MINUTE })
      await pass(6 * MINUTE)
      expect([feed.shown().length, countLists()]).to.deep.equal([350, 2 * 4])
      await pass(MINUTE)
      expect(feed.shown()).to.deep.equal([...posts(0, 6), 'late', ...posts(6, 350)])
      remove('p200')
      remove('p100', [network.apart.get(0)!])
      await pass(MINUTE)
      expect(feed.shown()).to.include('p100').and.not.include('p200')
    })

    it('takes one request at each node for 100 posts, even if there are older ones', async () => {
      const { fill, open, pass, network, requests } = create(2)
      fill(150)
      await open({ pageSize: 100, hasFilter: true })
      const { length } = network.exchanges
      await pass(10 * MINUTE)
      expect(requests(length)).to.have.length.at.most(16)
    })

    it('goes on if the posts have expired', async () => {
      const { nodes, fill, open, pass } = create(1)
      fill(300)
      const feed = await open({ pageSize: 300 })
      nodes[0]!.archive.keep(10)
      await pass(3 * MINUTE)
      expect(feed.shown()).to.deep.equal(posts(290, 300))
    })

    it('slows from one minute to five, and speeds up after a change', async () => {
      const { network, fill, say, open, pass, requests } = create(1)
      fill(100)
      await open({ pageSize: 100 })
      const times = [0]
      for (let seconds = 10; seconds <= 1_300; seconds += 10) {
        const { length } = network.exchanges
        if (seconds === 1_100) say('news')
        await pass(10_000)
        if (requests(length).some(({ answerBytes }) => answerBytes > 3_000)) times.push(seconds)
      }
      const pauses = times.slice(1).map((time, index) => Math.round((time - times[index]!) / 60))
      expect(pauses).to.deep.equal([1, 2, 4, 5, 5, 1, 2])
    })

    for (const [name, nodeOptions, options] of [
      ['', {}, {}],
      [' with sameHistory', { sameHistory: true }, {}],
      [' with sources(1)', {}, { strategy: sources(1) }]
    ] as const) {
      it(`runs at once for an initial page and for a kept list${name}`, async () => {
        const { fill, remove, open, readPage, pass } = create(2)
        fill(5)
        const initialPage = JSON.parse(JSON.stringify(await readPage()))
        remove('p1')
        const feed = await open({ initialPage, ...options }, nodeOptions)
        expect(feed.states.map(({ messages }) => messages.length)).to.deep.equal([5, 4])
        feed.leave()
        remove('p3')
        await pass(1_000)
        const leave = feed.watch()
        await pass(2_000)
        leave()
        expect(feed.shown()).to.deep.equal(['p0', 'p2', 'p4'])
      })
    }

    it('runs in the middle of history too', async () => {
      const { fill, remove, open, readPage, pass } = create(2)
      fill(100)
      const around = new Date(Date.now() - 51.5 * MINUTE)
      const initialPage = await readPage({ around })
      remove('p50')
      const feed = await open({ initialPage, around })
      expect(feed.shown()).to.deep.equal([...posts(39, 50), ...posts(51, 60)])
      remove('p59')
      await pass(MINUTE)
      expect(feed.shown()).to.deep.equal([...posts(38, 50), ...posts(51, 59)])
    })

    for (const away of [[0], [1], [0, 1]]) {
      it(`drops nothing while node ${away.join(' and ')} is down, even with a stand-in, but soon after`, async () => {
        const { world, fill, remove, open, pass } = create(3)
        fill(5)
        const feed = await open()
        await pass(8 * MINUTE)
        away.forEach((node) => FAULTS.down(world, node, 6 * MINUTE))
        remove('p2')
        await pass(6 * MINUTE - 1_000)
        expect(feed.shown()).to.deep.equal(posts(0, 5))
        await pass(80_000)
        expect(feed.shown()).to.deep.equal(['p0', 'p1', 'p3', 'p4'])
      })
    }

    it('runs after a reconnect', async () => {
      const { world, fill, remove, open, pass } = create(1)
      fill(5)
      const feed = await open()
      await pass(8 * MINUTE)
      FAULTS.down(world, 0, 1_000)
      remove('p2')
      await pass(15_000)
      expect(feed.shown()).to.deep.equal(['p0', 'p1', 'p3', 'p4'])
    })

    it('keeps what only a third source has', async () => {
      const { fill, open, pass } = create(3)
      fill(5, (index) => (index === 2 ? 2 : -1))
      const feed = await open({ strategy: sources(3) })
      await pass(4 * MINUTE)
      expect(feed.states.map(({ messages }) => messages.length)).to.deep.equal([0, 5])
    })

    it('keeps a post that has only just arrived', async () => {
      const { say, remove, open, pass } = create(1)
      const feed = await open()
      await pass(40_000)
      say('news')
      await pass(4_000)
      remove('news')
      await pass(30_000)
      expect(feed.shown()).to.deep.equal(['news'])
      await pass(2 * MINUTE)
      expect(feed.shown()).to.deep.equal([])
    })

    it('lets follow deliver a late message once, none from before its start, and none again', async () => {
      const { fill, say, remove, startFollowing, pass } = create(2)
      fill(5)
      const { texts } = await startFollowing({ after: new Date(Date.now() - 4.5 * MINUTE) })
      say('early', { ageMs: 5 * MINUTE })
      say('late', { only: 1, ageMs: 4 * MINUTE })
      remove('p3')
      await pass(4 * MINUTE)
      expect(texts).to.deep.equal([...posts(2, 5), 'late'])
    })

    for (const hasFilter of [false, true]) {
      it(`costs an idle feed little ${hasFilter ? 'with' : 'without'} a filter [slow]`, async () => {
        const { network, fill, open, pass, requests } = create(2)
        fill(100)
        await open({ hasFilter, pageSize: 100 })
        const { length } = network.exchanges
        await pass(30 * MINUTE)
        const [lists, polls] = [true, false].map(
          (isList) => requests(length).filter((one) => one.answerBytes > 1_000 === isList).length
        )
        expect(lists).to.be.at.most(2 * 7)
        expect(polls).to.be.at.most(hasFilter ? 125 : 600)
      })
    }
  })

  describe('follow without a start', () => {
    for (const skewMs of [0, 2 * MINUTE, 1_440 * MINUTE]) {
      for (const count of [0, 5]) {
        it(`gets new posts and none of ${count} old ones, with a clock that is ${skewMs} ms ahead`, async () => {
          const { fill, say, startFollowing, pass } = create(2, { skewMs })
          fill(count, (index) => (index > 2 ? 1 : -1))
          const { texts } = await startFollowing()
          say('news')
          await pass(2 * MINUTE)
          expect(texts).to.deep.equal(['news'])
        })
      }
    }

    for (const [name, options] of [
      ['takes over', {}],
      ['is the one source', { strategy: sources(1) }],
      ['is one of two sources', { strategy: sources(2) }]
    ] as const) {
      it(`leaves out the old posts of a node that was away at its start, and then ${name}`, async () => {
        const { world, fill, say, startFollowing, pass } = create(2)
        fill(5, () => 0)
        FAULTS.down(world, 0, 20_000)
        const { texts } = await startFollowing(options)
        await pass(15_000)
        FAULTS.down(world, 1, MINUTE)
        say('news')
        await pass(3 * MINUTE)
        expect(texts).to.deep.equal(['news'])
      })
    }

    it('delivers what is posted during an outage at its start', async () => {
      const { world, fill, say, startFollowing, pass } = create(1)
      fill(5)
      FAULTS.down(world, 0, MINUTE)
      const { texts } = await startFollowing()
      say('meanwhile')
      await pass(2 * MINUTE)
      expect(texts).to.deep.equal(['meanwhile'])
    })

    for (const skewMs of [0, 10 * MINUTE]) {
      it(`leaves out the old posts of a node that was away at its start, with a skew of ${skewMs} ms`, async () => {
        const { world, fill, say, startFollowing, pass } = create(2, { skewMs })
        fill(5, () => 0)
        FAULTS.down(world, 0, 2 * MINUTE)
        const { texts } = await startFollowing()
        say('news')
        await pass(4 * MINUTE)
        expect(texts).to.deep.equal(['news'])
      })
    }
  })
})
