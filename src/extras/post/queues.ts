// The queues of this tab. Each storage has one for each account, and so has each light node for the posts that aren't saved.

import type { ServicePeers } from '../../base/peers/service-peers.ts'
import type { ClientReader } from '../../store/store-client.ts'
import type { Owner } from './owner.ts'
import { PostQueue } from './post-queue.ts'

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

/** Forgets the posts of one account of a storage, or those of all. */
export function clearQueues(storage: string, account: Owner['account'] | undefined): void {
  for (const [id, queue] of BY_STORAGE.get(storage) ?? []) {
    if (account === undefined || account === id) {
      queue.clear()
    }
  }
}
