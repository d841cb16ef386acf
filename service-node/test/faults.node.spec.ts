import { spawnSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { join } from 'node:path'
import { mock } from 'node:test'
import { expect } from 'chai'
import { Client as Database } from 'pg'
import { FILTER_PUSH_PROTOCOL, LIGHT_PUSH_3_PROTOCOL } from 'waku-light/wire'
import type { ServiceNodeOptions } from 'waku-light-service-node'
import {
  createDatabase,
  findPostgres,
  type Postgres,
  startPostgres
} from '../../scripts/lib/postgres.ts'
import { waitFor } from '../../test/helpers/wait-for.ts'
import type { Health } from '../src/admin/admin-server.ts'
import { FaultLog } from '../src/admin/fault-log.ts'
import { StorageWatch } from '../src/admin/storage-watch.ts'
import { toArchivedMessage } from '../src/archive/archived-message.ts'
import { openArchive } from '../src/archive/open-archive.ts'
import { SILENT_LOGGER } from '../src/logger.ts'
import { CLI } from './helpers/cli.ts'
import { push2 } from './helpers/every-protocol.ts'
import { askFilter } from './helpers/filter.ts'
import { recordLog } from './helpers/log.ts'
import { CONTENT_TOPIC, encodeMessage, makeMessage, NOW, TOPIC } from './helpers/messages.ts'
import { metric } from './helpers/metric.ts'
import { push } from './helpers/push.ts'
import { Resources } from './helpers/resources.ts'
import { query } from './helpers/store.ts'
import { requestUpgrade } from './helpers/upgrade.ts'

const ONCE = { perAddress: { count: 1, periodMs: 60_000 } }
const LARGE = { payload: new Uint8Array(100_000) }

describe('a fault that the operator must act on', () => {
  const resources = new Resources()
  afterEach(() => resources.release())

  async function start(options: ServiceNodeOptions = {}) {
    const { logger, lines } = recordLog()
    const all = { standalone: true, admin: { port: 0 }, now: () => NOW, logger, ...options }
    const node = await resources.node(all)
    const client = await resources.client()
    const [tcp, ws] = node.multiaddrs
    return {
      node,
      client,
      tcp,
      lines,
      faults: () => lines.filter((line) => /^(warn|error)/.test(line)),
      send: (fields = {}, pubsubTopic = TOPIC) =>
        push(client, tcp, encodeMessage({ timestamp: NOW, ...fields }), pubsubTopic),
      upgrade: (headers = {}) =>
        requestUpgrade(resources, `http://127.0.0.1:${ws?.split('/')[4]}`, { headers }).catch(
          () => undefined
        ),
      /** Sends a request, and leaves its stream open. */
      hold: async () => (await client.open(tcp, LIGHT_PUSH_3_PROTOCOL)).send(Uint8Array.of(1, 0)),
      subscribe: (...contentTopics: string[]) => askFilter(client, tcp, { contentTopics }),
      health: async () => (await (await fetch(`${node.adminUrl}/health`)).json()) as Health
    }
  }

  type Act = (rig: Awaited<ReturnType<typeof start>>) => Promise<unknown>
  const forwarded = { 'x-forwarded-for': '203.0.113.7' }
  const CASES: readonly (readonly [string, ServiceNodeOptions, Act])[] = [
    ['Raise --max-connections', { maxConnections: 1 }, (rig) => rig.upgrade()],
    ['--max-connections-per-address', { maxConnectionsPerAddress: 1 }, (rig) => rig.upgrade()],
    [
      '--origin',
      { origins: ['https://a.example'] },
      (rig) => rig.upgrade({ origin: 'https://b.example' })
    ],
    ['add its address with --trusted-proxy', {}, (rig) => rig.upgrade(forwarded)],
    [
      '--trusted-proxy',
      { open: true, trustedProxies: ['10.0.0.1'] },
      (rig) => rig.upgrade(forwarded)
    ],
    ['set X-Forwarded-For', { open: true, trustedProxies: ['127.0.0.1'] }, (rig) => rig.upgrade()],
    ['--light-push-rate-limit', { rateLimits: { lightPush: ONCE } }, (rig) => rig.send()],
    ['--store-rate-limit', { rateLimits: { store: ONCE } }, (rig) => query(rig.client, rig.tcp)],
    ['--filter-rate-limit', { rateLimits: { filter: ONCE } }, (rig) => rig.subscribe('a')],
    ['--filter-max-criteria', { filter: { maxCriteria: 1 } }, (rig) => rig.subscribe('a', 'b')],
    [
      '--filter-max-content-topics',
      { filter: { maxContentTopics: 1 } },
      (rig) => rig.subscribe('a', 'b')
    ],
    [
      '--filter-max-subscribers',
      { filter: { maxSubscribers: 1 } },
      async (rig) => askFilter(await resources.client(), rig.tcp)
    ],
    ['--budget-messages', { budget: { messages: 1 } }, (rig) => rig.send()],
    ['--application', { applications: ['other'] }, (rig) => rig.send()],
    ['--max-message-bytes', { maxMessageBytes: 90_000 }, (rig) => rig.send(LARGE)],
    ['raise --max-message-bytes', { maxMessageBytes: 1000 }, (rig) => rig.send(LARGE)],
    ['maxIncomingBytes', { maxIncomingBytes: 50_000 }, (rig) => rig.send(LARGE).catch(() => {})],
    [
      'maxStreams',
      { maxStreams: 8 },
      (rig) => Promise.allSettled(Array.from({ length: 4 }, () => rig.hold()))
    ],
    ['maxUnreadBytes', { maxUnreadBytes: 1 }, (rig) => rig.hold()],
    [
      'filter.maxBufferBytes',
      { filter: { maxBufferBytes: 1000 } },
      async ({ client, subscribe, send }) => {
        await client.libp2p.handle(FILTER_PUSH_PROTOCOL, (stream) => stream.pause(), {
          force: true
        })
        await subscribe(CONTENT_TOPIC)
        await Promise.all([1, 2, 3].map(() => send({ payload: randomBytes(100_000) })))
      }
    ],
    ['--shard', {}, (rig) => rig.send({}, '/waku/2/rs/42/5')],
    ['--standalone', { standalone: false }, (rig) => rig.send()],
    ["server's clock", {}, (rig) => rig.send({ timestamp: NOW + 60_000_000_000n })]
  ]
  for (const [advice, options, act] of CASES) {
    it(`is logged once, with the advice ${advice}`, async () => {
      const rig = await start(options)
      for (let count = 0; count < 3; count++) {
        await act(rig)
      }
      await waitFor('the line', () => rig.faults().length > 0)
      expect(rig.faults()).to.have.length(1)
      expect(rig.faults()[0]).to.include(advice)
    })
  }

  it('is not seen in a proxy that is set up well', async () => {
    const { upgrade, faults } = await start({ open: true, trustedProxies: ['127.0.0.1'] })
    expect([await upgrade(forwarded), faults()]).to.deep.equal([101, []])
  })

  it('is logged once a minute with the number of times, and without the line breaks of a stranger', () => {
    let nowMs = 0
    const lines: object[] = []
    const log = new FaultLog({ ...SILENT_LOGGER, warn: (data) => lines.push(data) }, () => nowMs)
    for (; nowMs < 100_000; nowMs += 10) {
      log.warn({ origin: `a\n\u001b\u2028${nowMs}` }, 'refused')
      log.flush()
    }
    nowMs = 120_000
    log.flush()
    log.warn({ origin: 'b'.repeat(10_000) }, 'refused')
    log.close()
    expect(lines).to.deep.equal([
      { origin: 'a???0', count: 1 },
      { origin: 'a???60000', count: 6000 },
      { origin: 'a???99990', count: 3999 },
      { origin: 'b'.repeat(500), count: 1 }
    ])
  })

  it('does not fail a request if the log cannot be written', async () => {
    const warn = () => expect.fail('no space left')
    const { send } = await start({ logger: { ...SILENT_LOGGER, warn }, standalone: false })
    expect(await send()).to.include({ statusCode: 505 })
  })

  it('is a warning in /health while all messages are far from the clock', async () => {
    const { send, health } = await start()
    for (let count = 0; count < 3; count++) {
      expect(await health()).to.not.have.property('warning')
      await send({ timestamp: NOW + 60_000_000_000n })
    }
    expect((await health()).warning).to.include('clock')
    await send()
    expect(await health()).to.not.have.property('warning')
  })

  it('keeps a full SQLite database not ready until a message fits, and logs both', async () => {
    mock.timers.enable({ apis: ['setInterval'] })
    resources.add(() => mock.timers.reset())
    let now = NOW
    const { node, send, health, lines, faults } = await start({ now: () => now })
    const payload = Buffer.from('stored')
    await send({ payload })
    node.limitArchivePages(1)
    await send(LARGE)
    expect(faults().join()).to.include('The disk is full')
    await send({ payload }) // A duplicate needs no space.
    mock.timers.tick(60_000)
    expect(await health()).to.include({ status: 'not-ready' })
    node.limitArchivePages(1000)
    mock.timers.tick(10_000)
    expect(await health()).to.include({ status: 'ready', messages: 1 })
    now += 60_000_000_000n
    mock.timers.tick(1000)
    expect(lines.at(-1)).to.include('can store messages again')
    expect((await query(await resources.client(), node.multiaddrs[0])).hashes).to.have.length(1)
  })

  it('is logged at once if the archive fails for another cause', () => {
    const { logger, lines } = recordLog()
    const archive: { lastError: Error | undefined } = { lastError: undefined }
    const watch = new StorageWatch(archive, new FaultLog(logger, () => 0), () => NOW)
    for (const code of ['full', 'full', 'down', 'full']) {
      archive.lastError = new Error(code, { cause: { code } })
      watch.checkArchive()
    }
    expect(lines.map((line) => line.split(': ')[1])).to.deep.equal(['full', 'down'])
  })

  it('is in /health without a push if SQLite is read-only', async () => {
    const file = join(resources.directory(), 'a.db')
    const { node, send } = await start({ database: file })
    await send()
    await node.close()
    const { health } = await start({ database: `file:${file}?mode=ro` })
    expect((await health()).reason).to.match(/readonly.*Give the node write access/)
  })

  it('is named when a node cannot start on a full disk [slow]', function () {
    if (spawnSync('unshare', ['-rm', 'true']).status !== 0) {
      this.skip()
    }
    const script = `mount -t tmpfs -o size=1m none "$1" && cd "$1" &&
      "$2" -e "new (require('node:sqlite').DatabaseSync)('a.db').exec('PRAGMA journal_mode = WAL')" 2>/dev/null
      cat /dev/zero > filler 2>/dev/null; exec "$2" "$3" --database a.db`
    const args = ['-rm', 'sh', '-c', script, 'sh', resources.directory(), process.execPath, CLI]
    const { stderr } = spawnSync('unshare', args, { encoding: 'utf8', timeout: 60_000 })
    expect(stderr).to.match(/cannot open .*a\.db: .*The disk is full/)
  })

  it('can be foreseen in the metrics of memory and disk', async () => {
    for (const database of [':memory:', join(resources.directory(), 'a.db')]) {
      const { node, send } = await start({ database })
      const before = await metric(node, 'waku_archive_bytes')
      await send(LARGE)
      expect(await metric(node, 'waku_archive_bytes')).to.be.above(before + 90_000)
      expect(await metric(node, 'process_resident_memory_bytes')).to.be.above(1e7)
      expect(await metric(node, 'nodejs_heap_size_used_bytes')).to.be.above(1e6)
    }
  })

  describe('in PostgreSQL [slow]', () => {
    let postgres: Postgres
    before(async function () {
      postgres = await startPostgres(findPostgres() ?? this.skip())
    })
    after(() => postgres?.stop())

    for (const [cause, harm, cure] of [
      [
        'The disk is full',
        `CREATE FUNCTION fail() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE disk_full; END';
         CREATE TRIGGER fail BEFORE INSERT ON messages FOR EACH ROW EXECUTE FUNCTION fail()`,
        'DROP TRIGGER fail ON messages'
      ],
      ['permission denied', 'REVOKE INSERT ON messages FROM w', 'GRANT INSERT ON messages TO w']
    ] as const) {
      it(`lasts until messages can be stored, and ends without a push: ${cause}`, async () => {
        const database = await createDatabase(postgres)
        const retention = { maxAgeMs: Infinity, maxCount: Infinity }
        const init = { database, retention, now: () => NOW }
        await (await openArchive(init)).close()
        const admin = new Database(database)
        await admin.connect()
        resources.add(() => admin.end())
        await admin.query('CREATE ROLE w LOGIN').catch(() => {})
        await admin.query('GRANT SELECT, INSERT, UPDATE, DELETE ON messages, marks TO w')
        const archive = await openArchive({
          ...init,
          database: database.replace('postgres@', 'w@')
        })
        resources.add(() => archive.close())
        await admin.query(harm)
        const row = toArchivedMessage(TOPIC, makeMessage(), encodeMessage(), NOW)
        await archive.prune()
        expect(archive.lastError?.message).to.include(cause)
        await archive.insert(row).catch(() => {})
        const first = archive.lastError
        await archive.insertAll([], new Map([['a', Uint8Array.of(1)]]))
        await waitFor('another attempt', () => archive.lastError !== first)
        expect(archive.lastError?.message).to.include(cause)
        const restarted = await openArchive({
          ...init,
          database: database.replace('postgres@', 'w@')
        })
        expect(restarted.lastError?.message).to.include(cause)
        await restarted.close()
        await admin.query(cure)
        await waitFor('the recovery', () => archive.lastError === undefined)
        expect((await admin.query('SELECT 1 FROM messages')).rowCount).to.equal(0)
      })
    }

    it('ends by itself after the table was dropped, and the limit on bytes counts again', async () => {
      const database = await createDatabase(postgres)
      const { node, send, health, faults } = await start({ database, retention: { maxBytes: 1e6 } })
      const admin = new Database(database)
      await admin.connect()
      resources.add(() => admin.end())
      await admin.query('DROP TABLE messages')
      expect(await send()).to.include({ statusCode: 500 })
      expect(faults().join()).to.include('does not exist')
      await waitFor('the recovery', async () => (await health()).status === 'ready')
      for (let count = 0; count < 10; count++) {
        await send({ payload: randomBytes(100_000) })
      }
      await node.close()
      expect((await admin.query('SELECT 1 FROM messages')).rowCount).to.be.within(1, 7)
    })

    it('is told to the operator, but not to clients, and leaves the metrics working', async () => {
      const database = await createDatabase(postgres)
      const { node, client, tcp, send, faults } = await start({ database, budget: { messages: 9 } })
      await waitFor('the size', async () => (await metric(node, 'waku_archive_bytes')) > 0)
      await postgres.kill()
      await waitFor('the line, without a request', () => faults().length > 0)
      const answers = [
        (await send()).statusDesc,
        await push2(client, tcp, encodeMessage({ timestamp: NOW })),
        (await query(client, tcp)).statusDesc
      ]
      for (const answer of answers) {
        expect(answer).to.match(/^(archive error: )?the node's database is unavailable$/)
      }
      expect(faults().join()).to.include(postgres.directory)
      expect(await send({ ephemeral: true })).to.include({ statusCode: 200 })
      expect(await metric(node, 'waku_archive_bytes')).to.be.above(0)
    })
  })
})
