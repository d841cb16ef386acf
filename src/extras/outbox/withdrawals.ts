import { groupBy } from '../../base/lib/group-by.ts'
import { isFinished, isRetryable, type OutboxEntry } from './entry.ts'
import type { EntryList } from './entry-list.ts'

/**
 * Why an entry must not be sent.
 *
 * - `waiting`: its deletion is being sent, and can still be cancelled.
 * - `failed`: its deletion has failed, and can be retried or cancelled.
 * - `final`: its deletion has left, or the message that it is about was cancelled.
 */
export interface Withdrawal {
  readonly state: (typeof STATES)[number]
  /** The deletion, or the cancelled message. */
  readonly cause: OutboxEntry
}

/** If an entry was withdrawn in several ways, the first of these decides. */
const STATES = ['final', 'waiting', 'failed'] as const

type Withdrawals = ReadonlyMap<string, Withdrawal>

/** Hundreds of deliveries may ask between two changes. */
const cache = /* @__PURE__ */ new WeakMap<EntryList, [version: number, found: Withdrawals]>()

/**
 * Returns the entries that the user has withdrawn, and that could otherwise be sent, by id. That follows from the saved entries alone, so it
 * holds after a crash, and in a tab that cannot decode them.
 */
export function findWithdrawals(entries: EntryList): Withdrawals {
  const [version, cached] = cache.get(entries) ?? []
  const found = (version === entries.version && cached) || search(entries)
  cache.set(entries, [entries.version, found])
  return found
}

function search(entries: EntryList): Withdrawals {
  const found = new Map<string, Withdrawal>()
  const all = entries.hasRelations ? entries.list() : []
  const deletions = groupBy(all.filter(isDeletion), ({ relation }) => relation?.target)
  for (const entry of all.filter(canBeWithdrawn)) {
    const { kind, target = '' } = entry.relation ?? {}
    const parent = entries.get(target)
    const followsParent =
      kind === 'edit' || parent?.state === 'queued' || parent?.state === 'failed'
    // A target is older, so it has had its turn.
    let withdrawal =
      byCancellation(entry, parent) ?? (followsParent ? found.get(target) : undefined)
    for (const id of kind === 'edit' ? [entry.id, target] : [entry.id]) {
      for (const deletion of deletions.get(id) ?? []) {
        const next = byDeletion(entry, deletion)
        withdrawal = rankOf(next) < rankOf(withdrawal) ? next : withdrawal
      }
    }
    if (withdrawal !== undefined) {
      found.set(entry.id, withdrawal)
    }
  }
  return found
}

/** Ends the attempts to send the entries that were not withdrawn before. Their deliveries start again, and find out what to do. */
export function interruptWithdrawn(entries: EntryList, before: Withdrawals): void {
  for (const id of findWithdrawals(entries).keys()) {
    if (!before.has(id)) {
      entries.deliveries.get(id)?.abort()
    }
  }
}

/**
 * Cancels the entries that are withdrawn for good. One that waits for a store node's answer goes on, so that it reaches the archive.
 *
 * @param leaving - entries that the outbox is about to forget. A failed deletion among them can no longer be cancelled
 */
export async function dropWithdrawn(
  entries: EntryList,
  drop: (id: string) => Promise<unknown>,
  leaving: readonly OutboxEntry[] = []
): Promise<void> {
  // The newest first, so that a failure leaves no entry without the one that withdraws it.
  for (const [id, { state, cause }] of [...findWithdrawals(entries)].reverse()) {
    const entry = entries.get(id)
    const isFinal = state === 'final' || leaving.includes(cause)
    if (isFinal && entry !== undefined && (isUnpublished(entry) || isFinished(entry))) {
      await drop(id)
    }
  }
}

export function isDeletion({ relation }: OutboxEntry): boolean {
  return relation?.kind === 'deletion'
}

/** Whether an entry still has a content that no node has accepted. */
export function isUnpublished(entry: OutboxEntry): boolean {
  return entry.state !== 'published' && canBeSent(entry)
}

function canBeSent(entry: OutboxEntry): boolean {
  return entry.state !== 'stored' && (!isFinished(entry) || isRetryable(entry))
}

/** A deletion is always sent, because its target may have left. */
function canBeWithdrawn(entry: OutboxEntry): boolean {
  return canBeSent(entry) && !isDeletion(entry)
}

function rankOf(withdrawal: Withdrawal | undefined): number {
  return withdrawal === undefined ? STATES.length : STATES.indexOf(withdrawal.state)
}

function byDeletion(entry: OutboxEntry, cause: OutboxEntry): Withdrawal | undefined {
  if (cause.state === 'failed') {
    // The list shows the message again, so the user may go on to edit it.
    return cause.isCancelled || cause.seq < entry.seq ? undefined : { state: 'failed', cause }
  }
  const isWaiting = cause.state === 'queued' || cause.state === 'sending'
  return { state: isWaiting ? 'waiting' : 'final', cause }
}

/**
 * A message that has never left takes along all its edits, and whatever else was written about it until it was cancelled. One that may
 * have left stays in the list, and takes along only the edits that were written until then.
 */
function byCancellation(
  { relation }: OutboxEntry,
  cause: OutboxEntry | undefined
): Withdrawal | undefined {
  if (!cause?.isCancelled) {
    return undefined
  }
  const isEdit = relation?.kind === 'edit'
  const isEarlier = relation?.afterRevision !== cause.revision
  const applies =
    cause.state === 'failed'
      ? isEdit || isEarlier
      : cause.state === 'unknown' && isEdit && isEarlier
  return applies ? { state: 'final', cause } : undefined
}
