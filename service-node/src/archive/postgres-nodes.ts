// The nodes that use a database, each in a mark. Marks need no further rights, and earlier releases ignore those they do not know.
import type { NodeRecord, NodeRecords, SeenNode } from './archive.ts'
import { type Queryable, query } from './postgres-database.ts'

const PREFIX = 'node/'

/** Only the clock of the database counts, because those of the nodes may differ. */
const NOW_MS = '(extract(epoch FROM clock_timestamp()) * 1000)::bigint'

const WRITE = `
  INSERT INTO marks (key, value) VALUES (?, convert_to((?::jsonb || jsonb_build_object('seenAtMs', ${NOW_MS}))::text, 'UTF8'))
  ON CONFLICT (key) DO UPDATE SET value = excluded.value`

/** The range lets the index skip the tombstones. Its bounds are letters, because many collations ignore a slash. */
const READ = `SELECT key, value, ${NOW_MS} AS now FROM marks
  WHERE key > 'node' AND key < 'nodf' AND starts_with(key, '${PREFIX}')`

/** See {@link NodeRecords}. */
export class PostgresNodes implements NodeRecords {
  readonly #database: Queryable

  constructor(database: Queryable) {
    this.#database = database
  }

  async read(): Promise<SeenNode[]> {
    const rows = await query<{ key: string; value: Buffer; now: bigint }>(this.#database, READ)
    return rows.map(({ key, value, now }) => {
      const { seenAtMs, ...record } = JSON.parse(String(value)) as NodeRecord & { seenAtMs: number }
      // The clock of the database may have been set back.
      return {
        ...record,
        peerId: key.slice(PREFIX.length),
        ageMs: Math.abs(Number(now) - seenAtMs)
      }
    })
  }

  async write(peerId: string, record: NodeRecord): Promise<void> {
    await query(this.#database, WRITE, [PREFIX + peerId, JSON.stringify(record)])
  }

  async delete(peerId: string): Promise<void> {
    await query(this.#database, 'DELETE FROM marks WHERE key = ?', [PREFIX + peerId])
  }
}
