import { assertText } from '../../../base/lib/checks.ts'
import { deleteDatabase } from '../../lib/database.ts'
import { announceDeletion } from '../../lib/deletion-notice.ts'
import { toPostsDatabases } from '../../lib/storage-names.ts'
import { createDeletedError, tabSessions } from '../session/session.ts'
import { type TabEvent, toScope } from '../tabs/tab-messages.ts'

/**
 * Deletes a storage, typically to log the user out. Closes the storage's channels in all tabs, then
 * deletes its messages, including unsent ones, the key pair named `{name}/keys`, and the pending posts
 * that posters have saved under the same name, for any account.
 *
 * @param name - the `storage` name that you passed to {@link openChannel}
 * @throws a {@link StorageError} with the reason `blocked` if a frozen tab keeps a database open.
 * The browser deletes the database once that tab resumes or is closed.
 *
 * @example
 * ```ts
 * await deleteStorage('team-chat')
 * ```
 */
export async function deleteStorage(name: string): Promise<void> {
  assertText('name', name)
  const databases = [name, `${name}/outbox`, `${name}/keys`, ...toPostsDatabases(name)]
  // This comes first. A later notice would end the login with which another tab reacts to this logout.
  databases.forEach(announceDeletion)
  // A tab notices the deletion itself only while its connection to the database is open.
  const tabs = new BroadcastChannel(toScope(name))
  tabs.postMessage({ type: 'delete' } satisfies TabEvent)
  tabs.close()
  const session = tabSessions.get(name)
  session?.ending.abort(createDeletedError())
  await session?.opening.catch(() => {}) // It could still create a database.
  await Promise.all(databases.map((database) => deleteDatabase(database)))
}
