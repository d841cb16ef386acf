import type { Insertion } from './batching-archive.ts'
import { isBadValue } from './database-errors.ts'
import { type PostgresDatabase, type Queryable, query } from './postgres-database.ts'
import { setMarks } from './postgres-schema.ts'
import { toColumn } from './postgres-topics.ts'
import { TOMBSTONE_PREFIX } from './tombstones.ts'

/** The planner could turn NOT EXISTS into a join, which may change the order of the rows. */
const INSERT = `
  INSERT INTO messages (timestamp, hash, received_time, digest, pubsub_topic, content_topic, message)
  SELECT * FROM unnest($1::bigint[], $2::bytea[], $3::float8[], $4::bytea[], $5::text[], $6::text[], $7::bytea[]) AS new (timestamp, hash)
  WHERE (SELECT true FROM marks WHERE key = '${TOMBSTONE_PREFIX}' || encode(new.hash, 'hex')) IS NULL
  ON CONFLICT DO NOTHING RETURNING hash`

/** Commits messages and marks, and returns for each insertion which of its messages were new. */
export async function insertBatch(
  database: PostgresDatabase,
  batch: readonly Pick<Insertion, 'messages' | 'marks'>[]
): Promise<readonly (readonly boolean[])[]> {
  const insert = (isAsciiOnly: boolean): Promise<Set<string>> =>
    batch.some(({ marks }) => marks.size > 0)
      ? database.transact(async (client) => {
          for (const { marks } of batch) {
            await setMarks(client, marks)
          }
          return await insertMessages(client, batch, isAsciiOnly)
        })
      : insertMessages(database, batch, isAsciiOnly)
  const added = await insert(false).catch((error: unknown) => {
    if (!isBadValue(error)) {
      throw error
    }
    return insert(true) // The encoding of the database lacks a character of a topic.
  })
  // Only the first copy of a message is new.
  return batch.map(({ messages }) => messages.map(({ hash }) => added.delete(toKey(hash))))
}

/** Returns the hashes of new messages. */
export async function insertMessages(
  database: Queryable,
  batch: readonly Pick<Insertion, 'messages'>[],
  isAsciiOnly: boolean
): Promise<Set<string>> {
  // Sorted, because otherwise two nodes that insert the same messages could wait for each other.
  const rows = batch
    .flatMap(({ messages }) => messages)
    .sort((a, b) => Number(a.timestamp - b.timestamp) || Buffer.compare(a.hash, b.hash))
  if (rows.length === 0) {
    return new Set()
  }
  const added = await query<{ hash: Uint8Array }>(database, INSERT, [
    rows.map(({ timestamp }) => timestamp),
    rows.map(({ hash }) => Buffer.from(hash)),
    rows.map(({ receivedTime }) => receivedTime),
    rows.map(({ digest }) => Buffer.from(digest)),
    rows.map(({ pubsubTopic }) => pubsubTopic),
    rows.map(({ contentTopic }) => toColumn(contentTopic, isAsciiOnly)),
    rows.map(({ encoded }) => Buffer.from(encoded))
  ])
  return new Set(added.map(({ hash }) => toKey(hash)))
}

function toKey(hash: Uint8Array): string {
  return Buffer.from(hash).toString('hex')
}
