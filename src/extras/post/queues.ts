// The queues of this tab. Each storage has one for each account, and so has each light node for the posts that aren't saved.

import { assertKnownKeys, assertText } from '../../base/lib/checks.ts'
import type { ServicePeers } from '../../base/peers/service-peers.ts'
import { hasErrorCode } from '../../errors.ts'
import type { ClientReader } from '../../store/store-client.ts'
import { deleteDatabase } from '../lib/database.ts'
import { announceDeletion } from '../lib/deletion-notice.ts'
import { toPostsDatabases } from '../lib/storage-names.ts'
import { forgetEntries } from '../outbox/indexed-db-storage.ts'
import { type Owner, toAccount } from './owner.ts'
import { PostQueue } from './post-queue.ts'
import { locatePosts } from './post-storage.ts'
import type { DeletePostsOptions } from './types.ts'

type ByAccount = Map<Owner['account'], PostQueue>

const BY_STORAGE = /* @__PURE__ */ new Map<string, ByAccount>()
const BY_NODE = /* @__PURE__ */ new WeakMap<ServicePeers, ByAccount>()
/** The queues that have used a light node. */
const USERS = /* @__PURE__ */ new WeakMap<ServicePeers, Set<PostQueue>>()

/** @param peers - required without a storage */
export function findQueue(owner: Owner, peers: ServicePeers | undefined): PostQueue {
  const { storage, account } = owner
  const all = (storage === false ? BY_NODE : BY_STORAGE) as Map<unknown, ByAccount>
  const queues: ByAccount = all.get(storage || peers) ?? new Map()
  const queue = queues.get(account) ?? new PostQueue(owner)
  all.set(storage || peers, queues.set(account, queue))
  return queue
}

/** Lets a queue send through the light node of a client. */
export function lendNode(queue: PostQueue, store: ClientReader, topics: readonly string[]): void {
  const peers = store.servicePeers
  switchAccount(peers, queue.owner.storage, queue.owner.account)
  USERS.set(peers, (USERS.get(peers) ?? new Set()).add(queue))
  queue.sender.use(store, topics)
}

/** Tells the other accounts of a light node that it may have a new login. Posts without an account count only in the same storage. */
export function switchAccount(
  peers: ServicePeers,
  storage: Owner['storage'],
  account: Owner['account'] | undefined
): void {
  for (const { owner, sender } of USERS.get(peers) ?? []) {
    if (owner.account !== account && (owner.storage === storage || (owner.account && account))) {
      sender.supersede(peers)
    }
  }
}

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
  BY_STORAGE.get(storage)?.forEach((queue, id) => {
    if (account === undefined || account === id) {
      queue.clear()
    }
  })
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
