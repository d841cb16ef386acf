import { createRequestId } from '../../base/lib/bytes.ts'
import type { OutboxEntry, OutboxMessage } from './entry.ts'

/** The `key` option of {@link Outbox.enqueue}, in the form that is passed to the storage. */
export interface OutboxKey {
  /** A hex-encoded hash of the key and its topic. */
  readonly name: string
  /**
   * When this idempotency key expires, in milliseconds since the Unix epoch. The storage doesn't
   * compare this time with the clock. Instead, the key expires when an entry is added whose
   * `enqueuedAtMs` is later than this time.
   */
  readonly untilMs: number
}

/** A key with its entry, as that was when it was added or removed. */
export interface SavedKey extends OutboxKey {
  readonly entry: OutboxEntry
}

/**
 * The storage in which an outbox keeps its entries.
 *
 * All values are structured-cloneable, may contain `bigint`s, and must be returned unchanged.
 * Operations take effect in the order in which they are called. Each operation is atomic, and
 * resolves once its effect is durable.
 */
export interface OutboxStorage {
  /**
   * Identifies the data that this storage reads and writes. Among outboxes that share a scope, only
   * one sends at a time.
   */
  readonly scope: string
  /**
   * Whether `add` supports its `key` parameter. If not, the outbox rejects messages that are
   * enqueued with a key.
   */
  readonly keepsKeys?: boolean | undefined
  /**
   * Adds an entry and its message, and assigns the entry the next sequence number (`seq`).
   *
   * @param key - the idempotency key to save in the same transaction. The key is kept after the
   * entry is removed.
   * @returns the new entry, or the existing entry if `key` or `entry.id` is already in use. If
   * `key` belongs to an entry that has been removed, the result is the last version of that entry.
   */
  add(
    entry: Omit<OutboxEntry, 'seq'>,
    message: OutboxMessage,
    key?: OutboxKey
  ): Promise<OutboxEntry>
  /**
   * Replaces an entry. Does nothing if the entry was removed, or if the stored entry has the same
   * or a higher `revision`, which means that another tab updated it first.
   *
   * If `dropContent` is true, the entry's content is deleted in the same transaction.
   *
   * @returns `false` if the entry was not replaced. Any other value means that it was replaced.
   */
  put(entry: OutboxEntry, dropContent: boolean): Promise<unknown>
  /** Returns all entries, ordered by `seq`. */
  entries(): Promise<OutboxEntry[]>
  /** Returns one entry, if it exists. */
  entry(id: string): Promise<OutboxEntry | undefined>
  /**
   * Returns the message that belongs to an entry, unless it has been deleted (see `dropContent` in
   * {@link OutboxStorage.put}).
   */
  message(id: string): Promise<OutboxMessage | undefined>
  /** Deletes entries and their content. */
  remove(ids: readonly string[]): Promise<void>
  /**
   * Releases all resources. If you use the storage again afterwards, it reopens, and you need to
   * close it again.
   */
  close(): Promise<void>
}

/** Tells whether {@link OutboxStorage.put} may replace an entry. */
export function isReplacedBy(stored: OutboxEntry | undefined, entry: OutboxEntry): boolean {
  return stored?.seq === entry.seq && stored.id === entry.id && stored.revision < entry.revision
}

/**
 * Creates an outbox storage that keeps entries in memory. Use it in tests, and in Node.js processes
 * that can afford to lose their entries. Each call creates a separate storage.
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
