import { groupBy } from '../../base/lib/group-by.ts'
import { LimitExceededError } from '../../errors.ts'
import type { NewEntry } from './enqueue.ts'
import { isFinished, isRetryable, type OutboxEntry } from './entry.ts'
import type { OutboxSettings } from './options.ts'
import { type EntryChange, type OutboxSession, saveEntry } from './session.ts'
import { dropWithdrawn, findWithdrawals } from './withdrawals.ts'

/** What an entry waits for, or how it has ended. Each kind has limits of its own, so that none displaces another. */
export type EntryKind = 'unsent' | 'published' | 'done' | 'unconfirmed' | 'failed'

export function kindOf(entry: NewEntry): EntryKind {
  const { state, reason, isCancelled } = entry
  const isPublished = state === 'published' || state === 'stored'
  if (!isFinished(entry as OutboxEntry)) {
    return isPublished ? 'published' : 'unsent'
  }
  if (!isRetryable(entry as OutboxEntry)) {
    return 'done'
  }
  const isUnconfirmed = isPublished && (reason === 'unconfirmed' || reason === 'too-old')
  return isUnconfirmed || isCancelled ? 'unconfirmed' : 'failed'
}

/** Returns an error if the entries of a kind are too many, or too large. */
export function findExcess(
  entries: readonly NewEntry[],
  kind: EntryKind,
  { maxEntries, maxBytes }: OutboxSettings
): LimitExceededError | undefined {
  const counted = entries.filter((entry) => kindOf(entry) === kind)
  if (counted.length > maxEntries) {
    return new LimitExceededError(`the outbox is full (maxEntries is ${maxEntries})`, maxEntries)
  }
  return counted.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0) > maxBytes
    ? new LimitExceededError(
        `the message would take the outbox over its limit of ${maxBytes} bytes`,
        maxBytes
      )
    : undefined
}

/** Saves the final state of an entry, and removes the oldest finished entries if there are too many. */
export async function finishEntry(
  session: OutboxSession,
  entry: OutboxEntry,
  change: EntryChange
): Promise<undefined> {
  await saveEntry(session, entry, { ...change, finishedAtMs: session.settings.clock() })
  await session.semaphores.forgetting.run(() => forgetOldest(session), undefined)
}

/** Drops withdrawn entries, and removes the oldest finished ones of each kind that has passed its limits. */
async function forgetOldest({
  components,
  settings,
  entries,
  notifyTabs,
  drop
}: OutboxSession): Promise<void> {
  const oldest = [...groupBy(entries.finished().reverse(), kindOf)].flatMap(([kind, all]) => {
    let bytes = 0
    return all.filter(({ sizeBytes }, index) => {
      bytes += kind === 'done' ? 0 : sizeBytes // Its content is gone.
      return index >= settings.maxFinished || bytes > settings.maxBytes
    })
  })
  await dropWithdrawn(entries, drop, oldest)
  // A withdrawn entry and the one that withdraws it stay or leave together.
  const withdrawals = findWithdrawals(entries)
  const causes = new Set([...withdrawals.values()].map(({ cause }) => cause))
  const excess = oldest.filter(
    (entry) => entries.get(entry.id) === entry && !withdrawals.has(entry.id) && !causes.has(entry)
  )
  const owed = new Set(excess.filter((entry) => isRetryable(entry) && !entry.isCancelled).reverse())
  try {
    await (owed.size > 0 && settings.beforeForget?.([...owed]))
    owed.clear()
  } catch {
    // They stay until the next entry finishes.
  }
  const ids = excess
    .filter((entry) => !owed.has(entry) && entries.get(entry.id) === entry) // The app may have retried it meanwhile.
    .map(({ id }) => id)
  if (ids.length > 0) {
    await components.storage.remove(ids)
    for (const id of ids) {
      entries.delete(id)
    }
    notifyTabs(ids)
  }
}
