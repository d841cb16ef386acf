import { chownSync, statSync, writeFileSync } from 'node:fs'
import { inspect } from 'node:util'
import { expect } from 'chai'
import * as fc from 'fast-check'
import { Client } from 'pg'
import { toHex, type WakuMessage } from 'waku-light/message'
import {
  decodeHistoryResponse,
  decodeWakuMessage,
  encodeHistoryIndex,
  encodeHistoryQuery,
  STORE_BETA4_PROTOCOL
} from 'waku-light/wire'
import { findPort } from '../../scripts/lib/ports.ts'
import {
  createDatabase,
  findPostgres,
  type Postgres,
  startPostgres
} from '../../scripts/lib/postgres.ts'
import { seed } from '../../test/helpers/property.ts'
import type { Archive, Retention } from '../src/archive/archive.ts'
import { type ArchivedMessage, toArchivedMessage } from '../src/archive/archived-message.ts'
import { Dropped } from '../src/archive/dropped.ts'
import { openArchive } from '../src/archive/open-archive.ts'
import { PostgresDatabase } from '../src/archive/postgres-database.ts'
import { toColumn } from '../src/archive/postgres-topics.ts'
import { resolveOptions } from '../src/input/resolve-options.ts'
import { toResumeArchive } from '../src/resume/resume-archive.ts'
import { failureOf } from './helpers/failure.ts'
import { fixturePath, readFixture } from './helpers/fixtures.ts'
import { CLUSTER, encodeMessage, makeMessage, NOW, TOPIC } from './helpers/messages.ts'
import { push } from './helpers/push.ts'
import { Resources } from './helpers/resources.ts'

/** Too long for an index, also when it is compressed. */
const LONG = (await fc.sample(fc.uuid(), { seed, numRuns: 200 })).join('')

function row(fields: Partial<WakuMessage> = {}): ArchivedMessage {
  const encoded = encodeMessage({ timestamp: NOW, ...fields })
  return toArchivedMessage(TOPIC, decodeWakuMessage(encoded), encoded, NOW)
}

describe('PostgreSQL as it is deployed [slow]', () => {
  const resources = new Resources()
  let postgres: Postgres
  let database: string

  before(async function () {
    postgres = await startPostgres(findPostgres() ?? this.skip())
  })
  after(() => postgres?.stop())
  beforeEach(async () => {
    database = await createDatabase(postgres)
  })
  afterEach(() => resources.release())

  async function open(url = database, given: Partial<Retention> = {}): Promise<Archive> {
    const retention = { maxAgeMs: Infinity, maxCount: Infinity, ...given }
    const archive = await openArchive({ database: url, retention, now: () => NOW })
    resources.add(() => archive.close())
    return archive
  }

  /** Runs statements in a session that stays open. */
  async function run(sql: string): Promise<unknown[]> {
    const client = new Client(database).on('error', () => {})
    await client.connect()
    resources.add(() => client.end())
    return (await client.query(sql)).rows
  }

  for (const encoding of ['UTF8', 'LATIN1']) {
    it(`stores and finds the same messages as SQLite, whatever their topic: ${encoding}`, async () => {
      const url = await createDatabase(postgres, `ENCODING ${encoding} TEMPLATE template0`)
      const archives = [await open(':memory:'), await open(url)]
      const part = fc.oneof(
        fc.constantFrom('\0', toColumn('\0', false), 'NULL', '{"\\,', 'é', '😀', 'a'.repeat(4000)),
        fc.nat(LONG.length).map((length) => LONG.slice(0, length)),
        fc.string({ unit: 'binary' })
      )
      const message = fc.record({
        contentTopic: fc.array(part, { maxLength: 2 }).map((parts) => parts.join('')),
        timestamp: fc.bigInt(-(2n ** 63n), 2n ** 63n - 2n)
      })
      const all: ArchivedMessage[] = []
      const property = fc.property(fc.array(message), async (messages) => {
        const rows = messages.map(row)
        all.push(...rows)
        for (const archive of archives) {
          expect(await archive.insertAll(rows)).to.deep.equal(rows.map(() => true))
          for (const { contentTopic, timestamp, hash } of rows) {
            const page = await archive.pages.readPage({
              order: 'timestamp-hash',
              contentTopics: [contentTopic],
              forward: true,
              limit: 1000,
              includeData: true,
              maxBytes: Infinity
            })
            const expected = all.filter((each) => each.contentTopic === contentTopic)
            expect(page.rows.map((each) => toHex(each.message!))).to.have.members(
              expected.map(({ encoded }) => toHex(encoded))
            )
            const topics = new Map<string, string>()
            for await (const key of archive.keys.walk(timestamp, timestamp + 1n)) {
              topics.set(toHex(key.hash), key.contentTopic)
            }
            expect(topics.get(toHex(hash))).to.equal(contentTopic)
          }
        }
      })
      await fc.assert(property, { seed, numRuns: 20 })
    })
  }

  it('catches up with a peer that has odd topics', async () => {
    const peer = await resources.node({ standalone: true, now: () => NOW })
    const client = await resources.client()
    for (const contentTopic of ['/a/1/\0/b', LONG, '/a/1/c/b']) {
      await push(client, peer.multiaddrs[0], encodeMessage({ contentTopic, timestamp: NOW }))
    }
    const node = await resources.node({
      database: `"${database}"\n`,
      peers: peer.multiaddrs.slice(0, 1),
      now: () => NOW
    })
    expect(await node.resumed).to.deep.equal({ status: 'done', added: 3 })
  })

  it('says what a role needs to create the tables', async () => {
    await run('CREATE ROLE guest LOGIN; REVOKE CREATE ON SCHEMA public FROM PUBLIC')
    const { message } = await failureOf(open(database.replace('postgres@', 'guest@')))
    expect(message).to.include('make the role the owner of the database')
  })

  it('adopts tables without a version, during a VACUUM, with a role that does not own them', async () => {
    await (await open()).insert(row())
    await run(
      'DELETE FROM marks; CREATE ROLE writer LOGIN; GRANT SELECT, INSERT, UPDATE, DELETE ON messages, marks TO writer'
    )
    await run('BEGIN; LOCK messages IN SHARE UPDATE EXCLUSIVE MODE') // the lock of a VACUUM
    const archive = await open(database.replace('postgres@', 'writer@'))
    await archive.insert(row())
    expect(archive.count).to.equal(2)
    expect(await archive.getMark('schema-version')).to.deep.equal(new TextEncoder().encode('1'))
  })

  it('refuses a newer schema, also if the database comes up later, and changes nothing', async () => {
    await (await open()).insert(row({ timestamp: 1n }))
    await run("UPDATE marks SET value = '2' WHERE key = 'schema-version'")
    expect((await failureOf(open())).message).to.include('schema version 2')
    await postgres.kill()
    const early = await open(database, { maxAgeMs: 1 })
    await postgres.restart()
    await early.prune()
    expect((await failureOf(early.insert(row()))).message).to.include('Install a newer release')
    expect(await run('SELECT timestamp FROM messages')).to.deep.equal([{ timestamp: '1' }])
  })

  it('applies a lower retention in several statements', async () => {
    await (await open()).insertAll(Array.from({ length: 2_100 }, () => row()))
    expect((await open(database, { maxCount: 3 })).count).to.equal(3)
  })

  it('sets its time limits and planner settings on the server', async () => {
    const connection = new PostgresDatabase(database, () => {})
    resources.add(() => connection.close())
    const { rows } = await connection.query(
      "SELECT name, setting FROM pg_settings WHERE source = 'session'"
    )
    expect(rows).to.have.deep.members([
      { name: 'statement_timeout', setting: '10000' },
      { name: 'lock_timeout', setting: '5000' },
      { name: 'idle_in_transaction_session_timeout', setting: '10000' },
      { name: 'enable_sort', setting: 'off' },
      { name: 'enable_incremental_sort', setting: 'off' },
      { name: 'jit', setting: 'off' }
    ])
  })

  it('tells resume that the disk is full, as SQLite does', async () => {
    const archives = [await open(), await open(':memory:')]
    await run(`CREATE FUNCTION fail() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE disk_full; END';
      CREATE TRIGGER fail BEFORE INSERT ON messages EXECUTE FUNCTION fail()`)
    const options = resolveOptions({ clusterId: CLUSTER })
    const init = { ...options, dropped: new Dropped(options), windowMs: 1e9, onLoad() {} }
    const message = {
      ...makeMessage({ payload: new Uint8Array(100_000) }),
      pubsubTopic: TOPIC,
      messageHash: new Uint8Array(32)
    }
    for (const archive of archives) {
      archive.limitPages?.(1)
      const error = await failureOf(toResumeArchive(archive, init, () => {}).putMany([message]))
      expect(error).to.have.property('code', 'ERR_STORAGE_FULL')
      expect(archive.lastError?.message).to.include('The disk is full')
    }
  })

  it('does not call a cursor invalid while the database is down', async () => {
    const node = await resources.node({ database })
    await postgres.kill()
    resources.add(() => postgres.restart())
    const cursor = encodeHistoryIndex({
      digest: new Uint8Array(32),
      receiverTime: NOW,
      senderTime: NOW,
      pubsubTopic: TOPIC
    })
    const request = encodeHistoryQuery({
      requestId: 'id',
      contentTopics: [],
      forward: true,
      pageSize: 1n,
      cursor
    })
    const answer = await (await resources.client()).request(
      node.multiaddrs[0],
      STORE_BETA4_PROTOCOL,
      request
    )
    expect(decodeHistoryResponse(answer, 1).error).to.equal(503)
  })

  it('refuses to start with a wrong certificate or password, and names the cure', async () => {
    const [data, port] = [`${postgres.directory}/data`, await findPort()]
    await run("CREATE ROLE waku LOGIN SUPERUSER PASSWORD 'hunter2'")
    const { uid, gid } = statSync(data)
    for (const [name, fixture] of [
      ['server.crt', 'cert.pem'],
      ['server.key', 'key.pem']
    ] as const) {
      writeFileSync(`${data}/${name}`, readFixture(fixture), { mode: 0o600 })
      chownSync(`${data}/${name}`, uid, gid)
    }
    writeFileSync(
      `${data}/pg_hba.conf`,
      'local all all trust\nhostssl all all 127.0.0.1/32 scram-sha-256\n'
    )
    await postgres.kill()
    await postgres.restart(['ssl=on', 'listen_addresses=127.0.0.1', `port=${port}`])
    resources.add(() => postgres.kill().then(() => postgres.restart()))

    const url = `postgres://waku:hunter2@127.0.0.1:${port}/postgres?sslmode=`
    for (const [wrong, cure] of [
      [`${url}require`, /sslrootcert.*sslmode=no-verify/],
      [`${url}verify-full&sslrootcert=${data}/missing.pem`, /missing.pem/],
      [`${url.replace('hunter2', 'hunter22')}no-verify`, /correct password/],
      [`${url.replace(':hunter2', '')}no-verify`, /correct password/],
      [url.replace(String(port), 'port'), /Invalid URL/]
    ] as const) {
      const error = await failureOf(open(wrong))
      expect(error.message).to.match(cure)
      expect(inspect(error)).to.not.include('hunter2')
    }
    for (const mode of ['no-verify', `verify-full&sslrootcert=${fixturePath('cert.pem')}`]) {
      expect(await (await open(url + mode)).insert(row())).to.equal(true)
    }
  })
})
