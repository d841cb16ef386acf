import type { Clock } from '../clock.ts'
import type { ArchivedMessage } from './archived-message.ts'
import type { MessageKey } from './key-reader.ts'
import type { ArchiveKey } from './order.ts'
import type { Page, PageQuery } from './page-reader.ts'

/** How long messages are kept. */
export interface Retention {
  /**
   * The maximum age of a message in milliseconds, based on its timestamp. Older messages are
   * deleted. Use `Infinity` for no limit.
   */
  readonly maxAgeMs: number
  /**
   * The maximum number of messages to keep. Above this limit, the oldest messages are deleted. Use
   * `Infinity` for no limit.
   */
  readonly maxCount: number
  /**
   * The maximum size of the database on disk, including its indexes. The oldest messages are
   * deleted to stay below this limit. It must be at least twice `maxMessageBytes`, and at least
   * 256 KiB.
   *
   * @default Infinity
   */
  readonly maxBytes?: number
}

export interface ArchiveInit {
  /** Path of the SQLite file or `:memory:`, or the URL of a PostgreSQL database. */
  readonly database: string
  readonly retention: Retention
  readonly now: Clock
  /** The size of the largest message. */
  readonly maxMessageBytes?: number
  /** Called when a limit of the retention has deleted messages. */
  readonly onDeleted?: (limit: keyof Retention) => void
  /** Called before anything is stored or deleted. It throws to refuse the database, and returns marks to set. */
  readonly inspect?: (tables: Tables) => Promise<Marks>
}

/** Reads the tables with SQL that both databases understand. Parameters are question marks. */
export interface Tables {
  select<Row>(sql: string, values: readonly (string | number)[]): Awaitable<Row[]>
}

/** Small values to store by key, or functions that update a value within the transaction. Undefined removes the key. */
export type Marks = ReadonlyMap<string, Mark | ((value: Mark) => Mark)>
export type Mark = Uint8Array | undefined

export const NO_MARKS: Marks = new Map()

/** A mark that is written to test whether the database accepts writes. */
export const PROBE: Marks = new Map([['probe', new Uint8Array(1)]])

/** SQLite answers synchronously and PostgreSQL does not, so always `await` the result. */
export type Awaitable<T> = T | Promise<T>

export interface Pages {
  readPage(query: PageQuery): Awaitable<Page>
  /** The position of a message in the order (timestamp, hash). Undefined if it is not in the archive. */
  findHash(hash: Uint8Array): Awaitable<ArchiveKey | undefined>
  hasTimestampDigest(timestamp: bigint, digest: Uint8Array): Awaitable<boolean>
  hasReceivedDigest(receivedTime: number, digest: Uint8Array): Awaitable<boolean>
}

/** What a node tells the others that use its database. Other releases read it, so fields can only be added. */
export interface NodeRecord {
  /** False after a clean stop. */
  readonly isRunning: boolean
  readonly clusterId: number
  readonly shards: readonly number[]
  /** The node's option `peers`. */
  readonly peers: readonly string[]
  /** The peer ids of the nodes with which it has shared the database. */
  readonly members: readonly string[]
}

export interface SeenNode extends NodeRecord {
  readonly peerId: string
  /** The time since the record was written, by the clock of the database. */
  readonly ageMs: number
}

/** The nodes that use a database. */
export interface NodeRecords {
  read(): Promise<SeenNode[]>
  write(peerId: string, record: NodeRecord): Promise<void>
  delete(peerId: string): Promise<void>
}

/** The part of a database that removes messages. A node may be using the database meanwhile. */
export interface Removals {
  readonly pages: Pick<Pages, 'readPage'>
  /** For each hash, returns the timestamp of its tombstone, or undefined if it has none. */
  findRemoved(hashes: readonly Uint8Array[]): Awaitable<(bigint | undefined)[]>
  /**
   * Replaces messages with tombstones, and returns how many it has deleted.
   *
   * @param batchId - adds them to the log of removals, so that peers remove them too
   * @param signal - only cuts its waiting short
   */
  remove(
    keys: readonly Pick<ArchivedMessage, 'timestamp' | 'hash'>[],
    batchId?: string,
    signal?: AbortSignal
  ): Awaitable<number>
  /** Call this once after the last {@link Removals.remove}. */
  finishRemoval(): Awaitable<void>
}

/** What is left of a limit on bytes, as retention counts it. */
export interface Room {
  readonly bytes: number
  /** Returns the most that a message would take. */
  costOf(message: ArchivedMessage): number
}

/** What has been removed from a database. */
export interface RemovalSummary {
  /** The latest timestamp of a removed message. */
  readonly newest: bigint
  /** The number of messages that have ever been removed. */
  readonly total: number
}

/** The node's message archive: {@link SqliteArchive} or {@link PostgresArchive}. */
export interface Archive extends Removals, Tables {
  readonly pages: Pages
  readonly keys: {
    /** Yields keys from `timeStart` (inclusive) to `timeEnd` (exclusive). Messages added or deleted meanwhile may or may not be included. */
    walk(timeStart: bigint, timeEnd: bigint, signal?: AbortSignal): AsyncGenerator<MessageKey>
  }
  /** Undefined if no other node can use the database, and until it has been opened. */
  readonly nodes?: NodeRecords | undefined
  /** The number of messages. If several nodes share the archive, messages from the other nodes are counted at the next {@link Archive.prune}. */
  readonly count: number
  /** Whether `maxCount` or `maxBytes` is reached, so that messages before the oldest one may have been deleted. */
  readonly isFull: boolean
  /** The current failure of the archive. It lasts until a message can be stored, which the archive tests by itself. */
  readonly lastError: Error | undefined
  /** On PostgreSQL, it can take a second to learn of another process's removal. */
  readonly removed: RemovalSummary
  /** Returns the timestamp of the oldest message, or 0 without messages. */
  findOldestTimestamp(): Awaitable<bigint>
  /**
   * Inserts a message, unless it exists or has been removed.
   *
   * @returns resolves once the message is committed, with true if it is new
   * @throws a {@link ServiceNodeError} `ERR_DATABASE` if the commit fails. Nothing of the
   * transaction is stored then
   */
  insert(message: ArchivedMessage): Promise<boolean>
  /**
   * Inserts messages and sets marks in one transaction.
   *
   * @returns resolves once it is committed, with true for each message that is new
   * @throws as {@link Archive.insert}
   */
  insertAll(messages: readonly ArchivedMessage[], marks?: Marks): Promise<readonly boolean[]>
  /** The value of a mark; undefined if it is not set. */
  getMark(key: string): Awaitable<Mark>
  /** Calls a listener for new messages after their commit, and ignores its errors. Returns a function that removes it. */
  subscribe(listener: (added: readonly ArchivedMessage[]) => void): () => void
  /** Returns the size of the database on disk, with its indexes. */
  measureBytes(): Awaitable<number>
  measureRoom(maxBytes: number): Awaitable<Room>
  /** Deletes messages that are too old, and the tombstones of those that would be gone by now. */
  prune(): Awaitable<void>
  /** Limits the size of the database, in pages. Beyond it, commits fail as on a full disk. For tests. */
  limitPages?(maxPages: number): void
  /** Commits pending messages and closes the database. */
  close(): Awaitable<void>
}
