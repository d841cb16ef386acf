import { assertText } from '../../base/lib/checks.ts'
import type { StorageError } from '../../errors.ts'
import { Database, visitDatabase } from '../lib/database.ts'
import { change, resultOf, storeOf } from '../lib/indexed-db.ts'
import type { OutboxEntry } from './entry.ts'
import { isReplacedBy, type OutboxStorage, type SavedKey } from './storage.ts'

/** Entries must be on disk before their message is sent. */
const STRICT: IDBTransactionOptions = { durability: 'strict' }
const VERSION = 2

/** Options for {@link indexedDbStorage}. */
export interface IndexedDbStorageOptions {
  /**
   * Called when the database is lost. `loss` gives the cause: a script `deleted` the database, a
   * newer version of the app `upgraded` it, or the browser `cleared` it.
   *
   * Setting this callback also changes how the storage reacts to a deletion. By default, it
   * recreates the database, empty. With a callback, it treats the deletion as a logout: all later
   * operations reject, and the database is not recreated.
   */
  readonly onLost?:
    | ((error: StorageError, loss: 'deleted' | 'upgraded' | 'cleared') => void)
    | undefined
}

/**
 * Creates an outbox storage that keeps entries in IndexedDB. It works in pages and workers, and all
 * tabs of the same origin share the entries.
 *
 * The database is opened on first use, and reopened if the browser closes it. Failed operations
 * reject with a {@link StorageError}, or with a {@link StorageFullError} if the disk is full or the
 * quota is exceeded.
 *
 * @param name - the database name. Use a different name for each network and account.
 * @throws an {@link InvalidArgumentError} if the name is empty
 *
 * @example
 * ```ts
 * const storage = indexedDbStorage('my-chat-outbox')
 * const outbox = await createOutbox({ lightPush, store, storage })
 * ```
 */
export function indexedDbStorage(
  name: string,
  options: IndexedDbStorageOptions = {}
): OutboxStorage {
  assertText('name', name)
  return createIndexedDbStorage(name, options)
}

/** @param ended - once it is aborted, operations reject with its reason instead of creating the database */
export function createIndexedDbStorage(
  name: string,
  { onLost }: IndexedDbStorageOptions,
  ended?: AbortSignal
): OutboxStorage {
  const database = new Database(name, {
    version: VERSION,
    upgrade(...args) {
      ended?.throwIfAborted()
      upgrade(...args)
    },
    survives: onLost ? ['cleared'] : ['cleared', 'deleted', 'upgraded'],
    onLost
  })

  function read<T>(store: string, request: (store: IDBObjectStore) => IDBRequest): Promise<T> {
    return database.use((opened) => resultOf(request(storeOf(opened, store))))
  }

  function write<T>(
    operation: (
      entries: IDBObjectStore,
      messages: IDBObjectStore,
      keys: IDBObjectStore
    ) => Promise<T>
  ): Promise<T> {
    return database.use((opened) =>
      change(opened, ['entries', 'messages', 'keys'], operation, STRICT)
    )
  }

  return {
    // A tab of an older version cannot open the database any more, but still holds the lock of its scope.
    scope: `indexed-db-${VERSION}/${name}`,
    keepsKeys: true,
    add: (entry, message, key) =>
      write(async (entries, messages, keys) => {
        const first = key && (await findByKey(keys, key.name, entry.enqueuedAtMs))
        const existing = (await findById(entries, (first ?? entry).id)) ?? first
        if (existing !== undefined) {
          return existing
        }
        messages.put(message, entry.id)
        const added = { ...entry, seq: await resultOf<number>(entries.add(entry)) }
        if (key !== undefined) {
          keys.put({ ...key, entry: added })
        }
        return added
      }),
    put: (entry, dropContent) =>
      write(async (entries, messages) => {
        if (!isReplacedBy(await resultOf(entries.get(entry.seq)), entry)) {
          return false
        }
        entries.put(entry)
        if (dropContent) {
          messages.delete(entry.id)
        }
        return true
      }),
    entries: () => read('entries', (entries) => entries.getAll()),
    entry: (id) => read('entries', (entries) => entries.index('id').get(id)),
    message: (id) => read('messages', (messages) => messages.get(id)),
    remove: (ids) =>
      write(async (entries, messages, keys) => {
        for (const id of ids) {
          const entry = await findById(entries, id)
          if (entry !== undefined) {
            entries.delete(entry.seq)
            messages.delete(id)
            const saved = await resultOf<SavedKey | undefined>(keys.get(entry.key ?? ''))
            if (saved?.entry.id === id) {
              keys.put({ ...saved, entry })
            }
          }
        }
      }),
    close: () => database.close()
  }
}

/** Returns the entries of an outbox, without creating its database. */
export async function readEntries(name: string): Promise<OutboxEntry[]> {
  const read = (opened: IDBDatabase): Promise<OutboxEntry[]> =>
    resultOf(storeOf(opened, 'entries').getAll())
  return (await visitDatabase(name, { version: VERSION, upgrade }, read)) ?? []
}

/** Deletes some entries, with their content and their keys. Writes nothing, so it works when the quota is full. */
export async function forgetEntries(
  name: string,
  isMatch: (entry: OutboxEntry) => boolean
): Promise<void> {
  const forget = async (
    entries: IDBObjectStore,
    messages: IDBObjectStore,
    keys: IDBObjectStore
  ): Promise<void> => {
    for (const entry of await resultOf<OutboxEntry[]>(entries.getAll())) {
      if (isMatch(entry)) {
        entries.delete(entry.seq)
        messages.delete(entry.id)
      }
    }
    for (const key of await resultOf<SavedKey[]>(keys.getAll())) {
      if (isMatch(key.entry)) {
        keys.delete(key.name)
      }
    }
  }
  await visitDatabase(name, { version: VERSION, upgrade }, (opened) =>
    change(opened, ['entries', 'messages', 'keys'], forget, STRICT)
  )
}

function findById(entries: IDBObjectStore, id: string): Promise<OutboxEntry | undefined> {
  return resultOf(entries.index('id').get(id))
}

/** Deletes the expired keys first. */
async function findByKey(
  keys: IDBObjectStore,
  name: string,
  nowMs: number
): Promise<OutboxEntry | undefined> {
  const expired = keys.index('untilMs').getAllKeys(IDBKeyRange.upperBound(nowMs, true))
  for (const other of await resultOf<string[]>(expired)) {
    keys.delete(other)
  }
  return (await resultOf<SavedKey | undefined>(keys.get(name)))?.entry
}

function upgrade({ result }: IDBOpenDBRequest, oldVersion: number): void {
  if (oldVersion === 0) {
    const entries = result.createObjectStore('entries', { keyPath: 'seq', autoIncrement: true })
    entries.createIndex('id', 'id', { unique: true })
    result.createObjectStore('messages')
  }
  result.createObjectStore('keys', { keyPath: 'name' }).createIndex('untilMs', 'untilMs')
}
