import { toHex } from '../../base/lib/bytes.ts'
import { groupBy } from '../../base/lib/group-by.ts'
import { change, resultOf, storeOf } from '../lib/indexed-db.ts'
import type { ArchivedMessage } from './archive.ts'
import type { ChannelArchive, Receipt, ReceiptQuery } from './channel-archive.ts'
import { type Chunk, fromChunk } from './chunk.ts'
import { changeCoverage, changeMessages, MAX_READ_CHUNKS, STORES } from './chunk-store.ts'
import { byTopic, changesMessage, namesOf, toReceipts, toRest, toSaved } from './receipts.ts'
import { toRemovalKey, toRemovalKeys, toRemoved } from './removals.ts'

/** Receipts with consecutive numbers share a record, for the same reason as messages do. Part of the format. */
const PAGE_RECEIPTS = 16
const MAX_READ_PAGES = 128

/** The content topic, and the number of the page. */
type PageKey = [string, number]

interface Page {
  /** Indexed: the id and the names of each receipt, and the {@link toDroppedId} of each dropped message. */
  readonly ids: readonly string[]
  /** In order of arrival; at least one. */
  readonly receipts: readonly Receipt[]
}

/** Writes the receipts of new messages in their transaction, and returns them. */
export async function addReceipts(
  transaction: IDBTransaction,
  messages: readonly ArchivedMessage[],
  adjust = (receipt: Receipt): Receipt => receipt
): Promise<Receipt[]> {
  const lastSeqs = transaction.objectStore('lastSeqs')
  const numbering = [...byTopic(messages)].map(async ([topic, added]) => {
    const lastSeq = (await resultOf<number | undefined>(lastSeqs.get(topic))) ?? 0
    lastSeqs.put(lastSeq + added.length, topic)
    return toReceipts(added, lastSeq).map(adjust)
  })
  const receipts = (await Promise.all(numbering)).flat()
  await changePages(transaction.objectStore('receipts'), receipts, (old, added) => [
    ...old,
    ...added
  ])
  return receipts
}

/** Leaves out the copies of messages that the user has removed, and writes a receipt for each that is new. */
export async function withoutRemoved(
  transaction: IDBTransaction,
  messages: readonly ArchivedMessage[]
): Promise<ArchivedMessage[]> {
  const hasMark = (key: string): Promise<unknown> =>
    resultOf(transaction.objectStore('marks').getKey(key))
  const removed = new Set<ArchivedMessage>()
  const unknown: ArchivedMessage[] = []
  const check = async (message: ArchivedMessage): Promise<void> => {
    if ((await Promise.all(toRemovalKeys(message).map(hasMark))).some(Boolean)) {
      removed.add(message)
      if (!(await isDropped(transaction.objectStore('receipts'), message.messageHash))) {
        unknown.push(message)
      }
    }
  }
  await Promise.all(
    [...byTopic(messages)].map(
      async ([topic, some]) => (await hasMark(toRemovalKey(topic))) && Promise.all(some.map(check))
    )
  )
  await addReceipts(transaction, unknown, toRemoved)
  return messages.filter((message) => !removed.has(message))
}

/** Writes receipts for the messages that an earlier version stored, or a plain archive. Continues where a killed tab has stopped. */
export async function addMissingReceipts(database: IDBDatabase): Promise<void> {
  while (await resultOf(storeOf(database, 'chunks').index('lacksReceipts').getKey(1))) {
    await change(database, STORES, async (store) => {
      const chunks = await resultOf<Chunk[]>(
        store.index('lacksReceipts').getAll(1, MAX_READ_CHUNKS)
      )
      for (const chunk of chunks) {
        store.put({ ...chunk, lacksReceipts: undefined })
      }
      await addReceipts(store.transaction, chunks.flatMap(fromChunk), (receipt) => ({
        ...receipt,
        arrivedAtMs: 0
      }))
    })
  }
}

/** See {@link ChannelArchive.receipts}. Reads in steps, so that the page stays responsive. */
export async function readReceipts(
  database: IDBDatabase,
  { contentTopic, afterSeq = 0, limit = Infinity }: Partial<ReceiptQuery> = {}
): Promise<Receipt[]> {
  const found: Receipt[] = []
  const upper = [contentTopic ?? [], Infinity] // An array sorts after every text.
  const count = Math.min(Math.ceil(limit / PAGE_RECEIPTS) + 1, MAX_READ_PAGES)
  for (let next = { contentTopic: contentTopic ?? '', seq: afterSeq + 1 }; ;) {
    const range = IDBKeyRange.bound(toPageKey(next), upper)
    const pages = await resultOf<Page[]>(storeOf(database, 'receipts').getAll(range, count))
    found.push(...pages.flatMap((page) => page.receipts).filter(({ seq }) => seq > afterSeq))
    if (pages.length < count || found.length >= limit) {
      return found.slice(0, limit)
    }
    // The next step reads the last page again, because it may have grown by then.
    next = found.splice(-(pages.at(-1) as Page).receipts.length)[0] as Receipt
  }
}

/** See {@link ChannelArchive.findReceipts}. */
export async function findReceipts(
  database: IDBDatabase,
  contentTopic: string,
  ids: readonly string[]
): Promise<Receipt[]> {
  const store = storeOf(database, 'receipts')
  const wanted = new Set(ids)
  const keys = await Promise.all(
    [...wanted].map((id) => resultOf<PageKey[]>(store.index('ids').getAllKeys(id)))
  )
  const numbers = new Set(
    keys.flat().flatMap(([topic, page]) => (topic === contentTopic ? page : []))
  )
  const pages = await Promise.all(
    [...numbers]
      .sort((a, b) => a - b)
      .map((page) => resultOf<Page>(store.get([contentTopic, page])))
  )
  return pages
    .flatMap((page) => page.receipts)
    .filter((receipt) => namesOf(receipt).some((name) => wanted.has(name)))
}

/** See {@link Receipt.isDropped}. */
export async function isDropped(store: IDBObjectStore, hash: Uint8Array): Promise<boolean> {
  return (await resultOf(store.index('ids').getKey(toDroppedId(hash)))) !== undefined
}

/** See {@link ChannelArchive.updateReceipts}. */
export async function updateReceipts(
  database: IDBDatabase,
  ...[receipts, update, updateCoverage, marks = {}]: Parameters<ChannelArchive['updateReceipts']>
): Promise<void> {
  await change(database, STORES, async (chunks, markStore, coverageStore, pages) => {
    for (const [key, updateMark] of Object.entries(marks)) {
      markStore.put(updateMark(await resultOf(markStore.get(key))), key)
    }
    const hashes: Uint8Array<ArrayBuffer>[] = []
    const changed = new Map<string, Receipt | undefined>()
    await changePages(pages, receipts, (all, wanted) =>
      all.flatMap((old) => {
        const receipt = wanted.some(({ seq }) => seq === old.seq) ? toSaved(update(old)) : old
        if (changesMessage(old, receipt)) {
          hashes.push(old.messageHash)
          changed.set(toHex(old.messageHash), receipt)
        }
        return receipt ?? []
      })
    )
    await changeMessages(chunks, hashes, (message) => {
      const hash = toHex(message.messageHash)
      return changed.has(hash) ? toRest(message, changed.get(hash)) : message
    })
    if (updateCoverage !== undefined) {
      await changeCoverage(coverageStore, updateCoverage)
    }
  })
}

/** Rewrites each page that one of the items belongs to. */
async function changePages<T extends Pick<Receipt, 'contentTopic' | 'seq'>>(
  store: IDBObjectStore,
  items: readonly T[],
  rewrite: (receipts: readonly Receipt[], itemsOfPage: readonly T[]) => readonly Receipt[]
): Promise<void> {
  const groups = groupBy(items, (item) => toPageKey(item).join()).values()
  await Promise.all(
    [...groups].map(async (group) => {
      const key = toPageKey(group[0] as T)
      const page = await resultOf<Page | undefined>(store.get(key))
      const receipts = rewrite(page?.receipts ?? [], group)
      const ids = receipts.flatMap((receipt) =>
        namesOf(receipt).concat(receipt.isDropped ? toDroppedId(receipt.messageHash) : [])
      )
      if (receipts.length === 0) {
        store.delete(key)
      } else {
        store.put({ ids, receipts } satisfies Page, key)
      }
    })
  )
}

function toPageKey({ contentTopic, seq }: Pick<Receipt, 'contentTopic' | 'seq'>): PageKey {
  return [contentTopic, Math.floor(seq / PAGE_RECEIPTS)]
}

function toDroppedId(hash: Uint8Array): string {
  return `-${toHex(hash)}`
}
