import type { ProgressEvent } from '../../options.ts'
import type { SyncWindow } from './engine/sync-session.ts'

/** This node's role in a sync session, which depends on which side started the session. */
export type SyncRole = 'initiator' | 'responder'

/** The result of a session. */
export interface SyncResult {
  readonly peerId: string
  readonly role: SyncRole
  readonly window: SyncWindow
  /**
   * How far back the peer was found to compare messages, as a timestamp in nanoseconds. Present
   * only if this is later than the start of `window`.
   */
  readonly comparedSince?: bigint
  /**
   * The outcome of the session.
   *
   * - `in-sync`: there were no differences.
   * - `reconciled`: all differences were found, and the missing messages were transferred.
   * - `partial`: some messages were not transferred (see `missing` and `unsent`), or the session
   *   ended before all differences were found. In both cases, the next session continues the work.
   *   The outcome is also `partial` if the peer did not compare the oldest part of the time range
   *   (see `comparedSince`).
   * - `mismatch`: nothing was compared, because the peers have no topic in common or the peer
   *   requires both sides to sync the same set of shards.
   */
  readonly outcome: 'in-sync' | 'reconciled' | 'partial' | 'mismatch'
  /**
   * The number of rounds in the comparison. Each payload received from the peer counts as one
   * round.
   */
  readonly rounds: number
  /** The number of bytes sent while comparing the archives, excluding transferred messages. */
  readonly sentBytes: number
  /**
   * The number of bytes received while comparing the local archive with the peer's, excluding
   * transferred messages.
   */
  readonly receivedBytes: number
  /**
   * The number of new messages added to the local archive, whether they were transferred by the
   * peer or fetched from a store node.
   */
  readonly received: number
  /**
   * The number of sent messages that the peer has read. The peer does not confirm that it stored
   * them.
   */
  readonly sent: number
  /** The number of messages that the peer claimed to have, but that did not arrive. */
  readonly missing: number
  /**
   * The number of messages that the peer needed but may not have received. These messages were too
   * large to transfer, were deleted before they could be sent, or were rejected.
   *
   * If the transfer stream breaks, all of its messages are counted, because there is no way to know
   * which of them arrived.
   */
  readonly unsent: number
}

/** An event emitted by a sync session. Future versions may add new event types. */
export type SyncProgress =
  | ProgressEvent<
      'sync:start',
      { readonly peerId: string; readonly role: SyncRole; readonly window: SyncWindow }
    >
  | ProgressEvent<'sync:round', { readonly peerId: string; readonly rounds: number }>
  | ProgressEvent<
      'sync:received',
      { readonly peerId: string; readonly count: number; readonly by: 'transfer' | 'store' }
    >
  | ProgressEvent<'sync:rejected', { readonly peerId: string; readonly reason: SyncRejection }>
  | ProgressEvent<'sync:end', SyncResult>
  | ProgressEvent<'sync:failed', { readonly peerId?: string; readonly error: unknown }>

/** The reason why a sync session dropped a message that it received. */
export type SyncRejection =
  /** The message is malformed, is ephemeral, or has no content topic. */
  | 'invalid'
  /** The message's topic or timestamp is outside the scope of the session. */
  | 'outside'
  /** The session did not identify the message as missing, or has already received it. */
  | 'unexpected'

/** Passes an event to all listeners. */
export type Emit = (event: SyncProgress) => void
