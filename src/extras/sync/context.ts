import type { SyncFilter } from './engine/sync-index.ts'
import type { SyncLayout } from './engine/sync-session.ts'
import type { RecentSessions } from './incoming-messages.ts'
import type { LocalIndex } from './local-index.ts'
import type { SyncParts, SyncSettings } from './options.ts'
import type { Emit } from './progress.ts'

/** The state shared by the parts of one {@link Sync}. */
export interface SyncContext extends SyncParts {
  readonly settings: SyncSettings
  readonly index: LocalIndex
  readonly sessions: RecentSessions
  /** Ids of the peers whose sessions are being answered. */
  readonly served: Set<string>
  readonly emit: Emit
  /** The payload layout in which each peer answered, and the topics that it had in common with us. */
  readonly scopes: Map<string, { readonly layout: SyncLayout; readonly filter: SyncFilter }>
  /** Aborted by {@link Sync.close}. */
  readonly signal: AbortSignal
}
