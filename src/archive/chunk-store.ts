import { compareBytes, toHex } from '../lib/bytes.ts'
import { change, resultOf, storeOf } from '../lib/indexed-db.ts'
import { compareMessages } from '../message/order.ts'
import type { ArchivedMessage } from './archive.ts'
import type { Receipt } from './channel-archive.ts'
import {
  CHUNK_SPAN,
  type Chunk,
  fromChunk,
  invertKey,
  toChunks,
  toContents,
  toTimeKey
} from './chunk.ts'
import type { PutInput, Selection } from './input.ts'

/** All object stores of an archive. */
export const STORES: readonly string[] = ['chunks', 'marks', 'coverage', 'receipts', 'lastSeqs']
/** Chunks in the first read of a walk: enough for a screen. Each further read doubles, up to the limit. */
const FIRST_READ_CHUNKS = 4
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

/** Iterates over the matching messages in order. Holds one read in memory, and the chunks that overlap with the next one. */
export async function* walkMessages(
  run: Run,
  { forward, topic, from, to, matches }: Selection
): AsyncGenerator<ArchivedMessage> {
  const order: typeof compareMessages = forward ? compareMessages : (a, b) => compareMessages(b, a)
  const side = forward ? 'start' : 'end'
  const index = topic === undefined ? side : `topic-${side}`
  const upper = forward ? toTimeKey(to) : invertKey(toTimeKey(from - 1n))
  let lower = forward ? toTimeKey(from - CHUNK_SPAN) : invertKey(toTimeKey(to + CHUNK_SPAN + 1n))
  let pending: ArchivedMessage[] = []
  let last: ArchivedMessage | undefined
  for (
    let limit = FIRST_READ_CHUNKS, isFirst = true;
    ;
    limit = Math.min(2 * limit, MAX_READ_CHUNKS)
  ) {
    const chunks =
      compareBytes(lower, upper) < 0
        ? await run((database) => {
            const inIndex = (key: Key): IDBValidKey => (topic === undefined ? key : [topic, key])
            const range = IDBKeyRange.bound(inIndex(lower), inIndex(upper), !isFirst, true)
            const store = storeOf(database, 'chunks')
            return resultOf<Chunk[]>(
              (index === 'start' ? store : store.index(index)).getAll(range, limit)
            )
          })
        : []
    isFirst = false
    let edge: ArchivedMessage | undefined
    for (const chunk of chunks) {
      const messages = fromChunk(chunk)
      pending.push(...messages.filter(matches))
      lower = chunk[side]
      // The chunks of the next read start after this one does.
      edge = chunks.length < limit ? undefined : messages.at(forward ? 0 : -1)
    }
    pending.sort(order)
    const ready = edge === undefined ? pending : pending.filter((entry) => order(entry, edge) <= 0)
    pending = pending.slice(ready.length)
    for (const entry of ready) {
      // A chunk that is rewritten during the walk may be read twice.
      if (last === undefined || order(entry, last) > 0) {
        last = entry
        yield entry
      }
    }
    if (edge === undefined) {
      return
    }
  }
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
