import type { Identity } from '../../base/message/identity.ts'
import type { DatabaseOptions } from '../lib/database.ts'
import type { Archive, ArchivedMessage, ArchiveKey, Coverage } from './archive.ts'

/**
 * A record of a message's arrival. It is written in the same transaction as the message, and is
 * kept after the message is removed.
 */
export interface Receipt extends ArchiveKey {
  /**
   * The message's arrival number within its content topic, starting at 1. Messages that are stored
   * in the same transaction are numbered in timestamp order.
   */
  readonly seq: number
  /** The id that all copies of the message share. It is its {@link replayId}, and part of the storage format. */
  readonly id: string
  /**
   * Additional ids under which {@link ChannelArchive.findReceipts} finds this record. For example,
   * a message that was encrypted for a public key has a second id, because anyone can turn it into
   * a different payload that decrypts to the same content. Readers may know the message by either
   * id.
   */
  readonly names?: readonly string[] | undefined
  /** The size of the payload, in bytes. */
  readonly sizeBytes: number
  /**
   * When the message arrived, according to the local clock. The value is 0 if the message was
   * stored before the archive started recording arrivals.
   */
  readonly arrivedAtMs: number
  /**
   * True if at least one channel has decoded the message. False if every channel that tried to
   * decode it failed.
   */
  readonly isDecoded?: boolean | undefined
  /**
   * Data that a codec has cached so that it can decode the message faster next time (see
   * `MemoSlot`). The archive deletes this data along with the message's payload.
   */
  readonly memo?: Uint8Array | undefined
  /**
   * True if the message failed to decode at first but was decoded later, so `isDecoded` changed
   * from false to true.
   */
  readonly isDecodedLate?: boolean | undefined
  /**
   * The names of the consumers (see {@link Channel.consume}) that failed to decode the message.
   * Each of them tries again the next time it starts.
   */
  readonly refusedBy?: readonly string[] | undefined
  /**
   * True if a channel replaced the message's timestamp with its arrival time, because the original
   * timestamp was missing or too far from the local clock. Such a message has an `originalHash`,
   * which is its hash on the network.
   */
  readonly isRedated?: boolean | undefined
  /**
   * When the message was removed from the archive. If the message is fetched again, its arrival is
   * recorded in a second receipt.
   */
  readonly prunedAtMs?: number | undefined
  /**
   * Whether the message was removed but is still reported as present by {@link Archive.has}. This
   * prevents it from being fetched again when the archive is compared with store nodes.
   *
   * Removing a message sets this flag if any of the following is true:
   *
   * - The user removed the message (see {@link Receipt.isRemoved}).
   * - The message was evicted because it failed to decode.
   * - The message isn't known to be undecodable, and its timestamp is in a time range that is still
   *   being compared with store nodes, to find messages that a consumer may have missed (see
   *   {@link Channel.consume}).
   */
  readonly isDropped?: boolean | undefined
  /**
   * True if the user removed the message. Copies that arrive later aren't stored, and their
   * receipts also have this flag set.
   */
  readonly isRemoved?: boolean | undefined
  /**
   * The message's identity. Only set if the author deleted the message and a channel erased its
   * payload.
   */
  readonly erased?: Identity | undefined
  /** True if the message deletes another message, which may not have arrived yet. */
  readonly isDeletion?: boolean | undefined
}

/**
 * Functions that update an archive's marks, which are small values that the archive saves by key.
 * Each property name is the key of a mark, and its function receives that mark's current value and
 * returns the new one. A function may be called twice, so avoid side effects.
 */
export type MarkUpdates = Readonly<Record<string, (mark: unknown) => unknown>>

/**
 * Selects which of a content topic's receipts to read. A receipt is the archive's record of a
 * message's arrival.
 */
export interface ReceiptQuery {
  readonly contentTopic: string
  /** Returns only receipts whose `seq` is greater than this. @default 0 */
  readonly afterSeq?: number | undefined
  /** The maximum number of receipts to return, starting with the earliest. */
  readonly limit?: number | undefined
}

/**
 * Reports new receipts (records of a message's arrival) on a content topic. If the messages are
 * already in memory, they are included too, and `messages[i]` belongs to `receipts[i]`.
 */
export type ArrivalEvent = [
  contentTopic: string,
  receipts: readonly Receipt[],
  messages?: readonly ArchivedMessage[] | undefined
]

/** The archive of channels, which also keeps a {@link Receipt} of each message. Retention removes its messages. */
export interface ChannelArchive extends Omit<Archive, 'prune'> {
  /**
   * Returns receipts (the records of each message's arrival) in order of arrival. If you omit the
   * query, returns the receipts for all topics.
   */
  receipts(query?: ReceiptQuery): Promise<Receipt[]>
  /**
   * Returns the receipts (records of a message's arrival) whose `id` or {@link Receipt.names} match
   * any of the given ids, in order of arrival.
   */
  findReceipts(contentTopic: string, ids: readonly string[]): Promise<Receipt[]>
  /** Returns the highest {@link Receipt.seq} ever assigned on a topic, or 0 if there is none. */
  lastSeq(contentTopic: string): Promise<number>
  /**
   * Updates the given receipts (records of a message's arrival) in a single transaction.
   *
   * If `update` adds `prunedAtMs` to a receipt, the corresponding message is removed. If it adds
   * `erased`, the message's payload is removed.
   *
   * @param update - a function that receives the currently stored receipt and returns the new one.
   * If the receipt's message has been removed, the function can return undefined to delete the
   * receipt too.
   * @param updateCoverage - a function that updates every {@link Coverage} record (which parts of
   * the history the archive contains) in the same transaction
   * @param marks - functions that update the archive's marks (small values saved under a key) in
   * the same transaction, indexed by key. Each function receives the mark's current value and
   * returns the new one.
   */
  updateReceipts(
    receipts: readonly Pick<Receipt, 'contentTopic' | 'seq'>[],
    update: (receipt: Receipt) => Receipt | undefined,
    updateCoverage?: (coverage: Coverage, name: string) => Coverage,
    marks?: MarkUpdates
  ): Promise<void>
  /**
   * The amount of storage space to hold in reserve, in bytes. The reserve is needed when the
   * storage is full, because even removing a message requires a write.
   */
  readonly reserveBytes?: number
  /** Overwrites any traces of deleted data that remain in the database file. */
  scrub?(): Promise<void>
  /**
   * Returns all marks whose keys start with the given prefix. A mark is a small value that the
   * archive saves under a key.
   */
  getMarks(prefix: string): Promise<Map<string, unknown>>
  /**
   * Calls a listener when new messages arrive. Unlike {@link Archive.onAdd}, it passes a
   * {@link Receipt} for each message, and doesn't load the messages from the database.
   */
  onArrival(listener: (...event: ArrivalEvent) => void): () => void
}

/** Options for opening a {@link ChannelArchive}. */
export interface ChannelArchiveInit {
  /**
   * Called with an error and the cause when the archive's database is lost.
   *
   * - `cleared`: the user or the browser cleared the database. The archive keeps working but is
   *   empty.
   * - `deleted` or `upgraded`: a script deleted the database, or a newer version of the app
   *   upgraded it. From then on, every call to the archive rejects with the error.
   */
  readonly onLost?: DatabaseOptions['onLost']
}

/** Changes marks in one transaction, in the order of their keys. */
export async function updateMarks(archive: ChannelArchive, updates: MarkUpdates): Promise<void> {
  await archive.updateReceipts([], (receipt) => receipt, undefined, updates)
}
