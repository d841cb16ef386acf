// The files of PostgreSQL do not shrink when rows are deleted, so their size does not say how much to delete. Triggers add up what
// each row costs instead. They see every writer: other nodes, those of earlier releases, and psql.
import type { ArchiveInit, Room } from './archive.ts'
import { type PostgresDatabase, type Queryable, query } from './postgres-database.ts'

/** What the smallest row takes in the table and its seven indexes, whose pages are never full. */
const ROW_BYTES = 1_100
const COST = `(${ROW_BYTES} + 3 * octet_length(pubsub_topic) + 9 * octet_length(content_topic) + octet_length(message)::bigint * 9 / 8)`

/** The part of the limit for messages. The rest is for deleted rows, which keep their space until a VACUUM. */
const LIVE_SHARE = 0.75
/** A VACUUM follows when this part of the limit has been deleted. */
const VACUUM_SHARE = 0.05
/** This part of the limit is deleted in advance, so that not every commit has to delete. */
const ADVANCE_SHARE = 0.005

/** Messages that one statement deletes, so that it ends within its time limit. */
export const MAX_DELETED = 2_000

// Two marks hold `{messages,bytes}` as text: what the triggers have counted, and what was there before them. As marks, they need no
// rights that a node does not have already.
const CHANGE = "'stored-change'"
const BASE = "'stored-base'"
const PAIR = "(encode(value, 'escape')::bigint[])"
const toValue = (count: string, bytes: string): string =>
  `convert_to(ARRAY[${count}, ${bytes}]::bigint[]::text, 'UTF8')`

const TRIGGERS = `
  CREATE OR REPLACE FUNCTION count_stored() RETURNS trigger LANGUAGE plpgsql AS $$
  DECLARE
    sign int := CASE TG_OP WHEN 'INSERT' THEN 1 ELSE -1 END;
    marks text := format('%I.marks', TG_TABLE_SCHEMA);
    number bigint;
    bytes bigint;
  BEGIN
    IF TG_OP = 'TRUNCATE' THEN
      EXECUTE format($sql$UPDATE %s SET value = '{0,0}' WHERE key IN (${CHANGE}, ${BASE})$sql$, marks);
      RETURN NULL;
    END IF;
    SELECT count(*), sum(${COST}) INTO number, bytes FROM changed;
    IF number > 0 THEN
      EXECUTE format($sql$UPDATE %s SET value = ${toValue(`${PAIR}[1] + $1`, `${PAIR}[2] + $2`)} WHERE key = ${CHANGE}$sql$, marks)
        USING sign * number, sign * bytes;
    END IF;
    RETURN NULL;
  END $$;
  DROP TRIGGER IF EXISTS count_inserted ON messages;
  DROP TRIGGER IF EXISTS count_deleted ON messages;
  DROP TRIGGER IF EXISTS count_truncated ON messages;
  CREATE TRIGGER count_inserted AFTER INSERT ON messages REFERENCING NEW TABLE AS changed EXECUTE FUNCTION count_stored();
  CREATE TRIGGER count_deleted AFTER DELETE ON messages REFERENCING OLD TABLE AS changed EXECUTE FUNCTION count_stored();
  CREATE TRIGGER count_truncated AFTER TRUNCATE ON messages EXECUTE FUNCTION count_stored()`

const COUNT_TRIGGERS = `SELECT count(*) FROM pg_trigger
  WHERE tgrelid = 'messages'::regclass AND tgname IN ('count_inserted', 'count_deleted', 'count_truncated')`

/** One statement sees the rows and the mark at the same moment, so the difference is right although others go on writing. */
const MEASURE = `
  INSERT INTO marks (key, value)
  SELECT ${BASE}, ${toValue(`number - ${PAIR}[1]`, `bytes - ${PAIR}[2]`)}
  FROM marks, (SELECT count(*) AS number, coalesce(sum(${COST}), 0) AS bytes FROM messages) AS stored WHERE key = ${CHANGE}
  ON CONFLICT (key) DO UPDATE SET value = excluded.value`

const READ = `SELECT sum(${PAIR}[1])::bigint AS count, sum(${PAIR}[2])::bigint AS bytes
  FROM marks WHERE key IN (${CHANGE}, ${BASE}) HAVING count(*) = 2`

/** Deletes the oldest messages until both a number of messages and a number of bytes are gone, but no more than the first value. */
const DELETE = `
  DELETE FROM messages WHERE ctid = ANY(ARRAY(
    SELECT ctid FROM (
      SELECT ctid, row_number() OVER oldest AS nth, sum(cost) OVER oldest - cost AS before
      FROM (SELECT ctid, timestamp, hash, ${COST} AS cost FROM messages ORDER BY timestamp, hash LIMIT ?) AS candidates
      WINDOW oldest AS (ORDER BY timestamp, hash)
    ) AS summed WHERE nth <= ? OR before < ?))`

/** What the database holds, of all nodes. */
export interface Usage {
  readonly count: number
  readonly bytes: number
}

/** Keeps a PostgreSQL database within `retention.maxBytes`. */
export class PostgresSpace {
  /** The most that the messages may cost. */
  readonly budget: number
  readonly #database: PostgresDatabase
  readonly #maxBytes: number
  readonly #onDeleted: ArchiveInit['onDeleted']
  #deletedBytes = 0
  #isVacuuming = false

  constructor(database: PostgresDatabase, maxBytes: number, onDeleted: ArchiveInit['onDeleted']) {
    this.#onDeleted = onDeleted
    this.#database = database
    this.#maxBytes = maxBytes
    this.budget = Math.floor(maxBytes * LIVE_SHARE)
  }

  /** Creates the triggers if they are missing, and reads all rows once. */
  async measure(): Promise<void> {
    await this.#database.transact(async (client) => {
      const [triggers] = await query<{ count: bigint }>(client, COUNT_TRIGGERS)
      if (triggers?.count !== 3n) {
        await client.query(`DELETE FROM marks WHERE key = ${BASE}`)
        await client.query(TRIGGERS).catch(explainRefusal)
      }
      await client.query(`INSERT INTO marks VALUES (${CHANGE}, '{0,0}') ON CONFLICT DO NOTHING`)
    })
    await this.#database.scan(MEASURE)
  }

  /** Deletes the oldest messages while there are too many bytes or messages. The limit on bytes never deletes the last one. */
  async trim(maxCount: number, signal: AbortSignal): Promise<Usage> {
    let usage = await readUsage(this.#database)
    if (usage === undefined) {
      await this.measure()
      usage = (await readUsage(this.#database)) ?? { count: 0, bytes: 0 }
    }
    const isOver = ({ count, bytes }: Usage): boolean =>
      count > maxCount || (bytes > this.budget && count > 1)
    for (let isStuck = false; isOver(usage) && !isStuck && !signal.aborted;) {
      const known: Usage = usage
      // Another node may have deleted by the time that this one has its turn.
      usage = await this.#database.transact(async (client) => {
        const before = (await readUsage(client)) ?? { count: 0, bytes: 0 }
        return isOver(before) ? await this.#delete(client, before, maxCount) : before
      })
      isStuck = usage.count === known.count && usage.bytes === known.bytes
      if (!isStuck) {
        this.#onDeleted?.(known.count > maxCount ? 'maxCount' : 'maxBytes')
      }
      this.#vacuumIfDue()
    }
    return usage
  }

  async #delete(client: Queryable, before: Usage, maxCount: number): Promise<Usage> {
    const excessCount = Math.max(Math.ceil(before.count - maxCount), 0)
    const excessBytes =
      before.bytes > this.budget
        ? Math.ceil(before.bytes - this.budget + this.#maxBytes * ADVANCE_SHARE)
        : 0
    const enough = Math.max(
      excessCount,
      Math.min(Math.ceil(excessBytes / ROW_BYTES), before.count - 1)
    )
    await query(client, DELETE, [Math.min(enough, MAX_DELETED), excessCount, excessBytes])
    const after = (await readUsage(client)) ?? before
    this.#deletedBytes += Math.max(before.bytes - after.bytes, 0)
    return after
  }

  /** Autovacuum comes once a minute at best, and a flood writes many times the limit meanwhile. */
  #vacuumIfDue(): void {
    if (!this.#isVacuuming && this.#deletedBytes >= this.#maxBytes * VACUUM_SHARE) {
      this.#isVacuuming = true
      this.#deletedBytes = 0
      this.#database
        .vacuum()
        .finally(() => {
          this.#isVacuuming = false
        })
        .catch(() => {}) // Autovacuum remains.
    }
  }
}

/** Needs the triggers, which a node with a limit on bytes has created. */
export async function measureRoom(database: Queryable, maxBytes: number): Promise<Room> {
  return {
    bytes: maxBytes * LIVE_SHARE - ((await readUsage(database))?.bytes ?? 0),
    // As COST.
    costOf: ({ pubsubTopic, contentTopic, encoded }) =>
      ROW_BYTES +
      3 * pubsubTopic.length +
      9 * Buffer.byteLength(contentTopic) +
      (encoded.length * 9) / 8
  }
}

async function readUsage(database: Queryable): Promise<Usage | undefined> {
  const [row] = await query<{ count: bigint; bytes: bigint }>(database, READ)
  return row && { count: Number(row.count), bytes: Number(row.bytes) }
}

function explainRefusal(cause: Error & { readonly code?: string }): never {
  throw cause.code === '42501'
    ? new Error(
        `${cause.message}. The size limit (--retention-bytes) requires database triggers. To create them, start one node with this option, connecting as the role that owns the tables`,
        { cause }
      )
    : cause
}
