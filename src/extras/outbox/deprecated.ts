import { definedOnly } from '../../base/lib/checks.ts'
import type { OutgoingMessage, PushOptions } from '../../light-push/options.ts'
import type { PushOutcome, PushStatus } from '../../light-push/result.ts'
import type { LookupOptions } from '../../store/options.ts'
import { isFinished, type OutboxEntry } from './entry.ts'
import type { OutboxComponents, OutboxOptions, TabChannel } from './options.ts'
import type { OutboxStorage } from './storage.ts'

/** @deprecated Use `OutboxComponents['lightPush']`. */
export interface OutboxLightPush {
  /** Publishes a message. */
  push(
    message: OutgoingMessage,
    options: Pick<PushOptions, 'pubsubTopic' | 'proof' | 'signal' | 'timeoutMs'>
  ): Promise<{
    readonly status: PushStatus
    readonly attempts: readonly PushOutcome[]
    readonly error?: unknown
  }>
}

/** @deprecated Use `OutboxComponents['store']`. */
export interface OutboxStore {
  /** Checks, for each hash, whether a store node has the corresponding message. */
  has(
    hashes: readonly Uint8Array[],
    options: Pick<LookupOptions, 'within' | 'signal' | 'timeoutMs'>
  ): Promise<boolean[]>
}

/** @deprecated Use `OutboxComponents['node']`. */
export interface OutboxNode {
  /** Calls a listener whenever the connection state changes. */
  onStateChange(listener: (state: { readonly status: string }) => void): () => void
}

/** @deprecated No longer needed, because the outbox uses `BroadcastChannel`. */
export type OutboxChannel = TabChannel

/**
 * @deprecated Use {@link OutboxOptions} instead, and pass `storage` in the first argument of
 * {@link createOutbox}.
 */
export interface OutboxInit extends OutboxOptions {
  /** @deprecated Pass `storage` in the first argument of {@link createOutbox} instead. */
  readonly storage: OutboxStorage
}

/** @deprecated Use {@link OutboxComponents}, which includes the storage. */
export interface DeprecatedOutboxComponents {
  readonly lightPush: OutboxLightPush
  readonly store?: OutboxStore | undefined
  readonly node?: OutboxNode | undefined
}

/** Translates the arguments of {@link createOutbox} to today's. */
export function upgradeArguments(
  components: OutboxComponents,
  { storage, now, random, sleep, locks, createChannel, ...options }: Partial<OutboxInit>
): [OutboxComponents, OutboxOptions] {
  const platform = Object.entries(definedOnly({ random, sleep, locks, createChannel })).map(
    ([name, value]) => [name, value ?? undefined] as const // null switches it off
  )
  const { lightPush, store, node, archive } = components ?? {}
  return [
    { lightPush, store, node, archive, storage: components?.storage ?? storage },
    {
      ...options,
      clock: options.clock ?? now,
      platform: { ...Object.fromEntries(platform), ...options.platform }
    }
  ]
}

/**
 * Translates the states of the first release: `rejected`, `expired`, and `unknown` for an entry that is still being tried. Runs on
 * every read, because an app's own storage has no version.
 */
export function upgradeEntry(entry: OutboxEntry): OutboxEntry {
  if (!['unknown', 'rejected', 'expired'].includes(entry.state)) {
    return entry
  }
  const [unsent, sent] = isFinished(entry)
    ? (['failed', 'unknown'] as const)
    : (['queued', 'sending'] as const)
  return {
    ...entry,
    state: entry.sent.length === 0 ? unsent : sent,
    ...((entry.reason as string) === 'interrupted' && { reason: 'no-answer' })
  }
}
