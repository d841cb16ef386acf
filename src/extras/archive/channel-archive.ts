import type { Identity } from '../../base/message/identity.ts'
import type { StoredMessage } from '../../base/message/message.ts'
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
  /** The id that all copies of the message share. See {@link ChannelArchiveInit.identify}. */
  readonly id: string
  /**
   * Additional ids that {@link ChannelArchive.findReceipts} can find this receipt by, such as the
   * second id of a message that was encrypted for a public key.
   */
  readonly names?: readonly string[] | undefined
  /** The size of the payload, in bytes. */
  readonly sizeBytes: number
  /**
   * When the message arrived, according to the local clock. The value is 0 if the message was
   * stored before the archive started keeping receipts.
   */
  readonly arrivedAtMs: number
  /**
   * True if any channel has ever decoded the message, or false if every channel that tried has
   * failed.
   */
  readonly isDecoded?: boolean | undefined
  /**
   * Cached data that makes the message faster to decode next time (see `MemoSlot`). The archive
   * deletes it along with the payload.
   */
  readonly memo?: Uint8Array | undefined
  /**
   * True if the message failed to decode at first but was decoded later, so `isDecoded` changed
   * from false to true.
   */
  readonly isDecodedLate?: boolean | undefined
  /** The consumers that failed to decode the message. They try again the next time they start. */
  readonly refusedBy?: readonly string[] | undefined
  /**
   * True if the message has an `originalHash`, which means that its timestamp is not the one its
   * author set.
   */
  readonly isRedated?: boolean | undefined
  /** When the message was removed. If the message is fetched again, it gets a second receipt. */
  readonly prunedAtMs?: number | undefined
  /**
   * If true, {@link Archive.has} still reports the message as present even though it was removed,
   * so that comparisons with store nodes don't fetch it again. This is set for messages that fail
   * to decode, and for messages whose time range is still being compared for a consumer.
   */
  readonly isDropped?: boolean | undefined
  /**
   * True if the user removed the message. Any copy that arrives later also gets a receipt with this
   * flag, and is not stored.
   */
  readonly isRemoved?: boolean | undefined
  /**
   * Set if a channel erased the payload because the author deleted the message. See
   * {@link ArchivedMessage.erased}.
   */
  readonly erased?: Identity | undefined
  /** True if the message deletes another message, which may not have arrived yet. */
  readonly isDeletion?: boolean | undefined
}

/**
 * Functions that update marks, indexed by mark key. Each function computes the new value from the
 * current value, and may run twice.
 */
export type MarkUpdates = Readonly<Record<string, (mark: unknown) => unknown>>

/** Selects which of a content topic's receipts to read. */
export interface ReceiptQuery {
  readonly contentTopic: string
  /** Returns only receipts whose `seq` is greater than this. @default 0 */
  readonly afterSeq?: number | undefined
  /** The maximum number of receipts to return, starting with the earliest. */
  readonly limit?: number | undefined
}

/**
 * Reports new receipts on a content topic. If the corresponding messages are already in memory,
 * they are included at the same indices.
 */
export type ArrivalEvent = [
  contentTopic: string,
  receipts: readonly Receipt[],
  messages?: readonly ArchivedMessage[] | undefined
]

/** The archive that channels use. It also keeps a {@link Receipt} for each message. */
export interface ChannelArchive extends Archive, Pick<ChannelArchiveInit, 'identify'> {
  /**
   * Returns receipts in order of arrival. If you omit the query, returns the receipts for all
   * topics.
   */
  receipts(query?: ReceiptQuery): Promise<Receipt[]>
  /**
   * Returns the receipts whose `id` or {@link Receipt.names} match any of these ids, in order of
   * arrival.
   */
  findReceipts(contentTopic: string, ids: readonly string[]): Promise<Receipt[]>
  /** Returns the highest {@link Receipt.seq} ever assigned on a topic, or 0 if there is none. */
  lastSeq(contentTopic: string): Promise<number>
  /**
   * Updates the given receipts, every coverage and the given marks in a single transaction. If the
   * update adds `prunedAtMs` to a receipt, its message is removed. If it adds `erased`, the
   * message's payload is removed.
   *
   * @param update - a function that receives the currently stored receipt and returns the new one.
   * It can return undefined to delete the receipt of a removed message.
   */
  updateReceipts(
    receipts: readonly Pick<Receipt, 'contentTopic' | 'seq'>[],
    update: (receipt: Receipt) => Receipt | undefined,
    updateCoverage?: (coverage: Coverage, name: string) => Coverage,
    marks?: MarkUpdates
  ): Promise<void>
  /** How much storage space to reserve, because even removing a message requires a write. */
  readonly reserveBytes?: number
  /** Overwrites any traces of deleted data that remain in the database file. */
  scrub?(): Promise<void>
  /** Returns all marks whose keys start with the given prefix. */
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
   * Returns a short string that is the same for all copies of a message. The string is persisted,
   * so it is part of the storage format. This function must not throw.
   */
  readonly identify: (message: StoredMessage) => string
  /**
   * Called when the database is lost. If it was `cleared`, the archive keeps working but is empty.
   * After any other kind of loss, every call rejects with the error.
   */
  readonly onLost?: DatabaseOptions['onLost']
}

/** Changes marks in one transaction, in the order of their keys. */
export async function updateMarks(archive: ChannelArchive, updates: MarkUpdates): Promise<void> {
  await archive.updateReceipts([], (receipt) => receipt, undefined, updates)
}
