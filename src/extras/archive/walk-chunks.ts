import { compareBytes } from '../../base/lib/bytes.ts'
import { compareMessages } from '../../base/message/order.ts'
import { resultOf } from '../lib/indexed-db.ts'
import type { ArchivedMessage } from './archive.ts'
import { CHUNK_SPAN, type Chunk, fromChunk, fromKey, invertKey, toTimeKey } from './chunk.ts'
import { type Key, MAX_READ_CHUNKS, readChunks } from './chunk-store.ts'
import type { Selection } from './input.ts'

/** Chunks in the first read of a walk: enough for a screen. Each further read doubles, up to the limit. */
const FIRST_READ_CHUNKS = 3

interface Read {
  readonly chunks: readonly Chunk[]
  /** Where the next chunk is in the index, if there is one. */
  readonly next?: Key | undefined
}

/**
 * Iterates over the matching messages in order. Holds one read in memory, and the chunks that overlap with the next one.
 *
 * @param withStore - runs one read on the object store of the chunks
 */
export async function* walkMessages(
  withStore: <T>(read: (store: IDBObjectStore) => Promise<T>) => Promise<T>,
  selection: Selection
): AsyncGenerator<ArchivedMessage> {
  const { forward, topic, from, to, matches } = selection
  const order: typeof compareMessages = forward ? compareMessages : (a, b) => compareMessages(b, a)
  let lower: Key | undefined = forward ? toTimeKey(from) : invertKey(toTimeKey(to))
  let pending: ArchivedMessage[] = []
  let last: ArchivedMessage | undefined
  for (
    let limit = FIRST_READ_CHUNKS;
    lower !== undefined;
    limit = Math.min(2 * limit, MAX_READ_CHUNKS)
  ) {
    const start: Key = lower
    const [across, { chunks, next }] = await withStore((store) =>
      Promise.all([
        limit === FIRST_READ_CHUNKS ? readAcross(store, topic, forward ? from : to) : [],
        readFrom(store, selection, start, limit)
      ])
    )
    lower = next
    pending = pending.concat([...across, ...chunks].flatMap(fromChunk).filter(matches)).sort(order)
    const edge = next && fromKey(forward ? next : invertKey(next))
    const ready = edge === undefined ? pending : pending.filter((entry) => order(entry, edge) < 0)
    pending = pending.slice(ready.length)
    for (const entry of ready) {
      // A chunk that is rewritten during the walk may be read twice.
      if (last === undefined || order(entry, last) > 0) {
        last = entry
        yield entry
      }
    }
  }
}

/** Reads the chunks that start before a time, or before a key of that time, and do not end before it. Their keys show which those are, so no others are read. */
export async function readAcross(
  store: IDBObjectStore,
  topic: string | undefined,
  time: bigint,
  key: Key = toTimeKey(time)
): Promise<Chunk[]> {
  const range = toRange(topic, invertKey(toTimeKey(time + CHUNK_SPAN)), invertKey(key))
  const starts = await resultOf<ArrayBuffer[]>(toIndex(store, topic, 'end').getAllKeys(range))
  return await readChunks(
    store,
    starts.map((start) => new Uint8Array(start)).filter((start) => compareBytes(start, key) < 0)
  )
}

/** Reads some chunks in the direction of a walk. */
async function readFrom(
  store: IDBObjectStore,
  { forward, topic, from, to }: Selection,
  lower: Key,
  limit: number
): Promise<Read> {
  const side = forward ? 'start' : 'end'
  const index = toIndex(store, topic, side)
  const upper = forward ? toTimeKey(to) : invertKey(toTimeKey(from))
  const chunks =
    compareBytes(lower, upper) <= 0
      ? await resultOf<Chunk[]>(index.getAll(toRange(topic, lower, upper), limit))
      : []
  const last = chunks[limit - 1]?.[side]
  if (last === undefined || compareBytes(last, upper) === 0) {
    return { chunks }
  }
  const cursor = await resultOf<IDBCursor | null>(
    index.openKeyCursor(toRange(topic, last, upper, true))
  )
  const key = [cursor?.key].flat().at(-1) as ArrayBuffer | undefined
  return { chunks, next: key && new Uint8Array(key) }
}

function toIndex(
  store: IDBObjectStore,
  topic: string | undefined,
  side: 'start' | 'end'
): IDBObjectStore | IDBIndex {
  const name = topic === undefined ? side : `topic-${side}`
  return name === 'start' ? store : store.index(name)
}

function toRange(
  topic: string | undefined,
  lower: Key,
  upper: Key,
  skipsLower = false
): IDBKeyRange {
  return topic === undefined
    ? IDBKeyRange.bound(lower, upper, skipsLower)
    : IDBKeyRange.bound([topic, lower], [topic, upper], skipsLower)
}
