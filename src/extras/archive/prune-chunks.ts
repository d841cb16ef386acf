import { compareBytes } from '../../base/lib/bytes.ts'
import { later } from '../../base/lib/ranges.ts'
import { change, resultOf } from '../lib/indexed-db.ts'
import type { ArchivedMessage } from './archive.ts'
import { fromChunk, toChunks, toKey, toTimeKey } from './chunk.ts'
import { changeCoverage } from './chunk-store.ts'
import { cutCoverage, MAX_TIME, timeOf, type toPruneLimits, toSelection } from './input.ts'
import { readAcross, walkMessages } from './walk-chunks.ts'

/**
 * Removes old messages in one transaction. Cuts the coverage after the last of them, or at `before` if that is later.
 *
 * @returns the number of messages removed
 */
export async function pruneMessages(
  database: IDBDatabase,
  { before, maxCount }: ReturnType<typeof toPruneLimits>
): Promise<number> {
  return await change(database, ['chunks', 'coverage'], async (store, coverageStore) => {
    const count = maxCount === Infinity ? 0 : await resultOf<number>(store.index('hashes').count())
    let removed = 0
    let coveredFrom = before
    let firstKept: ArchivedMessage | undefined
    for await (const message of walkMessages((read) => read(store), toSelection())) {
      if (timeOf(message) >= before && count - removed <= maxCount) {
        firstKept = message
        break
      }
      removed++
      coveredFrom = later(coveredFrom, timeOf(message) + 1n)
    }
    const key = firstKept ? toKey(firstKept) : toTimeKey(MAX_TIME)
    const across = firstKept ? await readAcross(store, undefined, timeOf(firstKept), key) : []
    store.delete(IDBKeyRange.upperBound(key, true))
    for (const chunk of across) {
      const kept = fromChunk(chunk).filter((message) => compareBytes(toKey(message), key) >= 0)
      toChunks(kept, chunk.lacksReceipts).forEach((rest) => store.add(rest))
    }
    await changeCoverage(coverageStore, (coverage) => cutCoverage(coverage, coveredFrom))
    return removed
  })
}
