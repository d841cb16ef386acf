import type { Mark, Marks } from './archive.ts'
import { type Queryable, query } from './postgres-database.ts'

const SCHEMA_VERSION = 1

/** The version is a mark, as text, so that a role that does not own the tables can record it. */
const VERSION_KEY = 'schema-version'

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

/**
 * Creates the tables of a new database, and records their version. Tables without a version have the layout of version 1.
 *
 * Runs no DDL if the tables exist: even `CREATE INDEX IF NOT EXISTS` waits for a VACUUM, and all writes queue behind it.
 *
 * @returns whether it has created a table
 * @throws if the tables have another version
 */
export async function prepareSchema(transaction: Queryable): Promise<boolean> {
  const { tables, version } = await inspectSchema(transaction)
  if (tables.length < 2) {
    await transaction.query(SCHEMA)
  }
  if (version === undefined) {
    await setMarks(transaction, new Map([[VERSION_KEY, Buffer.from(String(SCHEMA_VERSION))]]))
  }
  return tables.length < 2
}

/**
 * Returns which of the tables exist, and their version.
 *
 * @throws if they have another version
 */
export async function inspectSchema(
  database: Queryable
): Promise<{ tables: string[]; version: string | undefined }> {
  const sql = `SELECT relname AS name FROM pg_class
    WHERE relname IN ('messages', 'marks') AND relnamespace = (SELECT oid FROM pg_namespace WHERE nspname = current_schema())`
  const tables = (await query<{ name: string }>(database, sql)).map(({ name }) => name)
  const mark = tables.includes('marks') ? await readMark(database, VERSION_KEY) : undefined
  const version = mark && Buffer.from(mark).toString()
  if (version !== undefined && Number(version) !== SCHEMA_VERSION) {
    throw new Error(
      `the database has schema version ${version}, but this release requires version ${SCHEMA_VERSION}. Install a newer release`
    )
  }
  return { tables, version }
}

export async function setMarks(database: Queryable, marks: Marks): Promise<void> {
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

export async function readMark(database: Queryable, key: string): Promise<Mark> {
  const sql = 'SELECT value FROM marks WHERE key = ?'
  const [row] = await query<{ value: Uint8Array }>(database, sql, [key])
  return row && Uint8Array.from(row.value)
}
