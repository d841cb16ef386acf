import { resultOf } from '../lib/indexed-db.ts'
import { type Chunk, fromChunk, toChunks } from './chunk.ts'
import { MAX_READ_CHUNKS } from './chunk-store.ts'

export const SCHEMA_VERSION = 8

/** Creates or upgrades the object stores of an archive. */
export async function upgradeSchema(
  { result, transaction }: IDBOpenDBRequest,
  oldVersion: number
): Promise<void> {
  if (oldVersion >= 4) {
    // Versions 5 to 8 only keep out releases that would fetch removed messages again, drop names from the index, shorten signers,
    // or send withdrawn messages and leave memos behind.
    return
  }
  if (oldVersion < 1) {
    result
      .createObjectStore('chunks', { keyPath: 'start' })
      .createIndex('hashes', 'hashes', { unique: true, multiEntry: true })
  }
  const chunks = (transaction as IDBTransaction).objectStore('chunks')
  if (oldVersion < 2) {
    chunks.createIndex('end', 'end', { unique: true })
    result.createObjectStore('marks')
  }
  if (oldVersion < 3) {
    result.createObjectStore('coverage')
  }
  chunks.createIndex('topic-start', ['topic', 'start'])
  chunks.createIndex('topic-end', ['topic', 'end'])
  chunks.createIndex('lacksReceipts', 'lacksReceipts')
  result.createObjectStore('receipts').createIndex('ids', 'ids', { multiEntry: true })
  result.createObjectStore('lastSeqs')
  await splitByTopic(chunks)
}

/** Before version 4, a chunk could have messages of several topics. */
async function splitByTopic(store: IDBObjectStore): Promise<void> {
  for (let range: IDBKeyRange | undefined; ;) {
    const chunks = await resultOf<Chunk[]>(store.getAll(range, MAX_READ_CHUNKS))
    const last = chunks.at(-1)
    if (last === undefined) {
      return
    }
    range = IDBKeyRange.lowerBound(last.start, true)
    const old = chunks.filter(({ topic }) => topic === undefined)
    for (const { start } of old) {
      store.delete(start)
    }
    for (const chunk of toChunks(old.flatMap(fromChunk), 1)) {
      store.add(chunk)
    }
  }
}
