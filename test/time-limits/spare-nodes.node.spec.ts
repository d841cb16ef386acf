import { expect } from 'chai'
import { openChannel, text } from 'waku-light/channel'
import {
  createFeed,
  type DecodedPage,
  type FeedOptions,
  type FeedState,
  type PageOptions,
  parallel,
  StoreClient,
  type StoreProgress,
  sources,
  type WalkOptions
} from 'waku-light/store'
import { Archive } from '../helpers/archive.ts'
import { collect } from '../helpers/collect.ts'
import { warningsOf } from '../helpers/warnings.ts'
import { FAULTS, HISTORY, Setting } from './bad-nodes.ts'
import { NETWORK } from './network.ts'
import { TOPICS } from './unequal-scenario.ts'

const codec = text()
const OUTAGE_MS = 3_600_000
const STRATEGIES = { none: undefined, parallel: parallel(4) }
const OLDEST_FIRST = Array.from({ length: 130 }, (_, index) => `message ${129 - index}`)

/** The age of the history's messages, which are numbered from the newest on. */
const ageOf = (index: number): number => 30_000_000 + 600_000 * index

describe('a spare node with a shorter history, in a simulation', () => {
  let setting: Setting
  afterEach(() => setting.close())

  /** The first node has 130 messages, and the others the newest ones. It is down for a time. */
  async function start(downMs: number, counts = [30]) {
    setting = new Setting(1 + counts.length)
    const { world } = setting
    const { network } = world
    for (const [index, count] of counts.entries()) {
      const archive = new Archive()
      for (const { message, pubsubTopic } of network.archive.rows.slice(0, count)) {
        archive.add(message, pubsubTopic)
      }
      network.apart.set(index + 1, { archive, isCutOff: false })
    }
    if (downMs > 0) {
      FAULTS.down(world, 0, downMs)
    }
    const node = setting.keep(await world.createNode())
    const store = new StoreClient(node)
    const run = <T>(call: Promise<T>): Promise<T> => world.waitFor(call, 40_000)
    const scroll = async (options: PageOptions = {}) => {
      const pages: DecodedPage<string>[] = []
      do {
        pages.push(
          await run(store.page(HISTORY, { ...options, codec, before: pages.at(-1)?.older }))
        )
      } while (pages.at(-1)!.older)
      return summarize(pages)
    }
    const read = async (options: WalkOptions) =>
      summarize(await run(collect(store.queryPages(HISTORY, { pageLimit: 20, ...options }))))
    const countRequests = (index: number): number =>
      network.exchanges.filter(
        ({ service, socket }) => service === 'store' && socket.node === index
      ).length
    return { world, node, store, run, scroll, read, countRequests }
  }

  describe('and a feed that opens in the middle', () => {
    const dateOf = (index: number) => new Date(Date.now() - ageOf(index) - 300_000)
    function open(
      store: StoreClient,
      options: Pick<FeedOptions<string>, 'around' | 'initialPage'>
    ) {
      const feed = createFeed(store, HISTORY, { codec, around: undefined, ...options })
      const states: FeedState<string>[] = []
      const leave = feed.subscribe((state) => states.push(state))
      setting.keep({ close: async () => leave() })
      return { ...feed, states, shown: () => feed.getState().messages.map(({ data }) => data) }
    }

    for (const isFromServer of [false, true]) {
      it(`waits for the first node if the spare lacks the place${isFromServer ? ', also with its page' : ''}`, async () => {
        const { world, store, run } = await start(60_000)
        const around = dateOf(99)
        const initialPage = isFromServer ? await run(store.page(HISTORY, { codec, around })) : null
        const feed = open(store, { around, initialPage })
        await world.clock.pass(40_000)
        expect(feed.getState().status).to.equal('loading')
        expect(feed.getState().error).to.include({ code: 'ERR_NO_USABLE_PEER' })
        await world.clock.pass(60_000)
        expect([feed.shown(), feed.getState().error]).to.deep.equal([
          OLDEST_FIRST.slice(20, 40),
          undefined
        ])
      })
    }

    it('asks the first node if the spare has become the preferred one', async () => {
      const { world, store } = await startAfterFailover()
      const feed = open(store, { around: dateOf(99) })
      await world.clock.pass(2_000)
      expect(feed.shown()).to.deep.equal(OLDEST_FIRST.slice(20, 40))
    })

    it('waits for a first node that is only slow', async () => {
      const { world, store, run } = await start(0)
      world.network.delaysMs.set(0, 3_000)
      const feed = open(store, { around: dateOf(99) })
      await world.clock.pass(30_000)
      await run(feed.loadNewer())
      expect(feed.shown()).to.deep.equal(OLDEST_FIRST.slice(20, 60))
      expect(feed.states.filter(({ error }) => error)).to.deep.equal([])
    })

    it('leaves no hole if the first node goes away before loadNewer', async () => {
      const { world, store, run } = await start(0)
      const feed = open(store, { around: dateOf(99) })
      await world.clock.pass(2_000)
      FAULTS.down(world, 0, 30_000)
      const loading = feed.loadNewer()
      await world.clock.pass(25_000)
      expect(feed.shown()).to.deep.equal(OLDEST_FIRST.slice(20, 40))
      expect(feed.getState().error).to.be.an('error')
      await run(loading)
      expect(feed.shown()).to.deep.equal(OLDEST_FIRST.slice(20, 60))
    })

    it('uses the spare if that has the place, and gets the older messages later', async () => {
      const { world, store, run } = await start(60_000)
      const feed = open(store, { around: dateOf(24) })
      await world.clock.pass(10_000)
      await run(feed.loadNewer())
      expect(feed.shown()).to.deep.equal(OLDEST_FIRST.slice(100))
      expect(feed.getState()).to.include({ hasOlder: false, hasNewer: false, error: undefined })
      await world.clock.pass(90_000)
      await run(feed.loadOlder())
      expect(feed.shown()).to.deep.equal(OLDEST_FIRST.slice(80))
    })
  })

  /** The spare node is the preferred one, and the first is back. */
  async function startAfterFailover(counts?: number[]) {
    const started = await start(3_000, counts)
    await started.run(started.store.count(HISTORY))
    await started.world.clock.pass(10_000)
    return started
  }

  const summarize = (pages: readonly { messages: readonly unknown[]; completeness: string }[]) =>
    `${pages.flatMap(({ messages }) => messages).length} ${pages.at(-1)!.completeness}`

  it('is not asked while the first node works', async () => {
    const { scroll, read, countRequests } = await start(0)
    const warnings = await warningsOf(async () => {
      expect([await scroll(), await read({})]).to.deep.equal(['130 complete', '130 complete'])
    })
    expect([countRequests(1), warnings]).to.deep.equal([0, []])
  })

  it('hands over to the first node, and stays the preferred one', async () => {
    const { store, run, scroll, countRequests } = await startAfterFailover()
    const warnings = await warningsOf(async () => {
      expect(await scroll()).to.equal('130 complete')
      expect(await run(store.last(HISTORY, 100, { codec }))).to.have.length(100)
    })
    expect(warnings).to.deep.equal([])
    const before = countRequests(0)
    await run(store.page(HISTORY))
    expect(countRequests(0)).to.equal(before)
  })

  for (const [name, strategy] of Object.entries({ ...STRATEGIES, sources: sources(1) })) {
    it(`never has the last word with the strategy ${name}${strategy ? ' [slow]' : ''}`, async () => {
      const { world, read } = await startAfterFailover()
      expect(await read({ strategy, direction: 'backward' })).to.equal('130 complete')
      expect(await read({ strategy })).to.equal(
        name === 'sources' ? '130 complete' : '30 unverifiable'
      )
      FAULTS.down(world, 0, OUTAGE_MS)
      for (const direction of ['forward', 'backward'] as const) {
        expect(await read({ strategy, direction })).to.equal('30 unverifiable')
      }
    })
  }

  it('has a forward query confirmed if it lacks nothing', async () => {
    const { world, read } = await startAfterFailover([130])
    expect(await read({})).to.equal('130 complete')
    FAULTS.down(world, 0, OUTAGE_MS)
    const timeStart = new Date(Date.now() - ageOf(9) - 60_000)
    const store = new StoreClient(setting.keep(await world.createNode()))
    const pages = await world.waitFor(collect(store.queryPages({ ...HISTORY, timeStart })), 40_000)
    expect(summarize(pages)).to.equal('10 unverifiable')
  })

  it('hands over at the first attempt after a restart of the first node', async () => {
    const { world, scroll } = await start(10_000)
    expect([await scroll(), await scroll()]).to.deep.equal(['30 unverifiable', '30 unverifiable'])
    await world.clock.pass(15_000)
    expect(await scroll()).to.equal('130 complete')
  })

  it('gives last and query what it has, with one warning', async () => {
    const { store, run } = await start(OUTAGE_MS)
    const warnings = await warningsOf(async () => {
      expect(await run(store.last(HISTORY, 100))).to.have.length(30)
      expect(await run(collect(store.query(HISTORY, { direction: 'backward' })))).to.have.length(30)
    })
    expect(warnings).to.have.length(1)
    expect(warnings[0]).to.include('older messages may be missing')
  })

  it('leaves time for its page within timeoutMs', async () => {
    const { world, scroll } = await startAfterFailover()
    FAULTS.hung(world, 0, OUTAGE_MS)
    expect(await scroll({ timeoutMs: 1_000, size: 50 })).to.equal('30 unverifiable')
  })

  for (const timeoutMs of [undefined, 3_000]) {
    it(`ends a query without an error if the first node stalls after a page, with timeoutMs ${timeoutMs}`, async () => {
      const { world, read } = await startAfterFailover()
      const onProgress = ({ type, detail }: StoreProgress): void => {
        if (type === 'store:page' && detail.peerId === setting.peerId(0)) {
          FAULTS.hung(world, 0, OUTAGE_MS)
        }
      }
      expect(await read({ direction: 'backward', timeoutMs, onProgress })).to.equal(
        '49 unverifiable'
      )
    })
  }

  /** Of 60 messages on two shards, the spare node lacks the older ones of the only shard that the first node serves. */
  async function startWithShards(downMs: number) {
    const shards = [0, 1]
    setting = new Setting(2, { shards })
    const { world } = setting
    const since = [BigInt(Date.now() - ageOf(9) - 1_000) * 1_000_000n, 0n]
    world.network.shards.set(1, shards)
    world.network.apart.set(1, { archive: new Archive(), isCutOff: false, since })
    for (let index = 0; index < 60; index++) {
      world.network.publish(TOPICS[index % 2]!, setting.payload(), ageOf(index))
    }
    if (downMs > 0) {
      FAULTS.down(world, 0, downMs)
    }
    const node = await world.createNode({ network: { clusterId: NETWORK.clusterId, shards } })
    return { world, store: new StoreClient(setting.keep(node)) }
  }

  it('hands over each shard where its own history of that shard ends', async () => {
    const { world, store } = await startWithShards(0)
    // The second call knows that only the spare node serves both shards.
    for (let call = 0; call < 2; call++) {
      const messages = await world.waitFor(store.last({ contentTopics: TOPICS }, 100), 40_000)
      expect(messages).to.have.length(60)
    }
  })

  it('lets a feed fill the holes of one shard in all its pages [slow]', async () => {
    const { world, store } = await startWithShards(60_000)
    const feed = createFeed(store, { contentTopics: TOPICS }, { codec, pageSize: 10 })
    const leave = feed.subscribe(() => {})
    await world.clock.pass(10_000)
    while (feed.getState().hasOlder) {
      await world.waitFor(feed.loadOlder(), 10_000)
    }
    expect(feed.getState().messages).to.have.length(35)
    await world.clock.pass(180_000)
    leave()
    const all = Array.from({ length: 60 }, (_, index) => `message ${189 - index}`)
    expect(feed.getState().messages.map(({ data }) => data)).to.deep.equal(all)
  })

  it('hands over to the second node while the first is away', async () => {
    const { world, store, run, scroll } = await start(OUTAGE_MS, [60, 30])
    FAULTS.down(world, 1, 5_000)
    expect(await run(store.count(HISTORY))).to.equal(30)
    await world.clock.pass(10_000)
    expect(await scroll()).to.equal('60 unverifiable')
  })

  it('does not hand a forward query over to the second node', async () => {
    const { world, store, run, read } = await start(OUTAGE_MS, [60, 0])
    FAULTS.down(world, 1, 5_000)
    expect(await run(store.count(HISTORY))).to.equal(0)
    await world.clock.pass(10_000)
    const onProgress = ({ type, detail }: StoreProgress): void => {
      if (type === 'store:page' && detail.count > 0) {
        world.link.refusing.clear()
      }
    }
    expect(await read({ onProgress })).to.equal('0 unverifiable')
  })

  it('has the last word if it is named, or if the first node is removed or has another shard', async () => {
    const { world, node, scroll } = await start(3_000)
    expect(await scroll({ peerId: setting.peerId(1) })).to.equal('30 complete')
    world.network.shards.set(0, [1])
    world.network.apart.set(0, { archive: new Archive(), isCutOff: true })
    await world.clock.pass(10_000)
    expect(await scroll()).to.equal('30 complete')
    world.network.shards.delete(0)
    node.removeServiceNode(setting.peerId(0))
    FAULTS.down(world, 0, OUTAGE_MS)
    node.addServiceNode(setting.addresses[0]!) // It is now listed last.
    expect(await scroll()).to.equal('30 complete')
  })

  it('hides no hole after a place that it does not reach back to', async () => {
    const { store, run } = await startAfterFailover()
    const at = (index: number) => new Date(Date.now() - ageOf(index))
    for (const place of [{ around: at(80) }, { after: at(80) }, { after: new Date(0) }]) {
      const { messages, older, completeness } = await run(store.page(HISTORY, { codec, ...place }))
      const seen = [messages[0]!.data, older, completeness]
      expect(seen).to.deep.equal(['message 29', undefined, 'unverifiable'])
    }
    const page = await run(store.page(HISTORY, { codec, around: at(27) }))
    expect([page.messages[0]!.data, page.completeness]).to.deep.equal(['message 36', 'complete'])
  })

  it('reports that messages may have expired if it does not reach back to a position', async () => {
    const { store, run } = await startAfterFailover()
    // The positions of `sources` name no node.
    const pages = store.queryPages(HISTORY, { strategy: sources(2), pageLimit: 20 })
    const { position } = (await run(pages.next())).value
    await pages.return(undefined)
    const types: string[] = []
    const onProgress = ({ type }: StoreProgress) => types.push(type)
    expect(await run(collect(store.query(HISTORY, { position, onProgress })))).to.have.length(30)
    expect(types).to.include('store:may-have-expired')
  })

  it('lets follow report that messages may have expired, without asking the first node', async () => {
    const { world, store, countRequests } = await startAfterFailover()
    const { message, hash } = world.network.archive.rows[80]!
    const after = { timestamp: message.timestamp, messageHash: Buffer.from(hash, 'hex') }
    const types: string[] = []
    const messages = store.follow(HISTORY, { after, onProgress: ({ type }) => types.push(type) })
    const reading = collect(messages)
    await world.clock.pass(10_000)
    await messages.return(undefined)
    expect(await reading).to.have.length(30)
    expect(types).to.include('store:may-have-expired')
    expect(countRequests(0)).to.equal(0)
  })

  for (const [count, isFromServer] of [
    [30, false],
    [0, false],
    [5, true]
  ] as const) {
    it(`lets a feed with ${count} of its messages go on when the first node is back${count === 30 ? '' : ' [slow]'}`, async () => {
      const { world, store, run } = await start(60_000, [count])
      const initialPage = isFromServer ? await run(store.page(HISTORY, { codec })) : undefined
      const feed = createFeed(store, HISTORY, { codec, initialPage })
      const leave = feed.subscribe(() => {})
      const loadAll = async (): Promise<string[]> => {
        while (feed.getState().hasOlder) {
          await run(feed.loadOlder())
        }
        return feed.getState().messages.map(({ data }) => data)
      }
      await world.clock.pass(10_000)
      expect(await loadAll()).to.have.length(count)
      expect(feed.getState().error).to.equal(undefined)
      await world.clock.pass(120_000)
      expect(feed.getState().messages).to.have.length(count || 20)
      // Now `follow` moves to the first node, and must not download its history.
      FAULTS.down(world, 1, OUTAGE_MS)
      await world.clock.pass(20_000)
      expect(feed.getState().messages).to.have.length(count || 20)
      expect(await loadAll()).to.deep.equal(OLDEST_FIRST)
      leave()
    })
  }

  const openAll = async ({ node, run }: Awaited<ReturnType<typeof start>>) => {
    const options = { codec, history: 'all', connect: async () => node } as const
    return setting.keep(await run(openChannel(HISTORY.contentTopics[0]!, options)))
  }

  it("does not end a channel's whole history while the first node is only slow", async () => {
    const started = await start(0)
    started.world.network.delaysMs.set(0, 3_000)
    const channel = await openAll(started)
    await started.run(channel.synced())
    expect(channel.messages).to.have.length(130)
  })

  it("lets a whole history's consumer wait for a slow first node [slow]", async () => {
    const started = await start(0)
    started.world.network.delaysMs.set(0, 3_000)
    const channel = await openAll(started)
    const handled: string[] = []
    channel.consume('bot', ({ data }) => void handled.push(data)).catch(expect.fail)
    await started.world.clock.pass(60_000)
    expect(handled).to.deep.equal(OLDEST_FIRST)
  })

  it('lets a whole history wait for the first node of its own shard [slow]', async () => {
    const started = await start(0, [130, 30])
    const { network } = started.world
    network.shards.set(0, [1])
    network.apart.set(0, { archive: new Archive(), isCutOff: true })
    network.delaysMs.set(0, 300).set(1, 3_000)
    const channel = await openAll(started)
    await started.run(channel.synced())
    expect(channel.messages).to.have.length(130)
  })

  it('lets a whole history wait only once for a hung first node [slow]', async () => {
    const started = await start(0)
    started.world.network.publish(HISTORY.contentTopics[0]!, setting.payload(), 600_000)
    const channel = await openAll(started)
    await started.run(channel.synced())
    FAULTS.hung(started.world, 0, OUTAGE_MS)
    expect(await setting.time(() => channel.synced())).to.be.within(10_000, 16_000)
    for (let call = 0; call < 10; call++) {
      await started.world.clock.pass(20_000)
      expect(await setting.time(() => channel.synced())).to.be.below(1_000)
    }
  })

  for (const counts of [[30], [30, 30, 30]]) {
    it(`lets a channel compare with the first of ${counts.length + 1} nodes after half an hour [slow]`, async () => {
      const started = await start(1_800_000, counts)
      const channel = await openAll(started)
      await started.run(channel.synced())
      await started.world.clock.pass(1_700_000)
      expect(channel.messages).to.have.length(30)
      await started.world.clock.pass(240_000)
      expect(channel.messages).to.have.length(130)
    })
  }
})
