import { Pool, type PoolClient, TypeOverrides, types } from 'pg'

const MAX_CONNECTIONS = 8
const CONNECT_TIMEOUT_MS = 3_000

/** Only the server can end a statement and release its locks. These are statements, because PgBouncer refuses them as parameters. */
const TIME_LIMITS = `
  SET statement_timeout = '10s'; SET lock_timeout = '5s'; SET idle_in_transaction_session_timeout = '10s'`

/** For a server that does not answer at all. */
const QUERY_TIMEOUT_MS = 12_000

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

/** Connections to PostgreSQL, with time limits. Reports every failure to a listener. */
export class PostgresDatabase implements Queryable {
  readonly #pool: Pool
  readonly #onFailure: (cause: unknown) => void
  #closing: Promise<void> | undefined

  constructor(url: string, onFailure: (cause: unknown) => void) {
    const parsers = new TypeOverrides()
    parsers.setTypeParser(types.builtins.INT8, BigInt)
    this.#pool = new Pool({
      connectionString: url,
      max: MAX_CONNECTIONS,
      connectionTimeoutMillis: CONNECT_TIMEOUT_MS,
      query_timeout: QUERY_TIMEOUT_MS,
      types: parsers,
      // eslint-disable-next-line @typescript-eslint/no-misused-promises -- pg waits for it, although its types do not say so
      onConnect: (client) => client.on('error', () => {}).query(TIME_LIMITS)
    })
    // A broken connection fails its queries, and the pool opens another one. Without the two listeners, the error would end the process.
    this.#pool.on('error', onFailure)
    this.#onFailure = onFailure
  }

  async query(sql: string, values?: unknown[]): ReturnType<Queryable['query']> {
    try {
      return await this.#pool.query(sql, values)
    } catch (cause) {
      this.#onFailure(cause)
      throw cause
    }
  }

  /** Runs a transaction. Of all nodes that share the database, only one runs a transaction at a time. */
  async transact<T>(run: (client: Queryable) => Promise<T>): Promise<T> {
    let client: PoolClient | undefined
    try {
      client = await this.#pool.connect()
      await client.query('BEGIN; SELECT pg_advisory_xact_lock(7761)')
      const result = await run(client)
      await client.query('COMMIT')
      client.release()
      return result
    } catch (cause) {
      client?.release(true) // Closes the connection, which rolls back.
      this.#onFailure(cause)
      throw cause
    }
  }

  close(): Promise<void> {
    this.#closing ??= this.#pool.end()
    return this.#closing
  }
}
