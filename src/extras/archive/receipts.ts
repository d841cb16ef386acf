import { wallNow } from '../../base/lib/async/clock.ts'
import { groupBy } from '../../base/lib/group-by.ts'
import { aliasOf, replayId } from '../../base/message/identity.ts'
import { compareMessages } from '../../base/message/order.ts'
import type { ArchivedMessage } from './archive.ts'
import type { Receipt } from './channel-archive.ts'
import { timeOf } from './input.ts'

/** Groups messages or receipts by content topic, and keeps their order. */
export function byTopic<T extends { readonly contentTopic: string }>(
  items: readonly T[]
): Map<string, T[]> {
  return groupBy(items, ({ contentTopic }) => contentTopic)
}

/** Creates the receipts of new messages of one topic. */
export function toReceipts(messages: readonly ArchivedMessage[], lastSeq: number): Receipt[] {
  const arrivedAtMs = wallNow()
  return messages.toSorted(compareMessages).map((message, index) => ({
    seq: lastSeq + index + 1,
    id: replayId(message),
    messageHash: message.messageHash,
    timestamp: timeOf(message),
    contentTopic: message.contentTopic,
    pubsubTopic: message.pubsubTopic,
    sizeBytes: message.payload.length,
    arrivedAtMs,
    ...(message.originalHash && { isRedated: true }),
    ...toAlias(message)
  }))
}

/** Returns the part of a receipt that makes its message findable by its second id. */
function toAlias(message: ArchivedMessage): Pick<Receipt, 'names'> | undefined {
  const alias = aliasOf(message)
  return alias === undefined ? alias : { names: [alias] }
}

/** Returns everything that a receipt is found by. */
export function namesOf({ id, names = [] }: Receipt): string[] {
  return [id, ...names]
}

/** Whether the change of a receipt changes its message. */
export function changesMessage(old: Receipt, receipt: Receipt | undefined): boolean {
  return isKept(old) && (!isKept(receipt) || receipt?.erased !== old.erased)
}

/** Returns what is left of a message after such a change. */
export function toRest(
  message: ArchivedMessage,
  receipt: Receipt | undefined
): ArchivedMessage | undefined {
  return isKept(receipt)
    ? { ...message, payload: new Uint8Array(), erased: receipt?.erased }
    : undefined
}

/** Whether the message of a receipt is still in the archive. */
export function isKept(receipt: Receipt | undefined): boolean {
  return receipt !== undefined && receipt.prunedAtMs === undefined
}

/** Whether the archive has the payload of a receipt's message. */
export function hasPayload(receipt: Receipt): boolean {
  return isKept(receipt) && receipt.erased === undefined
}

/** Returns a changed receipt as it is saved: without its memo if the payload is gone. */
export function toSaved(receipt: Receipt | undefined): Receipt | undefined {
  return receipt?.memo === undefined || hasPayload(receipt)
    ? receipt
    : { ...receipt, memo: undefined }
}
