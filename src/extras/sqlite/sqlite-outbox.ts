import type { OutboxEntry } from '../outbox/entry.ts'
import { isReplacedBy, type OutboxStorage } from '../outbox/storage.ts'
import { encode } from './records.ts'
import type { SqliteFile } from './sqlite-file.ts'

/** Keeps the entries of an outbox in the file of an archive, which closes it. */
export function createSqliteOutbox(file: SqliteFile, scope: string): OutboxStorage {
  function read(id: string): OutboxEntry | undefined {
    return file.values<OutboxEntry>('SELECT value FROM outbox_entries WHERE id = ?', id)[0]
  }

  function write(entry: OutboxEntry): void {
    file.run('REPLACE INTO outbox_entries VALUES (?, ?, ?)', entry.seq, entry.id, encode(entry))
  }

  return {
    scope,
    keepsKeys: true,
    add: async (entry, message, key) =>
      file.change(() => {
        file.run('DELETE FROM outbox_keys WHERE until_ms < ?', entry.enqueuedAtMs)
        const first =
          key &&
          file.values<OutboxEntry>('SELECT value FROM outbox_keys WHERE name = ?', key.name)[0]
        const existing = read((first ?? entry).id) ?? first
        if (existing !== undefined) {
          return existing
        }
        const [last] = file.run<{ seq: number }>(
          "SELECT seq FROM sqlite_sequence WHERE name = 'outbox_entries'"
        )
        const added = { ...entry, seq: (last?.seq ?? 0) + 1 }
        write(added)
        file.set('outbox_messages', entry.id, message)
        if (key !== undefined) {
          file.run(
            'INSERT INTO outbox_keys VALUES (?, ?, ?, ?)',
            key.name,
            key.untilMs,
            added.id,
            encode(added)
          )
        }
        return added
      }),
    put: async (entry, dropContent) =>
      file.change(() => {
        if (!isReplacedBy(read(entry.id), entry)) {
          return false
        }
        write(entry)
        if (dropContent) {
          file.set('outbox_messages', entry.id, undefined)
        }
        return true
      }),
    entries: async () => file.values('SELECT value FROM outbox_entries ORDER BY seq'),
    entry: async (id) => read(id),
    message: async (id) => file.get('outbox_messages', id),
    remove: async (ids) =>
      file.change(() => {
        for (const id of ids) {
          const entry = read(id)
          if (entry?.key !== undefined) {
            file.run(
              'UPDATE outbox_keys SET value = ? WHERE name = ? AND id = ?',
              encode(entry),
              entry.key,
              id
            )
          }
          file.run('DELETE FROM outbox_entries WHERE id = ?', id)
          file.set('outbox_messages', id, undefined)
        }
      }),
    async close() {}
  }
}
