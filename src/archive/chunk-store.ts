import { compareBytes, toHex } from '../lib/bytes.ts'
import { change, resultOf, storeOf } from '../lib/indexed-db.ts'
import { compareMessages } from '../message/order.ts'
import type { ArchivedMessage, Coverage } from './archive.ts'
import {
  CHUNK_SPAN,
  type Chunk,
  fromChunk,
  invertKey,
  toChunks,
  toContents,
  toKey,
  toTimeKey
} from './chunk.ts'
import {
  cutCoverage,
  MAX_TIME,
  MIN_TIME,
  type PutInput,
  type Selection,
  timeOf,
  type toPruneLimits,
  toSelection
} from './input.ts'

/** Chunks in the first read of a walk: enough for a screen. Each further read doubles, up to the limit. */
const FIRST_READ_CHUNKS = 4
const MAX_READ_CHUNKS = 32

type Key = Uint8Array<ArrayBuffer>

/** Runs an operation on the database, aborts it with the call or the archive, and converts its errors. */
export type Run = <T>(operation: (database: IDBDatabase) => Promise<T>) => Promise<T>

/** Creates or upgrades the object stores. */
export function upgradeSchema({ result, transaction }: IDBOpenDBRequest, oldVersion: number): void {
  if (oldVersion < 1) {
    const chunks = result.createObjectStore('chunks', { keyPath: 'start' })
    chunks.createIndex('hashes', 'hashes', { unique: true, multiEntry: true })
  }
  if (oldVersion < 2) {
    transaction?.objectStore('chunks').createIndex('end', 'end', { unique: true })
    result.createObjectStore('marks')
  }
  if (oldVersion < 3) {
    result.createObjectStore('coverage')
  }
}

/** The changes made by a transaction. */
export interface Changes {
  /** The new chunks, without the messages that were stored already. */
  readonly added: readonly Chunk[]
  /** Messages that were stored before, and that this transaction confirmed. */
  readonly confirmed: readonly ArchivedMessage[]
}

/** Adds messages without duplicates, confirms messages, and sets marks and coverage, in one transaction. */
export async function addMessages(
  database: IDBDatabase,
  { entries, confirmed, marks, coverage }: Omit<PutInput, 'messages'>
): Promise<Changes> {
  const names = ['chunks', 'marks', 'coverage']
  const unconfirmed = new Map(confirmed.map((hash) => [toHex(hash), hash]))
  const messages = entries.map((entry) =>
    unconfirmed.has(toHex(entry.messageHash)) ? { ...entry, isConfirmed: true } : entry
  )
  return await change(database, names, async (chunks, markStore, coverageStore) => {
    for (const [name, update] of coverage) {
      putValue(coverageStore, name, update(await resultOf(coverageStore.get(name))))
    }
    for (const [key, value] of marks) {
      putValue(markStore, key, value)
    }
    const chunked = toChunks(messages).map((chunk) => addChunk(chunks, chunk))
    const added = (await Promise.all(chunked)).flat()
    for (const hash of added.flatMap(({ hashes }) => hashes)) {
      unconfirmed.delete(toHex(hash))
    }
    return { added, confirmed: await confirmMessages(chunks, unconfirmed) }
  })
}

/** Returns the messages that were not confirmed before. */
async function confirmMessages(
  store: IDBObjectStore,
  hashes: ReadonlyMap<string, Key>
): Promise<ArchivedMessage[]> {
  const changed: ArchivedMessage[] = []
  const keys = await findKeys(store, [...hashes.values()])
  for (const chunk of await readChunks(store, keys)) {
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
  const rest = toChunks(fromChunk(chunk).filter((_, index) => found[index] === undefined))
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

/** Returns the chunk key of each hash, or undefined where the message is not stored. */
export async function findKeys(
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
  const store = storeOf(database, 'chunks')
  const messages = (await readChunks(store, await findKeys(store, hashes))).flatMap(fromChunk)
  const byHash = new Map(messages.map((message) => [toHex(message.messageHash), message]))
  return hashes.map((hash) => byHash.get(toHex(hash)))
}

export async function countMessages(database: IDBDatabase): Promise<number> {
  return await resultOf(storeOf(database, 'chunks').index('hashes').count())
}

/** Iterates over the matching messages in order. Holds one read in memory, and the chunks that overlap with the next one. */
export async function* walkMessages(
  run: Run,
  { forward, from, to, matches }: Selection
): AsyncGenerator<ArchivedMessage> {
  const order: typeof compareMessages = forward ? compareMessages : (a, b) => compareMessages(b, a)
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
            const range = IDBKeyRange.bound(lower, upper, !isFirst, true)
            const store = storeOf(database, 'chunks')
            return resultOf<Chunk[]>((forward ? store : store.index('end')).getAll(range, limit))
          })
        : []
    isFirst = false
    let edge: ArchivedMessage | undefined
    for (const chunk of chunks) {
      const messages = fromChunk(chunk)
      pending.push(...messages.filter(matches))
      lower = chunk[forward ? 'start' : 'end']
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
 * Removes old messages.
 *
 * @returns the number of messages removed
 */
export async function pruneMessages(
  run: Run,
  { before, maxCount }: ReturnType<typeof toPruneLimits>
): Promise<number> {
  const limit = toTimeKey(before)
  for (;;) {
    const count = maxCount === Infinity ? 0 : await run(countMessages)
    const oldest = count > maxCount ? await keyAt(run, count - maxCount) : limit
    const removed = await run((database) =>
      compareBytes(oldest, limit) > 0
        ? removeBefore(database, oldest, maxCount, before)
        : removeBefore(database, limit, 0, before)
    )
    if (removed !== undefined) {
      return removed
    }
  }
}

/** Returns the key of the message with this index, or the highest key if there are fewer messages. */
async function keyAt(run: Run, index: number): Promise<Key> {
  let passed = 0
  for await (const message of walkMessages(run, toSelection())) {
    if (passed++ === index) {
      return toKey(message)
    }
  }
  return toTimeKey(MAX_TIME)
}

/**
 * Removes all messages before a key. Cuts the coverage after the last of them, or at `start` if that is later.
 *
 * @returns the number of messages removed; undefined, without removing any, if fewer than `minCount` would be left because
 * another call has pruned meanwhile
 */
async function removeBefore(
  database: IDBDatabase,
  key: Key,
  minCount: number,
  start: bigint
): Promise<number | undefined> {
  return await change(database, ['chunks', 'coverage'], async (store, coverageStore) => {
    const count = minCount > 0 ? await resultOf<number>(store.index('hashes').count()) : Infinity
    const kept: ArchivedMessage[] = []
    let removed = 0 // Counting the store before and after takes longer.
    let coveredFrom = start
    for (let lower = toTimeKey(MIN_TIME); compareBytes(lower, key) < 0; ) {
      const range = IDBKeyRange.bound(lower, key, removed > 0, true)
      const chunks = await resultOf<Chunk[]>(store.getAll(range, MAX_READ_CHUNKS))
      for (const chunk of chunks) {
        for (const message of fromChunk(chunk)) {
          if (compareBytes(toKey(message), key) >= 0) {
            kept.push(message)
          } else {
            removed++
            const next = timeOf(message) + 1n
            coveredFrom = next > coveredFrom ? next : coveredFrom
          }
        }
      }
      lower = chunks.at(-1)?.start ?? key
    }
    if (count - removed < minCount) {
      return undefined
    }
    store.delete(IDBKeyRange.upperBound(key, true))
    for (const chunk of toChunks(kept)) {
      store.add(chunk)
    }
    for (const name of await resultOf<string[]>(coverageStore.getAllKeys())) {
      const coverage = await resultOf<Coverage>(coverageStore.get(name))
      coverageStore.put(cutCoverage(coverage, coveredFrom), name)
    }
    return removed
  })
}
