import { compareBytes } from '../../base/lib/bytes.ts'
import { change, resultOf } from '../lib/indexed-db.ts'
import type { ArchivedMessage, Coverage } from './archive.ts'
import { type Chunk, fromChunk, toChunks, toKey, toTimeKey } from './chunk.ts'
import { countMessages, type Key, MAX_READ_CHUNKS, type Run } from './chunk-store.ts'
import {
  cutCoverage,
  MAX_TIME,
  MIN_TIME,
  timeOf,
  type toPruneLimits,
  toSelection
} from './input.ts'
import { walkMessages } from './walk-chunks.ts'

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
    const rewritten: Chunk[] = []
    let removed = 0 // Counting the store before and after takes longer.
    let coveredFrom = start
    for (let lower = toTimeKey(MIN_TIME); compareBytes(lower, key) < 0;) {
      const range = IDBKeyRange.bound(lower, key, removed > 0, true)
      const chunks = await resultOf<Chunk[]>(store.getAll(range, MAX_READ_CHUNKS))
      for (const chunk of chunks) {
        const kept: ArchivedMessage[] = []
        for (const message of fromChunk(chunk)) {
          if (compareBytes(toKey(message), key) >= 0) {
            kept.push(message)
          } else {
            removed++
            const next = timeOf(message) + 1n
            coveredFrom = next > coveredFrom ? next : coveredFrom
          }
        }
        rewritten.push(...toChunks(kept, chunk.lacksReceipts))
      }
      lower = chunks.at(-1)?.start ?? key
    }
    if (count - removed < minCount) {
      return undefined
    }
    store.delete(IDBKeyRange.upperBound(key, true))
    for (const chunk of rewritten) {
      store.add(chunk)
    }
    for (const name of await resultOf<string[]>(coverageStore.getAllKeys())) {
      const coverage = await resultOf<Coverage>(coverageStore.get(name))
      coverageStore.put(cutCoverage(coverage, coveredFrom), name)
    }
    return removed
  })
}
