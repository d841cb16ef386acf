import type { Awaitable, Tables } from './archive.ts'
import type { ArchivedMessage } from './archived-message.ts'

export type Key = Pick<ArchivedMessage, 'timestamp' | 'hash'>

/** The messages of a database that is only read, and that a node may be using. */
export interface MessageSource extends Tables {
  /** Undefined if counting takes too long. */
  count(): Awaitable<number | undefined>
  /** Returns the keys that follow one, in the order (timestamp, hash). */
  readKeys(after: Key, limit: number): Awaitable<Key[]>
  /** Returns the messages that still exist, until they have `maxBytes`. Removes the keys that it has dealt with, at least one. */
  take(keys: Key[], maxBytes: number): Awaitable<ArchivedMessage[]>
  close(): Awaitable<void>
}

export const KEYS_SQL =
  'SELECT timestamp, hash FROM messages WHERE (timestamp, hash) > (?, ?) ORDER BY timestamp, hash LIMIT ?'

/** The columns of an {@link ArchivedMessage} but the content topic, which each database stores in its own way. */
export const COLUMNS =
  'hash, timestamp, received_time AS "receivedTime", digest, pubsub_topic AS "pubsubTopic", message AS encoded'

export const NOT_OF_A_NODE = 'not a service node database'
