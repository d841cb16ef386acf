import { setImmediate } from 'node:timers/promises'
import { Listeners } from '../../base/lib/listeners.ts'
import { ArchiveFront } from '../archive/archive-front.ts'
import type { ChannelArchive, Receipt } from '../archive/channel-archive.ts'
import { GroupCommit } from '../archive/group-commit.ts'
import { byTopic } from '../archive/receipts.ts'
import {
  addMessages,
  countMessages,
  findReceipts,
  isDropped,
  isStored,
  readMessage,
  readReceipts,
  updateReceipts,
  walkMessages
} from './archive-tables.ts'
import type { SqliteFile } from './sqlite-file.ts'

const RESERVE_BYTES = 32_768

/** Implements the archive of channels over a file. Closing it closes the file. */
export function createSqliteArchive(file: SqliteFile): ChannelArchive {
  const front = new ArchiveFront()
  const arrivals = new Listeners<[string, Receipt[]]>()

  const puts = new GroupCommit(async (input) => {
    await setImmediate() // SQLite never waits, so a loop of writes would keep sockets and timers from running.
    const { added, confirmed, receipts } = file.change(() => addMessages(file, input))
    for (const topic of byTopic(receipts)) {
      arrivals.emit(topic)
    }
    front.added.emit(added)
    front.confirmed.emit(confirmed)
    return new Set(added.map(({ messageHash }) => messageHash))
  })

  /** Returns the file, unless the archive is closed. */
  function use(): SqliteFile {
    front.assertUsable()
    return file
  }

  return {
    ...front.toArchive({
      put: (input, options) => puts.put(input, [options?.signal]),
      has: async (hashes) => hashes.map((hash) => isStored(file, hash) || isDropped(file, hash)),
      get: async (hashes) => hashes.map((hash) => readMessage(file, hash)),
      walk: (selection) => walkMessages(file, selection),
      count: async () => countMessages(file),
      read: async (table, key) => file.get(table, key),
      close: () => puts.idle().then(() => file.close())
    }),
    reserveBytes: RESERVE_BYTES,
    async getMarks(prefix) {
      const keys = use().keys('marks', prefix)
      return new Map(keys.map((key) => [key, file.get('marks', key)]))
    },
    receipts: async (query) => readReceipts(use(), query),
    findReceipts: async (...args) => findReceipts(use(), ...args),
    lastSeq: async (topic) => use().get<number>('last_seqs', topic) ?? 0,
    updateReceipts: async (...args) => use().change(() => updateReceipts(file, ...args)),
    scrub: async () => use().scrub(),
    onArrival: (listener) => arrivals.add((event) => listener(...event))
  }
}
