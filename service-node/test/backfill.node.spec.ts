import { join } from 'node:path'
import { generateKeyPair } from '@libp2p/crypto/keys'
import { expect } from 'chai'
import {
  decodeStoreQueryRequest,
  decodeStoreQueryResponse,
  STORE_QUERY_3_PROTOCOL
} from 'waku-light/wire'
import type { ServiceNode, ServiceNodeOptions } from 'waku-light-service-node'
import {
  createDatabase,
  findPostgres,
  type Postgres,
  startPostgres
} from '../../scripts/lib/postgres.ts'
import { SlowLink } from '../../test/helpers/slow-link.ts'
import { waitFor } from '../../test/helpers/wait-for.ts'
import { openArchive } from '../src/archive/open-archive.ts'
import { systemClock } from '../src/clock.ts'
import { StorePeers } from '../src/resume/store-peers.ts'
import { fillHistory, KEEP_ALL } from './helpers/history.ts'
import { recordLog } from './helpers/log.ts'
import { CLUSTER, makeMessage, TOPIC } from './helpers/messages.ts'
import { metric } from './helpers/metric.ts'
import { startNodeProcess } from './helpers/node-process.ts'
import { Resources } from './helpers/resources.ts'
import { ReferenceNode } from './reference-node/reference-node.ts'

const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS
const QUICKLY = { intervalMs: 100 }
/** With this size, the bytes on a link tell how many messages were downloaded. */
const LARGE = 10_000

const resources = new Resources()
const newFile = () => join(resources.directory(), 'messages.sqlite')
const start = (options: ServiceNodeOptions = {}) =>
  resources.node({ standalone: true, admin: { port: 0 }, resume: undefined, ...options })
const reaches = (node: ServiceNode, count: number) =>
  waitFor(`${count} messages`, () => node.messageCount() === count)

/** Starts a node with a history, behind a link that counts its bytes. */
async function startPeer(
  count: number,
  history: Parameters<typeof fillHistory>[2] = {},
  options: ServiceNodeOptions = {}
) {
  const database = newFile()
  const hashes = await fillHistory(database, count, history)
  const node = await start({ database, resume: false, ...options })
  const link = new SlowLink({ kbitPerSecond: 1e7 })
  resources.add(() => link.close())
  return { node, database, hashes, link, peers: [await link.relay(node.multiaddrs[0]!)] }
}

async function countRequests(peer: ServiceNode, protocol = '/waku-light/store-late/1') {
  return (await metric(peer, `waku_requests_total\\{protocol="${protocol}",status="200"\\}`)) || 0
}

/** Waits until a node with {@link QUICKLY} has had the time for several more comparisons. */
async function waitForComparisons(peer: ServiceNode, protocol?: string): Promise<void> {
  const before = await countRequests(peer, protocol)
  await waitFor('more requests', async () => (await countRequests(peer, protocol)) > before + 4)
}

/** Counts the hashes that the nodes in this process list from now on. */
function countListedHashes(): { count: number } {
  const listed = { count: 0 }
  const { request } = StorePeers.prototype
  StorePeers.prototype.request = async function (this: StorePeers, peer, sent, signal) {
    const response = await request.call(this, peer, sent, signal)
    const { protocol, bytes } = response
    if (
      protocol === STORE_QUERY_3_PROTOCOL &&
      !decodeStoreQueryRequest(Uint8Array.from(sent.encode(protocol)), 1_000).includeData
    ) {
      listed.count += decodeStoreQueryResponse(bytes, 10_000).messages.length
    }
    return response
  }
  resources.add(() => Object.assign(StorePeers.prototype, { request }))
  return listed
}

async function countIn(database: string): Promise<number> {
  const archive = await openArchive({ database, retention: KEEP_ALL, now: systemClock })
  await archive.close()
  return archive.count
}

function fetchesInto(newDatabase: () => string | Promise<string>): void {
  it('fetches six hours before `resumed`, then all older messages, and reports its progress', async () => {
    const { logger, lines } = recordLog()
    const old = await startPeer(700, { burst: 150 })
    const database = newFile()
    await fillHistory(database, 5, { ageMs: HOUR_MS, spanMs: HOUR_MS })
    await fillHistory(database, 10, { ageMs: 7 * HOUR_MS })
    const recent = await start({ database, resume: false })
    const node = await start({
      database: await newDatabase(),
      peers: [recent.multiaddrs[0]!],
      logger
    })
    expect(await node.resumed).to.deep.equal({ status: 'done', added: 5 })
    const finished = () => lines.filter((line) => line.startsWith('info finished fetching older'))
    await waitFor('the first peer', () => finished().length === 1)
    expect(node.messageCount()).to.equal(15)
    await node.connect(old.peers[0]!)
    await waitFor('the second peer', () => finished().length === 2)
    expect(node.messageCount()).to.equal(715)
    expect(lines).to.include('info fetching older history: ')
    expect(await metric(node, 'waku_backfill_received_total')).to.equal(710)
    expect(await metric(node, 'waku_backfill_position_seconds')).to.equal(0)
    expect(await metric(node, 'waku_relay_published_total')).to.equal(0)
  })

  it('continues after `kill -9` where it was, without listing everything again [slow]', async () => {
    const { node: peer, link, peers } = await startPeer(6_000)
    const database = await newDatabase()
    link.kbitPerSecond = 800
    const { child, exited } = await startNodeProcess(resources, 'this version', { database, peers })
    await waitFor('most of the history', () => link.bytes.down > 550_000)
    child.kill('SIGKILL')
    await exited
    link.kbitPerSecond = 1e7
    const [had, before] = [await countIn(database), link.bytes.down]
    expect(had).to.be.within(2_000, 5_900)
    const { logger, lines } = recordLog()
    await reaches(await start({ database, peers, logger }), peer.messageCount())
    await waitFor('the end', () => lines.some((line) => line.includes('finished')))
    const bytesEach = before / had
    // Listing a hash takes 36 bytes.
    expect(link.bytes.down - before - (6_000 - had) * bytesEach).to.be.below(had * 18)
  })

  const LIMITS = {
    age: { maxAgeMs: 100.5 * DAY_MS },
    count: { maxCount: 100 },
    bytes: { maxBytes: 2_000_000 }
  }
  for (const [name, retention] of Object.entries(LIMITS)) {
    it(`stops at its limit by ${name}, falls quiet, and fetches the rest once that is lifted [slow]`, async () => {
      const history = { spanMs: 600 * DAY_MS, payloadBytes: LARGE }
      const { node: peer, link, peers, hashes } = await startPeer(600, history)
      const database = await newDatabase()
      const node = await start({ database, peers, retention, resume: QUICKLY })
      await waitFor('the newest messages', () => node.messageCount() >= 100)
      await waitForComparisons(peer)
      expect(link.bytes.down).to.be.below((name === 'age' ? 120 : 330) * LARGE)
      expect(await node.remove(hashes.slice(0, 100), { dryRun: true })).to.include({ count: 100 })
      await node.close()
      await reaches(await start({ database, peers }), 600)
    })
  }

  it('fills no more of a hole than its limit by count keeps [slow]', async () => {
    const { node: peer, link, peers } = await startPeer(600, { payloadBytes: LARGE })
    const database = await newDatabase()
    await fillHistory(database, 100, { ageMs: 900 * DAY_MS })
    await start({ database, peers, retention: { maxCount: 100 }, resume: QUICKLY })
    await waitForComparisons(peer)
    expect(link.bytes.down).to.be.within(100 * LARGE, 330 * LARGE)
  })

  it('fetches again what a limit has deleted meanwhile, from each of its peers [slow]', async () => {
    const sources = [await startPeer(100), await startPeer(100, { ageMs: 2 * DAY_MS })]
    const [database, peers] = [await newDatabase(), sources.flatMap((one) => one.peers)]
    const first = await start({ database, peers, resume: QUICKLY })
    await reaches(first, 200)
    await waitForComparisons(sources[1]!.node)
    await first.close()
    const limited = await start({ database, retention: { maxAgeMs: 100 * DAY_MS } })
    await reaches(limited, 50)
    await limited.close()
    await reaches(await start({ database, peers }), 200)
  })

  it('does not download a removed message [slow]', async () => {
    const {
      node: peer,
      link,
      peers,
      hashes,
      database: source
    } = await startPeer(3, { payloadBytes: 100_000 })
    const database = await newDatabase()
    const first = await start({ database, peers })
    await reaches(first, 3)
    await first.remove(hashes.slice(0, 2))
    await first.close()
    await peer.close()
    const before = link.bytes.down
    const other = await start({ database: source, resume: false })
    const node = await start({
      database,
      peers: [await link.relay(other.multiaddrs[0]!)],
      resume: QUICKLY
    })
    await waitForComparisons(other)
    expect([node.messageCount(), link.bytes.down - before < 100_000]).to.deep.equal([1, true])
  })
}

describe('fetching older history', () => {
  afterEach(() => resources.release())

  describe('into SQLite', () => fetchesInto(newFile))

  describe('into PostgreSQL [slow]', () => {
    let postgres: Postgres
    before(async function () {
      postgres = await startPostgres(findPostgres() ?? this.skip())
    })
    after(() => postgres?.stop())

    fetchesInto(() => createDatabase(postgres))

    it('asks no node that shares the database', async () => {
      const database = await createDatabase(postgres)
      await fillHistory(database, 20, { ageMs: HOUR_MS })
      const sibling = await start({ database, resume: QUICKLY })
      const node = await start({ database, peers: [sibling.multiaddrs[0]!], resume: QUICKLY })
      for (const one of [node, sibling]) {
        expect(await one.resumed).to.deep.equal({ status: 'done', added: 0 })
      }
      const outside = await startPeer(30)
      await node.connect(outside.peers[0]!)
      await reaches(node, 50)
      await waitForComparisons(outside.node)
      expect(await (await fetch(`${sibling.adminUrl}/metrics`)).text()).not.to.include(
        'store-query'
      )
    })
  })

  it('fills a node without a database, as far as it keeps messages', async () => {
    const { peers } = await startPeer(60, { ageMs: HOUR_MS, spanMs: 60 * DAY_MS })
    const node = await start({ peers })
    expect(await node.resumed).to.deep.equal({ status: 'done', added: 1 })
    await reaches(node, 30)
  })

  it('stays within an explicit window, and goes further once that is raised [slow]', async () => {
    const { node: peer, peers } = await startPeer(10, { spanMs: 10 * DAY_MS })
    const database = newFile()
    for (const [days, count] of [
      [2.5, 2],
      [5.5, 5]
    ] as const) {
      const node = await start({ database, peers, resume: { ...QUICKLY, windowMs: days * DAY_MS } })
      await reaches(node, count)
      await waitForComparisons(peer)
      expect(node.messageCount()).to.equal(count)
      await node.close()
    }
  })

  it('takes only six hours from a stranger, and nothing without a database [slow]', async () => {
    const { node: stranger } = await startPeer(10, { ageMs: HOUR_MS })
    const [node, inMemory] = [await start({ database: newFile(), resume: QUICKLY }), await start()]
    for (const { multiaddrs } of [inMemory, node]) {
      await stranger.connect(multiaddrs[0]!)
    }
    await node.resumed
    await waitForComparisons(stranger, STORE_QUERY_3_PROTOCOL)
    expect([node.messageCount(), inMemory.messageCount()]).to.deep.equal([1, 0])
  })

  it('takes only six hours from other software, and nothing without a database [slow]', async () => {
    const limits = { queriesPerSecond: 1_000 }
    const peer = await ReferenceNode.start({
      clusterId: CLUSTER,
      shards: [0],
      limits,
      startsFull: true
    })
    resources.add(() => peer.stop())
    for (const ageMs of [HOUR_MS, 7 * HOUR_MS]) {
      peer.archive.add(makeMessage({ timestamp: peer.timeBefore(ageMs) }), TOPIC)
    }
    const inMemory = await start({ peers: [peer.address] })
    expect(await inMemory.resumed).to.deep.equal({ status: 'off' })
    const node = await start({ database: newFile(), peers: [peer.address], resume: QUICKLY })
    await waitFor('some comparisons', () => peer.limiters.store.counts.answers > 15)
    expect([node.messageCount(), inMemory.messageCount()]).to.deep.equal([1, 0])
  })

  it('does not download the old history that a stranger gets after it was empty [slow]', async () => {
    const { peers } = await startPeer(200, { payloadBytes: LARGE })
    const [node, stranger] = [
      await start({ database: newFile(), resume: QUICKLY }),
      await start({ retention: KEEP_ALL })
    ]
    const link = new SlowLink({ kbitPerSecond: 1e7 })
    resources.add(() => link.close())
    await stranger.connect(await link.relay(node.multiaddrs[0]!))
    await node.resumed
    await stranger.connect(peers[0]!)
    await reaches(stranger, 200)
    await waitForComparisons(stranger, STORE_QUERY_3_PROTOCOL)
    expect(link.bytes.up).to.be.below(10 * LARGE)
  })

  it('gets what a chain of peers fetches only later, into the middle of their history [slow]', async () => {
    const { peers: far } = await startPeer(150, { ageMs: 10 * DAY_MS, spanMs: DAY_MS })
    const hub = await startPeer(2, { spanMs: 40 * DAY_MS }, { resume: true })
    const middle = await start({ peers: hub.peers })
    const node = await start({ database: newFile(), peers: [middle.multiaddrs[0]!] })
    await reaches(node, 2)
    await hub.node.connect(far[0]!)
    await reaches(node, 152)
  })

  it('says that it has finished even if nothing was missing, and then falls quiet with a peer that names it too [slow]', async () => {
    const { logger, lines } = recordLog()
    const old = await startPeer(3_000, {}, { resume: QUICKLY, logger })
    const node = await start({ database: newFile(), peers: old.peers, resume: QUICKLY })
    await reaches(node, 3_000)
    const listed = countListedHashes()
    await old.node.connect(node.multiaddrs[0]!)
    await waitFor('the log', () => lines.some((line) => line.includes('finished fetching')))
    expect(listed.count).to.be.at.least(3_000)
    listed.count = 0
    // The old node now rests ten times as long as it has compared. On a busy machine, the polls of that time outweigh a list.
    const asked = await countRequests(node)
    await waitFor('the end of the rest', async () => (await countRequests(node)) > asked)
    const before = old.link.bytes.up + old.link.bytes.down
    await Promise.all([waitForComparisons(node), waitForComparisons(old.node)])
    expect(old.link.bytes.up + old.link.bytes.down - before).to.be.below(3_000 * 36)
    expect(listed.count).to.equal(0)
  })

  it('tells no stranger about the history of a restricted node', async () => {
    const client = await resources.client()
    const ask = async (options: ServiceNodeOptions) => {
      const { node } = await startPeer(1, {}, options)
      const answer = client.request(
        node.multiaddrs[0],
        '/waku-light/store-late/1',
        Uint8Array.of(48)
      )
      return await answer.then(
        (bytes) => Buffer.from(bytes).includes('from'),
        () => false
      )
    }
    expect([await ask({}), await ask({ requireContentTopics: true })]).to.deep.equal([true, false])
  })

  it('lists a history only once, and loses nothing to a clock that was ahead [slow]', async () => {
    const privateKey = await generateKeyPair('Ed25519')
    const old = await startPeer(3_000, { ageMs: 20 * DAY_MS }, { privateKey })
    const database = newFile()
    const now = () => systemClock() + BigInt(365 * DAY_MS) * 1_000_000n
    const ahead = await start({ database, peers: old.peers, resume: QUICKLY, now })
    await reaches(ahead, 3_000)
    await waitForComparisons(old.node)
    await Promise.all([ahead.close(), old.node.close()])
    await fillHistory(old.database, 5, { ageMs: 2 * DAY_MS, spanMs: HOUR_MS, isLive: true })
    const peer = await start({ database: old.database, privateKey, resume: false })
    const before = old.link.bytes.down
    const peers = [await old.link.relay(peer.multiaddrs[0]!)]
    await reaches(await start({ database, peers, resume: QUICKLY }), 3_005)
    await waitForComparisons(peer)
    expect(old.link.bytes.down - before).to.be.below(3_000 * 18)
  })

  it('keeps only its own shards and applications, and fetches more after a change [slow]', async () => {
    const source = newFile()
    await fillHistory(source, 5, { contentTopic: '/mine/1/a/b', pubsubTopic: TOPIC })
    await fillHistory(source, 5, { contentTopic: '/mine/1/a/b', pubsubTopic: '/waku/2/rs/42/1' })
    await fillHistory(source, 150, { contentTopic: '/mine/1/a/b', pubsubTopic: '/waku/2/rs/42/2' })
    await fillHistory(source, 150)
    const peer = await start({ database: source, shardCount: 3, resume: false })
    const options = {
      database: newFile(),
      peers: [peer.multiaddrs[0]!],
      shards: [0, 1],
      resume: QUICKLY
    }
    const node = await start({ ...options, applications: ['mine'] })
    await reaches(node, 10)
    await waitForComparisons(peer)
    expect(node.messageCount()).to.equal(10)
    await node.close()
    await reaches(await start(options), 160)
  })

  it('goes on after a full disk [slow]', async () => {
    const { logger, lines } = recordLog()
    const { peers } = await startPeer(300, { payloadBytes: LARGE })
    const node = await start({ database: newFile(), resume: QUICKLY, logger })
    node.limitArchivePages(500)
    await node.connect(peers[0]!)
    await waitFor('the warning', () =>
      lines.some((line) => /^warn .*older history.*full/.test(line))
    )
    node.limitArchivePages(1_000_000)
    await reaches(node, 300)
  })
})
