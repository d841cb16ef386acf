// `pg` is the most widely used client for PostgreSQL, and is small and plain JavaScript.
import {
  type Client,
  type ClientBase,
  Pool,
  type PoolClient,
  type QueryConfig,
  TypeOverrides,
  types
} from 'pg'

const MAX_CONNECTIONS = 8
const CONNECT_TIMEOUT_MS = 3_000

/** For a server that does not answer at all. */
const QUERY_TIMEOUT_MS = 12_000

/** For the statements that read a whole table. */
const LONG_TIMEOUT_MS = 600_000

/** A pool or a transaction. */
export interface Queryable {
  query(sql: string, values?: unknown[]): Promise<{ rows: unknown[]; rowCount: number | null }>
}

/** Runs a statement whose parameters are question marks, as in SQLite. */
export async function query<Row>(
  database: Queryable,
  sql: string,
  values: readonly unknown[] = []
): Promise<Row[]> {
  let count = 0
  const { rows } = await database.query(
    sql.replace(/\?/g, () => `$${++count}`),
    values.map((value) => (value instanceof Uint8Array ? Buffer.from(value) : value))
  )
  return rows as Row[]
}

/**
 * Only the server can end a statement and release its locks. An acknowledged message must be on disk, so `synchronous_commit` may be
 * anything but off. These are statements, because PgBouncer refuses them as parameters.
 *
 * With sorting turned off, the planner has to read the index that matches an ORDER BY, however wrong its statistics are. It still sorts
 * if no index matches, but then rates the statement as so expensive that it would JIT-compile it, unless `jit` is off.
 */
function toSettings(scope: 'SESSION' | 'LOCAL'): string {
  return `
    SET ${scope} statement_timeout = '10s'; SET ${scope} lock_timeout = '5s'; SET ${scope} idle_in_transaction_session_timeout = '10s';
    SET ${scope} enable_sort = off; SET ${scope} enable_incremental_sort = off; SET ${scope} jit = off;
    SELECT set_config('synchronous_commit', 'on', ${scope === 'LOCAL'}) WHERE current_setting('synchronous_commit') = 'off'`
}

const BEGIN = `BEGIN ISOLATION LEVEL READ COMMITTED; ${toSettings('LOCAL')}`

/**
 * Connections to PostgreSQL, with time limits. Reports every failure to a listener.
 *
 * Behind a pooler, each transaction may get another session, which other programs use too. So nothing may outlast a transaction
 * there: no setting, named statement, lock, cursor or LISTEN.
 */
export class PostgresDatabase implements Queryable {
  readonly #pool: Pool
  readonly #onFailure: (cause: unknown) => void
  /** The connections that have a session of their own, with the settings. A statement needs one round trip on them, not three. */
  readonly #direct = new WeakSet<ClientBase>()
  /** The connections with a long statement, for which closing does not wait. */
  readonly #busy = new Set<Client>()
  #closing: Promise<void> | undefined

  constructor(url: string, onFailure: (cause: unknown) => void) {
    const parsers = new TypeOverrides()
    parsers.setTypeParser(types.builtins.INT8, BigInt)
    this.#pool = new Pool({
      connectionString: withFullVerification(url),
      max: MAX_CONNECTIONS,
      connectionTimeoutMillis: CONNECT_TIMEOUT_MS,
      query_timeout: QUERY_TIMEOUT_MS,
      types: parsers,
      // oxlint-disable-next-line typescript/no-misused-promises -- pg waits for it, although its types do not say so
      onConnect: (client) => this.#setUp(client.on('error', () => {}))
    })
    // A broken connection fails its queries, and the pool opens another one. Without the two listeners, the error would end the process.
    this.#pool.on('error', onFailure)
    this.#onFailure = onFailure
  }

  query(sql: string, values?: unknown[]): ReturnType<Queryable['query']> {
    return this.#use((client) =>
      this.#direct.has(client)
        ? client.query(sql, values)
        : inTransaction(client, BEGIN, () => client.query(sql, values))
    )
  }

  /** Runs a transaction. Of all nodes that share the database, only one runs a transaction at a time. */
  transact<T>(run: (client: Queryable) => Promise<T>): Promise<T> {
    return this.#use((client) =>
      inTransaction(client, `${BEGIN}; SELECT pg_advisory_xact_lock(7761)`, () => run(client))
    )
  }

  /** Runs a statement that may take minutes. */
  async scan(sql: string): Promise<void> {
    const begin = `${BEGIN}; SET LOCAL statement_timeout = ${LONG_TIMEOUT_MS}`
    await this.#use((client) => inTransaction(client, begin, () => this.#runLong(client, sql)))
  }

  /** Makes the space of deleted messages usable. The server skips it if this role does not own the table, or if a VACUUM is running. */
  async vacuum(): Promise<void> {
    const client = await this.#pool.connect()
    try {
      // It cannot be in a transaction. So it sets its time limit only in a session of its own, which ends afterwards.
      if (this.#direct.has(client)) {
        await client.query(`SET statement_timeout = ${LONG_TIMEOUT_MS}`)
      }
      await this.#runLong(client, 'VACUUM (SKIP_LOCKED, TRUNCATE false, INDEX_CLEANUP on) messages')
    } finally {
      client.release(true)
    }
  }

  close(): Promise<void> {
    this.#closing ??= this.#pool.end()
    for (const client of this.#busy) {
      client.end().catch(() => {})
    }
    return this.#closing
  }

  /** A pooler cannot tell a client which process will serve it, so it makes up the id that it sends at the start. */
  async #setUp(client: ClientBase & { readonly processID?: number }): Promise<void> {
    const [row] = await query<{ id: number }>(client, 'SELECT pg_backend_pid() AS id')
    if (row?.id === client.processID) {
      await client.query(toSettings('SESSION'))
      this.#direct.add(client)
    }
  }

  async #use<T>(run: (client: PoolClient) => Promise<T>): Promise<T> {
    let client: PoolClient | undefined
    try {
      client = await this.#pool.connect()
      const result = await run(client)
      client.release()
      return result
    } catch (cause) {
      client?.release(true) // Closes the connection, which rolls back.
      this.#onFailure(cause)
      throw cause
    }
  }

  async #runLong(pooled: PoolClient, text: string): Promise<void> {
    const client = pooled as PoolClient & Client // The types of the pool hide `end`.
    if (this.#closing !== undefined) {
      throw new Error('the archive is closed')
    }
    this.#busy.add(client)
    try {
      await client.query({ text, query_timeout: LONG_TIMEOUT_MS } as QueryConfig)
    } finally {
      this.#busy.delete(client)
    }
  }
}

async function inTransaction<T>(
  client: Queryable,
  begin: string,
  run: () => Promise<T>
): Promise<T> {
  await client.query(begin)
  const result = await run()
  await client.query('COMMIT')
  return result
}

/** pg 8 verifies the server in these modes too, but prints a warning that pg 9 will not. */
function withFullVerification(url: string): string {
  return /[?&]uselibpqcompat=true(&|$)/.test(url)
    ? url
    : url.replace(/(?<=[?&]sslmode=)(prefer|require|verify-ca)(?=&|$)/, 'verify-full')
}
