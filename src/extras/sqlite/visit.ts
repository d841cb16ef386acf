import { existsSync } from 'node:fs'
import { hasErrorCode } from '../../errors.ts'
import { isCoverageOf } from '../archive/retention.ts'
import type { StorageContents } from '../channel/session/stores.ts'
import type { OutboxEntry } from '../outbox/entry.ts'
import { toFileId } from './file-lock.ts'
import { findOpenFile, inTurn, openNow } from './open-file.ts'
import { createSqliteArchive } from './sqlite-archive.ts'
import type { SqliteFile } from './sqlite-file.ts'
import { createSqliteOutbox } from './sqlite-outbox.ts'

/** See {@link ChannelStorage.visit}. If the last channel closes the file meanwhile, the task runs again. */
export function visitFile<T>(
  path: string,
  task: (contents: StorageContents) => Promise<T>
): Promise<T | undefined> {
  const run = (file: SqliteFile): Promise<T> =>
    task({
      archive: createSqliteArchive(file),
      outbox: createSqliteOutbox(file, path),
      forgetEntries: async (topic) => file.change(() => forgetEntries(file, topic)),
      forgetMessages: async (topic, marks) => file.change(() => forgetMessages(file, topic, marks))
    })
  return inTurn(async () => {
    if (!existsSync(path)) {
      return undefined
    }
    const open = findOpenFile(toFileId(path))
    try {
      if (open !== undefined) {
        return await run(open)
      }
    } catch (error) {
      if (!hasErrorCode(error, 'ERR_CLOSED')) {
        throw error
      }
    }
    const file = await openNow(path)
    return await run(file).finally(() => file.close())
  })
}

function forgetEntries(file: SqliteFile, topic: string): void {
  const idsIn = (table: string): string[] =>
    file
      .values<OutboxEntry>(`SELECT value FROM ${table}`)
      .flatMap(({ id, contentTopic }) => (contentTopic === topic ? id : []))
  for (const id of idsIn('outbox_entries')) {
    file.run('DELETE FROM outbox_entries WHERE id = ?', id)
    file.set('outbox_messages', id, undefined)
  }
  const keyed = idsIn('outbox_keys').map((id) => JSON.stringify(id))
  // A text is passed as JSON, so the list has to be read twice.
  file.run(
    "DELETE FROM outbox_keys WHERE id IN (SELECT value FROM json_each(? ->> '$'))",
    JSON.stringify(keyed)
  )
}

function forgetMessages(file: SqliteFile, topic: string, marks: readonly string[]): void {
  file.run('DELETE FROM messages WHERE topic = ?', topic)
  file.run('DELETE FROM receipts WHERE topic = ?', topic)
  file.run('DELETE FROM receipt_names WHERE topic = ?', topic)
  file.set('last_seqs', topic, undefined)
  for (const name of file.keys('coverage').filter((one) => isCoverageOf(topic, one))) {
    file.set('coverage', name, undefined)
  }
  for (const key of marks) {
    file.set('marks', key, undefined)
  }
}
