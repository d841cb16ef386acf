import { resultOf, storeOf } from '../lib/indexed-db.ts'
import type { ChannelArchive, ChannelArchiveInit } from './channel-archive.ts'
import { readEntries } from './chunk-store.ts'
import { openArchiveStore } from './indexed-db-archive.ts'
import { toHashes } from './input.ts'
import {
  addMissingReceipts,
  addReceipts,
  findReceipts,
  isDropped,
  readReceipts,
  updateReceipts,
  withoutRemoved
} from './receipt-store.ts'

/** Enough to write the rest of the largest chunk again. */
const RESERVE_BYTES = 262_144

/**
 * Opens the archive of channels in IndexedDB.
 *
 * @param mustExist - rejects with the reason `lost` instead of creating it. If the browser clears it later, it starts again only with `onLost`
 * @throws a {@link StorageError} or {@link StorageFullError}
 */
export async function openChannelArchive(
  name: string,
  { onLost }: ChannelArchiveInit,
  mustExist = false
): Promise<ChannelArchive> {
  const { archive, runner, arrivals } = await openArchiveStore(name, {
    survives: mustExist && !onLost ? [] : ['cleared'],
    shouldExist: mustExist,
    onLost,
    prepare: addMissingReceipts,
    keeper: { admit: withoutRemoved, add: addReceipts }
  })
  const run = runner()
  return {
    ...archive,
    reserveBytes: RESERVE_BYTES,
    async has(given, { signal } = {}) {
      const hashes = toHashes(given)
      const found = await archive.has(hashes, { signal })
      if (!found.includes(false)) {
        return found
      }
      return await runner({ signal })((database) => {
        const store = storeOf(database, 'receipts')
        return Promise.all(
          hashes.map(async (hash, at) => found[at] || (await isDropped(store, hash)))
        )
      })
    },
    receipts: (query) => run((database) => readReceipts(database, query)),
    findReceipts: (...args) => run((database) => findReceipts(database, ...args)),
    lastSeq: async (topic) =>
      (await run<number | undefined>((database) =>
        resultOf(storeOf(database, 'lastSeqs').get(topic))
      )) ?? 0,
    updateReceipts: (...args) => run((database) => updateReceipts(database, ...args)),
    getMarks: (prefix) => run((database) => readEntries(storeOf(database, 'marks'), prefix)),
    onArrival: (listener) => arrivals.add((event) => listener(...event))
  }
}
