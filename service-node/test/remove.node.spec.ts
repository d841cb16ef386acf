import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { expect } from 'chai'
import { Client as Connection } from 'pg'
import { openChannel } from 'waku-light/channel'
import { LightPushClient } from 'waku-light/light-push'
import { text, toHex } from 'waku-light/message'
import { createLightNode } from 'waku-light/node'
import { createFeed, STORE_BETA4, STORE_QUERY_3, StoreClient } from 'waku-light/store'
import {
  decodeHistoryResponse,
  decodeHistoryResponseBeta2,
  decodeWakuMessage,
  decodeWakuMessageKeyValue,
  encodeHistoryIndex,
  encodeHistoryIndexBeta2,
  encodeHistoryQuery,
  encodeHistoryQueryBeta2,
  HISTORY_ERROR,
  type HistoryQueryBeta2,
  STORE_BETA2_PROTOCOL
} from 'waku-light/wire'
import type { Retention, ServiceNode, ServiceNodeOptions } from 'waku-light-service-node'
import {
  createDatabase,
  findPostgres,
  type Postgres,
  startPostgres
} from '../../scripts/lib/postgres.ts'
import { MESSAGE_VERSION, toAnchor } from '../../src/base/message/anchor.ts'
import { SlowLink } from '../../test/helpers/slow-link.ts'
import { waitFor } from '../../test/helpers/wait-for.ts'
import { type ArchivedMessage, toArchivedMessage } from '../src/archive/archived-message.ts'
import { openArchive } from '../src/archive/open-archive.ts'
import { runCopy } from '../src/cli/copy.ts'
import { runRemove } from '../src/cli/remove.ts'
import { runCli } from './helpers/cli.ts'
import { failureOf } from './helpers/failure.ts'
import { askFilter, takePushes } from './helpers/filter.ts'
import { blocksOf } from './helpers/machine.ts'
import { CLUSTER, CONTENT_TOPIC, encodeMessage, NOW, TOPIC } from './helpers/messages.ts'
import { metric } from './helpers/metric.ts'
import { push } from './helpers/push.ts'
import { Resources } from './helpers/resources.ts'
import { makeRows, readTimestamps } from './helpers/rows.ts'
import { query } from './helpers/store.ts'

const SECOND = 1_000_000_000n
const MINUTE = 60n * SECOND
const OTHER_TOPIC = '/toychat/2/other/proto'
const KEEP_ALL = { maxAgeMs: Infinity, maxCount: Infinity }

const resources = new Resources()
const newFile = () => join(resources.directory(), 'messages.sqlite')
const hexOf = ({ hash }: ArchivedMessage) => toHex(hash)
const anchorOf = ({ hash, timestamp }: ArchivedMessage) =>
  toAnchor({ messageHash: Uint8Array.from(hash), timestamp }, MESSAGE_VERSION)
const encodedOf = ({ encoded }: ArchivedMessage) => Uint8Array.from(encoded)

function post(content: string | Buffer, timestamp = NOW - SECOND, contentTopic = CONTENT_TOPIC) {
  const payload = Uint8Array.from(Buffer.from(content))
  const encoded = encodeMessage({ payload, timestamp, contentTopic })
  return toArchivedMessage(TOPIC, decodeWakuMessage(encoded), encoded, NOW)
}

/** Makes posts with their numbers as texts, one second apart. The last is a second old. */
const posts = (count: number, now = NOW) =>
  Array.from({ length: count }, (_, nth) => post(String(nth), now - BigInt(count - nth) * SECOND))

async function open(database: string, retention: Partial<Retention> = {}, now = () => NOW) {
  const archive = await openArchive({ database, retention: { ...KEEP_ALL, ...retention }, now })
  resources.add(() => archive.close())
  return archive
}

async function fill(database: string, rows: readonly ArchivedMessage[]): Promise<string> {
  const archive = await open(database)
  await archive.insertAll(rows)
  await archive.close()
  return database
}

const start = (database: string, options: ServiceNodeOptions = {}) =>
  resources.node({ database, standalone: true, resume: false, now: () => NOW, ...options })

/** Runs the command in this process, which would drop the locks of a running node on SQLite. */
async function remove(database: string, ...args: string[]): Promise<string[]> {
  const lines: string[] = []
  await runRemove(['--database', database, ...args], (line) => lines.push(...line.split('\n')))
  return lines
}

async function listHashes(node: ServiceNode): Promise<string[]> {
  const client = await resources.client()
  return (await query(client, node.multiaddrs[0], { paginationLimit: 100n })).hashes
}

async function connect(node: ServiceNode) {
  const light = await createLightNode({
    network: { clusterId: CLUSTER, shards: [0] },
    serviceNodes: node.multiaddrs.filter((address) => address.includes('/ws'))
  })
  resources.add(() => light.close())
  return light
}

const filesBeside = (file: string) =>
  readdirSync(dirname(file))
    .map((name) => readFileSync(join(dirname(file), name), 'latin1'))
    .join()

function removesFrom(newDatabase: () => string | Promise<string>): void {
  it('removes the messages of a topic and a time range, and only counts them in a dry run', async () => {
    const rows = [...posts(600), post('other', NOW - 300n * SECOND, OTHER_TOPIC)]
    const node = await start(await fill(await newDatabase(), rows))
    const range = {
      contentTopic: CONTENT_TOPIC,
      since: rows[2]!.timestamp,
      until: new Date(Number(rows[598]!.timestamp / 1_000_000n))
    }
    expect(await node.remove(range, { dryRun: true })).to.deep.equal({ count: 596, notFound: [] })
    expect(node.messageCount()).to.equal(601)
    expect(await node.remove(range)).to.deep.equal({ count: 596, notFound: [] })
    expect(node.messageCount()).to.equal(5)
    const kept = [0, 1, 600, 598, 599].map((nth) => hexOf(rows[nth]!))
    expect(await listHashes(node)).to.deep.equal(kept)
    expect(await node.remove([rows[0]!.hash, hexOf(rows[0]!), hexOf(rows[2]!)])).to.deep.equal({
      count: 1,
      notFound: [hexOf(rows[2]!)]
    })
  })

  it('keeps counts and limits right when the command runs beside the node', async () => {
    const rows = posts(5)
    const database = await fill(await newDatabase(), rows)
    const node = await start(database, { retention: { maxCount: 5, maxBytes: 10_000_000 } })
    const args = ['remove', '--database', database, hexOf(rows[2]!), hexOf(rows[3]!)]
    const { code, stdout } = await runCli(args)
    expect([code, stdout.split('\n').at(-2)]).to.deep.equal([0, 'removed 2 messages'])
    await waitFor('the count', () => node.messageCount() === 3)
    const [client, added] = [await resources.client(), posts(3, NOW + 9n * SECOND)]
    for (const row of added) {
      await push(client, node.multiaddrs[0], encodedOf(row))
    }
    await waitFor('the limit', () => node.messageCount() === 5)
    expect(await listHashes(node)).to.deep.equal([rows[1]!, rows[4]!, ...added].map(hexOf))
  })

  it('neither stores nor delivers a removed message again after a restart, by push, relay or copy', async () => {
    const [fresh, old] = [post('fresh'), post('old', NOW - MINUTE)]
    const database = await fill(await newDatabase(), [fresh, old])
    await remove(database, hexOf(fresh), hexOf(old))
    const source = await fill(newFile(), [fresh, old])
    expect(await runCopy(['--database', source, '--to', database], () => {})).to.equal(
      'copied 0 messages; the target already had 0; skipped 2 that had been removed from the target'
    )
    const peer = await start(':memory:')
    const node = await start(database, { peers: peer.multiaddrs.slice(0, 1) })
    const client = await resources.client()
    const { texts } = await takePushes(client)
    await askFilter(client, node.multiaddrs[0])
    await waitFor('the relay', () => peer.relayPeerCount(TOPIC) === 1)
    const send = async (to: ServiceNode, row: ArchivedMessage) =>
      (await push(client, to.multiaddrs[0], encodedOf(row))).statusCode
    expect([await send(node, fresh), await send(node, old)]).to.deep.equal([400, 400])
    expect([await send(peer, fresh), await send(peer, old)]).to.deep.equal([200, 200])
    const later = post('later', NOW - 2n * SECOND)
    await send(peer, later)
    await waitFor('the later message', () => texts.length > 0 && node.messageCount() > 0)
    expect([texts, await listHashes(node)]).to.deep.equal([['later'], [hexOf(later)]])
  })

  it('blocks a message that has yet to arrive by its anchor, but not in a dry run', async () => {
    const rows = posts(4)
    const [a, b, c, d] = rows as [
      ArchivedMessage,
      ArchivedMessage,
      ArchivedMessage,
      ArchivedMessage
    ]
    const database = await fill(await newDatabase(), [])
    expect((await remove(database, anchorOf(a), hexOf(b))).slice(0, 2)).to.deep.equal([
      `not found, but blocked in case it arrives: ${hexOf(a)}`,
      `not found: ${hexOf(b)}`
    ])
    const [node, client] = [await start(database), await resources.client()]
    await node.remove(anchorOf(c), { dryRun: true })
    expect(await node.remove([anchorOf(d), d.hash])).to.deep.equal({
      count: 0,
      notFound: [hexOf(d)]
    })
    for (const row of rows) {
      await push(client, node.multiaddrs[0], encodedOf(row))
    }
    expect(await listHashes(node)).to.deep.equal([b, c].map(hexOf))
  })

  it('carries removals into a copy and out of it [slow]', async () => {
    const rows = posts(2_103)
    const [source, database] = [await fill(newFile(), rows), await newDatabase()]
    const copy = (from: string, to: string) => runCopy(['--database', from, '--to', to], () => {})
    await copy(source, database)
    await remove(source, ...rows.slice(2).map(hexOf))
    expect(await copy(source, database)).to.equal(
      'copied 0 messages; the target already had 2; removed 2101 that had been removed from the source'
    )
    const last = newFile()
    await copy(database, last)
    const archive = await open(last)
    await archive.insertAll(rows)
    expect(await readTimestamps(archive)).to.deep.equal(
      rows.slice(0, 2).map((one) => one.timestamp)
    )
  })

  it('does not relay a removed message to a peer that connects later [slow]', async () => {
    const [node, client] = [
      await start(await newDatabase(), { standalone: false }),
      await resources.client()
    ]
    const rows = posts(2)
    for (const row of rows) {
      await push(client, node.multiaddrs[0], encodedOf(row))
    }
    await node.remove(rows[0]!.hash)
    const peer = await start(':memory:', { peers: node.multiaddrs.slice(0, 1) })
    await waitFor('the second message', async () =>
      (await listHashes(peer)).includes(hexOf(rows[1]!))
    )
    expect(peer.messageCount()).to.equal(1)
  })

  const WAYS: Record<string, readonly [ServiceNodeOptions, ServiceNodeOptions]> = {
    resume: [{ resume: { intervalMs: 20 } }, {}],
    sync: [{ sync: { intervalMs: 20, jitterMs: 0 } }, { sync: { jitterMs: 0 } }],
    'sync with a peer that reaches further back': [
      { sync: { rangeMs: 1_000, jitterMs: 0 } },
      { sync: { intervalMs: 20, jitterMs: 0 } }
    ]
  }
  for (const [name, [options, peerOptions]] of Object.entries(WAYS)) {
    it(`downloads a removed message at most once by ${name} [slow]`, async () => {
      const large = post('x'.repeat(100_000), NOW - 10n * SECOND)
      const database = await fill(await newDatabase(), [large])
      await remove(database, hexOf(large))
      const peer = await start(await fill(newFile(), [large]), peerOptions)
      const link = new SlowLink({ kbitPerSecond: 1e7 })
      resources.add(() => link.close())
      const peers = [await link.relay(peer.multiaddrs[0]!)]
      const node = await start(database, { ...options, peers, admin: { port: 0 } })
      if (name === 'resume') {
        await node.resumed
        const client = await resources.client()
        await push(client, peer.multiaddrs[0], encodedOf(post('later')))
        await waitFor('a later message', () => node.messageCount() === 1)
      } else {
        const role = name === 'sync' ? 'initiator' : 'responder'
        const inSync = () =>
          metric(node, `waku_sync_sessions_total\\{role="${role}",outcome="in-sync"\\}`)
        await waitFor('five quiet sessions', async () => (await inSync()) >= 5)
      }
      expect(await listHashes(node)).not.to.include(hexOf(large))
      expect(link.bytes.down).to.be.below(200_000)
    })
  }

  for (const protocol of [STORE_QUERY_3, STORE_BETA4]) {
    for (const direction of ['forward', 'backward'] as const) {
      it(`lets a client page on ${direction} from a removed message, in ${protocol.protocol}`, async () => {
        const rows = posts(12)
        const database = await fill(await newDatabase(), rows)
        const node = await start(database, { applications: ['toychat'], maxPageLimit: 3 })
        const store = new StoreClient(await connect(node), { protocols: [protocol] })
        const [seen, events]: string[][] = [[], []]
        const pages = store.queryPages(
          { contentTopics: [CONTENT_TOPIC] },
          { direction, onProgress: ({ type }) => events!.push(type) }
        )
        for await (const { messages } of pages) {
          const hashes = messages.map(({ messageHash }) => toHex(messageHash))
          seen!.push(...hashes)
          await node.remove(hashes)
        }
        expect(seen).to.have.members(rows.map(hexOf))
        expect(events).not.to.include('store:peer-failed')
      })
    }
  }

  it('lets a client page on from a removed message in store 2.0.0-beta2', async () => {
    const node = await start(await fill(await newDatabase(), posts(6)))
    const client = await resources.client()
    const seen: string[] = []
    let cursor: HistoryQueryBeta2['cursor']
    for (let pages = 0; pages < 3; pages++) {
      const request = { requestId: 'q', topics: [], pageSize: 2n, forward: true, cursor }
      const body = encodeHistoryQueryBeta2(request)
      const page = decodeHistoryResponseBeta2(
        await client.request(node.multiaddrs[0], STORE_BETA2_PROTOCOL, body)
      )
      const rows = page.messages.map((one) =>
        toArchivedMessage(TOPIC, decodeWakuMessage(one), one, NOW)
      )
      seen.push(...rows.map(hexOf))
      await node.remove(rows.map(hexOf))
      cursor = page.pagingInfo?.cursor
    }
    expect(seen).to.have.members(posts(6).map(hexOf))
  })

  it('forgets a removed message once retention would have deleted it, by age and by count', async () => {
    let now = NOW
    const rows = posts(6)
    const archive = await open(await newDatabase(), { maxAgeMs: 6_000, maxCount: 4 }, () => now)
    const remembered = async () => {
      await archive.prune()
      const timestamps = await archive.findRemoved(rows.map(({ hash }) => hash))
      return rows.flatMap(({ timestamp }, nth) => (timestamps[nth] === timestamp ? nth : []))
    }
    await archive.insertAll(rows.slice(0, 4), new Map([['other', new Uint8Array(1)]]))
    await archive.remove([rows[0]!, rows[1]!, rows[3]!])
    expect(await remembered()).to.deep.equal([0, 1, 3])
    now += SECOND
    expect(await remembered()).to.deep.equal([1, 3])
    await archive.insertAll([...rows, post('newest', NOW)].slice(1))
    expect(await remembered()).to.deep.equal([3])
    expect(await archive.getMark('other')).to.deep.equal(new Uint8Array(1))
  })

  it('stops between two batches when the node closes, and removes the rest later', async () => {
    const rows = makeRows(3_000)
    const database = await fill(await newDatabase(), rows)
    const node = await start(database)
    const failure = failureOf(node.remove({ contentTopic: CONTENT_TOPIC }))
    while ((await node.remove(rows.at(-1)!.hash, { dryRun: true })).count > 0) {
      // The first batch has the newest message.
    }
    await node.close()
    expect(await failure).to.include({ code: 'ERR_CLOSED' })
    expect(await failureOf(node.remove([]))).to.include({ code: 'ERR_CLOSED' })
    const restarted = await start(database)
    const left = restarted.messageCount()
    expect(left).to.be.within(1, 2_750)
    expect(await restarted.remove({ contentTopic: CONTENT_TOPIC })).to.include({ count: left })
  })

  it('serves pushes while the command removes 100,000 messages [slow]', async () => {
    const database = await newDatabase()
    const archive = await open(database)
    for (let filled = 0; filled < 100_000; filled += 5_000) {
      await archive.insertAll(makeRows(5_000))
    }
    await archive.close()
    const none = { count: Infinity, periodMs: 1000 }
    const unlimited = { perService: none, perAddress: none }
    const node = await start(database, { rateLimits: { lightPush: unlimited, store: unlimited } })
    const client = await resources.client()
    let isDone = false
    const args = ['remove', '--database', database, '--content-topic', CONTENT_TOPIC, '--yes']
    const run = runCli(args).finally(() => (isDone = true))
    const codes: number[] = []
    const newest = new Set<string | undefined>()
    while (!isDone) {
      const row = post(String(codes.length), NOW, OTHER_TOPIC)
      codes.push((await push(client, node.multiaddrs[0], encodedOf(row))).statusCode)
      const { hashes, messages } = await query(client, node.multiaddrs[0], {
        contentTopics: [CONTENT_TOPIC],
        paginationForward: false,
        paginationLimit: 100n
      })
      newest.add(hashes[0])
      expect(messages.filter((entry) => !decodeWakuMessageKeyValue(entry).message)).to.be.empty
    }
    expect((await run).stdout).to.match(/\nand 99980 more\nremoved 100000 messages on/)
    expect([...new Set(codes)]).to.deep.equal([200])
    expect(newest.size, 'states that a reader has seen').to.be.above(10)
    await waitFor('the count', () => node.messageCount() === codes.length)
  })
}

describe('removing messages', () => {
  afterEach(() => resources.release())

  describe('from SQLite', () => {
    removesFrom(newFile)

    it('overwrites the text in the files of a running node, by the command and by the method', async () => {
      const rows = ['first secret', 'second secret'].map((one) => post(one.repeat(1_000)))
      const database = newFile()
      const [node, client] = [await start(database), await resources.client()]
      for (const row of [...rows, post('harmless')]) {
        await push(client, node.multiaddrs[0], encodedOf(row))
      }
      await runCli(['remove', '--database', database, hexOf(rows[0]!)])
      expect(filesBeside(database)).to.include('second secret').and.not.include('first secret')
      await node.remove(rows[1]!.hash)
      expect(filesBeside(database)).to.include('harmless').and.not.include('secret')
    })

    it('says so if a reader keeps the text on disk, and erases it when it is run again [slow]', async () => {
      const row = post('secret')
      const database = await fill(newFile(), [row])
      await start(database)
      const reader = new DatabaseSync(database, { readOnly: true })
      reader.exec('BEGIN; SELECT * FROM messages')
      const args = ['remove', '--database', database, hexOf(row)]
      expect((await runCli(args)).stderr).to.include('removed messages is still on disk')
      reader.close()
      expect((await runCli(args)).stderr).not.to.include('still on disk')
      expect(filesBeside(database)).not.to.include('secret')
    })

    it('does not write what retention deletes to the log, so that it needs little free space', async () => {
      const database = await fill(newFile(), makeRows(100, 100_000))
      const archive = await open(database, { maxAgeMs: 1 }, () => NOW + MINUTE)
      await archive.insertAll(makeRows(1))
      await archive.remove([makeRows(1)[0]!])
      await archive.prune()
      expect(archive.count).to.equal(0)
      expect(statSync(`${database}-wal`).size).to.be.below(1_000_000)
    })

    it('reads a whole page although another program deletes its messages meanwhile', async () => {
      const database = await fill(newFile(), posts(3))
      const [archive, other] = [await open(database), new DatabaseSync(database)]
      resources.add(() => other.close())
      const { rows } = await archive.pages.readPage({
        order: 'timestamp-hash',
        contentTopics: [],
        forward: true,
        limit: 3,
        includeData: true,
        // The reader asks for this after each message.
        get maxBytes() {
          other.exec('DELETE FROM messages WHERE id = 3')
          return Infinity
        },
        hashes: posts(3).map(({ hash }) => hash)
      })
      expect(rows.map(({ message }) => message)).to.deep.equal(posts(3).map(encodedOf))
    })

    it('still refuses the cursor of an expired message in the older store protocols', async () => {
      const [expired, removed] = [post('old', NOW - 10n * MINUTE), post('new')]
      const node = await start(await fill(newFile(), [removed]), {
        retention: { maxAgeMs: 60_000 }
      })
      await node.remove(removed.hash)
      const client = await resources.client()
      const answers = async ({ digest: bytes, timestamp: time }: ArchivedMessage) => {
        const digest = Uint8Array.from(bytes)
        const request = {
          requestId: 'q',
          contentTopics: [],
          topics: [],
          pageSize: 1n,
          forward: true
        }
        const index = { digest, receiverTime: time, senderTime: time, pubsubTopic: TOPIC }
        const beta4 = encodeHistoryQuery({ ...request, cursor: encodeHistoryIndex(index) })
        const cursor = encodeHistoryIndexBeta2({ digest, receivedTime: Number(time / SECOND) })
        const beta2 = encodeHistoryQueryBeta2({ ...request, cursor })
        const [address] = node.multiaddrs
        const { error } = decodeHistoryResponse(
          await client.request(address, STORE_BETA4.protocol, beta4)
        )
        return [
          error,
          await client.request(address, STORE_BETA2_PROTOCOL, beta2).then(
            () => 'page',
            () => 'reset'
          )
        ]
      }
      expect(await answers(removed)).to.deep.equal([HISTORY_ERROR.NONE, 'page'])
      expect(await answers(expired)).to.deep.equal([HISTORY_ERROR.INVALID_CURSOR, 'reset'])
    })

    it('counts again after a removal, in case another program has deleted messages too', async () => {
      const rows = posts(3)
      const database = await fill(newFile(), rows)
      const archive = await open(database)
      await remove(database, hexOf(rows[0]!))
      const other = new DatabaseSync(database)
      other.prepare('DELETE FROM messages WHERE hash = ?').run(rows[1]!.hash)
      other.close()
      await archive.insert(post('new'))
      await archive.prune()
      expect(archive.count).to.equal(2)
    })

    it('leaves a backup one file that the next backup may replace', async () => {
      const rows = [post('secret'), post('harmless')]
      const [database, backup] = [await fill(newFile(), rows), newFile()]
      const backUp = () => runCli(['backup', '--database', database, '--to', backup])
      await backUp()
      await remove(backup, hexOf(rows[0]!))
      expect(filesBeside(backup)).to.include('harmless').and.not.include('secret')
      expect(await backUp()).to.include({ code: 0 })
    })

    it('lets a feed go on whose newest and oldest posts were removed', async () => {
      const rows = posts(9, BigInt(Date.now()) * 1_000_000n)
      const node = await resources.node({ database: await fill(newFile(), rows), standalone: true })
      const light = await connect(node)
      const store = new StoreClient(light)
      const options = { codec: text(), pageSize: 3 }
      const feed = createFeed(store, { contentTopics: [CONTENT_TOPIC] }, options)
      const errors: unknown[] = []
      let shown: readonly { data: string; anchor: string }[] = []
      resources.add(
        feed.subscribe(({ messages, error }) => {
          shown = messages
          errors.push(...(error ? [error] : []))
        })
      )
      await waitFor('the first page', () => shown.length === 3)
      await node.remove([shown[0]!.anchor, shown[2]!.anchor])
      await new LightPushClient(light).push({
        contentTopic: CONTENT_TOPIC,
        payload: Buffer.from('later')
      })
      await feed.loadOlder()
      await waitFor('the later post', () => shown.at(-1)?.data === 'later')
      expect([shown.map(({ data }) => data).join(), errors]).to.deep.equal([
        '3,4,5,6,7,8,later',
        []
      ])
    })
  })

  describe('from PostgreSQL [slow]', () => {
    let postgres: Postgres
    before(async function () {
      postgres = await startPostgres(findPostgres() ?? this.skip())
    })
    after(() => postgres?.stop())

    removesFrom(() => createDatabase(postgres))

    it('reaches the other nodes on the database', async () => {
      const row = post('old', NOW - MINUTE)
      const database = await fill(await createDatabase(postgres), [row])
      const [node, other] = [await start(database), await start(database)]
      // A node also starts if the database is too slow to connect, and then counts nothing.
      await waitFor('the database', () => node.messageCount() + other.messageCount() === 2)
      await node.remove(row.hash)
      await waitFor('the count', () => other.messageCount() === 0)
      const { statusCode } = await push(
        await resources.client(),
        other.multiaddrs[0],
        encodedOf(row)
      )
      expect(statusCode).to.equal(400)
    })

    it('wins against an insertion that began before it', async () => {
      const [first, row] = posts(2) as [ArchivedMessage, ArchivedMessage]
      const database = await fill(await createDatabase(postgres), [row])
      const [writer, remover] = [await open(database), await open(database)]
      const blocker = new Connection(database)
      await blocker.connect()
      resources.add(() => blocker.end())
      const has = async (sql: string) => (await blocker.query(sql)).rowCount! > 0
      await blocker.query('BEGIN')
      const values = [first.timestamp, Buffer.from(first.hash)]
      await blocker.query("INSERT INTO messages VALUES ($1, $2, 0, '', '', '', '')", values)
      const insertion = writer.insertAll([first, row])
      await waitFor('the insertion to wait', () => has('SELECT FROM pg_locks WHERE NOT granted'))
      const removal = remover.remove([row])
      await waitFor('the tombstone', async () => (await remover.findRemoved([row.hash]))[0])
      await Promise.race([removal, new Promise((resolve) => setTimeout(resolve, 300))])
      await blocker.query('ROLLBACK')
      await Promise.all([insertion, removal])
      expect(await readTimestamps(writer)).to.deep.equal([first.timestamp])
    })

    it("waits only once for another program's transaction, and not while the node closes", async () => {
      const database = await fill(await createDatabase(postgres), makeRows(1_000))
      const other = new Connection(database)
      await other.connect()
      resources.add(() => other.end())
      await other.query('BEGIN; DELETE FROM messages WHERE false')
      const [closing, archive] = [await start(database), await open(database)]
      const timeOf = async (work: unknown) => {
        const startedAtMs = performance.now()
        await work
        return performance.now() - startedAtMs
      }
      const failure = failureOf(closing.remove({ contentTopic: CONTENT_TOPIC }))
      const firstMs = timeOf(archive.remove(makeRows(1)))
      await waitFor(
        'tombstones',
        async () => (await other.query('SELECT FROM marks')).rowCount! > 250
      )
      const closeMs = await timeOf(closing.close())
      expect(await failure).to.include({ code: 'ERR_CLOSED' })
      const limitMs = (await firstMs) / 2
      expect(closeMs).to.be.below(limitMs)
      expect(await timeOf(archive.remove(makeRows(1)))).to.be.below(limitMs)
    })

    it('creates no tables in a database that no node uses', async () => {
      const { message } = await failureOf(remove(await createDatabase(postgres), '0'.repeat(64)))
      expect(message).to.equal('cannot open the database: not a service node database')
    })
  })

  describe('the input and the output', () => {
    async function readPage(database: string) {
      const node = await start(database)
      const store = new StoreClient(await connect(node))
      const page = await store.page({ contentTopics: [CONTENT_TOPIC] }, { codec: text(), size: 4 })
      await node.close()
      return page
    }

    it('takes anchors, links and hashes as people paste them, and lists what became of each', async () => {
      const rows = posts(5)
      const database = await fill(newFile(), rows)
      const { messages, older } = await readPage(database)
      const [a, b, c] = messages.map(({ anchor }) => anchor)
      await remove(database, `"${c}"\r`)
      const link = `https://app.example/guestbook?before=${older}#post-${b}`
      const hash = ` 0x${hexOf(rows[4]!).toUpperCase()}`
      expect(await remove(database, a!, link, c!, hash, 'f'.repeat(64))).to.deep.equal([
        `2023-11-14T22:13:19.000Z ${hexOf(rows[4]!)} '${CONTENT_TOPIC}'`,
        "  '4'",
        `2023-11-14T22:13:17.000Z ${hexOf(rows[2]!)} '${CONTENT_TOPIC}'`,
        "  '2'",
        `2023-11-14T22:13:16.000Z ${hexOf(rows[1]!)} '${CONTENT_TOPIC}'`,
        "  '1'",
        `already removed: ${hexOf(rows[3]!)}`,
        `not found: ${'f'.repeat(64)}`,
        'removed 3 messages'
      ])
      expect((await remove(database, `- ${a}\n- ${b}`)).at(-1)).to.equal(
        'nothing matched, so nothing was removed'
      )
    })

    it('removes a topic only with --yes', async () => {
      const database = await fill(newFile(), posts(30))
      const args = ['--content-topic', CONTENT_TOPIC, '--since', '2023-11-14T23:12:55+01:00']
      expect((await remove(database, ...args, '--until', '2023-11-16')).slice(41)).to.deep.equal([
        'and 5 more',
        `would remove 25 messages on '${CONTENT_TOPIC}'. Add --yes to confirm`
      ])
      expect((await remove(database, ...args, '--yes')).at(-1)).to.match(/^removed 25 messages/)
      expect((await open(database)).count).to.equal(5)
    })

    it('reads times as `waku-light history` does, and prints the range', async () => {
      const database = await fill(newFile(), [])
      const rangeOf = async (...times: string[]) => {
        const args = ['remove', '--database', database, '--content-topic', CONTENT_TOPIC, ...times]
        return (await runCli(args, { TZ: 'America/Los_Angeles' })).stdout.split('\n')[0]
      }
      expect(
        await Promise.all([
          rangeOf('--since', '2023-11-14', '--until', '2023-11-15 11:00:00+01'),
          rangeOf('--until', '2023-11-14T10:00:00.123456Z')
        ])
      ).to.deep.equal([
        'selected from 2023-11-14T08:00:00.000Z to just before 2023-11-15T10:00:00.000Z',
        'selected from the oldest message to just before 2023-11-14T10:00:00.123Z'
      ])
    })

    it('removes every entry of a list in one argument, or none', async () => {
      const rows = posts(4)
      const node = await start(await fill(newFile(), rows))
      const [a, b] = rows.map(anchorOf)
      const [, , c, d] = rows.map(hexOf)
      const entries = [
        `https://app.example/@52.5,13.4/${d}/a,b?post=${a}&tags=x,y`,
        c!,
        b!,
        `0x${d}`
      ]
      for (const list of [entries, entries.toReversed()]) {
        const bullets = list.map((one) => `- <${one}>`).join('\n')
        const joined = ['\n', '\r\n', ' ', ',', ', ', ';', '\t', '|'].map((one) => list.join(one))
        for (const text of [...joined, bullets, JSON.stringify(list), `${joined[0]}\n\n`]) {
          expect(await node.remove(text, { dryRun: true }), text).to.include({ count: 4 })
        }
      }
      for (const bad of [c!.slice(1), 'https://app.example/?post=', 'oops']) {
        const { message } = await failureOf(node.remove([entries[0], bad, b].join('\n')))
        expect(message).to.include(`message 2 of 3 (${JSON.stringify(bad)}) is not a valid`)
      }
      const [link, cut] = [`app.example/?post=${a}`, `app.example/?post=${b!.slice(0, 40)}`]
      const spoilt = [
        JSON.stringify([{ url: link }, { hash: c }]),
        `[x](${link}),[y](${cut})`,
        `${link},${cut}`,
        `${link}:${c}`,
        `${c}/${a}`,
        `${cut},${link}`,
        `${link},${b!.slice(0, 20)}`,
        `${link}\\n${c}`
      ]
      for (const text of spoilt) {
        expect(await failureOf(node.remove(text)), text).to.include({
          code: 'ERR_INVALID_ARGUMENT'
        })
      }
      expect(await node.remove(`[a post](${link})，${c}`, { dryRun: true })).to.include({
        count: 2
      })
      expect(node.messageCount()).to.equal(4)
    })

    it('skips the lines of a list that are comments, and refuses entries that are marked otherwise', async () => {
      const rows = posts(3)
      const node = await start(await fill(newFile(), rows))
      const [a, b, c] = rows.map(anchorOf) as [string, string, string]
      for (const kept of [b, hexOf(rows[1]!), `https://app.example/~me/?post=${b}#top`]) {
        const comments = [`# ${kept}`, `\t#${kept}`, `// fine: ${kept}, ~~x~~`, `//${kept}`]
        for (const line of comments) {
          for (const list of [`\ufeff${line}\r\n${a} # spam\r\n#\r\n${c}`, [a, c, line]]) {
            expect(await node.remove(list, { dryRun: true }), line).to.include({ count: 2 })
          }
        }
        const marked = [
          ...[' #', ' # not ', ' // ', '# ', '#keep ', ',#'].map(
            (marker) => `${a}${marker}${kept}`
          ),
          ...['- # ', '* //', '; ', '-- ', '-#', '1.#', '- [x]#', '(#', '`#', "'a', '#"].map(
            (marker) => marker + kept
          ),
          `- ~~${kept}~~ harmless`,
          `~${kept}~`,
          `~~[a post](${kept})~~`,
          `[~~a post~~](${kept})`,
          `<del>${kept}</del>`,
          `<!--\n${kept}\n-->`,
          `/* ${kept} */`
        ]
        for (const line of marked) {
          const { message } = await failureOf(node.remove(`${c}\n${line}`))
          expect(message, line)
            .to.include(kept)
            .and.match(/comment|struck/)
        }
        // A shell has split an unquoted list into words.
        for (const list of [
          ...['#', '#harmless', `${c},#`, `#${c}`].map((word) => [a, word, kept]),
          `# ${kept}`
        ]) {
          expect((await failureOf(node.remove(list))).message).to.include('comment')
        }
      }
      const markdown = `# Spam\n1. [#12 by ~someone](#post-${a})\n- [ ] app.example/~me/#/${c}`
      expect(await node.remove(markdown)).to.include({ count: 2 })
      expect(await listHashes(node)).to.deep.equal([hexOf(rows[1]!)])
    })

    it("takes the anchor of a channel's message, from its author and from a reader", async () => {
      const node = await start(newFile(), { now: undefined })
      const join = () =>
        openChannel(CONTENT_TOPIC, {
          codec: text(),
          pubsubTopic: TOPIC,
          connect: () => connect(node)
        })
      const [author, reader] = [await join(), await join()]
      resources.add(() => Promise.all([author.close(), reader.close()]))
      await author.send('abuse')
      const seen = await waitFor(
        'the message',
        () => author.messages[0]?.status === 'stored' && reader.messages[0]
      )
      expect(author.messages[0]?.anchor).to.equal(seen.anchor)
      expect(await node.remove(seen.anchor!)).to.include({ count: 1 })
    })

    it('runs the commands of the guide', async () => {
      const since = BigInt(Date.parse('2027-01-03T10:00Z')) * 1_000_000n
      const rows = [since - 1n, since].map((time) => post('a', time, '/my-app/1/lobby/json'))
      const database = await fill(newFile(), rows)
      const run = async (heading: string) => {
        const [block] = blocksOf('moderation', heading, 'sh')
        const args = block!
          .replace('ANCHOR_OR_HASH', hexOf(rows[0]!))
          .trim()
          .split(/[\s\\]+/)
        return (await remove(database, ...args.slice(args.indexOf('messages.sqlite') + 1))).at(-1)
      }
      expect(await run('Remove many messages')).to.match(/^would remove 1 message /)
      expect(await run('Remove a message')).to.equal('removed 1 message')
    })

    it('prints no character that controls a terminal', async () => {
      const evil = '\x1b[2J\x9b1m\r\n\x07\u202e\u2028\u{e0041}'
      const rows = [post(`é😀${evil}${'x'.repeat(200)}`, NOW, evil), post(Buffer.of(0x9b, 0xff))]
      const lines = await remove(await fill(newFile(), rows), ...rows.map(hexOf))
      expect(lines).to.have.length(5)
      expect(lines.join('')).to.match(/^[ -~é😀…]+$/u)
      expect(lines[1]).to.match(/^ {2}'é😀\\u\{1b\}\[2J.*x'…$/u)
      expect(lines[3]).to.equal('  (2 bytes of binary data)')
    })

    it('refuses bad input to the command, and changes nothing', async () => {
      const rows = posts(5)
      const database = await fill(newFile(), rows)
      const { older, messages } = await readPage(database)
      const [good, other] = messages.map(({ anchor }) => anchor) as [string, string]
      const damaged = `${good.slice(0, 20)}${good[20] === 'A' ? 'B' : 'A'}${good.slice(21)}`
      const topic = ['--yes', '--content-topic', CONTENT_TOPIC]
      const cases: [string[], string][] = [
        [[good, older!], 'message 2 of 2 is a page cursor'],
        [[good, damaged], 'not a valid anchor or message hash'],
        [[`?a=${good}&b=${other}`], 'a single 64-character value'],
        [[...topic, '--since', '2023-01-01', '10:00'], 'Quote a time that has a space'],
        [[hexOf(rows[0]!).slice(1)], 'not a valid anchor or message hash'],
        [[], 'requires either a list of message anchors or hashes'],
        [[...topic, good], 'but not both'],
        [[good, '--since', '2023-01-01'], 'require --content-topic'],
        [['--yes', '--content-topic', ''], '--content-topic must be a topic'],
        [[...topic, '--content-topic', OTHER_TOPIC], 'can only be specified once'],
        [[...topic, '--from', '2024-01-01'], "Unknown option '--from'"],
        [[...topic, '--since', '2023-01-02', '--until', '2023-01-01'], '--until must be later'],
        ...['', '1', '2023-02-30', '2023-01-01T25:00', '1/2/2023'].map(
          (time): [string[], string] => [
            [...topic, '--since', time],
            '--since must be a duration such as 2h, or a time'
          ]
        )
      ]
      for (const [args, problem] of cases) {
        const { name, message } = await failureOf(remove(database, ...args))
        expect(`${name}: ${message}`)
          .to.match(/^UsageError/)
          .and.include(problem)
      }
      expect((await open(database)).count).to.equal(5)

      const [missing, notes] = [newFile(), newFile()]
      writeFileSync(notes, 'notes')
      expect((await failureOf(remove(missing, good))).message).to.include('no such file')
      expect((await failureOf(remove(notes, good))).message).to.include('not an SQLite database')
      expect([existsSync(missing), filesBeside(notes)]).to.deep.equal([false, 'notes'])
    })

    it('refuses arguments that could make the method remove more than was meant', async () => {
      const rows = posts(2)
      const node = await start(await fill(newFile(), rows))
      const contentTopic = CONTENT_TOPIC
      const calls = [
        [decodeWakuMessage(rows[0]!.encoded)],
        [{ contentTopic, timeStart: NOW }],
        [{ contentTopic, dryRun: true }],
        [{ contentTopic, since: null }],
        [{ contentTopic, since: BigInt(Date.now()) }],
        [[{ contentTopic }]],
        [{ contentTopic, since: new Date('soon') }],
        [{ contentTopic }, { dryrun: true }],
        [{ contentTopic }, true],
        [[rows[0]!.hash, new Uint8Array(3)]],
        [{}],
        [undefined]
      ] as unknown as Parameters<ServiceNode['remove']>[]
      for (const args of calls) {
        expect(await failureOf(node.remove(...args))).to.include({ code: 'ERR_INVALID_ARGUMENT' })
      }
      expect(node.messageCount()).to.equal(2)
    })
  })
})
