import type { Pages } from './archive.ts'
import { isBadValue } from './database-errors.ts'
import { type ArchiveKey, compareKeys } from './order.ts'
import { type KeyQuery, postgresKeyStatement } from './page-query.ts'
import { type Page, type PageQuery, type PageRow, sortKeys } from './page-reader.ts'
import { type Queryable, query } from './postgres-database.ts'
import { toColumns } from './postgres-topics.ts'

interface KeyRow extends ArchiveKey {
  readonly hash: Uint8Array
  readonly pubsubTopic: string
  /** Size of the message, in bytes. */
  readonly size: number
  /** Present if the message was read with its key. */
  readonly message?: Uint8Array
  /** Whether the row has both topics of the query. Only a search for two topics reads this. */
  readonly isMatch?: boolean
  /** Whether the row is the last of a full batch of that search. */
  readonly endsBatch?: boolean
}

const DETAILS = 'pubsub_topic, octet_length(message) AS size'

/** Reads small messages with their keys, which usually saves the second statement. Large ones may not fit into the page. */
const WITH_SMALL_MESSAGE = `${DETAILS}, CASE WHEN octet_length(message) <= 2048 THEN message END AS message`

/** Without the ORDER BY, which only `by_hash` can serve, PostgreSQL would scan a whole table that has no statistics. */
export const BY_HASH = 'hash = ANY(?::bytea[]) ORDER BY hash'

/** Reads pages: first the keys, then the remaining messages that fit into the page. */
export class PostgresPages implements Pages {
  readonly #database: Queryable

  constructor(database: Queryable) {
    this.#database = database
  }

  async readPage(criteria: PageQuery): Promise<Page> {
    const { hashes, forward, limit, maxBytes, includeData } = criteria
    const keys =
      hashes === undefined ? await this.#filter(criteria) : await this.#lookUp(hashes, criteria)
    let bytes = 0
    const end = keys.findIndex(({ size }, index) => {
      bytes += size
      return index === limit || (includeData && index > 0 && bytes > maxBytes)
    })
    const taken = end === -1 ? keys : keys.slice(0, end)
    const rows = includeData ? await this.#withMessages(taken) : taken
    return {
      rows: forward ? rows : rows.toReversed(),
      last: taken.at(-1),
      next: keys[taken.length]
    }
  }

  async findHash(hash: Uint8Array): Promise<ArchiveKey | undefined> {
    const [key] = await this.#find([hash], undefined)
    return key
  }

  async hasTimestampDigest(timestamp: bigint, digest: Uint8Array): Promise<boolean> {
    return await this.#hasDigest('timestamp', timestamp, digest)
  }

  async hasReceivedDigest(receivedTime: number, digest: Uint8Array): Promise<boolean> {
    return await this.#hasDigest('received_time', receivedTime, digest)
  }

  /** Checks the first key at or after the position. With `=`, PostgreSQL would scan the table for a common value. */
  async #hasDigest(column: string, time: bigint | number, digest: Uint8Array): Promise<boolean> {
    const key = `${column}, digest`
    const sql = `SELECT (${key}) = (?, ?) AS found FROM messages WHERE (${key}) >= (?, ?) ORDER BY ${key} LIMIT 1`
    const [row] = await query<{ found: boolean }>(this.#database, sql, [time, digest, time, digest])
    return row?.found === true
  }

  /** Runs one query for each content topic, because an index is only sorted within one. */
  async #filter(criteria: PageQuery): Promise<KeyRow[]> {
    const { contentTopics, forward } = criteria
    const topics = new Set<string | undefined>(
      contentTopics.length === 0 ? [undefined] : contentTopics.flatMap(toColumns)
    )
    const limit = criteria.limit + 1
    // With several topics, most keys do not make it into the page.
    const details = criteria.includeData && contentTopics.length <= 1 ? WITH_SMALL_MESSAGE : DETAILS
    const lists = await Promise.all(
      [...topics].map(async (contentTopic) => {
        const keyQuery = { ...criteria, contentTopic, limit }
        if (contentTopic !== undefined && criteria.pubsubTopic !== undefined) {
          return await this.#searchBothTopics(keyQuery, details)
        }
        const { sql, values } = postgresKeyStatement(keyQuery, details)
        return await this.#readKeys(sql, values)
      })
    )
    return sortKeys(lists.flat(), forward).slice(0, limit)
  }

  /**
   * No index has both the content topic and the pubsub topic. So this takes turns reading their two indexes, in batches that double,
   * until the page is full or either index runs out. A content topic is usually on one shard, so one batch is enough.
   */
  async #searchBothTopics(keyQuery: KeyQuery, details: string): Promise<KeyRow[]> {
    const { contentTopic, pubsubTopic, limit } = keyQuery
    const found: KeyRow[] = []
    let { after } = keyQuery
    for (let turn = 0; ; turn++) {
      const size = 4 * limit * 2 ** turn
      const batch = postgresKeyStatement(
        {
          ...keyQuery,
          contentTopic: turn % 2 === 0 ? contentTopic : undefined,
          after,
          limit: size
        },
        // Most rows of later batches are discarded, so their messages are not worth reading.
        `${turn === 0 ? details : DETAILS}, content_topic`
      )
      // The rows keep the order of the batch. Another ORDER BY could make PostgreSQL read all of it before the LIMIT applies.
      const sql = `SELECT * FROM (
          SELECT *, row_number() OVER () = ? AS "endsBatch", content_topic = ? AND pubsub_topic = ? AS "isMatch"
          FROM (${batch.sql}) AS batch
        ) AS numbered
        WHERE "isMatch" OR "endsBatch" LIMIT ?`
      const keys = await this.#readKeys(sql, [
        size,
        contentTopic,
        pubsubTopic,
        ...batch.values,
        limit
      ])
      found.push(...keys.filter(({ isMatch }) => isMatch))
      after = keys.find(({ endsBatch }) => endsBatch)
      if (after === undefined || found.length >= limit) {
        return found
      }
    }
  }

  async #lookUp(hashes: readonly Uint8Array[], criteria: PageQuery): Promise<KeyRow[]> {
    const { pubsubTopic, after, forward, limit } = criteria
    const found = sortKeys(await this.#find(hashes, pubsubTopic), forward)
    const isAfterCursor = (key: KeyRow): boolean =>
      after === undefined || compareKeys(key, after) * (forward ? 1 : -1) > 0
    return found.filter(isAfterCursor).slice(0, limit + 1)
  }

  async #find(hashes: readonly Uint8Array[], pubsubTopic: string | undefined): Promise<KeyRow[]> {
    const sql = `SELECT timestamp, hash, ${DETAILS} FROM messages
      WHERE pubsub_topic = coalesce(?, pubsub_topic) AND ${BY_HASH}`
    return await this.#readKeys(sql, [pubsubTopic, hashes.map((hash) => Buffer.from(hash))])
  }

  async #readKeys(sql: string, values: readonly unknown[]): Promise<KeyRow[]> {
    interface Columns {
      readonly timestamp?: bigint
      readonly received_time?: number
      readonly digest?: Uint8Array
      readonly hash: Uint8Array
      readonly pubsub_topic: string
      readonly size: number
      readonly message?: Uint8Array | null
    }
    const rows = await query<Columns>(this.#database, sql, values).catch((error: unknown) => {
      if (isBadValue(error)) {
        return [] // No row has a value that the database cannot hold.
      }
      throw error
    })
    return rows.map(({ timestamp, received_time, pubsub_topic, message, ...row }) => ({
      ...row,
      message: message ?? undefined,
      time: timestamp ?? received_time ?? 0,
      pubsubTopic: pubsub_topic
    }))
  }

  async #withMessages(keys: readonly KeyRow[]): Promise<PageRow[]> {
    const sql = `SELECT hash, message FROM messages WHERE ${BY_HASH}`
    const missing = keys.filter(({ message }) => message === undefined).map(({ hash }) => hash)
    const rows =
      missing.length === 0
        ? []
        : await query<{ hash: Buffer; message: Buffer }>(this.#database, sql, [missing])
    const messages = new Map(rows.map(({ hash, message }) => [hash.toString('hex'), message]))
    // A message may have been deleted since its key was read.
    return keys.flatMap((key) => {
      const message = key.message ?? messages.get(Buffer.from(key.hash).toString('hex'))
      return message === undefined ? [] : { ...key, message }
    })
  }
}
