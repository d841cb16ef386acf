import { isRetryable, type OutboxEntry, type Relation } from './entry.ts'
import { toUnrelayed } from './push-entry.ts'
import { changeEntry } from './session.ts'
import type { OutboxStorage } from './storage.ts'

/** Returns the revision of a finished entry that makes the outbox send it again. */
export function toRetried(entry: OutboxEntry, nowMs: number): OutboxEntry {
  const state = entry.state === 'unknown' ? 'sending' : entry.state
  return changeEntry(entry, {
    state: state === 'failed' ? 'queued' : state,
    enqueuedAtMs: nowMs,
    isRetried: true,
    finishedAtMs: undefined
  })
}

/** Returns the last revision of a finished entry whose message a store node turns out to have. */
export function toConfirmed(entry: OutboxEntry): OutboxEntry {
  return changeEntry(entry, { ...toUnrelayed(entry), state: 'stored' })
}

/** Returns the last revision of an entry that the user has stopped; see {@link cancelEntry}. */
export function toCancelled(entry: OutboxEntry, dropContent: boolean, nowMs: number): OutboxEntry {
  const state =
    entry.state === 'sending' ? 'unknown' : entry.state === 'queued' ? 'failed' : entry.state
  const isKept = !dropContent && state !== 'failed'
  return changeEntry(entry, {
    ...(isKept && { reason: 'unconfirmed', detail: 'sending was cancelled' }),
    state,
    isCancelled: true,
    finishedAtMs: nowMs
  })
}

/** What any tab may add to an entry. The published type of {@link OutboxEntry} lacks these fields, so they can't be picked. */
export interface Amendment {
  readonly relation?: Relation | undefined
  readonly heldBy?: string | undefined
  readonly clusterId?: number | undefined
  readonly addresses?: readonly string[] | undefined
}

/** Changes an entry in the storage, whatever its state, unless it has a cluster. Returns the new entry, or undefined if there is none. */
export async function amendEntry(
  storage: OutboxStorage,
  id: string,
  amendment: Amendment
): Promise<OutboxEntry | undefined> {
  for (;;) {
    const entry = await storage.entry(id)
    if (entry?.clusterId !== undefined) {
      return entry // Another tab has found the cluster first, and may be sending already.
    }
    const amended = entry && { ...entry, ...amendment, revision: entry.revision + 1 }
    if (amended === undefined || (await storage.put(amended, false)) !== false) {
      return amended
    }
  }
}

/**
 * Ends an entry in the storage, from any tab. A delivery saves each attempt before it sends, and only one of two changes of a revision
 * is accepted. So an entry that ends as `failed` is with no node, and is never sent again.
 *
 * @param dropContent - otherwise the content of a message that may have left is kept, so that it can be shown and retried
 * @returns the final entry, or undefined if there is none
 */
export async function cancelEntry(
  storage: OutboxStorage,
  id: string,
  dropContent: boolean,
  nowMs: number
): Promise<OutboxEntry | undefined> {
  for (;;) {
    const entry = await storage.entry(id)
    const isDelivered = entry?.state === 'stored' && !(dropContent && !entry.finishedAtMs)
    if (!entry || isDelivered || (entry.isCancelled && !(dropContent && isRetryable(entry)))) {
      return entry
    }
    const cancelled = toCancelled(entry, dropContent, nowMs)
    if ((await storage.put(cancelled, !isRetryable(cancelled))) !== false) {
      return cancelled
    }
  }
}
