import type { SQLInputValue } from 'node:sqlite'
import { type ArchiveKey, type ArchiveOrder, keyValues, ORDER_COLUMNS } from './order.ts'

/** Selects the messages of a page, with at most one content topic. */
export interface KeyQuery {
  readonly order: ArchiveOrder
  readonly pubsubTopic?: string
  readonly contentTopic?: string
  /** Earliest timestamp in nanoseconds, inclusive. */
  readonly timeFrom?: bigint
  /** Latest timestamp in nanoseconds, inclusive. */
  readonly timeTo?: bigint
  /** The position to continue from, exclusive. */
  readonly after?: ArchiveKey
  readonly forward: boolean
  readonly limit: number
}

/** An SQL statement and the values of its parameters. */
export interface BoundStatement {
  readonly sql: string
  readonly values: SQLInputValue[]
}

/** Creates the statement that reads the keys of a page from SQLite, in query direction. */
export function keyStatement(query: KeyQuery): BoundStatement {
  const { order, pubsubTopic, contentTopic, forward, limit } = query
  const columns = ORDER_COLUMNS[order]
  const { conditions, values } = toRange(query)
  if (contentTopic !== undefined) {
    conditions.push('content_topic = ?')
    values.push(contentTopic)
  }
  if (pubsubTopic !== undefined) {
    // The plus makes SQLite use the index of the content topic, which is more selective.
    conditions.push(`${contentTopic === undefined ? '' : '+'}pubsub_topic = ?`)
    values.push(pubsubTopic)
  }
  return {
    sql: `SELECT id, ${columns.join(', ')} FROM messages${toWhere(conditions)} ${toOrderBy(columns, forward)} LIMIT ?`,
    values: [...values, limit]
  }
}

/**
 * Creates the statement that reads the keys of a page from PostgreSQL, in query direction. It filters by one topic at most: the content
 * topic if the query has one, and otherwise the pubsub topic.
 *
 * Left to itself, PostgreSQL assumes that a topic is spread evenly over time, and may search all newer messages for a topic that has gone
 * quiet. So the statement also sorts by the topic. Since our connections have sorting turned off, only the topic's index can serve it.
 * With `=` instead of `= ANY`, the planner would drop the topic from the sort order.
 *
 * @param details - what to read besides the key
 */
export function postgresKeyStatement(query: KeyQuery, details: string): BoundStatement {
  const { order, pubsubTopic, contentTopic, forward, limit } = query
  const columns = ORDER_COLUMNS[order]
  const { conditions, values } = toRange(query)
  const topic = contentTopic ?? pubsubTopic
  const prefix: string[] = []
  if (topic !== undefined) {
    const column = contentTopic === undefined ? 'pubsub_topic' : 'content_topic'
    prefix.push(column)
    conditions.push(`${column} = ANY(ARRAY[?])`)
    values.push(topic)
  }
  const select = `SELECT ${details}, ${columns.join(', ')} FROM messages${toWhere(conditions)}`
  if (topic !== undefined && order === 'timestamp-digest') {
    // The index of a topic lacks the digest. So this reads on to the end of the last timestamp, and sorts only those rows.
    return {
      sql: `SELECT * FROM (${select} ${toOrderBy([...prefix, 'timestamp'], forward)} FETCH FIRST ? ROWS WITH TIES) AS tied
        ${toOrderBy(columns, forward)} LIMIT ?`,
      values: [...values, limit, limit]
    }
  }
  return {
    sql: `${select} ${toOrderBy([...prefix, ...columns], forward)} LIMIT ?`,
    values: [...values, limit]
  }
}

/**
 * Returns the conditions for the cursor and the time range.
 *
 * SQLite uses only one lower and one upper bound of an index. If a cursor and the time range limit the same side, the result contains
 * only the stricter one. Otherwise SQLite might scan all previous pages to find the next one.
 */
function toRange(query: KeyQuery): { conditions: string[]; values: SQLInputValue[] } {
  const { order, after, forward } = query
  const columns = ORDER_COLUMNS[order]
  const conditions: string[] = []
  const values: SQLInputValue[] = []
  const byTimestamp = order !== 'received-digest'
  let { timeFrom, timeTo } = query
  if (after !== undefined) {
    const nearBound = forward ? timeFrom : timeTo
    const isBeyond =
      nearBound === undefined || (forward ? after.time >= nearBound : after.time <= nearBound)
    if (!byTimestamp || isBeyond) {
      const key = keyValues(order, after)
      const names = columns.slice(0, key.length)
      conditions.push(
        `(${names.join(', ')}) ${forward ? '>' : '<'} (${names.map(() => '?').join(', ')})`
      )
      values.push(...key)
      if (byTimestamp) {
        timeFrom = forward ? undefined : timeFrom
        timeTo = forward ? timeTo : undefined
      }
    }
  }
  if (timeFrom !== undefined) {
    conditions.push('timestamp >= ?')
    values.push(timeFrom)
  }
  if (timeTo !== undefined) {
    conditions.push('timestamp <= ?')
    values.push(timeTo)
  }
  return { conditions, values }
}

function toWhere(conditions: readonly string[]): string {
  return conditions.length === 0 ? '' : ` WHERE ${conditions.join(' AND ')}`
}

function toOrderBy(columns: readonly string[], forward: boolean): string {
  return `ORDER BY ${columns.map((column) => `${column} ${forward ? 'ASC' : 'DESC'}`).join(', ')}`
}
