import type { ProgressEvent } from '../../options.ts'
import type { SyncWindow } from './engine/sync-session.ts'

/** Which side started a session. */
export type SyncRole = 'initiator' | 'responder'

/** The result of a session. */
export interface SyncResult {
  readonly peerId: string
  readonly role: SyncRole
  readonly window: SyncWindow
  /** Present if the peer does not compare the start of `window`: it was seen to compare from this time on, in nanoseconds. */
  readonly comparedSince?: bigint
  /**
   * - `in-sync`: there was no difference.
   * - `reconciled`: all differences were found and transferred.
   * - `partial`: some messages were not transferred (see `missing` and `unsent`), or the session ended before all differences were
   *   found. The next session continues. Also if the peer does not go back far enough: see `comparedSince`.
   * - `mismatch`: the peers have no topic in common, so nothing was compared.
   */
  readonly outcome: 'in-sync' | 'reconciled' | 'partial' | 'mismatch'
  /** Payloads received from the peer. */
  readonly rounds: number
  /** Bytes sent to compare the archives, without the messages. */
  readonly sentBytes: number
  /** Bytes received to compare the archives, without the messages. */
  readonly receivedBytes: number
  /** New messages in our archive, transferred by the peer or fetched from a store. */
  readonly received: number
  /** Messages that the peer has read. It does not confirm that it stored them. */
  readonly sent: number
  /** Messages that the peer says it has and that did not arrive. */
  readonly missing: number
  /**
   * Messages that the peer lacks and may not have read: too large to transfer, deleted meanwhile, or refused. If the stream breaks,
   * all of its messages count, because it is unknown which ones arrived.
   */
  readonly unsent: number
}

/** Events of sessions. Later versions may add new kinds. */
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

/** Why a received message was dropped. */
export type SyncRejection =
  /** The message does not decode, is ephemeral, or has no content topic. */
  | 'invalid'
  /** The topic or time of the message is outside of the session. */
  | 'outside'
  /** The session did not find the message missing, or has received it already. */
  | 'unexpected'

/** Passes an event to all listeners. */
export type Emit = (event: SyncProgress) => void
