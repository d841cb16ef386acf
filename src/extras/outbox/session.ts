import { type Pauses, retry } from '../../base/lib/async/backoff.ts'
import type { Semaphore } from '../../base/lib/async/concurrency.ts'
import { definedOnly } from '../../base/lib/checks.ts'
import type { NewestStored } from '../../base/peers/newest-stored.ts'
import { StorageError } from '../../errors.ts'
import { isFinished, isRetryable, type OutboxEntry } from './entry.ts'
import type { EntryList } from './entry-list.ts'
import type { OutboxParts, OutboxSettings } from './options.ts'

const NO_DETAILS = {
  reason: undefined,
  statusCode: undefined,
  detail: undefined,
  isOperatorsReason: undefined,
  nextAttemptAtMs: undefined,
  waitingUntilMs: undefined,
  needsProof: undefined,
  isCancelled: undefined
} as const

/** A change to an entry. Omitted details of the last attempt are deleted. */
export type EntryChange = Partial<
  Pick<
    OutboxEntry,
    | keyof typeof NO_DETAILS
    | 'state'
    | 'enqueuedAtMs'
    | 'attempts'
    | 'sent'
    | 'isRetried'
    | 'finishedAtMs'
  >
>

/** The time during which this tab is the one that sends. Only a session changes unfinished entries, but any tab can cancel one. */
export interface OutboxSession {
  /** It sends only the entries with this `clusterId`. */
  readonly clusterId?: number | undefined
  readonly components: OutboxParts
  readonly settings: OutboxSettings
  readonly entries: EntryList
  readonly pauses: Pauses
  /** Limit the concurrent requests. Look-ups count as ordered. Large messages leave a place for small ones, which a node may still take. */
  readonly semaphores: Readonly<Record<'ordered' | 'unordered' | 'large' | 'forgetting', Semaphore>>
  /** Returns a timestamp that no other message has. */
  readonly nextTimestamp: () => bigint
  /** Has the messages of earlier sessions. They may be dated ahead of the clock, and a new light node doesn't know them. */
  readonly earlier: NewestStored
  /** Reports changed entries to other tabs. */
  readonly notifyTabs: (ids: readonly string[]) => void
  /** Reports that a store node has answered about a content topic. */
  readonly onAnswer: (contentTopic: string) => void
  /** Reads an entry that another tab has written. */
  readonly reload: (id: string) => Promise<void>
  /** Cancels an entry, and deletes its content. */
  readonly drop: (id: string) => Promise<unknown>
  /** Stops sending. */
  readonly signal: AbortSignal
  /** Aborted once another tab may send, or has changed the entry of this delivery. Nothing may be written afterwards. */
  readonly lost: AbortSignal
}

/** Returns the next revision of an entry. */
export function changeEntry(entry: OutboxEntry, change: EntryChange): OutboxEntry {
  return definedOnly({ ...entry, ...NO_DETAILS, ...change, revision: entry.revision + 1 })
}

/** Changes an entry in the storage, then in memory, then in other tabs. Rejects if the storage does. Returns the new entry. */
export async function writeEntry(
  { components, entries, notifyTabs, reload, lost }: OutboxSession,
  entry: OutboxEntry,
  change: EntryChange
): Promise<OutboxEntry> {
  lost.throwIfAborted()
  const changed = changeEntry(entry, change)
  const dropContent = isFinished(changed) && !isRetryable(changed)
  if ((await components.storage.put(changed, dropContent)) === false) {
    const stored = await components.storage.entry(entry.id)
    if (stored !== undefined) {
      await (stored.heldBy && reload(stored.heldBy))
      lost.throwIfAborted()
      entries.overrule(stored) // Another tab was faster. This aborts `lost`.
    } else if (change.attempts !== undefined) {
      throw new StorageError('lost', 'the message was deleted from the outbox')
    }
  }
  lost.throwIfAborted()
  entries.set(changed)
  notifyTabs([changed.id])
  return changed
}

/** Like {@link writeEntry}, but retries until it succeeds, because the result of a request must not be lost. */
export async function saveEntry(
  session: OutboxSession,
  entry: OutboxEntry,
  change: EntryChange
): Promise<OutboxEntry> {
  return await retry(session.pauses, () => writeEntry(session, entry, change), session.lost)
}
