import { assertKnownKeys, assertText } from '../../base/lib/checks.ts'
import { hasErrorCode } from '../../errors.ts'
import { deleteDatabase } from '../lib/database.ts'
import { announceDeletion } from '../lib/deletion-notice.ts'
import { toPostsDatabases } from '../lib/storage-names.ts'
import { forgetEntries } from '../outbox/indexed-db-storage.ts'
import { toAccount } from './owner.ts'
import { locatePosts } from './post-storage.ts'
import { clearQueues } from './queues.ts'
import type { DeletePostsOptions } from './types.ts'

/**
 * Deletes the pending posts of a storage in all tabs, typically to log the user out. Those that
 * haven't been sent yet never will be.
 *
 * @param storage - the name that you passed to {@link createPoster} or `usePost`
 * @param options - deletes only the posts of one account. Leave it out to delete those of all
 * @throws an {@link InvalidArgumentError} if an argument is invalid
 * @throws a {@link StorageError} with the reason `blocked` if a frozen tab keeps the database open.
 * The browser deletes the database once that tab resumes or is closed.
 */
export async function deletePendingPosts(
  storage: string,
  options?: DeletePostsOptions
): Promise<void> {
  assertText('storage', storage)
  assertKnownKeys(options ?? {}, ['account'])
  const account = options && toAccount(options.account)
  if (account instanceof Error) {
    throw account
  }
  clearQueues(storage, account)
  try {
    if (account === undefined) {
      await Promise.all(toPostsDatabases(storage).map(deleteInAllTabs))
    } else if (account === null) {
      await deleteInAllTabs(locatePosts(storage, account).database)
    } else {
      const { database, scope } = locatePosts(storage, account)
      announceDeletion(scope)
      await forgetEntries(database, (entry) => entry.account === account)
    }
  } catch (error) {
    if (!hasErrorCode(error, 'ERR_STORAGE') || error.reason !== 'unavailable') {
      throw error
    }
  }
}

async function deleteInAllTabs(database: string): Promise<void> {
  announceDeletion(database)
  await deleteDatabase(database)
}
