import { groupBy } from '../../base/lib/group-by.ts'
import type { ArchivedMessage } from './archive.ts'
import type { ChannelArchive, Receipt } from './channel-archive.ts'
import { isKept } from './receipts.ts'

const MAX_BATCH_MESSAGES = 100
const MAX_BATCH_BYTES = 2_000_000

/** A message, and its place in the order of arrival. */
export interface Arrival extends ArchivedMessage {
  /** See {@link Receipt.seq}. A number that is left out belongs to a message that was removed. */
  readonly arrival: number
  /** Another copy arrived earlier. One that could not be decoded does not count, because anybody can make a damaged copy. */
  readonly isCopy?: true
  readonly receipt: Receipt
  /** The receipts of its other copies. */
  readonly copies: readonly Receipt[]
}

/** The receipt of a message that was just stored, and is still in memory. */
export interface FreshReceipt extends Receipt {
  readonly message: ArchivedMessage
}

/**
 * Returns the next few messages of a topic in order of arrival, or none at the end.
 *
 * @param fresh - in order of arrival; these are not read again
 */
export async function readArrivals(
  archive: ChannelArchive,
  contentTopic: string,
  after: number,
  limit: number = MAX_BATCH_MESSAGES,
  fresh: readonly FreshReceipt[] = []
): Promise<Arrival[]> {
  const arrivals: Arrival[] = []
  for (let afterSeq = after; arrivals.length === 0;) {
    const query = { contentTopic, afterSeq, limit: afterSeq > after ? MAX_BATCH_MESSAGES : limit }
    const next = fresh
      .filter(({ seq }) => seq > afterSeq)
      .filter(({ seq }, index) => seq === afterSeq + index + 1 && index < query.limit)
    const receipts = next.length > 0 ? next : await archive.receipts(query)
    if (receipts.length === 0) {
      break
    }
    const batch = toBatch(receipts.filter(isKept))
    afterSeq = ((batch.at(-1) ?? receipts.at(-1)) as Receipt).seq
    const [messages, all] = await Promise.all([
      next.length > 0
        ? next.map(({ message }) => ({ ...message, payload: message.payload.slice() })) // A codec may change it.
        : archive.get(batch.map(({ messageHash }) => messageHash)),
      archive.findReceipts(
        contentTopic,
        batch.map(({ id }) => id)
      )
    ])
    const byId = groupBy(all, ({ id }) => id)
    for (const [index, { id, seq: arrival }] of batch.entries()) {
      const message = messages[index]
      const receipt = byId.get(id)?.find(({ seq }) => seq === arrival)
      const copies = byId.get(id)?.filter((other) => other !== receipt) ?? []
      const isCopy = copies.some(({ seq, isDecoded }) => seq < arrival && isDecoded !== false)
      if (message && receipt && isKept(receipt)) {
        arrivals.push({ ...message, arrival, receipt, copies, ...(isCopy && { isCopy }) })
      }
    }
  }
  return arrivals
}

/** Returns the arrival with a number, or none if it was removed. */
export async function readArrival(
  archive: ChannelArchive,
  contentTopic: string,
  seq: number
): Promise<Arrival[]> {
  const arrivals = await readArrivals(archive, contentTopic, seq - 1, 1)
  return arrivals.filter(({ arrival }) => arrival === seq)
}

/** Whether the archive has a message that channels could not decode when it arrived. */
export function wasUndecodable(receipt: Receipt): boolean {
  return isKept(receipt) && (receipt.isDecoded === false || receipt.isDecodedLate === true)
}

/** Finds receipts of a topic. */
export async function selectReceipts(
  archive: ChannelArchive,
  contentTopic: string,
  test: (receipt: Receipt) => unknown
): Promise<Receipt[]> {
  return (await archive.receipts({ contentTopic })).filter(test)
}

/** Returns for each id the earliest timestamp that an author gave one of its copies, or undefined if the id is not known. */
export async function firstSeen(
  archive: ChannelArchive,
  contentTopic: string,
  ids: readonly string[]
): Promise<({ timestamp: bigint | undefined } | undefined)[]> {
  const receipts = await archive.findReceipts(contentTopic, ids)
  const copies = groupBy(
    receipts.filter(({ isDecoded }) => isDecoded !== false),
    ({ id }) => id
  )
  return ids.map((id) => {
    const dated = copies.get(id)?.filter(({ isRedated }) => !isRedated)
    return (
      dated && { timestamp: dated.sort((a, b) => Number(a.timestamp - b.timestamp))[0]?.timestamp }
    )
  })
}

/** Ends a batch at its limit, and before a copy of a message that the reader has yet to try: that decides whether it counts. */
function toBatch(receipts: readonly Receipt[]): readonly Receipt[] {
  const undecided = new Set<string>()
  let bytes = 0
  for (const [index, { id, sizeBytes, isDecoded }] of receipts.entries()) {
    if (bytes >= MAX_BATCH_BYTES || undecided.has(id)) {
      return receipts.slice(0, index)
    }
    bytes += sizeBytes
    if (!isDecoded) {
      undecided.add(id)
    }
  }
  return receipts
}
