import type { StoredMessage } from '../../base/message/message.ts'
import type { ProgressEvent } from '../../options.ts'
import type { Completeness } from './protocol-version.ts'

/** Why an entry of a page was not delivered. */
export type RejectionReason =
  /** The entry cannot be decoded. */
  | 'undecodable'
  /** The message does not match the hash that the node sent. */
  | 'hash-mismatch'
  /** The message does not match the criteria. */
  | 'foreign'
  /** The node has already sent this message. */
  | 'duplicate'

/** An entry of a page that was not delivered. The walk continues after it. */
export interface RejectedEntry {
  readonly reason: RejectionReason
  /** The hash that the node sent; undefined if it sent none. */
  readonly messageHash?: Uint8Array<ArrayBuffer>
  /** An explanation for developers. */
  readonly detail: string
}

/** A page of history. */
export interface MessagePage {
  /** Oldest first, in both directions. */
  readonly messages: readonly StoredMessage[]
  readonly rejected: readonly RejectedEntry[]
  /**
   * Continues after this page, even after the last one: pass it as `position` with the same criteria and direction.
   * It is a string that you can store. A forward query that continues from it first delivers messages that have reached the node late.
   */
  readonly position: string
  /** `more` on every page except the last. */
  readonly completeness: Completeness
  /**
   * Set once it is known that the walk will end as `unverifiable`, unless only messages after its last page are in doubt.
   *
   * @internal
   */
  readonly isUnverifiable?: true
  /** The node that sent the page, or one of them if its shards are read at several. */
  readonly peerId: string
  /** The protocol id that was used. */
  readonly protocol: string
}

/** Marks a page of a walk that will end as `unverifiable`. */
export function toUnverifiable<Page extends MessagePage>(page: Page): Page {
  const completeness = page.completeness === 'more' ? 'more' : 'unverifiable'
  return { ...page, completeness, isUnverifiable: true }
}

/** Progress events of {@link StoreClient} calls. Later versions may add new kinds. */
export type StoreProgress =
  | ProgressEvent<
      'store:page',
      {
        readonly peerId: string
        readonly protocol: string
        readonly count: number
        readonly bytes: number
      }
    >
  | ProgressEvent<'store:rejected', RejectedEntry & { readonly peerId: string }>
  /** All nodes that could continue refuse requests because of their rate limits. The call waits. */
  | ProgressEvent<'store:pause', { readonly pauseMs: number }>
  | ProgressEvent<'store:peer-failed', { readonly peerId: string; readonly error: Error }>
  /**
   * The call continues after a message, whose timestamp is `after`, and the node has nothing as old as that. So later messages may have
   * expired too. It is also possible that none came, which a client cannot tell.
   */
  | ProgressEvent<'store:may-have-expired', { readonly after: bigint }>
