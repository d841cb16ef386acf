import { setTimeout as delay, setImmediate } from 'node:timers/promises'
import { Pool, type PoolClient, type Queryable, types } from 'pg'
import { errorMessage, ServiceNodeError } from '../errors.ts'
import { type Archive, type ArchiveInit, type Mark, type Marks, PROBE } from './archive.ts'
import { BatchingArchive, type Insertion } from './batching-archive.ts'
import { KEYS_SQL, KeyReader, type MessageKey } from './key-reader.ts'
import { PostgresPages, query } from './postgres-pages.ts'

const SCHEMA = `
  CREATE TABLE IF NOT EXISTS messages (
    timestamp bigint NOT NULL,
    hash bytea NOT NULL,
    received_time double precision NOT NULL,
    digest bytea NOT NULL,
    pubsub_topic text NOT NULL,
    content_topic text NOT NULL,
    message bytea NOT NULL,
    PRIMARY KEY (timestamp, hash)
  );
  CREATE INDEX IF NOT EXISTS by_hash ON messages (hash);
  CREATE INDEX IF NOT EXISTS by_timestamp_digest ON messages (timestamp, digest, hash);
  CREATE INDEX IF NOT EXISTS by_received_digest ON messages (received_time, digest, hash);
  CREATE INDEX IF NOT EXISTS by_pubsub_topic ON messages (pubsub_topic, timestamp, hash);
  CREATE INDEX IF NOT EXISTS by_content_topic ON messages (content_topic, timestamp, hash);
  CREATE INDEX IF NOT EXISTS by_content_topic_received ON messages (content_topic, received_time, digest, hash);
  CREATE TABLE IF NOT EXISTS marks (key text PRIMARY KEY, value bytea NOT NULL);
`
/** Lets only one node at a time create the schema or change a mark. */
const LOCK = 'SELECT pg_advisory_xact_lock(7761)'
const INSERT = `
  INSERT INTO messages (timestamp, hash, received_time, digest, pubsub_topic, content_topic, message)
  SELECT * FROM unnest($1::bigint[], $2::bytea[], $3::float8[], $4::bytea[], $5::text[], $6::text[], $7::bytea[])
  ON CONFLICT DO NOTHING RETURNING hash`

const MAX_CONNECTIONS = 8
const CONNECT_TIMEOUT_MS = 3_000
const QUERY_TIMEOUT_MS = 10_000
/** Time between two attempts to reach a database that is down. */
const RETRY_MS = 1_000
/** Largest number of insertions in a transaction. */
const MAX_BATCH = 500
/** Largest number of pending insertions. More are refused, because the database is too slow or down. */
const MAX_PENDING = 10_000
const INT8 = 20

/**
 * Connects to a PostgreSQL database, and creates the tables if they do not exist. If the database is down, this happens later.
 *
 * @throws {@link ServiceNodeError} `ERR_DATABASE` if the database refuses this node, for example because of a wrong password
 */
export async function openPostgresArchive(init: ArchiveInit): Promise<PostgresArchive> {
  const archive = new PostgresArchive(init)
  try {
    await archive.open()
    return archive
  } catch (cause) {
    await archive.close()
    throw toError('cannot open the archive', cause)
  }
}

/** An archive on PostgreSQL, which several nodes can share. Messages that arrive during a commit share the next transaction. */
export class PostgresArchive extends BatchingArchive implements Archive {
  readonly pages: PostgresPages
  readonly keys: KeyReader
  readonly #pool: Pool
  /** The pool, for single statements. Notices if the database is down. */
  readonly #database: Queryable = {
    query: async (sql, values) => {
      try {
        return await this.#pool.query(sql, values)
      } catch (cause) {
        this.#onFailure(cause)
        throw cause
      }
    }
  }
  readonly #init: ArchiveInit
  readonly #closed = new AbortController()
  #pending: Insertion[] = []
  #writing: Promise<void> | undefined
  #reopening: Promise<void> | undefined
  #closing: Promise<void> | undefined
  #count = 0
  #lastError: Error | undefined

  constructor(init: ArchiveInit) {
    super()
    this.#pool = new Pool({
      connectionString: init.database,
      max: MAX_CONNECTIONS,
      connectionTimeoutMillis: CONNECT_TIMEOUT_MS,
      query_timeout: QUERY_TIMEOUT_MS,
      types: {
        getTypeParser: (oid, format) => (oid === INT8 ? BigInt : types.getTypeParser(oid, format))
      }
    })
    // A broken connection fails its queries, and the pool opens another one. Without these listeners, the error would end the process.
    this.#pool.on('error', (error) => this.#onFailure(error))
    this.#pool.on('connect', (client) => client.on('error', () => {}))
    this.#init = init
    this.pages = new PostgresPages(this.#database)
    this.keys = new KeyReader((...values) => query<MessageKey>(this.#database, KEYS_SQL, values))
  }

  /** Creates the tables if they do not exist. If the database is down, tries again until it is back. */
  async open(): Promise<void> {
    try {
      await this.#transact(async (client) => {
        await client.query(LOCK)
        await client.query(SCHEMA)
        await setMarks(client, PROBE)
      })
      await this.prune()
      this.#lastError = undefined
    } catch (cause) {
      if (!isDown(cause)) {
        throw cause
      }
    }
  }

  get count(): number {
    return this.#count
  }

  get lastError(): Error | undefined {
    return this.#lastError
  }

  async findOldestTimestamp(): Promise<bigint> {
    const sql = 'SELECT min(timestamp) AS oldest FROM messages'
    const [row] = await query<{ oldest: bigint | null }>(this.#database, sql)
    return row?.oldest ?? 0n
  }

  protected enqueue(insertion: Insertion): void {
    if (this.#pending.length >= MAX_PENDING) {
      throw toError('cannot write to the archive', this.#lastError ?? 'the database is too slow')
    }
    this.#pending.push(insertion)
    this.#writing ??= this.#write()
  }

  async getMark(key: string): Promise<Mark> {
    return await readMark(this.#database, key)
  }

  async prune(): Promise<void> {
    const { now, retention } = this.#init
    const oldest = now() - BigInt(Math.round(retention.maxAgeMs * 1_000_000))
    await this.#database.query('DELETE FROM messages WHERE timestamp < $1', [oldest])
    await this.#database.query(
      `DELETE FROM messages WHERE (timestamp, hash) <=
       (SELECT timestamp, hash FROM messages ORDER BY timestamp DESC, hash DESC OFFSET $1 LIMIT 1)`,
      [retention.maxCount]
    )
    const [row] = await query<{ count: bigint }>(this.#database, 'SELECT count(*) FROM messages')
    this.#count = Number(row?.count ?? 0)
  }

  async close(): Promise<void> {
    this.#closed.abort()
    await Promise.all([this.#writing, this.#reopening])
    this.#closing ??= this.#pool.end()
    await this.#closing
  }

  /** Opens the archive again as soon as possible, so that the node is ready even if no messages come. */
  #onFailure(cause: unknown): void {
    if (!isCausedByMessage(cause)) {
      this.#lastError = toError('the archive does not work', cause)
      this.#reopening ??= this.#reopen()
    }
  }

  async #reopen(): Promise<void> {
    const { signal } = this.#closed
    while (this.#lastError !== undefined && !signal.aborted) {
      await delay(RETRY_MS, undefined, { signal, ref: false })
        .then(() => this.open())
        .catch(() => {}) // `lastError` has the reason.
    }
    this.#reopening = undefined
  }

  /** Commits until nothing is pending. */
  async #write(): Promise<void> {
    await setImmediate()
    while (this.#pending.length > 0) {
      await this.#commit(this.#pending.splice(0, MAX_BATCH))
    }
    this.#writing = undefined
  }

  async #commit(batch: readonly Insertion[]): Promise<void> {
    try {
      const areNew = await this.#insert(batch)
      this.#lastError = undefined
      this.#count += areNew.flat().filter(Boolean).length
      this.settle(batch, areNew)
    } catch (cause) {
      if (batch.length > 1 && isCausedByMessage(cause)) {
        for (const insertion of batch) {
          await this.#commit([insertion])
        }
        return
      }
      const error = toError('cannot write to the archive', cause)
      for (const { reject } of batch) {
        reject(error)
      }
    }
  }

  /** @returns for each insertion, which of its messages were new */
  async #insert(batch: readonly Insertion[]): Promise<readonly (readonly boolean[])[]> {
    const hasMarks = batch.some(({ marks }) => marks.size > 0)
    const added = hasMarks
      ? await this.#transact(async (client) => {
          await client.query(LOCK)
          for (const { marks } of batch) {
            await setMarks(client, marks)
          }
          return await insertMessages(client, batch)
        })
      : await insertMessages(this.#database, batch)
    // Only the first copy of a message is new.
    return batch.map(({ messages }) => messages.map(({ hash }) => added.delete(toKey(hash))))
  }

  async #transact<T>(run: (client: Queryable) => Promise<T>): Promise<T> {
    let client: PoolClient | undefined
    try {
      client = await this.#pool.connect()
      await client.query('BEGIN')
      const result = await run(client)
      await client.query('COMMIT')
      client.release()
      return result
    } catch (cause) {
      client?.release(cause) // Closes the connection, which rolls back.
      this.#onFailure(cause)
      throw cause
    }
  }
}

/** Returns the hashes of new messages. */
async function insertMessages(
  database: Queryable,
  batch: readonly Insertion[]
): Promise<Set<string>> {
  // Sorted, because otherwise two nodes that insert the same messages could wait for each other.
  const rows = batch
    .flatMap(({ messages }) => messages)
    .sort((a, b) => Number(a.timestamp - b.timestamp) || Buffer.compare(a.hash, b.hash))
  if (rows.length === 0) {
    return new Set()
  }
  const { rows: added } = await database.query<{ hash: Uint8Array }>(INSERT, [
    rows.map(({ timestamp }) => timestamp),
    rows.map(({ hash }) => Buffer.from(hash)),
    rows.map(({ receivedTime }) => receivedTime),
    rows.map(({ digest }) => Buffer.from(digest)),
    rows.map(({ pubsubTopic }) => pubsubTopic),
    rows.map(({ contentTopic }) => contentTopic),
    rows.map(({ encoded }) => Buffer.from(encoded))
  ])
  return new Set(added.map(({ hash }) => toKey(hash)))
}

async function setMarks(database: Queryable, marks: Marks): Promise<void> {
  for (const [key, change] of marks) {
    const value = typeof change === 'function' ? change(await readMark(database, key)) : change
    if (value === undefined) {
      await database.query('DELETE FROM marks WHERE key = $1', [key])
    } else {
      await database.query(
        'INSERT INTO marks (key, value) VALUES ($1, $2) ON CONFLICT (key) DO UPDATE SET value = excluded.value',
        [key, Buffer.from(value)]
      )
    }
  }
}

async function readMark(database: Queryable, key: string): Promise<Mark> {
  const sql = 'SELECT value FROM marks WHERE key = ?'
  const [row] = await query<{ value: Uint8Array }>(database, sql, [key])
  return row && Uint8Array.from(row.value)
}

/** Whether the database cannot be reached, or is starting, stopping or overloaded. False if it refused the request. */
function isDown(error: unknown): boolean {
  const { code = '' } = error as { code?: string }
  // Codes of PostgreSQL contain digits, those of Node.js do not.
  return !/\d|^ERR_/.test(code) || /^(08|53|57)/.test(code)
}

/** Whether PostgreSQL cannot store a message, for example because of a zero character or a very long topic. */
function isCausedByMessage(error: unknown): boolean {
  const { code } = error as { code?: unknown }
  return typeof code === 'string' && /^(22|54)/.test(code)
}

function toError(problem: string, cause: unknown): ServiceNodeError {
  return new ServiceNodeError('ERR_DATABASE', `${problem}: ${errorMessage(cause)}`, { cause })
}

function toKey(hash: Uint8Array): string {
  return Buffer.from(hash).toString('hex')
}
