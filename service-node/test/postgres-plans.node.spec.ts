import { expect } from 'chai'
import {
  createDatabase,
  findPostgres,
  type Postgres,
  startPostgres
} from '../../scripts/lib/postgres.ts'
import { waitFor } from '../../test/helpers/wait-for.ts'
import { type ArchiveOrder, ORDER_COLUMNS } from '../src/archive/order.ts'
import type { PageQuery } from '../src/archive/page-reader.ts'
import { PostgresDatabase, query } from '../src/archive/postgres-database.ts'
import { PostgresPages } from '../src/archive/postgres-pages.ts'
import { prepareSchema } from '../src/archive/postgres-schema.ts'
import { PostgresSource } from '../src/archive/postgres-source.ts'
import { Resources } from './helpers/resources.ts'

const ROWS = 6_000
const LIMIT = 10
/** For each content topic of a query. A bad plan reads 500 rows or more. */
const MAX_READ = 8 * LIMIT

/** One room goes quiet, one is always busy, and one starts late. A few messages are on a quiet shard, and most have the same digest. */
const FILL = `
  INSERT INTO messages SELECT n, int4send(n), n / 1000, CASE WHEN n % 9 = 0 THEN int4send(n) ELSE '' END,
    CASE WHEN n % 599 = 0 THEN 'quiet' ELSE 'busy' END,
    CASE WHEN n % 2 = 0 THEN 'busy' WHEN n < 2000 THEN 'quiet' WHEN n > 5000 THEN 'late' ELSE 'other' || n % 50 END,
    repeat('x', 200)::bytea
  FROM generate_series(?::int, ?::int) AS n`

/** The number of rows that the table had when it was last analyzed. */
const STATISTICS = { no: 0, stale: 500, fresh: ROWS }

const PAGE = { limit: LIMIT, includeData: true, maxBytes: Infinity }
const NO_DIGEST = new Uint8Array()

interface Plan {
  readonly 'Relation Name'?: string
  readonly 'Actual Rows': number
  readonly 'Actual Loops': number
  readonly 'Rows Removed by Filter'?: number
  readonly Plans?: readonly Plan[]
}

function countRows(plan: Plan): number {
  const rows = plan['Actual Rows'] + (plan['Rows Removed by Filter'] ?? 0)
  const own = plan['Relation Name'] === undefined ? 0 : rows * plan['Actual Loops']
  return (plan.Plans ?? []).reduce((sum, child) => sum + countRows(child), own)
}

function hashOf(row: number): Buffer {
  return Buffer.from(row.toString(16).padStart(8, '0'), 'hex')
}

/** Yields each kind of query that the store protocols can make. */
function* listQueries(): Generator<PageQuery> {
  const ranges = [{ timeFrom: 4_500n }, { timeTo: 4_500n }, { timeFrom: 900n, timeTo: 5_900n }]
  for (const order of Object.keys(ORDER_COLUMNS) as ArchiveOrder[]) {
    const isBeta2 = order === 'received-digest' // It has neither pubsub topics nor time ranges.
    const after = { time: isBeta2 ? 3 : 3_500n, digest: NO_DIGEST, hash: hashOf(3_500) }
    for (const contentTopics of [[], ['quiet'], ['busy'], ['late'], ['empty', 'quiet']]) {
      for (const pubsubTopic of isBeta2 ? [undefined] : [undefined, 'busy', 'quiet', 'absent']) {
        for (const range of [{}, { after }, ...(isBeta2 ? [] : ranges)]) {
          for (const forward of [true, false]) {
            yield { ...PAGE, order, contentTopics, pubsubTopic, ...range, forward }
          }
        }
      }
    }
  }
  const hashes = Array.from({ length: 5 * LIMIT }, (_, index) => hashOf(100 * index))
  for (const pubsubTopic of [undefined, 'busy']) {
    yield {
      ...PAGE,
      order: 'timestamp-hash',
      contentTopics: [],
      pubsubTopic,
      hashes,
      forward: true
    }
  }
}

describe('the rows that PostgreSQL reads [slow]', () => {
  const resources = new Resources()
  let postgres: Postgres
  let url: string

  before(async function () {
    postgres = await startPostgres(findPostgres() ?? this.skip())
  })
  after(() => postgres?.stop())
  afterEach(() => resources.release())

  async function fill(analyzedRows: number): Promise<PostgresDatabase> {
    url = await createDatabase(postgres)
    const database = new PostgresDatabase(url, () => {})
    resources.add(() => database.close())
    await prepareSchema(database)
    await database.query('ALTER TABLE messages SET (autovacuum_enabled = false)')
    if (analyzedRows > 0) {
      await query(database, FILL, [1, analyzedRows])
      await database.query('ANALYZE messages')
    }
    await query(database, FILL, [analyzedRows + 1, ROWS])
    return database
  }

  for (const [name, analyzedRows] of Object.entries(STATISTICS)) {
    it(`are about as many as a page has, with ${name} statistics`, async () => {
      const database = await fill(analyzedRows)
      let count = 0
      const pages = new PostgresPages({
        async query(sql, values) {
          const { rows } = await database.query(`EXPLAIN (ANALYZE, FORMAT JSON) ${sql}`, values)
          count += countRows(
            (rows as { 'QUERY PLAN': { Plan: Plan }[] }[])[0]!['QUERY PLAN'][0]!.Plan
          )
          return await database.query(sql, values)
        }
      })
      for (const each of listQueries()) {
        count = 0
        await pages.readPage(each)
        const text = JSON.stringify(each, (_, value: unknown) =>
          typeof value === 'bigint' ? Number(value) : value
        )
        expect(count, text).to.be.at.most(MAX_READ * Math.max(each.contentTopics.length, 1))
      }

      count = 0
      await pages.findHash(hashOf(5_500))
      await pages.hasTimestampDigest(5_500n, NO_DIGEST)
      await pages.hasReceivedDigest(5, NO_DIGEST)
      expect(count, 'rows to find three cursors').to.equal(3)
    })
  }

  it('include every match, however few messages of a topic are on the shard', async () => {
    const database = await fill(STATISTICS.no)
    await database.query(
      `UPDATE messages SET pubsub_topic = 'mixed' WHERE timestamp % 2 = 1 OR timestamp % 88 = 0`
    )
    const pages = new PostgresPages(database)
    const all = Array.from({ length: Math.floor(ROWS / 88) }, (_, index) =>
      hashOf(88 * (index + 1))
    )
    for (const limit of [1, 10, 43, 100]) {
      for (const forward of [true, false]) {
        const topics = { contentTopics: ['busy'], pubsubTopic: 'mixed' }
        const { rows } = await pages.readPage({
          ...PAGE,
          ...topics,
          order: 'timestamp-hash',
          limit,
          forward
        })
        const expected = forward ? all.slice(0, limit) : all.slice(-limit)
        expect(rows.map(({ hash }) => hash)).to.have.deep.members(expected)
      }
    }
  })

  it('are only those of the batch when messages are copied', async () => {
    const database = await fill(STATISTICS.fresh)
    const source = new PostgresSource(url)
    await source.take([{ timestamp: 5_500n, hash: hashOf(5_500) }], Infinity)
    await source.close() // A session reports its counters when it ends, if not before.
    const sql = `SELECT seq_tup_read + idx_tup_fetch AS count FROM pg_stat_user_tables WHERE relname = 'messages'`
    const read = async () => Number((await query<{ count: bigint }>(database, sql))[0]!.count)
    await waitFor('the counters', async () => (await read()) > 0)
    expect(await read()).to.be.at.most(MAX_READ)
  })
})
