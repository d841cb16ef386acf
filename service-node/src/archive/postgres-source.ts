import { decodeWakuMessage } from 'waku-light/wire'
import type { ArchivedMessage } from './archived-message.ts'
import { COLUMNS, KEYS_SQL, type Key, type MessageSource, NOT_OF_A_NODE } from './message-source.ts'
import { PostgresDatabase, query } from './postgres-database.ts'
import { BY_HASH } from './postgres-pages.ts'
import { inspectSchema } from './postgres-schema.ts'
import { DIGEST_PREFIX } from './postgres-topics.ts'

const TIMED_OUT = '57014'

/** @throws if it is not the database of a node, or has another version */
export async function assertIsOfNode(database: PostgresDatabase): Promise<void> {
  if ((await inspectSchema(database)).tables.length < 2) {
    throw new Error(NOT_OF_A_NODE)
  }
}

/** Reads the PostgreSQL database of some nodes. It needs only the right to `SELECT`, and keeps no transaction open. */
export class PostgresSource implements MessageSource {
  readonly #database: PostgresDatabase

  constructor(url: string) {
    this.#database = new PostgresDatabase(url, () => {})
  }

  /** Returns a text that is the same for all URLs of one archive, whether they differ in the host's name, the role or a pooler. */
  async identify(): Promise<string> {
    const sql = `SELECT extract(epoch FROM pg_postmaster_start_time())::text AS server, current_database(), current_schema()`
    return JSON.stringify(await query(this.#database, sql))
  }

  /** @throws if it is not the database of a node, or has another version */
  async check(): Promise<void> {
    await assertIsOfNode(this.#database)
  }

  async count(): Promise<number | undefined> {
    try {
      const [row] = await query<{ count: bigint }>(this.#database, 'SELECT count(*) FROM messages')
      return Number(row?.count)
    } catch (error) {
      if ((error as { code?: string }).code !== TIMED_OUT) {
        throw error
      }
      return undefined
    }
  }

  readKeys({ timestamp, hash }: Key, limit: number): Promise<Key[]> {
    return query<Key>(this.#database, KEYS_SQL, [timestamp, hash, limit])
  }

  async take(keys: Key[], maxBytes: number): Promise<ArchivedMessage[]> {
    const found = await this.#find<{ hash: Buffer; size: number }>(
      'hash, octet_length(message) AS size',
      keys
    )
    const sizes = new Map(found.map(({ hash, size }) => [hash.toString('hex'), size]))
    let bytes = 0
    const last = keys.findIndex(({ hash }) => {
      bytes += sizes.get(Buffer.from(hash).toString('hex')) ?? 0
      return bytes >= maxBytes
    })
    const taken = keys.splice(0, last === -1 ? keys.length : last + 1)
    const rows = await this.#find<ArchivedMessage>(
      `${COLUMNS}, content_topic AS "contentTopic"`,
      taken
    )
    return rows.map((row) =>
      row.contentTopic.startsWith(DIGEST_PREFIX)
        ? { ...row, contentTopic: decodeWakuMessage(row.encoded).contentTopic }
        : row
    )
  }

  select<Row>(sql: string, values: readonly (string | number)[]): Promise<Row[]> {
    return query<Row>(this.#database, sql, values)
  }

  close(): Promise<void> {
    return this.#database.close()
  }

  #find<Row>(columns: string, keys: readonly Key[]): Promise<Row[]> {
    // Without the subquery, PostgreSQL would avoid the sort by reading the whole primary key.
    const sql = `SELECT ${columns} FROM (SELECT * FROM messages WHERE ${BY_HASH}) AS found ORDER BY timestamp, hash`
    return query<Row>(this.#database, sql, [keys.map(({ hash }) => Buffer.from(hash))])
  }
}
