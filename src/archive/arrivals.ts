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
}

/** Returns the next few messages of a topic in order of arrival, or none at the end. */
export async function readArrivals(
  archive: ChannelArchive,
  contentTopic: string,
  after: number
): Promise<Arrival[]> {
  const arrivals: Arrival[] = []
  for (let afterSeq = after; arrivals.length === 0; ) {
    const receipts = await archive.receipts({ contentTopic, afterSeq, limit: MAX_BATCH_MESSAGES })
    if (receipts.length === 0) {
      break
    }
    const batch = toBatch(receipts.filter(isKept))
    afterSeq = ((batch.at(-1) ?? receipts.at(-1)) as Receipt).seq
    const [messages, copies] = await Promise.all([
      archive.get(batch.map(({ messageHash }) => messageHash)),
      findCopies(
        archive,
        contentTopic,
        batch.map(({ id }) => id)
      )
    ])
    for (const [index, receipt] of batch.entries()) {
      const message = messages[index]
      const isCopy = copies.get(receipt.id)?.some(({ seq }) => seq < receipt.seq)
      if (message !== undefined) {
        arrivals.push({ ...message, arrival: receipt.seq, receipt, ...(isCopy && { isCopy }) })
      }
    }
  }
  return arrivals
}

/** Returns for each id the earliest timestamp that an author gave one of its copies, or undefined if the id is not known. */
export async function firstSeen(
  archive: ChannelArchive,
  contentTopic: string,
  ids: readonly string[]
): Promise<({ timestamp: bigint | undefined } | undefined)[]> {
  const copies = await findCopies(archive, contentTopic, ids)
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

async function findCopies(
  archive: ChannelArchive,
  contentTopic: string,
  ids: readonly string[]
): Promise<Map<string, Receipt[]>> {
  const receipts = await archive.findReceipts(contentTopic, ids)
  return Map.groupBy(
    receipts.filter(({ isDecoded }) => isDecoded !== false),
    ({ id }) => id
  )
}
