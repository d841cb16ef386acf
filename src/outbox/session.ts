import type { Pauses } from '../lib/backoff.ts'
import { definedOnly } from '../lib/checks.ts'
import type { Semaphore } from '../lib/concurrency.ts'
import { Listeners } from '../lib/listeners.ts'
import type { NewEntry } from './enqueue.ts'
import { isFinished, isRetryable, type OutboxChange, type OutboxEntry } from './entry.ts'
import type { OutboxComponents, OutboxSettings } from './options.ts'

/** The entries that this tab knows, and the listeners to their changes. */
export class EntryList {
  readonly listeners = new Listeners<OutboxChange>()
  /** Entries that are being added to the storage. */
  readonly adding = new Set<NewEntry>()
  /** Ids of unfinished entries that {@link Outbox.retry} was called for. */
  readonly retried = new Set<string>()
  readonly #entries = new Map<string, OutboxEntry>()

  get(id: string): OutboxEntry | undefined {
    return this.#entries.get(id)
  }

  list(): OutboxEntry[] {
    return [...this.#entries.values()].sort((a, b) => a.seq - b.seq)
  }

  unfinished(): NewEntry[] {
    return [...this.list().filter((entry) => !isFinished(entry)), ...this.adding]
  }

  /** Ignores an entry that is older than the known one. */
  set(entry: OutboxEntry): void {
    const previous = this.#entries.get(entry.id)
    // The same id with another `seq` is a new entry, whose predecessor was removed.
    if (previous?.seq === entry.seq && previous.revision >= entry.revision) {
      return
    }
    this.#entries.set(entry.id, entry)
    this.listeners.emit({ entry, previousState: previous?.state })
  }

  delete(id: string): void {
    this.#entries.delete(id)
    this.retried.delete(id)
  }
}

/** A change to an entry. Omitted details of the last attempt are deleted. */
export type EntryChange = Partial<
  Pick<
    OutboxEntry,
    | 'state'
    | 'enqueuedAtMs'
    | 'attempts'
    | 'sent'
    | 'isRetried'
    | 'reason'
    | 'statusCode'
    | 'detail'
    | 'nextAttemptAtMs'
    | 'finishedAtMs'
  >
>

const NO_DETAILS: EntryChange = {
  reason: undefined,
  statusCode: undefined,
  detail: undefined,
  nextAttemptAtMs: undefined
}

/** The time during which this tab is the one that sends. Only a session changes unfinished entries. */
export interface OutboxSession {
  readonly components: OutboxComponents
  readonly settings: OutboxSettings
  readonly entries: EntryList
  readonly pauses: Pauses
  /** Limits concurrent requests. */
  readonly semaphore: Semaphore
  /** Returns a timestamp that no other message has. */
  readonly nextTimestamp: () => bigint
  /** Reports changed entries to other tabs. */
  readonly notifyTabs: (ids: readonly string[]) => void
  /** Stops sending. */
  readonly signal: AbortSignal
  /** Aborted once another tab may send. Nothing may be written afterwards. */
  readonly lost: AbortSignal
}

/** Returns the next revision of an entry. */
export function changeEntry(entry: OutboxEntry, change: EntryChange): OutboxEntry {
  return definedOnly({ ...entry, ...NO_DETAILS, ...change, revision: entry.revision + 1 })
}

/** Loads all entries from the storage. */
export async function loadEntries(session: OutboxSession): Promise<void> {
  const { components, entries, lost } = session
  const known = entries.list()
  const stored = await components.storage.entries()
  const ids = new Set(stored.map(({ id }) => id))
  for (const { id } of known) {
    if (!ids.has(id)) {
      entries.delete(id)
    }
  }
  for (const entry of stored) {
    entries.set(entry)
  }
  lost.throwIfAborted()
}

/** Changes an entry in the storage, then in memory, then in other tabs. Rejects if the storage does. Returns the new entry. */
export async function writeEntry(
  { components, entries, notifyTabs, lost }: OutboxSession,
  entry: OutboxEntry,
  change: EntryChange
): Promise<OutboxEntry> {
  lost.throwIfAborted()
  const changed = changeEntry(entry, change)
  const dropContent = isFinished(changed) && !isRetryable(changed)
  await components.storage.put(changed, dropContent)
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
  const { pauses, lost } = session
  for (let failures = 0; ; failures++) {
    try {
      return await writeEntry(session, entry, change)
    } catch {
      await pauses.wait(pauses.backoffMs(failures), pauses.waking, lost)
    }
  }
}

/** Saves the final state of an entry, and removes the oldest finished entries if there are too many. */
export async function finishEntry(
  session: OutboxSession,
  entry: OutboxEntry,
  change: EntryChange
): Promise<undefined> {
  const { components, settings, entries, notifyTabs } = session
  await saveEntry(session, entry, { ...change, finishedAtMs: settings.clock() })
  let [count, bytes] = [0, 0]
  const ids: string[] = []
  for (const other of entries.list().filter(isFinished).reverse()) {
    count++
    bytes += isRetryable(other) ? other.sizeBytes : 0
    if (count > settings.maxFinished || bytes > settings.maxBytes) {
      ids.push(other.id)
    }
  }
  if (ids.length > 0) {
    await components.storage.remove(ids)
    for (const id of ids) {
      entries.delete(id)
    }
    notifyTabs(ids)
  }
}
