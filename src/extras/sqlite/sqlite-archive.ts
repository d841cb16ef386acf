import { setImmediate } from 'node:timers/promises'
import { Listeners } from '../../base/lib/listeners.ts'
import { ClosedError } from '../../errors.ts'
import type { ArchiveCallOptions, ArchivedMessage } from '../archive/archive.ts'
import { ArchiveListeners } from '../archive/archive-listeners.ts'
import type { ChannelArchive, Receipt } from '../archive/channel-archive.ts'
import { GroupCommit } from '../archive/group-commit.ts'
import {
  type Selection,
  toArchiveKeys,
  toHashes,
  toPutInput,
  toSelection
} from '../archive/input.ts'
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
  const listeners = new ArchiveListeners()
  const arrivals = new Listeners<[string, Receipt[]]>()
  let closing: Promise<void> | undefined

  const puts = new GroupCommit(async (input) => {
    await setImmediate() // SQLite never waits, so a loop of writes would keep sockets and timers from running.
    const { added, confirmed, receipts } = file.change(() => addMessages(file, input))
    for (const topic of byTopic(receipts)) {
      arrivals.emit(topic)
    }
    listeners.added.emit(added)
    listeners.confirmed.emit(confirmed)
    return new Set(added.map(({ messageHash }) => messageHash))
  })

  /** Returns the file, unless the archive is closed or the call aborted. */
  function use({ signal }: ArchiveCallOptions = {}): SqliteFile {
    if (closing !== undefined) {
      throw new ClosedError('the archive')
    }
    signal?.throwIfAborted()
    return file
  }

  async function* walk(
    selection: Selection,
    { signal }: ArchiveCallOptions = {}
  ): AsyncGenerator<ArchivedMessage> {
    for (const message of walkMessages(use({ signal }), selection)) {
      yield message
      use({ signal })
    }
  }

  const archive: ChannelArchive = {
    reserveBytes: RESERVE_BYTES,
    async putMany(messages, options = {}) {
      use(options)
      return await puts.put(toPutInput(messages, options), [options.signal])
    },
    async has(hashes, options) {
      use(options)
      return toHashes(hashes).map((hash) => isStored(file, hash) || isDropped(file, hash))
    },
    async get(hashes, options) {
      use(options)
      return toHashes(hashes).map((hash) => readMessage(file, hash))
    },
    walk: (criteria, options) => walk(toSelection(criteria), options),
    walkKeys: (criteria, options) => toArchiveKeys(walk(toSelection(criteria), options)),
    count: async (options) => countMessages(use(options)),
    getCoverage: async (name, options) => use(options).get('coverage', name),
    getMark: async (key, options) => use(options).get('marks', key),
    async getMarks(prefix) {
      const keys = use().keys('marks', prefix)
      return new Map(keys.map((key) => [key, file.get('marks', key)]))
    },
    async setMark(key, value, options) {
      await archive.putMany([], { ...options, marks: { [key]: value } })
    },
    receipts: async (query) => readReceipts(use(), query),
    findReceipts: async (...args) => findReceipts(use(), ...args),
    lastSeq: async (topic) => use().get<number>('last_seqs', topic) ?? 0,
    updateReceipts: async (...args) => use().change(() => updateReceipts(file, ...args)),
    scrub: async () => use().scrub(),
    ...listeners.toMethods(use),
    onArrival: (listener) => arrivals.add((event) => listener(...event)),
    async close() {
      closing ??= puts.idle().then(() => file.close())
      await closing
    }
  }
  return archive
}
