import { toPostsDatabases } from '../lib/storage-names.ts'
import type { DurableOutbox } from '../outbox/durable-outbox.ts'
import { createIndexedDbStorage } from '../outbox/indexed-db-storage.ts'
import { createSettings } from '../outbox/options.ts'
import { openOutbox } from '../outbox/outbox.ts'
import { memoryStorage, type OutboxStorage } from '../outbox/storage.ts'
import type { Owner } from './owner.ts'

/** logos-delivery accepts a post with a wrong timestamp, and drops it without a word. A third copy would fare no better. */
const MAX_ABSENT = 2

/** Opens an outbox that sends nothing until it gets a route. Without a storage, it keeps its entries in memory. */
export function openPostOutbox(storage: OutboxStorage | undefined): Promise<DurableOutbox> {
  const settings = createSettings(
    { confirm: 'stored', restamp: true, maxMessageBytes: Infinity }, // Posts are checked when they are encoded.
    { locks: undefined, maxAbsent: MAX_ABSENT, ...(!storage && { createChannel: undefined }) }
  )
  return openOutbox({ storage: storage ?? memoryStorage() }, settings)
}

/** Where the posts of an account are saved, and the name under which its tabs talk. */
export function locatePosts(
  storage: string,
  account: Owner['account']
): { database: string; scope: string } {
  const [withoutAccount, ofAccounts] = toPostsDatabases(storage)
  return account === null
    ? { database: withoutAccount, scope: withoutAccount }
    : { database: ofAccounts, scope: JSON.stringify([ofAccounts, account]) }
}

/** Creates an outbox storage with the entries of one account. See {@link createIndexedDbStorage}. */
export function createPostStorage(
  storage: string,
  account: Owner['account'],
  onLost: () => void,
  ended: AbortSignal
): OutboxStorage {
  const { database, scope } = locatePosts(storage, account)
  const all = createIndexedDbStorage(database, { onLost }, ended)
  return account === null
    ? all
    : {
        ...all,
        scope: all.scope + scope,
        add: (entry, message) => all.add({ ...entry, account }, message),
        entries: async () => (await all.entries()).filter((entry) => entry.account === account)
      }
}
