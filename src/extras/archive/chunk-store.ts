import { toHex } from '../../base/lib/bytes.ts'
import { change, resultOf, storeOf } from '../lib/indexed-db.ts'
import type { ArchivedMessage, Coverage } from './archive.ts'
import type { Receipt } from './channel-archive.ts'
import { type Chunk, fromChunk, toChunks, toContents } from './chunk.ts'
import type { PutInput } from './input.ts'

/** All object stores of an archive. */
export const STORES: readonly string[] = ['chunks', 'marks', 'coverage', 'receipts', 'lastSeqs']
export const MAX_READ_CHUNKS = 32
/** Reading a chunk costs about as much as this many look-ups of a hash. */
const CHUNK_LOOKUPS = 4

export type Key = Uint8Array<ArrayBuffer>

/** Runs an operation on the database, aborts it with the call or the archive, and converts its errors. */
export type Run = <T>(operation: (database: IDBDatabase) => Promise<T>) => Promise<T>

/** What the archive of channels adds to the transaction that stores messages. */
export interface ReceiptKeeper {
  /** Returns the messages that may be stored. */
  admit(transaction: IDBTransaction, messages: ArchivedMessage[]): Promise<ArchivedMessage[]>
  /** Writes the receipts of new messages. */
  add(transaction: IDBTransaction, messages: readonly ArchivedMessage[]): Promise<Receipt[]>
}

/** The changes made by a transaction. */
export interface Changes {
  /** The new chunks, without the messages that were stored already. */
  readonly added: readonly Chunk[]
  /** Messages that were stored before, and that this transaction confirmed. */
  readonly confirmed: readonly ArchivedMessage[]
  readonly receipts: readonly Receipt[]
}

/** Adds messages without duplicates, confirms messages, and sets marks and coverage, in one transaction. */
export async function addMessages(
  database: IDBDatabase,
  { entries, confirmed, marks, coverage }: Omit<PutInput, 'messages'>,
  keeper: ReceiptKeeper | undefined
): Promise<Changes> {
  const unconfirmed = new Map(confirmed.map((hash) => [toHex(hash), hash]))
  const messages = entries.map((entry) =>
    unconfirmed.has(toHex(entry.messageHash)) ? { ...entry, isConfirmed: true } : entry
  )
  return await change(database, STORES, async (chunks, markStore, coverageStore) => {
    for (const [name, update] of coverage) {
      putValue(coverageStore, name, update(await resultOf(coverageStore.get(name))))
    }
    for (const [key, value] of marks) {
      putValue(markStore, key, value)
    }
    const admitted = keeper ? await keeper.admit(chunks.transaction, messages) : messages
    const chunked = toChunks(admitted, keeper ? undefined : 1).map((chunk) =>
      addChunk(chunks, chunk)
    )
    const added = (await Promise.all(chunked)).flat()
    for (const hash of added.flatMap(({ hashes }) => hashes)) {
      unconfirmed.delete(toHex(hash))
    }
    const receipts = (await keeper?.add(chunks.transaction, added.flatMap(fromChunk))) ?? []
    return { added, receipts, confirmed: await confirmMessages(chunks, unconfirmed) }
  })
}

/** Returns the messages that were not confirmed before. */
async function confirmMessages(
  store: IDBObjectStore,
  hashes: ReadonlyMap<string, Key>
): Promise<ArchivedMessage[]> {
  const changed: ArchivedMessage[] = []
  for (const chunk of await findChunks(store, [...hashes.values()])) {
    const { length } = changed
    const messages = fromChunk(chunk).map((message) => {
      if (message.isConfirmed || !hashes.has(toHex(message.messageHash))) {
        return message
      }
      const confirmed = { ...message, isConfirmed: true }
      changed.push(confirmed)
      return confirmed
    })
    if (changed.length > length) {
      store.put({ ...chunk, contents: toContents(messages) })
    }
  }
  return changed
}

/** Changes each coverage, and writes only those that have changed. `undefined` deletes one. */
export async function changeCoverage(
  store: IDBObjectStore,
  update: (coverage: Coverage, name: string) => Coverage | undefined
): Promise<void> {
  for (const [name, old] of await readEntries<Coverage>(store)) {
    const coverage = update(old, name)
    if (coverage !== old) {
      putValue(store, name, coverage)
    }
  }
}

/** Returns the records whose keys start with a prefix. */
export async function readEntries<T>(store: IDBObjectStore, prefix = ''): Promise<Map<string, T>> {
  const range = IDBKeyRange.bound(prefix, `${prefix}\uffff`)
  const [keys, values] = await Promise.all([
    resultOf<string[]>(store.getAllKeys(range)),
    resultOf<T[]>(store.getAll(range))
  ])
  return new Map(keys.map((key, index) => [key, values[index] as T]))
}

function putValue(store: IDBObjectStore, key: string, value: unknown): void {
  if (value === undefined) {
    store.delete(key)
  } else {
    store.put(value, key)
  }
}

/** Tries to add the whole chunk first, because looking up each hash costs as much as a write. */
async function addChunk(store: IDBObjectStore, chunk: Chunk): Promise<Chunk[]> {
  if (await tryAdd(store, chunk)) {
    return [chunk]
  }
  const hashes = store.index('hashes')
  const found = await Promise.all(chunk.hashes.map((hash) => resultOf(hashes.getKey(hash))))
  const rest = toChunks(
    fromChunk(chunk).filter((_, index) => found[index] === undefined),
    chunk.lacksReceipts
  )
  for (const part of rest) {
    store.add(part)
  }
  return rest
}

/** Returns false if a message of the chunk is stored already. The transaction continues. */
async function tryAdd(store: IDBObjectStore, chunk: Chunk): Promise<boolean> {
  const { promise, resolve, reject } = Promise.withResolvers<boolean>()
  const request = store.add(chunk)
  request.onsuccess = () => resolve(true)
  request.onerror = (event) => {
    if (request.error?.name !== 'ConstraintError') {
      reject(request.error)
      return
    }
    event.preventDefault()
    event.stopPropagation()
    resolve(false)
  }
  return await promise
}

/**
 * Reads the chunks of some hashes one after the other, for as long as that saves look-ups: neighbours in time mostly share a chunk.
 *
 * @returns the chunks, and the hashes that they lack
 */
async function readNeighbours(
  store: IDBObjectStore,
  hashes: readonly Key[]
): Promise<[Chunk[], Map<string, Key>]> {
  const rest = new Map(hashes.map((hash) => [toHex(hash), hash]))
  const chunks: Chunk[] = []
  let limit = rest.size + CHUNK_LOOKUPS
  for (const hash of rest.values()) {
    if (hashes.length < CHUNK_LOOKUPS || rest.size > limit) {
      break
    }
    limit -= CHUNK_LOOKUPS
    const chunk = await resultOf<Chunk | undefined>(store.index('hashes').get(hash))
    if (chunk !== undefined) {
      chunks.push(chunk)
      chunk.hashes.forEach((found) => rest.delete(toHex(found)))
    }
  }
  return [chunks, rest]
}

/** Returns each chunk that has one of the hashes, once. */
async function findChunks(store: IDBObjectStore, hashes: readonly Key[]): Promise<Chunk[]> {
  const [chunks, rest] = await readNeighbours(store, hashes)
  return [...chunks, ...(await readChunks(store, await findKeys(store, [...rest.values()])))]
}

/** Returns for each hash whether its message is stored, and the messages that were read to find that out. */
export async function hasMessages(
  database: IDBDatabase,
  hashes: readonly Key[]
): Promise<[boolean[], ArchivedMessage[]]> {
  const store = storeOf(database, 'chunks')
  const [chunks, rest] = await readNeighbours(store, hashes)
  const keys = await findKeys(store, [...rest.values()])
  const missing = new Set([...rest.keys()].filter((_, index) => keys[index] === undefined))
  return [hashes.map((hash) => !missing.has(toHex(hash))), chunks.flatMap(fromChunk)]
}

/** Returns the chunk key of each hash, or undefined where the message is not stored. */
async function findKeys(
  store: IDBObjectStore,
  hashes: readonly Key[]
): Promise<(Key | undefined)[]> {
  const index = store.index('hashes')
  return await Promise.all(
    hashes.map(async (hash) => {
      const key = await resultOf<ArrayBuffer | undefined>(index.getKey(hash))
      return key && new Uint8Array(key)
    })
  )
}

/** Reads each chunk once. Skips missing keys, and chunks that no longer exist. */
export async function readChunks(
  store: IDBObjectStore,
  keys: readonly (Key | undefined)[]
): Promise<Chunk[]> {
  const unique = new Map(keys.filter((key) => key !== undefined).map((key) => [toHex(key), key]))
  const chunks = await Promise.all(
    [...unique.values()].map((key) => resultOf<Chunk | undefined>(store.get(key)))
  )
  return chunks.filter((chunk) => chunk !== undefined)
}

/** Returns the message of each hash. */
export async function readMessages(
  database: IDBDatabase,
  hashes: readonly Key[]
): Promise<(ArchivedMessage | undefined)[]> {
  const messages = (await findChunks(storeOf(database, 'chunks'), hashes)).flatMap(fromChunk)
  const byHash = new Map(messages.map((message) => [toHex(message.messageHash), message]))
  return hashes.map((hash) => byHash.get(toHex(hash)))
}

export async function countMessages(database: IDBDatabase): Promise<number> {
  return await resultOf(storeOf(database, 'chunks').index('hashes').count())
}

/**
 * Changes the chunks of some messages, a few at a time, because they have to be read.
 *
 * @param change - gets each message of those chunks; returns undefined to remove it
 */
export async function changeMessages(
  store: IDBObjectStore,
  hashes: readonly Key[],
  change: (message: ArchivedMessage) => ArchivedMessage | undefined
): Promise<void> {
  for (let start = 0; start < hashes.length; start += MAX_READ_CHUNKS) {
    for (const chunk of await findChunks(store, hashes.slice(start, start + MAX_READ_CHUNKS))) {
      store.delete(chunk.start)
      const kept = fromChunk(chunk).flatMap((message) => change(message) ?? [])
      for (const rest of toChunks(kept, chunk.lacksReceipts)) {
        store.add(rest)
      }
    }
  }
}
