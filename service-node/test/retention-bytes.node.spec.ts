import { copyFileSync, readdirSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect } from 'chai'
import { Client } from 'pg'
import {
  createDatabase,
  findPostgres,
  type Postgres,
  startPostgres
} from '../../scripts/lib/postgres.ts'
import { isLong } from '../../test/helpers/property.ts'
import type { Archive } from '../src/archive/archive.ts'
import { openArchive } from '../src/archive/open-archive.ts'
import { failureOf } from './helpers/failure.ts'
import { NOW } from './helpers/messages.ts'
import { Resources } from './helpers/resources.ts'
import { makeRows, readTimestamps } from './helpers/rows.ts'

const LIMIT = isLong ? 4e6 : 1e6

/** The size of a payload and of a content topic, and about what such a message costs. */
const FLOODS = {
  'tiny messages': [1, 0, 600],
  'long content topics': [1, 1_500, 10_000],
  'large messages': [20_000, 0, 20_000]
} as const

describe('retention.maxBytes', () => {
  const resources = new Resources()
  afterEach(() => resources.release())

  async function open(database: string, maxBytes?: number, maxCount = Infinity): Promise<Archive> {
    const retention = { maxAgeMs: Infinity, maxCount, maxBytes }
    const archive = await openArchive({ database, retention, now: () => NOW })
    resources.add(() => archive.close())
    return archive
  }

  function describeLimit(create: () => Promise<string> | string): void {
    it('deletes the oldest messages when it is set on a database that has more', async () => {
      const database = await create()
      const [first, rows] = [await open(database), makeRows(300, 10_000)]
      await first.insertAll(rows)
      expect(first.isFull).to.equal(false)
      await first.close()
      const limited = await open(database, 1e6)
      expect(limited.count).to.be.within(50, 99)
      expect(limited.isFull).to.equal(true)
      expect(await readTimestamps(limited)).to.deep.equal(
        rows.slice(-limited.count).map(({ timestamp }) => timestamp)
      )
    })

    it('refuses a limit that holds hardly a message, and deletes nothing', async () => {
      const database = await create()
      const first = await open(database)
      await first.insertAll(makeRows(3))
      await first.close()
      for (const maxBytes of [0, -1, 500, 200_000, Number.NaN]) {
        expect(await failureOf(open(database, maxBytes))).to.include({
          parameter: 'retention.maxBytes'
        })
      }
      expect((await open(database)).count).to.equal(3)
    })

    it('keeps the last message, and applies maxCount too', async () => {
      const archive = await open(await create(), 300_000, 5)
      await archive.insertAll(makeRows(9))
      await archive.prune()
      expect(archive.count).to.equal(5)
      await archive.insertAll(makeRows(1, 400_000))
      await archive.prune()
      expect(await readTimestamps(archive)).to.have.length(1)
    })
  }

  describe('in SQLite', () => {
    const create = (): string => join(resources.directory(), 'messages.sqlite')
    const measure = (file: string): number =>
      readdirSync(dirname(file)).reduce(
        (sum, name) => sum + statSync(join(dirname(file), name)).size,
        0
      )

    describeLimit(create)

    for (const [name, [payloadBytes, topicBytes, cost]] of Object.entries(FLOODS)) {
      it(`keeps all files together below it after each commit: ${name} [slow]`, async () => {
        const file = create()
        const archive = await open(file, LIMIT)
        for (let commits = 0; commits < 30; commits++) {
          await archive.insertAll(makeRows(Math.ceil(LIMIT / cost / 10), payloadBytes, topicBytes))
          expect(measure(file)).to.be.at.most(LIMIT)
        }
        expect(measure(file)).to.be.above(LIMIT * 0.8)
        expect(await readTimestamps(archive)).to.have.length(archive.count)
      })
    }

    it('shrinks the file of an earlier release, each time that the limit is lowered', async () => {
      const file = create()
      copyFileSync('test/releases/9615d23/data/sqlite.db', file)
      const first = await open(file)
      await first.insertAll(makeRows(300, 10_000))
      await first.close()
      for (const maxBytes of [2e6, 1e6]) {
        const archive = await open(file, maxBytes)
        expect(measure(file)).to.be.within(maxBytes * 0.8, maxBytes)
        await archive.close()
      }
    })
  })

  describe('in PostgreSQL [slow]', () => {
    let postgres: Postgres
    before(async function () {
      postgres = await startPostgres(findPostgres() ?? this.skip())
    })
    after(() => postgres?.stop())

    async function run(database: string, sql: string): Promise<number> {
      const client = new Client(database)
      await client.connect()
      try {
        return Number(Object.values((await client.query(sql)).rows?.[0] ?? {})[0])
      } finally {
        await client.end()
      }
    }

    describeLimit(() => createDatabase(postgres))

    for (const [name, [payloadBytes, topicBytes, cost]] of Object.entries(FLOODS)) {
      it(`keeps the table and its indexes below it while two nodes write: ${name}`, async () => {
        const [database, maxBytes] = [await createDatabase(postgres), LIMIT * 2]
        const archives = await Promise.all([open(database, maxBytes), open(database, maxBytes)])
        for (let commits = 0; commits < 30; commits++) {
          const rows = makeRows(Math.ceil(maxBytes / cost / 20), payloadBytes, topicBytes)
          await archives[commits % 2]!.insertAll(rows)
        }
        await Promise.all(archives.map(async (archive) => await archive.close()))
        // A busy machine delays the VACUUM, so this measures what is left without the deleted rows.
        await run(database, 'VACUUM FULL messages')
        const size = await run(database, "SELECT pg_total_relation_size('messages')")
        expect(size).to.be.within(maxBytes * 0.2, maxBytes)
        const vacuums = "SELECT vacuum_count FROM pg_stat_user_tables WHERE relname = 'messages'"
        expect(await run(database, vacuums)).to.be.above(0)
      })
    }

    it('deletes more messages than one statement may', async () => {
      const database = await createDatabase(postgres)
      await (await open(database)).insertAll(makeRows(8_000, 1))
      const limited = await open(database, 1e6)
      await limited.prune()
      expect(await readTimestamps(limited)).to.have.length.within(500, 2_000)
    })

    it('counts what a node without the limit writes, and what is deleted by hand', async () => {
      const database = await createDatabase(postgres)
      const [limited, other] = [await open(database, 1e6), await open(database)]
      for (const sql of ['DELETE FROM messages', 'TRUNCATE messages', 'TRUNCATE messages, marks']) {
        await other.insertAll(makeRows(100, 10_000))
        await limited.prune()
        expect(await readTimestamps(other)).to.have.length.within(50, 70)
        await run(database, sql)
        await limited.insertAll(makeRows(40, 10_000))
        await limited.prune()
        expect([limited.count, limited.isFull], sql).to.deep.equal([40, false])
      }
    })

    it('needs the owner of the tables only once', async () => {
      const database = await createDatabase(postgres)
      await open(database)
      await run(
        database,
        'CREATE ROLE writer LOGIN; GRANT SELECT, INSERT, UPDATE, DELETE ON messages, marks TO writer'
      )
      const asWriter = database.replace('postgres@', 'writer@')
      expect((await failureOf(open(asWriter, 1e6))).message).to.include('role that owns the tables')
      await open(database, 1e6)
      const archive = await open(asWriter, 1e6)
      await archive.insertAll(makeRows(100, 10_000))
      await archive.prune()
      expect(archive.count).to.be.within(50, 70)
      expect(archive.lastError).to.equal(undefined)
    })
  })
})
