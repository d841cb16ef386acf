import { groupBy } from '../lib/group-by.ts'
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

/**
 * Returns the entries that the user has withdrawn, and that could otherwise be sent, by id. That follows from the saved entries alone, so it
 * holds after a crash, and in a tab that cannot decode them.
 */
export function findWithdrawals(entries: EntryList): Map<string, Withdrawal> {
  const found = new Map<string, Withdrawal>()
  const all = entries.hasRelations ? entries.list() : []
  const deletions = groupBy(all.filter(isDeletion), ({ relation }) => relation?.target)
  for (const entry of all.filter(canBeWithdrawn)) {
    const { kind, target = '' } = entry.relation ?? {}
    const parent = entries.get(target)
    const followsParent =
      kind === 'edit' || parent?.state === 'queued' || parent?.state === 'failed'
    const candidates = (kind === 'edit' ? [entry.id, target] : [entry.id])
      .flatMap((id) => deletions.get(id) ?? [])
      .map((deletion) => byDeletion(entry, deletion))
      .concat(byCancellation(entry, parent))
      .concat(followsParent ? found.get(target) : undefined) // A target is older, so it has had its turn.
    const [withdrawal] = STATES.flatMap((state) => candidates.filter((one) => one?.state === state))
    if (withdrawal !== undefined) {
      found.set(entry.id, withdrawal)
    }
  }
  return found
}

/** Cancels the entries that are withdrawn for good. One that waits for a store node's answer goes on, so that it reaches the archive. */
export async function dropWithdrawn(
  entries: EntryList,
  drop: (id: string) => Promise<unknown>
): Promise<void> {
  // The newest first, so that a failure leaves no entry without the one that withdraws it.
  for (const [id, { state }] of [...findWithdrawals(entries)].reverse()) {
    const entry = entries.get(id)
    if (state === 'final' && entry !== undefined && (isUnpublished(entry) || isFinished(entry))) {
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

function byDeletion(entry: OutboxEntry, cause: OutboxEntry): Withdrawal | undefined {
  if (cause.state === 'failed') {
    // The list shows the message again, so the user may go on to edit it.
    return cause.isCancelled || cause.seq < entry.seq ? undefined : { state: 'failed', cause }
  }
  const isWaiting = cause.state === 'queued' || cause.state === 'sending'
  return { state: isWaiting ? 'waiting' : 'final', cause }
}

/** A cancelled message that may have left stays in the list. It only takes along the edits that were written until then. */
function byCancellation(
  { relation, enqueuedAtMs }: OutboxEntry,
  cause: OutboxEntry | undefined
): Withdrawal | undefined {
  if (!cause?.isCancelled) {
    return undefined
  }
  const isEarlierEdit = relation?.kind === 'edit' && enqueuedAtMs <= (cause.finishedAtMs ?? 0)
  const applies = cause.state === 'failed' || (cause.state === 'unknown' && isEarlierEdit)
  return applies ? { state: 'final', cause } : undefined
}
