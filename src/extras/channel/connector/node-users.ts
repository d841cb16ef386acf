import { delay } from '../../../base/lib/async/deadline.ts'
import type { LightNode } from '../../../node/light-node.ts'

/** How long a node stays open for a session that has not got its own yet, and may get this one. */
const HANDOVER_MS = 5_000
const STEP_MS = 100

/** A session that has got a node from `connect`. */
export interface NodeUser {
  /** The highest `maxMessageBytes` of its channels. */
  readonly maxMessageBytes: () => number
}

/** `connect` may return the same node to several sessions. */
const users = /* @__PURE__ */ new WeakMap<LightNode, Set<NodeUser>>()

/**
 * Adds a user to a node. Returns a function that removes it, and closes the node if it was the last.
 *
 * @param isAwaited - whether another session of this tab has no node yet
 */
export function addUser(
  node: LightNode,
  user: NodeUser,
  isAwaited: () => boolean
): () => Promise<void> {
  const all = users.get(node) ?? new Set()
  users.set(node, all.add(user))
  const remove = async (): Promise<void> => {
    for (let ms = 0; ms < HANDOVER_MS && all.size === 1 && isAwaited(); ms += STEP_MS) {
      await delay(STEP_MS)
    }
    all.delete(user)
    if (all.size === 0) {
      await node.close()
    }
  }
  return async () => {
    if (isAwaited()) {
      remove().catch(() => {}) // Closing a channel does not wait for another one.
    } else {
      await remove()
    }
  }
}

/** Returns the size of the largest message that the network or any user of a node allows. */
export function findLargestLimit(node: LightNode): number {
  const limits = [...(users.get(node) ?? [])].map((user) => user.maxMessageBytes())
  return Math.max(node.servicePeers.maxMessageBytes ?? 0, ...limits)
}
