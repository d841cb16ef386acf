import { wallNow } from '../lib/clock.ts'
import { compareMessages } from '../message/order.ts'
import type { ArchivedMessage, PruneLimits } from './archive.ts'
import type { ChannelArchive, ChannelArchiveInit, Receipt } from './channel-archive.ts'
import { cutCoverage, timeOf, toPruneLimits } from './input.ts'

/** Groups messages or receipts by content topic, and keeps their order. */
export function byTopic<T extends { readonly contentTopic: string }>(
  items: readonly T[]
): Map<string, T[]> {
  return Map.groupBy(items, ({ contentTopic }) => contentTopic)
}

/** Creates the receipts of new messages of one topic. */
export function toReceipts(
  messages: readonly ArchivedMessage[],
  lastSeq: number,
  identify: ChannelArchiveInit['identify']
): Receipt[] {
  const arrivedAtMs = wallNow()
  return messages.toSorted(compareMessages).map((message, index) => ({
    seq: lastSeq + index + 1,
    id: identify(message),
    messageHash: message.messageHash,
    timestamp: timeOf(message),
    contentTopic: message.contentTopic,
    pubsubTopic: message.pubsubTopic,
    sizeBytes: message.payload.length,
    arrivedAtMs,
    ...(message.originalHash && { isRedated: true })
  }))
}

/** Whether the message of a receipt is still in the archive. */
export function isKept(receipt: Receipt | undefined): boolean {
  return receipt !== undefined && receipt.prunedAtMs === undefined
}

/** Implements {@link Archive.prune} for an archive with receipts. */
export async function pruneByReceipts(
  archive: Pick<ChannelArchive, 'receipts' | 'updateReceipts'>,
  limits: PruneLimits,
  signal: AbortSignal | undefined
): Promise<number> {
  const { before, maxCount } = toPruneLimits(limits)
  const kept = (await archive.receipts()).filter(isKept).sort(compareMessages)
  signal?.throwIfAborted()
  const old = kept.filter(({ timestamp }, at) => timestamp < before || at < kept.length - maxCount)
  const start = old.reduce((end, { timestamp }) => (timestamp < end ? end : timestamp + 1n), before)
  let removed = 0
  await archive.updateReceipts(
    old,
    (receipt) => {
      removed += Number(isKept(receipt))
      return { prunedAtMs: wallNow(), ...receipt }
    },
    (coverage) => cutCoverage(coverage, start)
  )
  return removed
}
