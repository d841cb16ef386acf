import type { Deadline } from '../../base/lib/async/deadline.ts'
import { Listeners } from '../../base/lib/listeners.ts'
import type { NewEntry } from './enqueue.ts'
import { isFinished, type OutboxChange, type OutboxEntry, toShownState } from './entry.ts'

/** The entries that this tab knows, and the listeners to their changes. */
export class EntryList {
  readonly listeners = new Listeners<OutboxChange>()
  /** Entries that are being added to the storage. */
  readonly adding = new Set<NewEntry>()
  /** Ids of unfinished entries that {@link Outbox.retry} was called for. */
  readonly retried = new Set<string>()
  /** The running deliveries, by the id of their entry. */
  readonly deliveries = new Map<string, Deadline>()
  /** Whether any entry has had a relation. Until then, none can withdraw another. */
  hasRelations = false
  /** Changes with each entry. */
  version = 0
  /** By content topic, what has to end before a message leaves. Never rejects. */
  readonly postponed = new Map<string, Promise<unknown>>()
  readonly #entries = new Map<string, OutboxEntry>()

  get(id: string): OutboxEntry | undefined {
    return this.#entries.get(id)
  }

  list(): OutboxEntry[] {
    return [...this.#entries.values()].sort((a, b) => a.seq - b.seq)
  }

  some(test: (entry: OutboxEntry) => boolean): boolean {
    return [...this.#entries.values()].some(test)
  }

  /** In the order in which they became known, because `seq` starts again when the browser clears the storage. */
  finished(): OutboxEntry[] {
    return [...this.#entries.values()].filter(isFinished)
  }

  unfinished(): NewEntry[] {
    return [...[...this.#entries.values()].filter((entry) => !isFinished(entry)), ...this.adding]
  }

  /** Ignores an entry that is older than the known one. */
  set(entry: OutboxEntry): void {
    const previous = this.#entries.get(entry.id)
    // The same id with another `seq` is a new entry, whose predecessor was removed.
    if (previous?.seq === entry.seq && previous.revision >= entry.revision) {
      return
    }
    this.#entries.set(entry.id, entry)
    this.version++
    this.hasRelations ||= entry.relation !== undefined
    this.listeners.emit({ entry, previousState: previous && toShownState(previous) })
  }

  /** Takes a change that the running delivery has not made, and ends that delivery. */
  overrule(entry: OutboxEntry): void {
    this.deliveries.get(entry.id)?.abort()
    this.set(entry)
  }

  delete(id: string): void {
    this.#entries.delete(id)
    this.retried.delete(id)
    this.version++
  }
}
