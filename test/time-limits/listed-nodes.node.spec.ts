import { expect } from 'chai'
import { openChannel, text } from 'waku-light/channel'
import { hasErrorCode } from 'waku-light/errors'
import { LightPushClient } from 'waku-light/light-push'
import { toHex } from 'waku-light/message'
import { nodeSource } from 'waku-light/networks'
import type { LightNodeOptions } from 'waku-light/node'
import {
  createFeed,
  type DecodedPage,
  type FeedOptions,
  type FeedState,
  follow,
  type MessagePage,
  type PageOptions,
  parallel,
  StoreClient,
  type StoreProgress,
  sources,
  type WalkOptions
} from 'waku-light/store'
import { decodeStoreQueryRequest, encodeStoreQueryResponse } from 'waku-light/wire'
import { Archive } from '../helpers/archive.ts'
import { collect, failure, failureOf } from '../helpers/collect.ts'
import { runs, seed } from '../helpers/property.ts'
import { FAULTS, HISTORY, ROOM, Setting } from './bad-nodes.ts'
import { NETWORK } from './network.ts'
import { Random } from './random.ts'
import { TOPICS } from './unequal-scenario.ts'
import type { WorldInit } from './world.ts'

const codec = text()
const OUTAGE_MS = 3_600_000
const OLDEST_FIRST = Array.from({ length: 130 }, (_, index) => `message ${129 - index}`)

/** Says which of the history's messages a node has. They are numbered from the newest on. */
type History = (index: number) => boolean
const ALL: History = () => true
const newest =
  (count: number): History =>
  (index) =>
    index < count
const without =
  (from: number, to: number): History =>
  (index) =>
    index < from || index >= to

/** Leaves the second of two mirrored cases to the long run. */
const tagOf = (node: number): string => (node === 0 ? '' : ' [slow]')

const ageOf = (index: number): number => 30_000_000 + 600_000 * index

let setting: Setting

async function start(
  histories: readonly History[],
  { link, ...options }: Partial<LightNodeOptions> & { link?: Partial<WorldInit> } = {},
  prepare: (world: Setting['world']) => unknown = () => {}
) {
  setting = new Setting(histories.length, link)
  const { world } = setting
  const { network } = world
  for (const [node, has] of histories.entries()) {
    const archive = new Archive()
    for (const { message, pubsubTopic } of network.archive.rows.filter((_, index) => has(index))) {
      archive.add(message, pubsubTopic)
    }
    network.apart.set(node, { archive, isCutOff: false })
  }
  prepare(world)
  const node = setting.keep(await world.createNode(options))
  const store = new StoreClient(node)
  const run = <T>(call: Promise<T>): Promise<T> => world.waitFor(call, 40_000)
  /** The store requests that a node has answered. */
  const requestsTo = (index: number) =>
    network.exchanges.filter(({ service, socket }) => service === 'store' && socket.node === index)
  const bytesFrom = (index: number): number =>
    requestsTo(index).reduce((sum, { answerBytes }) => sum + answerBytes, 0)
  const countSenders = (): number =>
    histories.filter((_, index) => requestsTo(index).some(({ isPage }) => isPage)).length
  /** Returns the nodes that the newest page lacks, and checks how long it takes. */
  const missingWithin = async (minMs: number, maxMs: number, options?: PageOptions) => {
    let ids: readonly string[] = []
    const ms = await setting.time(async () => {
      ids = (await store.page(HISTORY, options)).missingPeerIds ?? []
    })
    expect(ms).to.be.within(minMs, maxMs)
    return ids.map((id) => setting.addresses.findIndex((address) => address.endsWith(id)))
  }
  return { world, network, node, store, run, requestsTo, bytesFrom, countSenders, missingWithin }
}

/** Starts with a first node that has all messages, and is down for a time. */
const startDown = (forMs: number, second = newest(30)) =>
  start([ALL, second], {}, (world) => forMs > 0 && FAULTS.down(world, 0, forMs))

/** Of 60 messages on two shards, the second node lacks the older ones of the only shard that the first node serves. */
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

async function scroll(store: StoreClient, options: PageOptions = {}) {
  const pages: DecodedPage<string>[] = []
  do {
    pages.push(await store.page(HISTORY, { ...options, codec, before: pages.at(-1)?.older }))
  } while (pages.at(-1)!.older)
  return pages
}

const walk = (store: StoreClient, options: WalkOptions = {}) =>
  collect(store.queryPages(HISTORY, { pageLimit: 20, ...options }))

const summarize = (pages: readonly { messages: readonly unknown[]; completeness: string }[]) =>
  `${pages.flatMap(({ messages }) => messages).length} ${pages.at(-1)!.completeness}`

type StrictOptions = Pick<WalkOptions, 'timeoutMs' | 'strategy'>

/** The calls that can't show doubt. Each asks for the whole history, and yields a value for each message that it gets. */
const STRICT_CALLS = {
  query: (store, options) => store.query(HISTORY, options),
  queryHashes: (store, options) => store.queryHashes(HISTORY, options),
  lookup: (store, options) => store.lookup(setting.hashes, options),
  async *count(store, options) {
    yield* new Array(await store.count(HISTORY, options))
  },
  async *last(store, options) {
    yield* await store.last(HISTORY, 200, options)
  },
  async *has(store, options) {
    yield* (await store.has(setting.hashes, options)).filter(Boolean)
  }
} satisfies Record<string, (store: StoreClient, options: StrictOptions) => AsyncIterable<unknown>>

type StrictName = keyof typeof STRICT_CALLS
const STRICT_NAMES = Object.keys(STRICT_CALLS) as StrictName[]

/** Returns how many messages a call delivers, and whether it throws after them. */
async function call(name: StrictName, store: StoreClient, options: StrictOptions = {}) {
  let count = 0
  try {
    for await (const _ of STRICT_CALLS[name](store, options)) {
      count++
    }
    return `${count}`
  } catch (error) {
    if (!hasErrorCode(error, 'ERR_INCOMPLETE_HISTORY')) {
      throw error
    }
    expect(error.message).to.include(setting.peerId(0))
    expect(error.message).to.include('sources(1)').and.include('sameHistory')
    return `${count}, then throws`
  }
}

/** The outcome of a call while the first node is down, if the second has this many messages. */
const thrownAfter = (name: StrictName, count: number): string =>
  `${/^(query|lookup)/.test(name) ? count : 0}, then throws`

describe('several listed nodes, in a simulation', () => {
  afterEach(() => setting.close())

  describe('the merge', () => {
    for (const [name, histories] of Object.entries({
      'the first node has a hole': [without(30, 70), ALL],
      'the second node has a hole [slow]': [ALL, without(30, 70)],
      'the first node is empty [slow]': [newest(0), ALL],
      'each node lacks what the other has [slow]': [
        (index) => index % 3 > 0,
        (index) => index % 3 < 2
      ]
    } satisfies Record<string, History[]>)) {
      it(`gives every call all messages if ${name}`, async () => {
        const { store, run } = await start(histories)
        const pages = await run(scroll(store))
        const texts = pages.toReversed().flatMap(({ messages }) => messages.map(({ data }) => data))
        expect(texts).to.deep.equal(OLDEST_FIRST)
        expect(pages.filter((page) => 'missingPeerIds' in page)).to.deep.equal([])
        expect(summarize(pages)).to.equal('130 complete')
        for (const options of [{}, { direction: 'backward' }, { strategy: parallel(4) }] as const) {
          expect(summarize(await run(walk(store, options)))).to.equal('130 complete')
        }
        const around = new Date(Date.now() - ageOf(50) - 300_000)
        const { messages } = await run(store.page(HISTORY, { codec, around }))
        expect(messages.map(({ data }) => data)).to.deep.equal(OLDEST_FIRST.slice(69, 89))
        for (const name of STRICT_NAMES) {
          expect(await run(call(name, store)), name).to.equal('130')
        }
      })
    }

    for (const isBounded of [false, true]) {
      it(`gets messages from only one node while they agree${isBounded ? ', also over several days [slow]' : ''}`, async () => {
        const { network, store, run, bytesFrom, countSenders } = await start([ALL, ALL])
        for (let index = 0; index < 100; index++) {
          network.publish(ROOM, new Uint8Array(1_000), 3_600_000 * (index + 0.5))
        }
        const hoursAgo = (hours: number) => new Date(Date.now() - 3_600_000 * hours)
        const range = isBounded ? { timeStart: hoursAgo(90), timeEnd: hoursAgo(10) } : {}
        for (const direction of ['forward', 'backward'] as const) {
          const query = store.query(
            { contentTopics: [ROOM], ...range },
            { direction, pageLimit: 20 }
          )
          expect(await run(collect(query))).to.have.length(isBounded ? 80 : 100)
        }
        expect(countSenders()).to.equal(1)
        expect(bytesFrom(1)).to.be.within(1, bytesFrom(0) / 10)
      })
    }

    it('takes no more round trips if the second node lacks one message [slow]', async () => {
      const { store, run } = await start([ALL, without(125, 126)])
      await run(store.count(HISTORY))
      const time = (options: WalkOptions) =>
        setting.time(() => walk(store, { pageLimit: 10, ...options }))
      expect(await time({})).to.be.below((await time({ peerId: setting.peerId(0) })) + 250)
    })

    it('dials both nodes at once', async () => {
      const { world, missingWithin } = await start([ALL, ALL, ALL])
      expect(await missingWithin(0, 700)).to.deep.equal([])
      const [first, second] = [0, 1].map(
        (node) => world.link.sockets.find(({ record }) => record.node === node)!.record
      )
      expect(second!.establishedAtMs).to.be.closeTo(first!.establishedAtMs!, 50)
    })

    for (const node of [0, 1]) {
      it(`asks a third node only while node ${node + 1} is down${tagOf(node)}`, async () => {
        const { world, store, run, requestsTo } = await start([newest(30), newest(30), ALL])
        expect([summarize(await run(walk(store))), requestsTo(2)]).to.deep.equal([
          '30 complete',
          []
        ])
        FAULTS.down(world, node, OUTAGE_MS)
        expect(summarize(await run(walk(store)))).to.equal('130 unverifiable')
        expect(await run(call('query', store))).to.equal(node === 0 ? '130, then throws' : '130')
      })
    }

    it('reads only the node that a call names, and none that was removed [slow]', async () => {
      const { world, node, store, run } = await start([ALL, newest(30)])
      const peerId = setting.peerId(1)
      expect(summarize(await run(scroll(store, { peerId })))).to.equal('30 complete')
      node.removeServiceNode(setting.peerId(0))
      expect(summarize(await run(scroll(store)))).to.equal('30 complete')
      FAULTS.down(world, 0, OUTAGE_MS)
      node.addServiceNode(setting.addresses[0]!) // It is now the second.
      expect(await run(call('count', store))).to.equal('30')
    })

    it('uses a discovered node only while the one listed node is down, and then says so [slow]', async () => {
      async function* find() {
        yield { peerId: setting.peerId(1), multiaddrs: setting.addresses.slice(1) }
      }
      const network = { ...NETWORK, discovery: [nodeSource({ name: 'list', find })] }
      const { world, node, store, run, requestsTo } = await start([newest(30), ALL], {
        network,
        serviceNodes: [],
        discover: true
      })
      node.addServiceNode(setting.addresses[0]!)
      await world.clock.pass(30_000)
      expect([summarize(await run(walk(store))), requestsTo(1)]).to.deep.equal(['30 complete', []])
      FAULTS.down(world, 0, OUTAGE_MS)
      expect(await run(call('query', store))).to.equal('130')
      expect(summarize(await run(walk(store)))).to.equal('130 unverifiable')
    })

    it('takes the first two nodes of each shard [slow]', async () => {
      const { world, store } = await startWithShards(0)
      // The second call knows that only the second node serves both shards.
      for (let count = 0; count < 2; count++) {
        const messages = await world.waitFor(store.last({ contentTopics: TOPICS }, 100), 40_000)
        expect(messages).to.have.length(60)
      }
    })

    for (const name of ['page', 'lookup'] as const) {
      it(`downloads a large ${name} once over 400 kbit/s, and misses no node`, async () => {
        const link = { kbit: 400 }
        const { network, store, run, bytesFrom } = await start([ALL, ALL], { link })
        const hashes = Array.from({ length: 5 }, (_, index) =>
          network.publish(ROOM, new Uint8Array(60_000), ageOf(index))
        )
        await run(store.count(HISTORY, { limit: 1 }))
        const types: string[] = []
        const onProgress = ({ type }: StoreProgress) => types.push(type)
        const messages =
          name === 'page'
            ? (await run(store.page({ contentTopics: [ROOM] }, { onProgress }))).messages
            : await run(collect(store.lookup(hashes, { onProgress })))
        expect(messages).to.have.length(5)
        expect(types).to.not.include('store:peer-failed')
        expect(bytesFrom(0) + bytesFrom(1)).to.be.below(320_000)
      })
    }

    it('does not make a page wait for a download over 400 kbit/s [slow]', async () => {
      const { world, network, store, run, missingWithin } = await start([ALL, ALL], {
        link: { kbit: 400 }
      })
      for (let index = 0; index < 40; index++) {
        network.publish(ROOM, new Uint8Array(60_000), ageOf(index))
      }
      const download = collect(store.query({ contentTopics: [ROOM] }))
      await world.clock.pass(8_000)
      expect(await missingWithin(1_000, 2_000)).to.deep.equal([0])
      expect(await missingWithin(0, 600)).to.deep.equal([0])
      for (let count = 0; count < 10; count++) {
        await world.clock.pass(2_700)
        await missingWithin(0, 2_000)
      }
      expect(await run(download)).to.have.length(40)
      expect(await missingWithin(0, 400)).to.deep.equal([])
      world.link.kbit = 10_000
      const quick = collect(store.query({ contentTopics: [ROOM] }, { peerId: setting.peerId(0) }))
      for (let count = 0; count < 3; count++) {
        await world.clock.pass(250)
        expect(await missingWithin(0, 1_000)).to.deep.equal([])
      }
      await run(quick)
    })

    it('misses no node in the first, parallel walk over 1,000 kbit/s [slow]', async () => {
      const { network, store, run } = await start([ALL, ALL], { link: { kbit: 1_000 } })
      for (let index = 0; index < 45; index++) {
        network.publish(ROOM, new Uint8Array(20_000), ageOf(index))
      }
      const options = { pageLimit: 10, strategy: parallel(4) }
      const pages = await run(collect(store.queryPages({ contentTopics: [ROOM] }, options)))
      expect(summarize(pages)).to.equal('45 complete')
    })

    it('lets count wait for a node that a page has left to its download [slow]', async () => {
      const { world, network, store, run, requestsTo, missingWithin } = await start(
        [newest(30), ALL],
        {
          link: { kbit: 400 }
        }
      )
      for (let index = 0; index < 30; index++) {
        network.publish(ROOM, new Uint8Array(60_000), ageOf(index))
      }
      const download = collect(
        store.query({ contentTopics: [ROOM] }, { peerId: setting.peerId(1) })
      )
      await world.clock.pass(8_000)
      expect(await missingWithin(1_000, 2_000)).to.deep.equal([1])
      await world.clock.pass(4_000)
      // A probe would take the download for the node's lag.
      expect(requestsTo(1).filter(({ isPage }) => !isPage)).to.have.length(1)
      expect(await run(store.count(HISTORY))).to.equal(130)
      for (let count = 0; count < 4; count++) {
        await world.clock.pass(1_500)
        await missingWithin(0, 2_000)
      }
      await run(download)
      expect(await missingWithin(0, 400)).to.deep.equal([])
    })

    /** Opens a feed while the first node, which has everything, is sending a download. The second has this many posts. */
    const openFeedBesideDownload = async (count: number) => {
      const { world, network, store, run } = await start([ALL, newest(count)], {
        link: { kbit: 400 }
      })
      for (let index = 0; index < 30; index++) {
        network.publish(ROOM, new Uint8Array(60_000), ageOf(index))
      }
      const download = collect(
        store.query({ contentTopics: [ROOM] }, { peerId: setting.peerId(0) })
      )
      await world.clock.pass(8_000)
      const openedAtMs = performance.now()
      const feed = createFeed(store, HISTORY, { codec })
      const ready = Promise.withResolvers<void>()
      const leave = feed.subscribe(({ status }) => status === 'ready' && ready.resolve())
      const shownAfterMs = await run(ready.promise.then(() => performance.now() - openedAtMs))
      const shown = feed.getState()
      await run(download)
      await world.clock.pass(30_000)
      const later = feed.getState()
      leave()
      return { shown, shownAfterMs, later }
    }

    for (const count of [0, 5]) {
      it(`shows ${count} posts of the second node within two seconds beside a download, and then the first node's [slow]`, async () => {
        const { shown, shownAfterMs, later } = await openFeedBesideDownload(count)
        expect([shown.messages.length, shown.isPartial]).to.deep.equal([count, true])
        expect(shownAfterMs).to.be.below(2_000)
        expect(later).to.include({ hasOlder: true, isPartial: false, error: undefined })
        expect(later.messages).to.have.length(20)
      })
    }

    for (const [laterMs, strategy] of [
      [5_000, undefined],
      [1_000, parallel(4)]
    ] as const) {
      it(`misses no node in two large walks that start ${laterMs} ms apart, over 2,000 kbit/s [slow]`, async () => {
        const { world, network, store } = await start([ALL, ALL], { link: { kbit: 2_000 } })
        const read = async (topic: string, count: number, bytes: number) => {
          for (let index = 0; index < count; index++) {
            network.publish(topic, new Uint8Array(bytes), ageOf(index))
          }
          const pages = store.queryPages({ contentTopics: [topic] }, { pageLimit: 10, strategy })
          return summarize(await collect(pages))
        }
        await world.waitFor(store.count(HISTORY), 10_000)
        const later = world.clock.sleep(laterMs).then(() => read(ROOM, 45, 20_000))
        const both = Promise.all([read('/nodes/1/album/bin', 40, 60_000), later])
        expect(await world.waitFor(both, 100_000)).to.deep.equal(['40 complete', '45 complete'])
      })
    }

    it('misses no node in 40 pages at once over 400 kbit/s [slow]', async () => {
      const { store, run } = await start([ALL, ALL], { link: { kbit: 400 } })
      const pages = await run(Promise.all(Array.from({ length: 40 }, () => store.page(HISTORY))))
      expect(pages.flatMap(({ missingPeerIds = [] }) => missingPeerIds)).to.deep.equal([])
    })

    it('does not take the handshake of a far node for silence [slow]', async () => {
      const { store, run } = await start([newest(30), ALL], {}, ({ link }) =>
        link.distancesMs.set(1, 190)
      )
      expect(summarize(await run(walk(store)))).to.equal('130 complete')
    })

    it('lets a position that lacks a slow node wait for it [slow]', async () => {
      const { network, store, run } = await start([newest(30), ALL])
      network.delaysMs.set(1, 2_000)
      const before = await run(walk(store))
      expect(summarize(before)).to.equal('30 unverifiable')
      const { position } = before.at(-1)!
      expect(summarize(await run(walk(store, { position })))).to.equal('130 complete')
    })

    it('does not count the redial of a node that refuses as progress [slow]', async () => {
      const { missingWithin } = await start([ALL, ALL], {}, (world) => {
        world.link.distancesMs.set(1, 150)
        FAULTS.down(world, 1, OUTAGE_MS)
      })
      expect(await missingWithin(0, 1_600)).to.deep.equal([1])
    })
  })

  describe('a long read', () => {
    /** Reads ten messages at a time, and lets things happen after some of the pages. */
    async function read(store: StoreClient, steps: Record<number, () => unknown>) {
      const pages: MessagePage[] = []
      for await (const page of store.queryPages(HISTORY, { pageLimit: 10 })) {
        await steps[pages.push(page)]?.()
      }
      return pages
    }

    for (const forMs of [300, 2_000, 7_900]) {
      it(`misses no node if both refuse connections for ${forMs} ms`, async () => {
        const { world, store, run } = await start([ALL, ALL])
        const fail = () => [0, 1].forEach((node) => FAULTS.down(world, node, forMs))
        expect(summarize(await run(read(store, { 3: fail })))).to.equal('130 complete')
      })
    }

    for (const node of [0, 1]) {
      it(`outlasts a restart of node ${node + 1}, and then of the other one${tagOf(node)}`, async () => {
        const { world, store, run } = await start([ALL, ALL])
        const pages = await run(
          read(store, {
            2: () => FAULTS.down(world, node, 3_000),
            4: () => world.clock.sleep(5_000),
            5: () => world.clock.sleep(1_000), // That page has had the node probed.
            8: () => FAULTS.down(world, 1 - node, OUTAGE_MS)
          })
        )
        expect(summarize(pages)).to.equal('130 unverifiable')
        expect(pages[6]!.missingPeerIds).to.equal(undefined)
      })

      it(`does not wait for node ${node + 1} if that refuses connections${tagOf(node)}`, async () => {
        const { missingWithin } = await start([ALL, ALL], {}, (world) =>
          FAULTS.down(world, node, OUTAGE_MS)
        )
        expect(await missingWithin(0, 800)).to.deep.equal([node])
      })
    }

    it('misses no node if the first refuses connections for 300 ms', async () => {
      const { world, store, run } = await start([ALL, ALL])
      const fail = () => FAULTS.down(world, 0, 300)
      expect(summarize(await run(read(store, { 3: fail })))).to.equal('130 complete')
    })

    it('gives up after eight seconds and one more dial if both refuse, also if they have for long', async () => {
      const { world, store, run } = await start([ALL, ALL])
      await run(store.count(HISTORY))
      FAULTS.down(world, 0, OUTAGE_MS)
      FAULTS.down(world, 1, OUTAGE_MS)
      for (const name of ['count', 'count', 'has', 'count'] as const) {
        const calling = () => STRICT_CALLS[name](store, {}).next()
        const ms = await setting.time(() => failureOf('ERR_NO_USABLE_PEER', calling))
        expect(ms).to.be.within(8_000, 10_500)
      }
    })

    it('asks a node less and less often if it keeps failing, but answers probes', async () => {
      const { network, store, run, requestsTo } = await start([ALL, ALL])
      const { archive } = network.apart.get(1)!
      const answer = archive.answer.bind(archive)
      archive.answer = (protocol, bytes) => {
        const { requestId, paginationLimit } = decodeStoreQueryRequest(bytes, 100)
        return Number(paginationLimit) === 1
          ? answer(protocol, bytes)
          : encodeStoreQueryResponse({ requestId, statusCode: 500, messages: [] })
      }
      expect(await run(collect(store.query(HISTORY, { pageLimit: 2 })))).to.have.length(130)
      expect(requestsTo(1).length).to.be.within(4, 12)
    })

    it('does not keep switching to hashes if the nodes lack messages in turn', async () => {
      const { store, run } = await start([
        (index) => index % 20 !== 5,
        (index) => index % 20 !== 15
      ])
      await run(store.count(HISTORY))
      const time = (options: WalkOptions) =>
        setting.time(() => walk(store, { pageLimit: 10, ...options }))
      expect(await time({})).to.be.below((await time({ strategy: sources(2) })) + 450)
    })

    for (const node of [0, 1]) {
      it(`leaves enough of timeoutMs to go on without node ${node + 1} if that says 429`, async () => {
        const { world, store, run } = await start([ALL, ALL])
        await run(store.count(HISTORY))
        FAULTS.busy(world, node, OUTAGE_MS)
        const range = { ...HISTORY, timeEnd: new Date() }
        for (const timeoutMs of [3_000, 5_000, 3_000, 10_000, 4_000]) {
          expect(await run(store.last(HISTORY, 20, { timeoutMs }))).to.have.length(20)
          if (node === 1) expect(await run(store.count(range, { timeoutMs }))).to.equal(130)
          await world.clock.pass(4_000)
        }
      })
    }

    it('stays in doubt if a parallel walk has missed a node in a range where the other has nothing', async () => {
      const { network, store, run } = await start([ALL, without(10, 120)])
      const { archive } = network.apart.get(0)!
      const answer = archive.answer.bind(archive)
      const timeOf = (index: number) => BigInt(Date.now() - ageOf(index)) * 1_000_000n
      archive.answer = (protocol, bytes) => {
        const { requestId, timeStart, timeEnd } = decodeStoreQueryRequest(bytes, 100)
        return timeStart! > timeOf(100) && timeEnd! < timeOf(30)
          ? encodeStoreQueryResponse({ requestId, statusCode: 400, messages: [] })
          : answer(protocol, bytes)
      }
      const pages = await run(walk(store, { pageLimit: 5, strategy: parallel(4) }))
      expect(summarize(pages)).to.match(/ unverifiable$/)
    })

    it('stays in doubt if it has missed a node only while it looked back for late messages', async () => {
      const { world, network, store, run } = await start([ALL, ALL])
      const criteria = { contentTopics: [ROOM] }
      const read = (position?: string) => run(collect(store.queryPages(criteria, { position })))
      for (let index = 0; index < 500; index++) {
        network.publish(ROOM, setting.payload(), 1_000 + index)
      }
      const { position } = (await read()).at(-1)!
      network.delaysMs.set(1, 600)
      FAULTS.busy(world, 0, 200)
      expect(summarize(await read(position))).to.equal('0 unverifiable')
    })

    it('lets count use most of timeoutMs to wait for a second node that says 429', async () => {
      const { world, store, run } = await start([newest(30), ALL])
      FAULTS.busy(world, 1, 10_000)
      expect(await run(store.count(HISTORY, { timeoutMs: 13_000 }))).to.equal(130)
    })

    it('goes back to a node as soon as it is back, however often it restarts', async () => {
      const { world, store, run } = await start([ALL, ALL])
      const pages = store.queryPages(HISTORY, { pageLimit: 5 })
      const next = async () => (await run(pages.next())).value.missingPeerIds
      await next()
      for (let count = 0; count < 4; count++) {
        FAULTS.down(world, 0, 1_000)
        expect(await next()).to.deep.equal([setting.peerId(0)])
        await next() // This page has the node probed.
        await world.clock.pass(3_000)
        expect(await next()).to.equal(undefined)
      }
    })

    for (const forMs of [500, 1_000, 3_000]) {
      it(`lets a push outlast ${forMs} ms without its only working node`, async () => {
        const { world, node, run } = await start([ALL, ALL], {}, (world) =>
          FAULTS.down(world, 1, OUTAGE_MS)
        )
        const lightPush = new LightPushClient(node)
        const push = () => lightPush.push({ contentTopic: ROOM, payload: setting.payload() })
        await run(push())
        const pushing = push()
        await world.clock.pass(70)
        FAULTS.silent(world, 0, 0) // The answer is on its way.
        FAULTS.down(world, 0, forMs)
        expect(await run(pushing)).to.include({ status: 'published' })
      })
    }

    it('lets a parallel query with timeoutMs wait only once for a second node that says 429', async () => {
      const { world, store } = await start([ALL, ALL])
      FAULTS.busy(world, 1, OUTAGE_MS)
      const options = { pageLimit: 20, strategy: parallel(3), timeoutMs: 10_000 }
      expect(await setting.time(() => collect(store.query(HISTORY, options)))).to.be.below(10_000)
    })

    it('redials for no longer than timeoutMs', async () => {
      const { world, store, run } = await start([ALL, ALL])
      await run(store.count(HISTORY))
      FAULTS.down(world, 0, OUTAGE_MS)
      FAULTS.down(world, 1, OUTAGE_MS)
      for (const timeoutMs of [1_000, 5_000]) {
        for (const reading of [
          () => store.page(HISTORY, { timeoutMs }),
          () => store.has(setting.hashes, { timeoutMs }),
          () => walk(store, { timeoutMs, strategy: sources(2) })
        ]) {
          expect(await setting.time(() => failure(reading))).to.be.below(timeoutMs + 300)
        }
      }
    })

    it('does not redial a node that refuses connections if the other forbids the read', async () => {
      const { store } = await start([ALL, ALL], {}, (world) => {
        FAULTS.down(world, 1, OUTAGE_MS)
        const refusal = { service: 'store', by: 'forbidden', perTenSeconds: 0 } as const
        world.network.restrictions.push({ ...refusal, node: 0, untilMs: Infinity })
      })
      const reading = () => failureOf('ERR_NO_USABLE_PEER', () => store.page(HISTORY))
      expect(await setting.time(reading)).to.be.below(4_000)
    })

    it('lets sources go on without a node that refuses connections, once a far one has answered', async () => {
      const { missingWithin } = await start([ALL, ALL], {}, (world) => {
        world.link.distancesMs.set(0, 100)
        FAULTS.down(world, 1, OUTAGE_MS)
      })
      expect(await missingWithin(0, 1_500, { strategy: sources(2) })).to.deep.equal([1])
    })

    for (const name of ['queryHashes', 'lookup'] as const) {
      it(`lets ${name} make up for what it has missed at the first node`, async () => {
        const { world, network, store, run, requestsTo } = await start([
          ALL,
          (index) => index % 20 !== 5
        ])
        const absent = Array.from({ length: 400 }, (_, index) =>
          new Uint8Array(32).fill(index, index >> 8)
        )
        const hashes = [...absent, ...setting.hashes]
        const messages =
          name === 'lookup' ? store.lookup(hashes) : store.queryHashes(HISTORY, { pageLimit: 10 })
        for (let count = 0; count < 90; count++) {
          await run(messages.next())
        }
        FAULTS.down(world, 0, 2_500)
        // The app reads slowly, and so does the second node, so the read outlasts the outage.
        network.delaysMs.set(1, 900)
        const rest = []
        for (let next = await run(messages.next()); !next.done; next = await run(messages.next())) {
          rest.push(next.value)
          await world.clock.pass(name === 'lookup' ? 0 : 100)
        }
        expect(rest).to.have.length(40)
        const pageCount = name === 'lookup' ? 6 : 13
        expect(requestsTo(0).length).to.be.within(pageCount, pageCount + 3) // It doesn't start again.
      })
    }

    it('does not wait for a busy node when it resumes from a position that lacks it [slow]', async () => {
      const { world, store, run } = await start([ALL, newest(30)])
      FAULTS.busy(world, 0, OUTAGE_MS)
      const { position } = (await run(walk(store))).at(-1)!
      for (const maxMs of [4_000, 1_000]) {
        expect(await setting.time(() => walk(store, { position }))).to.be.below(maxMs)
        await world.clock.pass(10_000)
      }
    })

    const READS = {
      query: (store) => store.query(HISTORY, { pageLimit: 10 }),
      'query backward': (store) => store.query(HISTORY, { pageLimit: 7, direction: 'backward' }),
      parallel: (store) => store.query(HISTORY, { pageLimit: 5, strategy: parallel(3) }),
      sources: (store) => store.query(HISTORY, { pageLimit: 10, strategy: sources(2) }),
      queryHashes: (store) => store.queryHashes(HISTORY, { pageLimit: 10 }),
      lookup: (store) => store.lookup(setting.hashes),
      async *queryPages(store) {
        for await (const page of store.queryPages(HISTORY, { pageLimit: 10 })) yield* page.messages
      }
    } satisfies Record<string, (store: StoreClient) => AsyncIterable<{ messageHash: Uint8Array }>>

    for (let one = seed; one < seed + runs(100); one++) {
      it(`delivers what both nodes have, if one of them is up at each moment (seed ${one}) [long]`, async () => {
        const random = new Random(one)
        const histories = [0, 1].map(() => random.pick([ALL, ALL, without(30, 45), newest(100)]))
        const { world, store, run } = await start(histories)
        const name = random.pick(Object.keys(READS) as (keyof typeof READS)[])
        await run(store.count(HISTORY, { limit: 1 }))
        let isOver = false
        const takeTurns = async () => {
          while (!isOver) {
            await world.clock.sleep(random.pick([1, 40, 300, 2_000]))
            const forMs = random.pick([100, 700, 3_000, 12_000])
            FAULTS[random.pick(['down', 'down', 'silent', 'busy'])](
              world,
              random.integer(0, 1),
              forMs
            )
            await world.clock.sleep(forMs)
          }
        }
        const hashes: string[] = []
        const read = async () => {
          for await (const { messageHash } of READS[name](store)) {
            hashes.push(toHex(messageHash))
            await world.clock.sleep(random.chance(0.05) ? random.integer(0, 4_000) : 0)
          }
        }
        takeTurns().catch(expect.fail)
        const error = await world.waitFor(
          read().catch((reason) => reason),
          600_000
        )
        isOver = true
        const shared = setting.hashes.filter((_, index) => histories.every((has) => has(index)))
        expect(hashes, `${name}: ${error}`).to.include.members(shared.map(toHex))
        expect(new Set(hashes).size).to.equal(hashes.length)
        if (error !== undefined) {
          expect(error.message).to.include('the first listed node')
        } else if (name !== 'queryPages') {
          const first = setting.hashes.filter((_, index) => histories[0]!(index))
          expect(hashes, name).to.include.members(first.map(toHex))
        }
      })
    }

    it('gets messages from both nodes only while they differ', async () => {
      const { store, run, requestsTo } = await start([without(129, 130), ALL])
      expect(summarize(await run(read(store, {})))).to.equal('130 complete')
      expect([0, 1].flatMap(requestsTo).filter(({ isPage }) => isPage)).to.have.length(14)
    })
  })

  describe('page and queryPages', () => {
    for (const node of [0, 1]) {
      for (const fault of ['hung', 'silent', 'down', 'busy'] as const) {
        const tag = fault === 'hung' || fault === 'busy' ? tagOf(node) : ' [slow]'
        it(`wait a second at most if node ${node + 1} is ${fault}, skip it, and merge it again${tag}`, async () => {
          const { world, store, run, missingWithin } = await start([ALL, ALL])
          await run(store.count(HISTORY))
          FAULTS[fault](world, node, 30_000)
          const minMs = fault === 'hung' || fault === 'silent' ? 1_000 : 0
          expect(await missingWithin(minMs, 1_500)).to.deep.equal([node])
          for (const pauseMs of [0, 20_000]) {
            await world.clock.pass(pauseMs)
            expect(await missingWithin(0, 400)).to.deep.equal([node])
          }
          await world.clock.pass(120_000)
          expect(await missingWithin(0, 400)).to.deep.equal([])
        })
      }

      it(`merge node ${node + 1} while it is less than a second late${tagOf(node)}`, async () => {
        const { world, network, store, run, missingWithin } = await start([ALL, ALL])
        await run(store.count(HISTORY))
        network.delaysMs.set(node, 800)
        expect(await missingWithin(800, 1_000)).to.deep.equal([])
        network.delaysMs.set(node, 2_000)
        expect(await missingWithin(1_000, 1_500)).to.deep.equal([node])
        await world.clock.pass(10_000)
        expect(await missingWithin(0, 200)).to.deep.equal([node])
        network.delaysMs.delete(node)
        await world.clock.pass(10_000)
        await run(store.page(HISTORY)) // This read may still lack the node, but has it probed.
        await world.clock.pass(1_000)
        expect(await missingWithin(0, 200)).to.deep.equal([])
      })

      it(`give up on node ${node + 1} within timeoutMs${tagOf(node)}`, async () => {
        const { world, store, run, missingWithin } = await start([ALL, ALL])
        await run(store.count(HISTORY))
        FAULTS.hung(world, node, OUTAGE_MS)
        expect(await missingWithin(0, 800, { timeoutMs: 800 })).to.deep.equal([node])
      })

      it(`name node ${node + 1} on each page that lacks it${tagOf(1 - node)}`, async () => {
        const { store, run } = await start([ALL, ALL], {}, (world) =>
          FAULTS.down(world, node, OUTAGE_MS)
        )
        const raw = await run(store.page(HISTORY))
        const older = await run(store.page(HISTORY, { before: raw.older }))
        expect([raw.completeness, older.completeness]).to.not.include('complete')
        const walks = [
          await run(scroll(store)),
          await run(walk(store)),
          await run(walk(store, { strategy: parallel(4) })),
          await run(walk(store, { strategy: sources(2) })),
          await run(collect(store.queryPages(HISTORY, { codec, pageLimit: 20 })))
        ]
        expect(walks.map(summarize)).to.deep.equal(walks.map(() => '130 unverifiable'))
        for (const { missingPeerIds } of [raw, older, ...walks.flat()]) {
          expect(missingPeerIds).to.deep.equal([setting.peerId(node)])
        }
      })

      it(`go on if node ${node + 1} goes silent just after its first page${tagOf(node)}`, async () => {
        const { world, store, run } = await start([ALL, ALL])
        const pages = store.queryPages(HISTORY, { pageLimit: 20 })
        const { value: first } = await run(pages.next())
        FAULTS.silent(world, node, OUTAGE_MS)
        const rest = collect(pages)
        expect(await setting.time(() => rest)).to.be.below(2_500)
        expect(summarize([first, ...(await rest)])).to.equal('130 unverifiable')
        expect(first.missingPeerIds).to.equal(undefined)
      })

      it(`get every message from a saved position once node ${node + 1} is back${tagOf(node)}`, async () => {
        const histories = node === 0 ? [ALL, without(30, 70)] : [without(30, 70), ALL]
        const { world, store, run } = await start(histories, {}, (world) =>
          FAULTS.down(world, node, 30_000)
        )
        const before = await run(walk(store))
        expect(summarize(before)).to.equal('90 unverifiable')
        await world.clock.pass(150_000)
        const after = await run(walk(store, { position: before.at(-1)!.position }))
        const messages = [...before, ...after].flatMap((page) => page.messages)
        expect(new Set(messages.map(({ messageHash }) => toHex(messageHash))).size).to.equal(130)
        const again = await run(walk(store, { position: after.at(-1)!.position }))
        expect([after.at(-1)!.completeness, summarize(again)]).to.deep.equal([
          'complete',
          '0 complete'
        ])
      })
    }

    for (const sameHistory of [false, true]) {
      it(`take a late frame of a push for no sign of life${sameHistory ? ', with sameHistory [slow]' : ''}`, async () => {
        const { world, node, store, run, missingWithin } = await start([ALL, ALL], { sameHistory })
        const lightPush = new LightPushClient(node)
        const push = () => lightPush.push({ contentTopic: ROOM, payload: setting.payload() })
        await run(push())
        await run(store.page(HISTORY))
        await world.clock.pass(1_000)
        const pushing = push()
        await world.clock.pass(70)
        setTimeout(() => FAULTS.silent(world, 0, OUTAGE_MS), 40)
        expect(await missingWithin(1_000, 3_500)).to.deep.equal(sameHistory ? [] : [0])
        expect((await pushing).attempts.map(({ peerId }) => peerId)).to.deep.equal([
          setting.peerId(0)
        ])
      })
    }
  })

  for (const name of STRICT_NAMES) {
    // The other calls are built on the same walk and look-up as these two.
    const tag = name === 'query' || name === 'has' ? '' : ' [slow]'

    describe(`${name}${tag}`, () => {
      for (const node of [0, 1]) {
        const histories = node === 0 ? [ALL, newest(30)] : [newest(30), ALL]

        it(`waits for node ${node + 1} if that is 2.5 s late, and longer with timeoutMs${tagOf(node)}`, async () => {
          const { network, store, run } = await start(histories)
          await run(store.count(HISTORY))
          network.delaysMs.set(node, 2_500)
          await run(store.page(HISTORY)) // Pages now skip it.
          expect(await run(call(name, store))).to.equal('130')
          network.delaysMs.set(node, 6_000)
          expect(await run(call(name, store))).to.equal(node === 0 ? thrownAfter(name, 30) : '30')
          expect(await run(call(name, store, { timeoutMs: 60_000 }))).to.equal('130')
        })

        for (const fault of ['down', 'hung', 'silent', 'busy'] as const) {
          const outcome = node === 0 ? 'delivers the rest and throws' : 'does not throw'
          it(`${outcome} while node ${node + 1} is ${fault}${fault === 'hung' ? '' : ' [slow]'}`, async () => {
            const { world, store, run } = await start(histories, {}, (world) =>
              FAULTS[fault](world, node, 30_000)
            )
            const expected = node === 0 ? thrownAfter(name, 30) : '30'
            for (const maxMs of [fault === 'busy' ? 12_500 : 4_500, node === 0 ? 2_000 : 1_000]) {
              const calling = call(name, store)
              expect(await setting.time(() => calling)).to.be.below(maxMs)
              expect(await calling).to.equal(expected)
            }
            await world.clock.pass(150_000)
            expect(await run(call(name, store))).to.equal('130')
          })
        }
      }

      for (const [reason, prepare] of Object.entries({
        'refuses the reader': ({ network }) => {
          const refusal = { service: 'store', by: 'forbidden', perTenSeconds: 0 } as const
          network.restrictions.push({ ...refusal, node: 0, untilMs: Infinity })
        },
        'has no store': ({ network }) => network.storeless.add(0),
        'serves another shard': ({ network }) => network.shards.set(0, [1])
      } satisfies Record<string, (world: Setting['world']) => unknown>)) {
        it(`does not count a first node that ${reason}${name === 'has' || reason !== 'refuses the reader' ? ' [slow]' : ''}`, async () => {
          const { store, run } = await start([newest(0), newest(30), newest(60)], {}, prepare)
          expect(await run(call(name, store))).to.equal('60')
          expect(summarize(await run(walk(store)))).to.equal('60 complete')
        })
      }

      for (const node of [0, 1]) {
        it(`waits in each spell in which node ${node + 1} says 429 for 11 s, also beside pages${tagOf(node)}`, async () => {
          const histories = node === 0 ? [ALL, newest(30)] : [newest(30), ALL]
          const { world, store, run, missingWithin } = await start(histories)
          FAULTS.busy(world, node, 11_000)
          expect(await run(call(name, store))).to.equal('130')
          await world.clock.pass(5_000)
          FAULTS.busy(world, node, 11_000)
          for (let count = 0; count < 16; count++) {
            expect(await missingWithin(0, 400)).to.deep.equal([node])
            await world.clock.pass(100)
          }
          expect(await run(call(name, store))).to.equal('130')
        })
      }

      for (const forMs of [300, 1_600, 3_600, 7_900]) {
        it(`misses no node if both refuse connections for ${forMs} ms${forMs === 3_600 ? '' : ' [slow]'}`, async () => {
          const { world, store, run } = await start([without(30, 70), without(70, 110)])
          await run(store.count(HISTORY, { limit: 1 }))
          for (const earlierMs of [-50, 200]) {
            const calling = world.clock.sleep(50 + earlierMs).then(() => call(name, store))
            await world.clock.pass(50)
            FAULTS.down(world, 0, forMs)
            FAULTS.down(world, 1, forMs)
            expect(await run(calling)).to.equal('130')
            await world.clock.pass(70_000)
          }
        })
      }
    })
  }

  it('lets calls that find all they ask for do without the first node', async () => {
    const { store, run } = await startDown(OUTAGE_MS)
    const hashes = setting.hashes.slice(0, 30)
    expect(await run(store.has(hashes))).to.deep.equal(hashes.map(() => true))
    expect(await run(collect(store.lookup(hashes)))).to.have.length(30)
    expect(await run(store.last(HISTORY, 30))).to.have.length(30)
    expect(await run(store.count(HISTORY, { limit: 30 }))).to.equal(30)
    await failureOf('ERR_INCOMPLETE_HISTORY', () => run(store.last(HISTORY, 31)))
    await failureOf('ERR_INCOMPLETE_HISTORY', () => run(store.count(HISTORY, { limit: 31 })))
  })

  for (const [name, nodeOptions, options] of [
    ['sameHistory', { sameHistory: true }, {}],
    ['sources(1)', {}, { strategy: sources(1) }]
  ] as const) {
    it(`needs only one node with ${name}${name === 'sameHistory' ? '' : ' [slow]'}`, async () => {
      const { world, store, run, requestsTo } = await start([ALL, ALL], nodeOptions)
      const readAll = async (): Promise<void> => {
        expect(summarize(await run(scroll(store, options)))).to.equal('130 complete')
        expect(summarize(await run(walk(store, options)))).to.equal('130 complete')
        for (const name of STRICT_NAMES) {
          expect(await run(call(name, store, options)), name).to.equal('130')
        }
        expect(await run(store.has([new Uint8Array(32)], options))).to.deep.equal([false])
      }
      await readAll()
      expect(requestsTo(1)).to.deep.equal([])
      FAULTS.down(world, 0, OUTAGE_MS)
      await readAll()
    })
  }

  it('reports that messages may have expired if no node reaches back to a position [slow]', async () => {
    const { network, store, run } = await start([ALL, ALL])
    const { position } = (await run(walk(store)))[0]!
    const resume = async () => {
      const types: string[] = []
      const onProgress = ({ type }: StoreProgress) => types.push(type)
      const { length } = await run(collect(store.query(HISTORY, { position, onProgress })))
      return [length, types.includes('store:may-have-expired')]
    }
    network.apart.get(0)!.archive.keep(30)
    expect(await resume()).to.deep.equal([110, false])
    network.apart.get(1)!.archive.keep(30)
    expect(await resume()).to.deep.equal([30, true])
  })

  describe('a feed that opens in the middle [slow]', () => {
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
      it(`waits for the first node if the second lacks the place${isFromServer ? ', also with its page' : ''}`, async () => {
        const { world, store, run } = await startDown(60_000)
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

    it('asks the first node if the second has become the preferred one', async () => {
      const { world, store, run } = await startDown(3_000)
      await run(store.page(HISTORY))
      await world.clock.pass(10_000)
      const feed = open(store, { around: dateOf(99) })
      await world.clock.pass(2_000)
      expect(feed.shown()).to.deep.equal(OLDEST_FIRST.slice(20, 40))
    })

    it('waits for a first node that is only slow', async () => {
      const { world, store, run } = await startDown(0)
      world.network.delaysMs.set(0, 3_000)
      const feed = open(store, { around: dateOf(99) })
      await world.clock.pass(30_000)
      await run(feed.loadNewer())
      expect(feed.shown()).to.deep.equal(OLDEST_FIRST.slice(20, 60))
      expect(feed.states.filter(({ error }) => error)).to.deep.equal([])
    })

    it('leaves no hole if the first node goes away before loadNewer', async () => {
      const { world, store, run } = await startDown(0)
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

    it('uses the second node if that has the place, and gets the older messages later', async () => {
      const { world, store, run } = await startDown(60_000)
      const feed = open(store, { around: dateOf(24) })
      await world.clock.pass(10_000)
      await run(feed.loadNewer())
      expect(feed.shown()).to.deep.equal(OLDEST_FIRST.slice(100))
      expect(feed.getState()).to.include({ hasOlder: false, hasNewer: false, error: undefined })
      await world.clock.pass(90_000)
      expect(feed.shown()).to.deep.equal(OLDEST_FIRST.slice(90))
      await run(feed.loadOlder())
      expect(feed.shown()).to.deep.equal(OLDEST_FIRST.slice(70))
    })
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

  it('lets follow report that messages may have expired at the second node [slow]', async () => {
    const { world, store } = await startDown(OUTAGE_MS)
    const { message, hash } = world.network.archive.rows[80]!
    const after = { timestamp: message.timestamp, messageHash: Buffer.from(hash, 'hex') }
    const types: string[] = []
    const messages = follow(store, HISTORY, { after, onProgress: ({ type }) => types.push(type) })
    const reading = collect(messages)
    await world.clock.pass(10_000)
    await messages.return(undefined)
    expect(await reading).to.have.length(30)
    expect(types).to.include('store:may-have-expired')
  })

  for (const [count, isFromServer] of [
    [30, false],
    [0, false],
    [5, true]
  ] as const) {
    it(`lets a feed with ${count} messages of the second node go on when the first node is back [slow]`, async () => {
      const { world, store, run } = await startDown(60_000, newest(count))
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
      const filled = count < 20 ? 20 : 40 // The page that came out short is completed.
      expect(feed.getState().messages).to.have.length(filled)
      // Now `follow` moves to the first node, and must not download its history.
      FAULTS.down(world, 1, OUTAGE_MS)
      await world.clock.pass(20_000)
      expect(feed.getState().messages).to.have.length(filled)
      expect(await loadAll()).to.deep.equal(OLDEST_FIRST)
      leave()
    })
  }

  for (const node of [0, 1]) {
    it(`lets an idle feed keep its pages while node ${node + 1} is down [slow]`, async () => {
      const { world, network, store, run } = await start([ALL, ALL], {}, (world) =>
        FAULTS.down(world, node, OUTAGE_MS)
      )
      const feed = createFeed(store, HISTORY, { codec })
      const leave = feed.subscribe(() => {})
      await world.clock.pass(10_000)
      await run(feed.loadOlder())
      await run(feed.loadOlder())
      const pageBytes = network.exchanges.find(({ isPage }) => isPage)!.answerBytes
      const { length } = network.exchanges
      await world.clock.pass(180_000)
      leave()
      expect(feed.getState().messages).to.have.length(60)
      const sizes = network.exchanges.slice(length).map((one) => (one.isPage ? one.answerBytes : 0))
      expect(Math.max(...sizes)).to.be.below(pageBytes / 4)
    })
  }

  const openAll = async ({ node, run }: Awaited<ReturnType<typeof start>>) => {
    const options = { codec, history: 'all', connect: async () => node } as const
    return setting.keep(await run(openChannel(HISTORY.contentTopics[0]!, options)))
  }

  it("lets a whole history's consumer wait for a slow first node [slow]", async () => {
    const started = await startDown(0)
    started.world.network.delaysMs.set(0, 3_000)
    const channel = await openAll(started)
    const handled: string[] = []
    channel.consume('bot', ({ data }) => void handled.push(data)).catch(expect.fail)
    await started.world.clock.pass(60_000)
    expect(handled).to.deep.equal(OLDEST_FIRST)
  })

  it('lets a whole history wait for the first node of its own shard [slow]', async () => {
    const started = await start([ALL, ALL, newest(30)])
    const { network } = started.world
    network.shards.set(0, [1])
    network.apart.set(0, { archive: new Archive(), isCutOff: true })
    network.delaysMs.set(0, 300).set(1, 3_000)
    const channel = await openAll(started)
    await started.run(channel.synced())
    expect(channel.messages).to.have.length(130)
  })

  for (const count of [2, 4]) {
    it(`lets a channel compare with the first of ${count} nodes after half an hour [slow]`, async () => {
      const others = new Array<History>(count - 1).fill(newest(30))
      const started = await start([ALL, ...others], {}, (world) => FAULTS.down(world, 0, 1_800_000))
      const channel = await openAll(started)
      await failureOf('ERR_INCOMPLETE_HISTORY', () => started.run(channel.synced()))
      await started.world.clock.pass(1_700_000)
      expect(channel.messages).to.have.length(30)
      await started.world.clock.pass(240_000)
      expect(channel.messages).to.have.length(130)
    })
  }
})
