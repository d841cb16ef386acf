import type { TimeRange } from '../../base/lib/ranges.ts'
import type { TimeInput } from '../../base/lib/time.ts'
import type { Identity } from '../../base/message/identity.ts'
import type { StoredMessage } from '../../base/message/message.ts'

/** Options of every archive call. */
export interface ArchiveCallOptions {
  /** Aborts the call, which then rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined
}

/** A message in an archive. */
export interface ArchivedMessage extends StoredMessage {
  /** True if a store node has the message. Otherwise it was only pushed live, or only added by the app. */
  readonly isConfirmed?: boolean | undefined
  /** True if the message was missing when its time range was compared with a store node, so the user may have read past it. */
  readonly isLate?: boolean | undefined
  /** Set if a channel has replaced an impossible timestamp by the time of arrival: the hash of the message as it was received. */
  readonly originalHash?: Uint8Array | undefined
  /**
   * Set if a channel has erased the payload, because the author has deleted the message.
   *
   * @internal
   */
  readonly erased?: Identity | undefined
}

/** Options of {@link Archive.putMany}. */
export interface PutOptions extends ArchiveCallOptions {
  /**
   * Messages that a store node has, whether they are new or stored here already. Sets {@link ArchivedMessage.isConfirmed} in the same
   * transaction.
   */
  readonly confirmed?: readonly { readonly messageHash: Uint8Array }[] | undefined
  /**
   * Small values to store in the same transaction as the messages, by key. Any structured-cloneable value is allowed;
   * `undefined` deletes the mark.
   */
  readonly marks?: Readonly<Record<string, unknown>> | undefined
  /**
   * Functions that change a {@link Coverage} in the same transaction, by its name. They are synchronous and have no side effects,
   * because they may run twice. If one throws, nothing is stored.
   */
  readonly coverage?: Readonly<Record<string, CoverageUpdate>> | undefined
}

/** Computes the new coverage from the current one, which is undefined if there is none yet. */
export type CoverageUpdate = (coverage: Coverage | undefined) => Coverage | undefined

/**
 * Records which parts of the history of some topics an archive contains. It is saved with the messages, and {@link Archive.prune}
 * cuts it in the same transaction.
 */
export interface Coverage {
  /** The archive should contain everything from this time on, in nanoseconds. */
  readonly since: bigint
  /** Ranges in which the archive has every message that a store node had when it was asked. Sorted, without overlaps. */
  readonly compared: readonly TimeRange[]
  /** Ranges that were compared again with all store nodes, when no message could arrive late any more. */
  readonly settled: readonly TimeRange[]
}

/** A position in the archive's order: by timestamp, then by message hash. Every message is a valid position. */
export interface ArchivePosition {
  /** Nanoseconds. @default 0n */
  readonly timestamp?: bigint | undefined
  /** 32 bytes. */
  readonly messageHash: Uint8Array
}

/** Filter and direction of {@link Archive.walk}. Every message matches an empty filter. */
export interface ArchiveCriteria {
  /** Matches any of these topics. An empty list matches all. */
  readonly contentTopics?: readonly string[] | undefined
  /** Matches one pubsub topic. */
  readonly pubsubTopic?: string | undefined
  /** Inclusive. */
  readonly timeStart?: TimeInput | undefined
  /** Exclusive. */
  readonly timeEnd?: TimeInput | undefined
  /** Continues after this position, in the direction of the walk. The message at the position is not repeated. */
  readonly after?: ArchivePosition | undefined
  /** `forward` is oldest first. @default 'forward' */
  readonly direction?: 'forward' | 'backward' | undefined
}

/** A message without its content. */
export interface ArchiveKey {
  /** Nanoseconds; 0 if the message has no timestamp. */
  readonly timestamp: bigint
  /** 32 bytes. */
  readonly messageHash: Uint8Array<ArrayBuffer>
  readonly pubsubTopic: string
  readonly contentTopic: string
}

/** Which messages {@link Archive.prune} removes. At least one limit is required. */
export interface PruneLimits {
  /** Removes all messages older than this. */
  readonly before?: TimeInput | undefined
  /** Removes the oldest messages until this many are left. */
  readonly maxCount?: number | undefined
}

/**
 * A local store of messages that apps read, and that resume and sync fill.
 *
 * Messages are identified by their hash. The archive does not compute it again, so only store messages whose hash has been
 * verified, as the clients of this package do. After {@link Archive.close}, every call rejects with {@link ClosedError}.
 */
export interface Archive {
  /**
   * Stores messages and marks in one transaction. Skips ephemeral messages and messages that are stored already. Concurrent
   * calls may share a transaction.
   *
   * @returns the messages that were new, in the given order
   * @throws an {@link InvalidArgumentError} before anything is stored
   * @throws a {@link StorageFullError} if the disk or quota is full; nothing of this call is stored
   * @throws a {@link StorageError} if the database cannot be written
   * @throws the signal's reason; the messages may have been stored anyway
   */
  putMany(
    messages: readonly (StoredMessage & Pick<ArchivedMessage, 'isLate' | 'originalHash'>)[],
    options?: PutOptions
  ): Promise<StoredMessage[]>
  /** Tells for each hash whether its message is stored. */
  has(hashes: readonly Uint8Array[], options?: ArchiveCallOptions): Promise<boolean[]>
  /** Returns the message of each hash, or undefined where it is not stored. */
  get(
    hashes: readonly Uint8Array[],
    options?: ArchiveCallOptions
  ): Promise<(ArchivedMessage | undefined)[]>
  /**
   * Iterates over messages by timestamp, then by hash, and returns each one once. Reads in batches of bounded size. Messages
   * that are added or removed during the walk may or may not be returned.
   *
   * @throws an {@link InvalidArgumentError} synchronously
   */
  walk(criteria?: ArchiveCriteria, options?: ArchiveCallOptions): AsyncGenerator<ArchivedMessage>
  /** Like {@link Archive.walk}, but returns only timestamps, hashes and topics. */
  walkKeys(criteria?: ArchiveCriteria, options?: ArchiveCallOptions): AsyncGenerator<ArchiveKey>
  /** Counts all messages. */
  count(options?: ArchiveCallOptions): Promise<number>
  /**
   * Removes old messages, and cuts each {@link Coverage} accordingly.
   *
   * @returns the number of messages removed
   */
  prune(limits: PruneLimits, options?: ArchiveCallOptions): Promise<number>
  /** Returns the named coverage, or undefined if there is none. */
  getCoverage(name: string, options?: ArchiveCallOptions): Promise<Coverage | undefined>
  /** Returns the value of a mark, or undefined if it is not set. */
  getMark(key: string, options?: ArchiveCallOptions): Promise<unknown>
  /** Sets a mark without storing messages; `undefined` deletes it. */
  setMark(key: string, value: unknown, options?: ArchiveCallOptions): Promise<void>
  /**
   * Calls a listener with every batch of new messages, whichever tab stored them, sorted as by {@link Archive.walk}. Messages
   * that another tab stored right before it crashed may not be reported; a walk finds them.
   *
   * @returns removes the listener
   */
  onAdd(listener: (messages: readonly ArchivedMessage[]) => void): () => void
  /**
   * Calls a listener with messages that {@link Archive.onAdd} has reported before, and that are confirmed now, whichever tab noticed
   * it.
   *
   * @returns removes the listener
   */
  onConfirm(listener: (messages: readonly ArchivedMessage[]) => void): () => void
  /**
   * Waits for messages that are being stored, ends all other calls with {@link ClosedError}, and closes the database. Can be
   * called more than once.
   */
  close(): Promise<void>
}
