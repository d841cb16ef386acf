import { expect } from 'chai'
import { LightPushClient, StoreClient } from 'waku-light'
import { createMemoryArchive } from 'waku-light/archive'
import { uploadFile } from 'waku-light/files'
import { FilterClient } from 'waku-light/filter'
import { toPubsubTopic } from 'waku-light/message'
import { createReceiver, createResume } from 'waku-light/resume'
import { sources } from 'waku-light/store'
import { Archive } from '../helpers/archive.ts'
import { isLong } from '../helpers/property.ts'
import { CALLS, type CallName, FAULTS, HISTORY, ROOM, Setting } from './bad-nodes.ts'
import { NETWORK, PUBSUB_TOPIC } from './network.ts'
import type { WorldInit } from './world.ts'

const OUTAGE_MS = 3_600_000
/** The pauses before the calls: three in a row, and then some over ten minutes. */
const PAUSES_MS = [0, 0, 0, 30_000, 200_000, 370_000]

/** A node's first delay, a delay that is barely noticed, and the first delay of `sources`. */
const FIRST_MS = 4_000
const BARELY_MS = 500
const SOURCES_MS = 5_100
/** A merged read that can't show doubt waits this long for a node that says 429. */
const BUSY_MS = 12_000

interface Trouble {
  readonly fault: keyof typeof FAULTS
  readonly node: number
  /** True if the node fails after the app's first call. */
  readonly isLate: boolean
}

const TROUBLES = (Object.keys(FAULTS) as Trouble['fault'][]).flatMap((fault) =>
  [0, 1].flatMap((node) => [false, true].map((isLate): Trouble => ({ fault, node, isLate })))
)

/** `npm test` has only the calls of the two clients. */
const tagOf = (name: CallName) => (/^(push|page|query|count|has)/.test(name) ? '' : ' [slow]')

/** These throw while the first node is down, unless the nodes share their history. */
const needsFirst = (name: CallName) => name === 'query' || name === 'count'

/** Returns how long each of a series of calls takes. */
async function measure(name: CallName, isLate: boolean, sameHistory: boolean, trouble?: Trouble) {
  const setting = new Setting(2)
  const { world } = setting
  const fail = (): void => trouble && FAULTS[trouble.fault](world, trouble.node, OUTAGE_MS)
  try {
    if (!isLate) {
      fail()
    }
    const node = setting.keep(await world.createNode({ sameHistory }))
    const call = await world.waitFor(CALLS[name](setting, node), 40_000)
    if (isLate) {
      await setting.time(call)
      await world.clock.pass(3_000)
      fail()
    }
    const times: number[] = []
    for (const pauseMs of PAUSES_MS) {
      await world.clock.pass(pauseMs)
      times.push(await setting.time(call))
    }
    return times
  } finally {
    await setting.close()
  }
}

describe('one bad node out of two, in a simulation [long]', () => {
  for (const [index, name] of (Object.keys(CALLS) as CallName[]).entries()) {
    const usual = new Map<string, number[]>()
    const sample: Trouble = { fault: 'hung', node: index % 2, isLate: false }
    for (const trouble of isLong ? TROUBLES : [sample]) {
      const { fault, node, isLate } = trouble
      it(`delays ${name} only at first, if node ${node} ${isLate ? 'becomes' : 'is'} ${fault}${tagOf(name)}`, async () => {
        const sameHistory = node === 0 && needsFirst(name)
        const key = `${isLate} ${sameHistory}`
        usual.set(key, usual.get(key) ?? (await measure(name, isLate, sameHistory)))
        const times = await measure(name, isLate, sameHistory, trouble)
        const delays = times.map((ms, call) => ms - usual.get(key)![call]!)
        const text = `delays of ${delays.join(', ')} ms`
        const waitsForBusy = fault === 'busy' && node === 1 && /^(query|count)$/.test(name)
        expect(Math.max(...delays), text).to.be.at.most(
          waitsForBusy ? BUSY_MS : /sources/.test(name) ? SOURCES_MS : FIRST_MS
        )
        // Only its third refusal shows that a node is more than briefly busy.
        const noticed = delays.filter((ms) => ms > BARELY_MS)
        expect(noticed.length, text).to.be.at.most(fault === 'busy' && !waitsForBusy ? 2 : 1)
      })
    }
  }
})

describe('several service nodes, in a simulation', () => {
  let setting: Setting
  afterEach(() => setting.close())

  const start = async (nodeCount: number, init?: Partial<WorldInit>) => {
    setting = new Setting(nodeCount, init)
    const { world } = setting
    const node = setting.keep(await world.createNode())
    const store = new StoreClient(node)
    const lightPush = new LightPushClient(node, { store })
    const run = <T>(call: Promise<T>): Promise<T> => world.waitFor(call, 40_000)
    const confirm = () =>
      run(lightPush.push({ contentTopic: ROOM, payload: setting.payload() }, { confirm: 'stored' }))
    const prepare = (name: CallName) => run(CALLS[name](setting, node))
    /** The nodes that have got store requests during a task. */
    const askedIn = async (task: () => Promise<unknown>): Promise<number[]> => {
      const { length } = world.network.exchanges
      await task()
      const later = world.network.exchanges.slice(length).filter((one) => one.service === 'store')
      return [...new Set(later.map(({ socket }) => socket.node))]
    }
    /** Gives a node a history of its own, which lacks that of the others. */
    const setApart = (index: number, isCutOff: boolean): Archive => {
      const archive = new Archive()
      world.network.apart.set(index, { archive, isCutOff })
      return archive
    }
    return { world, node, store, lightPush, run, confirm, prepare, askedIn, setApart }
  }

  const oldMessage = (contentTopic: string) => ({
    contentTopic,
    payload: new TextEncoder().encode('rare'),
    timestamp: BigInt(Date.now() - 600_000) * 1_000_000n
  })

  for (const name of ['push', 'page', 'has', 'page with sources', 'synced'] as const) {
    it(`gets past three hung nodes out of four: ${name}${tagOf(name)}`, async () => {
      const { world, node } = await start(4)
      for (const index of [0, 1, 2]) {
        FAULTS.hung(world, index, OUTAGE_MS)
      }
      const ms = await setting.time(async () => (await CALLS[name](setting, node))())
      expect(ms).to.be.below(name === 'page with sources' ? 12_000 : 10_000)
    })
  }

  it('does not believe an empty second node after it has served other calls', async () => {
    const { world, node, store, run, confirm, askedIn, setApart } = await start(2)
    setApart(1, false)
    const receiver = createReceiver({ node, store, filter: new FilterClient(node) })
    const uses: Record<string, () => Promise<unknown>> = {
      confirm,
      peerId: () => run(store.page(HISTORY, { peerId: setting.peerId(1) })),
      sources: () => run(store.page(HISTORY, { strategy: sources(2) })),
      receiver: async () => {
        const subscription = receiver.subscribe({ contentTopic: ROOM }, () => {})
        await world.clock.pass(5_000)
        subscription.close()
      }
    }
    for (const [name, use] of Object.entries(uses)) {
      expect(await askedIn(use), name).to.include(1)
      expect((await run(store.page(HISTORY))).messages, name).to.have.length(20)
    }
    receiver.close()
  })

  for (const fault of ['hung', 'silent'] as const) {
    it(`asks a node that was ${fault} again when it is back, but keeps a read of one node at the other`, async () => {
      const { world, store, run, confirm, askedIn } = await start(2)
      const merge = async () => {
        const pages = store.queryPages(HISTORY, { strategy: sources(2) })
        const { value } = await run(pages.next())
        await pages.return(undefined)
        return value.sources.filter(({ state }: { state: string }) => state === 'dropped').length
      }
      FAULTS[fault](world, 0, 600_000)
      await run(store.page(HISTORY))
      expect([await merge(), await merge()]).to.deep.equal([1, 1])
      await world.clock.pass(780_000)
      expect(await merge()).to.equal(0)
      await confirm()
      const readOne = () => run(store.page(HISTORY, { strategy: sources(1) }))
      expect(await askedIn(readOne)).to.deep.equal([1])
    })
  }

  for (const outageMs of [60_000, 3_600_000]) {
    it(`confirms at the other node again after an outage of ${outageMs} ms, and stops probing it`, async () => {
      const { world, confirm, askedIn } = await start(2)
      FAULTS.hung(world, 1, outageMs)
      await confirm()
      await world.clock.pass(outageMs + 90_000)
      expect(await askedIn(() => world.clock.pass(120_000))).to.deep.equal([])
      expect(await askedIn(confirm)).to.deep.equal([1])
    })
  }

  for (const fault of ['hung', 'busy'] as const) {
    it(`waits for the copy at a distant node again when that is no longer ${fault}`, async () => {
      const { world, lightPush, run } = await start(2)
      const push = async (): Promise<string[]> => {
        const message = { contentTopic: ROOM, payload: setting.payload() }
        const { attempts } = await run(lightPush.push(message, { redundancy: 2 }))
        await world.clock.pass(5_000)
        return attempts.map(({ status }) => status)
      }
      FAULTS[fault](world, 1, 30_000)
      for (let count = 0; count < 4; count++) {
        expect(await push()).to.have.members(['published', fault === 'hung' ? 'unknown' : 'failed'])
      }
      await world.clock.pass(120_000)
      world.network.delaysMs.set(1, 600)
      await push()
      expect(await push()).to.deep.equal(['published', 'published'])
    })
  }

  for (const name of ['push with redundancy', 'push with confirm', 'page with sources'] as const) {
    it(`leaves no probe waiting after it is closed: ${name}`, async () => {
      const { world, node, run, prepare } = await start(2)
      world.network.delaysMs.set(1, Infinity)
      const call = await prepare(name)
      for (let count = 0; count < 3; count++) {
        await run(call())
      }
      await run(node.close())
      await world.clock.pass(15_000)
      expect(world.clock.timers).to.equal(0)
    })
  }

  for (const name of ['push with confirm', 'page with sources', 'page', 'synced'] as const) {
    it(`remembers a hung node between rare calls: ${name}${tagOf(name)}`, async () => {
      const { world, prepare } = await start(2)
      FAULTS.hung(world, name === 'page' ? 0 : 1, OUTAGE_MS)
      const call = await prepare(name)
      await setting.time(call)
      await world.clock.pass(600_000)
      expect(await setting.time(call)).to.be.below(1_000)
    })
  }

  it('stops probing a node that no call has needed for a quarter of an hour', async () => {
    const { world, confirm } = await start(2)
    FAULTS.silent(world, 1, OUTAGE_MS)
    await confirm()
    await world.clock.pass(960_000)
    const { length } = world.link.sockets
    await world.clock.pass(300_000)
    expect(length).to.be.within(15, 18)
    expect(world.link.sockets).to.have.length(length)
  })

  it("does not wait for a node to confirm an outbox's message that it has left unanswered [slow]", async () => {
    const { world, prepare } = await start(2)
    FAULTS.hung(world, 0, OUTAGE_MS)
    expect(await setting.time(await prepare('outbox'))).to.be.below(3_500)
  })

  it("fills a channel's gap while a comparison in the background waits for a hung node [slow]", async () => {
    const { world, node, run } = await start(2)
    FAULTS.hung(world, 1, OUTAGE_MS)
    world.network.publish(ROOM, setting.payload(), 100_000)
    const channel = await setting.open(ROOM, node)
    await run(channel.synced())
    await world.clock.pass(2_000)
    world.clock.nowMs += 3_600_000
    for (let index = 0; index < 300; index++) {
      world.network.publish(ROOM, setting.payload(), 100_000 + 10_000 * index)
    }
    FAULTS.down(world, 0, 0)
    await run(setting.until(() => channel.status.gaps.length > 0))
    const untilFilled = () => setting.until(() => channel.status.gaps.length === 0)
    expect(await setting.time(untilFilled)).to.be.below(FIRST_MS)
  })

  it("does not drop a shard's only node from sources, although it has failed", async () => {
    const { world, run, setApart } = await start(2)
    const network = { clusterId: NETWORK.clusterId, shards: [0, 1] }
    const topics = ['a', 'b', 'c', 'd', 'e'].map((name) => `/${name}/1/room/text`)
    const [own, other] = [true, false].map(
      (isOwn) => topics.find((topic) => (toPubsubTopic(topic, network) === PUBSUB_TOPIC) === isOwn)!
    )
    const criteria = { contentTopics: [own!, other!] }
    world.network.shards.set(1, [1])
    setApart(1, true)
    world.network.publish(own!, setting.payload(), 100_000)
    const store = new StoreClient(setting.keep(await world.createNode({ network })))
    await run(store.page(criteria))
    world.network.delaysMs.set(0, 2_000)
    await run(store.page(criteria, { timeoutMs: 500 }).catch(() => {}))
    expect((await run(store.page(criteria, { strategy: sources(2) }))).messages).to.have.length(1)
  })

  it('shows a topic to no more slow nodes than a lowered maxNodes allows', async () => {
    const { world, node, store, run, askedIn } = await start(3)
    for (const index of [0, 1, 2]) {
      world.network.delaysMs.set(index, 8_000)
    }
    const options = { contentTopics: [ROOM], windowMs: 600_000, maxNodes: 2 }
    const resume = createResume({ node, store, archive: createMemoryArchive() }, options)
    const asked = await askedIn(() => run(resume.run()).then(() => world.clock.pass(10_000)))
    expect(asked).to.have.members([0, 1])
  })

  it('restarts no websocket outside a browser', async () => {
    setting = new Setting(2)
    const { world } = setting
    FAULTS.silent(world, 0, OUTAGE_MS)
    FAULTS.silent(world, 1, OUTAGE_MS)
    setting.keep(await world.createNode())
    await world.clock.pass(8_000)
    expect(world.link.sockets).to.have.length(2)
  })

  it('asks another node to confirm, without asking the one that just said no again', async () => {
    const { world, confirm, setApart } = await start(3)
    setApart(1, true)
    expect(await confirm()).to.include({ stored: true })
    const lookUps = world.network.exchanges.filter(({ service }) => service === 'store')
    expect(lookUps.map(({ socket }) => socket.node)).to.deep.equal([1, 1, 1, 2]) // The third round is thorough.
  })

  it("waits for a shard's only node, however slow", async () => {
    const { world, node, run, setApart } = await start(4)
    for (const index of [1, 2, 3]) {
      world.network.shards.set(index, [1])
      setApart(index, true)
    }
    world.network.delaysMs.set(0, 4_000)
    world.network.publish(ROOM, setting.payload(), 100_000)
    const channel = await setting.open(ROOM, node)
    expect(await run(channel.loadOlder())).to.equal('end')
    await run(channel.synced())
    expect(channel.messages).to.have.length(1)
  })

  it('lets no empty node push out a slow one, in sources or in a single run of resume [slow]', async () => {
    const { world, node, store, run, setApart } = await start(3)
    setApart(2, false)
    world.network.delaysMs.set(0, 9_000).set(1, 9_000)
    const { messages } = await run(store.page(HISTORY, { strategy: sources(2) }))
    expect(messages).to.have.length(20)
    node.removeServiceNode(setting.peerId(1))
    world.network.delaysMs.set(0, 4_000)
    const hash = world.network.publish(ROOM, setting.payload(), 100_000)
    setApart(2, true)
    const archive = createMemoryArchive()
    const options = { contentTopics: [ROOM], windowMs: 600_000 }
    await run(createResume({ node, store, archive }, options).run())
    expect(await archive.has([hash])).to.deep.equal([true])
  })

  it('fetches what only a skipped node has when that is back [slow]', async () => {
    const { world, node, run, askedIn, setApart } = await start(2)
    setApart(1, false).add(oldMessage(ROOM), PUBSUB_TOPIC)
    FAULTS.hung(world, 1, 600_000)
    const channel = await setting.open(ROOM, node)
    await run(channel.synced())
    await world.clock.pass(590_000)
    expect(channel.messages).to.deep.equal([])
    await world.clock.pass(120_000)
    expect(channel.messages.map(({ data }) => data)).to.deep.equal(['rare'])
    expect(await askedIn(() => world.clock.pass(180_000))).to.have.members([0, 1])
  })

  it('waits for a node that has failed if it is named, or if nodeTimeoutMs is given', async () => {
    const { world, store, run, askedIn } = await start(2)
    FAULTS.hung(world, 0, OUTAGE_MS)
    await run(store.page(HISTORY))
    const strategy = sources(2, { nodeTimeoutMs: 8_000 })
    expect(await setting.time(() => store.page(HISTORY, { strategy }))).to.be.above(8_000)
    const named = () => store.page(HISTORY, { peerId: setting.peerId(0), timeoutMs: 9_000 })
    const fail = async () =>
      expect(await setting.time(() => named().catch(() => {}))).to.equal(9_000)
    expect(await askedIn(fail)).to.deep.equal([])
  })

  it('asks the remaining nodes before it says that a message is not stored, and then prefers them', async () => {
    const { confirm, prepare, askedIn, setApart } = await start(3)
    setApart(1, true)
    expect(await setting.time(await prepare('push with confirm'))).to.be.below(1_000 + FIRST_MS)
    expect(await askedIn(confirm)).to.deep.equal([2])
  })

  it('stores the message of an outbox once, although one node lacks it [slow]', async () => {
    const { world, prepare, setApart } = await start(3)
    setApart(1, true)
    expect(await setting.time(await prepare('outbox'))).to.be.below(5_000)
    await world.clock.pass(100_000)
    expect(world.network.exchanges.filter(({ service }) => service === 'push')).to.have.length(1)
  })

  it('brings the message to a working node that lacked it, and believes that one if the third is hung', async () => {
    const { world, confirm, setApart } = await start(3)
    const lacking = setApart(1, true)
    FAULTS.hung(world, 2, OUTAGE_MS)
    expect(await confirm()).to.include({ status: 'published', stored: true })
    expect(lacking.rows).to.have.length(1)
  })

  it('takes no healthy node for silent while it is dialed over a slow link', async () => {
    const { world, node, run, confirm, askedIn, setApart } = await start(2, {
      latencyMs: 400,
      kbit: 100
    })
    expect(await askedIn(confirm)).to.deep.equal([1])
    setApart(1, false).add(oldMessage(ROOM), PUBSUB_TOPIC)
    const channel = await setting.open(ROOM, node)
    expect(await run(channel.loadOlder())).to.equal('end')
    expect(channel.messages.map(({ data }) => data)).to.include('rare')
    expect(world.link.sockets.filter(({ record }) => record.establishedAtMs)).to.have.length(2)
  })

  for (const kbit of [50, 400]) {
    it(`downloads each page of a channel once over ${kbit} kbit/s [slow]`, async () => {
      const { world, node } = await start(2, { latencyMs: 150, kbit })
      for (let index = 0; index < 400; index++) {
        world.network.publish(ROOM, new Uint8Array(1_000).fill(65), 30_000_000 + 1_000 * index)
      }
      const channel = await setting.open(ROOM, node)
      for (let count = 0; count < 3; count++) {
        expect(await world.waitFor(channel.loadOlder(100), 100_000)).to.equal('more')
      }
      const pages = world.network.exchanges.filter(({ isPage }) => isPage)
      expect(pages).to.have.length(4) // The last is read ahead.
    })

    it(`uploads a file to one node over ${kbit} kbit/s [slow]`, async () => {
      const { world, store, lightPush } = await start(2, { latencyMs: 300, kbit })
      const file = new Blob([new Uint8Array(300_000)])
      await world.waitFor(uploadFile({ store, lightPush }, file, { contentTopic: ROOM }), 300_000)
      const pushes = world.network.exchanges.filter(({ service }) => service === 'push')
      expect(new Set(pushes.map(({ socket }) => socket.node))).to.deep.equal(new Set([0]))
    })
  }

  it('reports the timeout of a push to the only node, and not the age of the message', async () => {
    const { world, lightPush, run, prepare } = await start(1)
    await run((await prepare('push'))())
    FAULTS.silent(world, 0, OUTAGE_MS)
    const result = await run(lightPush.push({ contentTopic: ROOM, payload: setting.payload() }))
    expect(result).to.nested.include({ status: 'unknown', 'error.code': 'ERR_TIMEOUT' })
    // The manual's recipe for sending again goes by this.
    expect(Date.now() - Number(result.timestamp! / 1_000_000n)).to.be.above(10_000)
  })
})
