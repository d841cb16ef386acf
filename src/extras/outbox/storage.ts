import { createRequestId } from '../../base/lib/bytes.ts'
import type { OutboxEntry, OutboxMessage } from './entry.ts'

/** The `key` of {@link Outbox.enqueue}, as a storage gets it. */
export interface OutboxKey {
  /** A hash of the key and its topic, in hexadecimal. */
  readonly name: string
  /** The key has expired when an entry with a later `enqueuedAtMs` is added. */
  readonly untilMs: number
}

/** A key with its entry, as that was when it was added or removed. */
export interface SavedKey extends OutboxKey {
  readonly entry: OutboxEntry
}

/**
 * Where an outbox keeps its entries. All values are structured-cloneable (`bigint` included) and must be returned unchanged.
 * Operations take effect in the order of their calls. Each is atomic, and resolves once its effect is durable.
 */
export interface OutboxStorage {
  /** Identifies the data. Of all outboxes with the same scope, only one sends at a time. */
  readonly scope: string
  /** True if `add` honours its `key`. Otherwise the outbox refuses keys. */
  readonly keepsKeys?: boolean | undefined
  /**
   * Adds an entry with its content, and assigns the next `seq`.
   *
   * @param key - is saved in the same transaction, and outlives the entry
   * @returns the new entry, or the existing one if its key or id is taken. For the key of a removed entry, its last state
   */
  add(
    entry: Omit<OutboxEntry, 'seq'>,
    message: OutboxMessage,
    key?: OutboxKey
  ): Promise<OutboxEntry>
  /**
   * Replaces an entry, unless it was removed or the stored one has the same `revision` or a higher one: another tab was faster.
   * `dropContent` deletes its content in the same transaction.
   *
   * @returns false if the entry was not replaced. Any other result counts as replaced
   */
  put(entry: OutboxEntry, dropContent: boolean): Promise<unknown>
  /** Returns all entries, ordered by `seq`. */
  entries(): Promise<OutboxEntry[]>
  /** Returns one entry, if it exists. */
  entry(id: string): Promise<OutboxEntry | undefined>
  /** Returns the content of an entry, if it has not been dropped. */
  message(id: string): Promise<OutboxMessage | undefined>
  /** Deletes entries and their content. */
  remove(ids: readonly string[]): Promise<void>
  /** Releases all resources. The storage may be used again, and closed again. */
  close(): Promise<void>
}

/** Tells whether {@link OutboxStorage.put} may replace an entry. */
export function isReplacedBy(stored: OutboxEntry | undefined, entry: OutboxEntry): boolean {
  return stored?.seq === entry.seq && stored.id === entry.id && stored.revision < entry.revision
}

/**
 * Keeps entries in memory, for tests and for Node processes that may lose them. Each call creates a separate storage.
 *
 * @example
 * ```ts
 * const outbox = await createOutbox({ lightPush, store, storage: memoryStorage() })
 * ```
 */
export function memoryStorage(): OutboxStorage {
  const entries = new Map<string, OutboxEntry>()
  const messages = new Map<string, OutboxMessage>()
  const keys = new Map<string, SavedKey>()
  let seq = 0
  return {
    scope: `memory/${createRequestId()}`,
    keepsKeys: true,
    async add(entry, message, key) {
      for (const { name, untilMs } of keys.values()) {
        if (untilMs >= entry.enqueuedAtMs) {
          break
        }
        keys.delete(name)
      }
      const first = key && keys.get(key.name)?.entry
      const existing = entries.get((first ?? entry).id) ?? first
      if (existing !== undefined) {
        return existing
      }
      const added = { ...entry, seq: ++seq }
      entries.set(added.id, structuredClone(added))
      messages.set(added.id, structuredClone(message))
      if (key !== undefined) {
        keys.set(key.name, { ...key, entry: added })
      }
      return added
    },
    async put(entry, dropContent) {
      if (!isReplacedBy(entries.get(entry.id), entry)) {
        return false
      }
      entries.set(entry.id, structuredClone(entry))
      if (dropContent) {
        messages.delete(entry.id)
      }
      return true
    },
    entries: async () => structuredClone([...entries.values()]),
    entry: async (id) => structuredClone(entries.get(id)),
    message: async (id) => structuredClone(messages.get(id)),
    async remove(ids) {
      for (const id of ids) {
        const entry = entries.get(id)
        const saved = keys.get(entry?.key ?? '')
        if (entry !== undefined && saved?.entry.id === id) {
          keys.set(saved.name, { ...saved, entry })
        }
        entries.delete(id)
        messages.delete(id)
      }
    },
    async close() {}
  }
}
