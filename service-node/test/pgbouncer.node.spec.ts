import { expect } from 'chai'
import { Client } from 'pg'
import {
  createDatabase,
  findPgBouncer,
  findPostgres,
  type Postgres,
  startPgBouncer,
  startPostgres
} from '../../scripts/lib/postgres.ts'
import { PostgresDatabase } from '../src/archive/postgres-database.ts'
import { failureOf } from './helpers/failure.ts'
import { encodeMessage } from './helpers/messages.ts'
import { push } from './helpers/push.ts'
import { Resources } from './helpers/resources.ts'
import { query } from './helpers/store.ts'

const SETTINGS = `SELECT ARRAY[current_setting('statement_timeout'), current_setting('lock_timeout'),
  current_setting('idle_in_transaction_session_timeout'), current_setting('synchronous_commit'), current_setting('enable_sort')] AS values`
const OF_THE_NODE = [{ values: ['10s', '5s', '10s', 'on', 'off'] }]

describe('PostgreSQL behind PgBouncer [slow]', () => {
  const resources = new Resources()
  let program: string
  let postgres: Postgres
  let database: string

  before(async function () {
    program = findPgBouncer() ?? this.skip()
    postgres = await startPostgres(findPostgres() ?? this.skip())
    await (await connect(postgres.url)).query('ALTER ROLE postgres SET synchronous_commit = off')
  })
  after(() => postgres?.stop())
  beforeEach(async () => {
    database = await createDatabase(postgres)
  })
  afterEach(() => resources.release())

  async function pool(...settings: string[]): Promise<string> {
    const { url, stop } = await startPgBouncer(program, database, settings)
    resources.add(stop)
    return url
  }

  async function connect(url: string): Promise<Client> {
    const client = new Client(url).on('error', () => {})
    await client.connect()
    resources.add(() => client.end())
    return client
  }

  function open(url: string): PostgresDatabase {
    const connection = new PostgresDatabase(url, () => {})
    resources.add(() => connection.close())
    return connection
  }

  it('has its settings in each statement, although the session is reset in between', async () => {
    for (const url of [
      await pool('pool_mode = transaction', 'server_reset_query_always = 1'),
      await pool('pool_mode = session'),
      database
    ]) {
      const connection = open(url)
      expect((await connection.query(SETTINGS)).rows).to.deep.equal(OF_THE_NODE)
      const { rows } = await connection.transact((client) => client.query(SETTINGS))
      expect(rows).to.deep.equal(OF_THE_NODE)
    }
  })

  it('serves two nodes on one session, and leaves nothing in it for other clients', async () => {
    const url = await pool('pool_mode = transaction', 'default_pool_size = 1')
    const options = { database: url, standalone: true, retention: { maxBytes: 1e6 } }
    const nodes = await Promise.all([resources.node(options), resources.node(options)])
    const client = await resources.client()
    for (let nth = 0; nth < 20; nth++) {
      const message = encodeMessage({ payload: new Uint8Array(50_000).fill(nth) })
      expect(await push(client, nodes[nth % 2]!.multiaddrs[0], message)).to.include({
        statusCode: 200
      })
    }
    expect((await query(client, nodes[0].multiaddrs[0])).hashes).to.have.length.within(12, 14)
    const other = await connect(url)
    expect((await other.query(SETTINGS)).rows).to.deep.equal([
      { values: ['0', '0', '0', 'off', 'on'] }
    ])
    const left = await other.query(`SELECT name FROM pg_prepared_statements
      UNION SELECT name FROM pg_cursors UNION SELECT pg_listening_channels()
      UNION SELECT locktype FROM pg_locks WHERE locktype = 'advisory'
      UNION SELECT name FROM pg_settings WHERE source = 'session' AND name <> 'client_encoding'`)
    expect(left.rows).to.deep.equal([])
  })

  it('does not start with what cannot work, and names the cure', async () => {
    const url = await pool('pool_mode = transaction')
    for (const [wrong, cure] of [
      [await pool('pool_mode = statement'), 'pool_mode = transaction'],
      [`${url}?options=-c%20search_path%3Dwaku`, 'connect to PostgreSQL directly'],
      [`${url}?statement_timeout=1000`, 'connect to PostgreSQL directly'],
      [`${url}x`, '[databases]']
    ] as const) {
      const error = await failureOf(resources.node({ database: wrong }))
      expect(error).to.have.property('code', 'ERR_DATABASE')
      expect(error.message).to.include(cure)
    }
  })
})
