import type { TimeRange } from '../../base/lib/ranges.ts'
import type { TimeInput } from '../../base/lib/time.ts'
import type { Identity } from '../../base/message/identity.ts'
import type { StoredMessage } from '../../base/message/message.ts'

/** Options that every archive call accepts. */
export interface ArchiveCallOptions {
  /** Aborts the call, which then rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined
}

/** A message in an archive. */
export interface ArchivedMessage extends StoredMessage {
  /**
   * True if a store node has the message. Otherwise, the message was only received live or added by
   * the app.
   */
  readonly isConfirmed?: boolean | undefined
  /**
   * True if the message arrived after that part of the history had already been compared with a
   * store node. It may appear among messages that the user has already read.
   */
  readonly isLate?: boolean | undefined
  /**
   * The hash of the message as it was originally received. Only set if the message's timestamp was
   * missing or too far from the local clock, and a channel replaced it with the arrival time.
   */
  readonly originalHash?: Uint8Array | undefined
  /**
   * Set if a channel has erased the payload, because the author has deleted the message.
   *
   * @internal
   */
  readonly erased?: Identity | undefined
}

/** Options for {@link Archive.putMany}. */
export interface PutOptions extends ArchiveCallOptions {
  /**
   * The messages that a store node is known to have, whether they are new or already in the
   * archive. Their {@link ArchivedMessage.isConfirmed} flag is set in the same transaction.
   */
  readonly confirmed?: readonly { readonly messageHash: Uint8Array }[] | undefined
  /**
   * Marks to store in the same transaction as the messages. A mark is a small value that is saved
   * under a key. Any structured-cloneable value is allowed, and `undefined` deletes the mark.
   */
  readonly marks?: Readonly<Record<string, unknown>> | undefined
  /**
   * Functions that update {@link Coverage} records in the same transaction that stores the
   * messages. Each key is the name of the record to update.
   *
   * The functions must be synchronous and free of side effects, because they may run twice. If any
   * of them throws, nothing is stored.
   */
  readonly coverage?: Readonly<Record<string, CoverageUpdate>> | undefined
}

/**
 * Computes an updated {@link Coverage} record, which describes the parts of the message history
 * that an archive contains. It receives the current record, or undefined if none exists yet.
 */
export type CoverageUpdate = (coverage: Coverage | undefined) => Coverage | undefined

/**
 * Records which parts of the message history an archive contains for a set of topics. Coverage is
 * saved together with the messages, and {@link Archive.prune} trims it in the same transaction in
 * which it removes messages.
 */
export interface Coverage {
  /**
   * The time from which the archive is meant to contain every message, in nanoseconds since the
   * Unix epoch.
   */
  readonly since: bigint
  /**
   * The time ranges in which the archive has been compared with a store node's history. Within each
   * range, the archive has every message that the store node had when it was queried. The ranges
   * are sorted and don't overlap.
   */
  readonly compared: readonly TimeRange[]
  /**
   * The time ranges for which the archive was checked again, against all store nodes, after enough
   * time had passed that no more late messages could arrive.
   */
  readonly settled: readonly TimeRange[]
}

/**
 * A position in the archive, which is ordered by timestamp and then by message hash. You can use
 * any message as a position.
 */
export interface ArchivePosition {
  /** The timestamp, in nanoseconds. @default 0n */
  readonly timestamp?: bigint | undefined
  /** The 32-byte message hash. */
  readonly messageHash: Uint8Array
}

/** The filter and direction for {@link Archive.walk}. An empty filter matches every message. */
export interface ArchiveCriteria {
  /** The content topics to match. An empty list matches nothing, and `undefined` is an error. */
  readonly contentTopics?: readonly string[]
  /** Matches only messages on this pubsub topic. */
  readonly pubsubTopic?: string | undefined
  /** The start of the time range (inclusive). */
  readonly timeStart?: TimeInput | undefined
  /** The end of the time range (exclusive). */
  readonly timeEnd?: TimeInput | undefined
  /**
   * The order of the results: `forward` is oldest first, and `backward` is newest first.
   *
   * @default 'forward'
   */
  readonly direction?: 'forward' | 'backward' | undefined
}

/** The fields that identify an archived message, without its content. */
export interface ArchiveKey {
  /** The timestamp in nanoseconds, or 0 if the message has no timestamp. */
  readonly timestamp: bigint
  /** The 32-byte message hash. */
  readonly messageHash: Uint8Array<ArrayBuffer>
  readonly pubsubTopic: string
  readonly contentTopic: string
}

/** Limits that determine which messages {@link Archive.prune} removes. At least one is required. */
export interface PruneLimits {
  /** Removes all messages older than this. */
  readonly before?: TimeInput | undefined
  /** Removes the oldest messages until this many are left. */
  readonly maxCount?: number | undefined
}

/**
 * A local database of messages. `createResume` and `createSync` write to it, and your app reads
 * from it.
 *
 * Messages are identified by their hash. The archive doesn't recompute hashes, so only store
 * messages whose hash has been verified. This package's clients verify hashes for you.
 *
 * After {@link Archive.close}, every call rejects with a {@link ClosedError}.
 */
export interface Archive {
  /**
   * Stores messages in a single transaction, together with any key-value pairs in
   * {@link PutOptions.marks}. Ephemeral messages and messages that are already stored are skipped.
   * Concurrent calls may share a transaction.
   *
   * @returns the messages that were new, in the order in which they were passed
   * @throws an {@link InvalidArgumentError} if an argument is invalid. Nothing is stored.
   * @throws a {@link StorageFullError} if the disk is full or the quota is exceeded. Nothing from
   * this call is stored.
   * @throws a {@link StorageError} if writing to the database fails
   * @throws the signal's reason if the call is aborted. The messages may have been stored anyway.
   */
  putMany(
    messages: readonly (StoredMessage & Pick<ArchivedMessage, 'isLate' | 'originalHash'>)[],
    options?: PutOptions
  ): Promise<StoredMessage[]>
  /** Checks, for each hash, whether the corresponding message is in the archive. */
  has(hashes: readonly Uint8Array[], options?: ArchiveCallOptions): Promise<boolean[]>
  /** Returns the message for each hash, or undefined if that message is not in the archive. */
  get(
    hashes: readonly Uint8Array[],
    options?: ArchiveCallOptions
  ): Promise<(ArchivedMessage | undefined)[]>
  /**
   * Iterates over messages, ordered by timestamp and then by hash. Each message is returned once,
   * and messages are read in batches of limited size. Messages that are added or removed during
   * iteration may or may not be returned.
   *
   * @throws an {@link InvalidArgumentError}, synchronously, if the criteria are invalid
   */
  walk(criteria?: ArchiveCriteria, options?: ArchiveCallOptions): AsyncGenerator<ArchivedMessage>
  /** Like {@link Archive.walk}, but returns only timestamps, hashes and topics. */
  walkKeys(criteria?: ArchiveCriteria, options?: ArchiveCallOptions): AsyncGenerator<ArchiveKey>
  /** Counts all messages. */
  count(options?: ArchiveCallOptions): Promise<number>
  /**
   * Removes old messages, and trims each {@link Coverage} (a record of which parts of the history
   * the archive contains) accordingly.
   *
   * @returns the number of messages removed
   */
  prune(limits: PruneLimits, options?: ArchiveCallOptions): Promise<number>
  /**
   * Returns the {@link Coverage} saved under this name, or undefined if there is none. A coverage
   * records which parts of the message history the archive contains.
   */
  getCoverage(name: string, options?: ArchiveCallOptions): Promise<Coverage | undefined>
  /**
   * Returns the value of a mark, or undefined if it is not set. A mark is a small value that is
   * saved under a key (see {@link PutOptions.marks}).
   */
  getMark(key: string, options?: ArchiveCallOptions): Promise<unknown>
  /**
   * Sets a mark (a small value saved under a key) without storing any messages. Pass `undefined` to
   * delete the mark.
   */
  setMark(key: string, value: unknown, options?: ArchiveCallOptions): Promise<void>
  /**
   * Calls a listener with each batch of new messages, no matter which tab stored them. Each batch
   * is sorted in the same order as {@link Archive.walk}.
   *
   * Messages that another tab stored just before it crashed may not be reported, but `walk` still
   * finds them.
   *
   * @returns a function that removes the listener
   */
  onAdd(listener: (messages: readonly ArchivedMessage[]) => void): () => void
  /**
   * Calls a listener when messages that {@link Archive.onAdd} reported earlier are confirmed to be
   * on a store node, no matter which tab confirmed them.
   *
   * @returns a function that removes the listener
   */
  onConfirm(listener: (messages: readonly ArchivedMessage[]) => void): () => void
  /**
   * Closes the database. Waits for messages that are being stored, and rejects all other calls with
   * a {@link ClosedError}. Safe to call more than once.
   */
  close(): Promise<void>
}
