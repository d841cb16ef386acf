import type { Identity } from '../../base/message/identity.ts'
import type { StoredMessage } from '../../base/message/message.ts'
import type { DatabaseOptions } from '../lib/database.ts'
import type { Archive, ArchivedMessage, ArchiveKey, Coverage } from './archive.ts'

/** Records that a message has arrived. It is written in the same transaction as the message, and outlives it. */
export interface Receipt extends ArchiveKey {
  /** The order of arrival in its content topic: 1, 2, 3. Messages of one transaction are numbered by timestamp. */
  readonly seq: number
  /** What all copies of the message share; see {@link ChannelArchiveInit.identify}. */
  readonly id: string
  /** What else {@link ChannelArchive.findReceipts} finds it by, such as the second id of a message for a public key. */
  readonly names?: readonly string[] | undefined
  /** The size of the payload. */
  readonly sizeBytes: number
  /** By the local clock. 0 if the message was stored before the archive kept receipts. */
  readonly arrivedAtMs: number
  /** True if a channel has ever decoded the message, false if all that tried have failed. */
  readonly isDecoded?: boolean | undefined
  /** Makes the next decoding cheaper; see `MemoSlot`. The archive deletes it with the payload. */
  readonly memo?: Uint8Array | undefined
  /** `isDecoded` was false before it became true. */
  readonly isDecodedLate?: boolean | undefined
  /** The consumers that could not decode the message, and try again at their next start. */
  readonly refusedBy?: readonly string[] | undefined
  /** The message has an `originalHash`, so its timestamp is not its author's. */
  readonly isRedated?: boolean | undefined
  /** When the message was removed. If it is fetched again, it gets a second receipt. */
  readonly prunedAtMs?: number | undefined
  /**
   * {@link Archive.has} still says true for the removed message, so that comparisons do not fetch it again. It is undecodable, or
   * its time is still compared for a consumer.
   */
  readonly isDropped?: boolean | undefined
  /** The user has removed the message. Each further copy gets such a receipt instead of being stored. */
  readonly isRemoved?: boolean | undefined
  /** See {@link ArchivedMessage.erased}. */
  readonly erased?: Identity | undefined
  /** The message deletes another one, which may be yet to come. */
  readonly isDeletion?: boolean | undefined
}

/** Functions that compute new marks from the current ones, by key. They may run twice. */
export type MarkUpdates = Readonly<Record<string, (mark: unknown) => unknown>>

/** Which receipts of a content topic to read. */
export interface ReceiptQuery {
  readonly contentTopic: string
  /** @default 0 */
  readonly afterSeq?: number | undefined
  /** Returns only the first ones. */
  readonly limit?: number | undefined
}

/** New receipts of a content topic. Their messages are at the same indices, if they are in memory anyway. */
export type ArrivalEvent = [
  contentTopic: string,
  receipts: readonly Receipt[],
  messages?: readonly ArchivedMessage[] | undefined
]

/** The archive of channels, which also keeps a {@link Receipt} of each message. */
export interface ChannelArchive extends Archive, Pick<ChannelArchiveInit, 'identify'> {
  /** Returns receipts in order of arrival. Without a query, returns those of all topics. */
  receipts(query?: ReceiptQuery): Promise<Receipt[]>
  /** Returns the receipts that have one of these ids or {@link Receipt.names}, in order of arrival. */
  findReceipts(contentTopic: string, ids: readonly string[]): Promise<Receipt[]>
  /** Returns the highest {@link Receipt.seq} that a topic has ever had, or 0. */
  lastSeq(contentTopic: string): Promise<number>
  /**
   * Changes receipts, every coverage and some marks in one transaction. Removes the message of each receipt that gains `prunedAtMs`,
   * and the payload of each that gains `erased`.
   *
   * @param update - gets the receipt as it is stored now; returns undefined to forget that of a removed message
   */
  updateReceipts(
    receipts: readonly Pick<Receipt, 'contentTopic' | 'seq'>[],
    update: (receipt: Receipt) => Receipt | undefined,
    updateCoverage?: (coverage: Coverage, name: string) => Coverage,
    marks?: MarkUpdates
  ): Promise<void>
  /** How much room to hold back, because removing a message has to write as well. */
  readonly reserveBytes?: number
  /** Overwrites what is left of deleted data in a file. */
  scrub?(): Promise<void>
  /** Returns the marks whose keys start with a prefix. */
  getMarks(prefix: string): Promise<Map<string, unknown>>
  /** Like {@link Archive.onAdd}, but reads no messages. */
  onArrival(listener: (...event: ArrivalEvent) => void): () => void
}

/** What a {@link ChannelArchive} is opened with. */
export interface ChannelArchiveInit {
  /** Returns a short text that is the same for all copies of a message. It is stored, so it is part of the format. Never throws. */
  readonly identify: (message: StoredMessage) => string
  /** After `cleared`, the archive goes on, empty. After any other loss, every call rejects with the error. */
  readonly onLost?: DatabaseOptions['onLost']
}

/** Changes marks in one transaction, in the order of their keys. */
export async function updateMarks(archive: ChannelArchive, updates: MarkUpdates): Promise<void> {
  await archive.updateReceipts([], (receipt) => receipt, undefined, updates)
}
