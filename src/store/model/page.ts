import type { StoredMessage } from '../../base/message/message.ts'
import type { MissingNode } from '../../base/peers/read-policy.ts'
import type { ProgressEvent } from '../../options.ts'
import type { Completeness } from './protocol-version.ts'

/** The reason why an entry in a page was rejected. */
export type RejectionReason =
  /** The entry cannot be decoded. */
  | 'undecodable'
  /** The message does not match the hash that the node sent. */
  | 'hash-mismatch'
  /** The message does not match the criteria. */
  | 'foreign'
  /** The node has already sent this message. */
  | 'duplicate'

/**
 * An entry that a store node sent in a page, but that the client rejected instead of returning it.
 * The query continues with the next entry.
 */
export interface RejectedEntry {
  /** Why the client rejected the entry. */
  readonly reason: RejectionReason
  /** The hash that the store node sent, if any. */
  readonly messageHash?: Uint8Array<ArrayBuffer>
  /** An explanation of why the entry was rejected, intended for developers. */
  readonly detail: string
}

/** A page of history. */
export interface MessagePage {
  /** The page's messages, oldest first regardless of the query's direction. */
  readonly messages: readonly StoredMessage[]
  /** The entries that the store node sent but the client rejected, each with a reason. */
  readonly rejected: readonly RejectedEntry[]
  /**
   * A resume token that you can save. To continue after this page, even if it was the last one,
   * pass the token as the `position` option with the same criteria and direction.
   *
   * When you resume a forward query, it first delivers any messages that it missed because they
   * reached the store node late. These can be older than messages you already have.
   */
  readonly position: string
  /** Whether the history continues after this page. It is `more` on every page except the last. */
  readonly completeness: Completeness
  /**
   * The listed nodes whose messages this page may lack, because they failed or were too slow. The
   * query then ends as `unverifiable`. Absent if the first two nodes of each shard have answered.
   */
  readonly missingPeerIds?: readonly string[] | undefined
  /** How pages name those nodes inside the library, see {@link nameMissing}. @internal */
  readonly missing?: readonly MissingNode[] | undefined
  /**
   * Set once it is known that the walk will end as `unverifiable`, unless only messages after its last page are in doubt.
   *
   * @internal
   */
  readonly isUnverifiable?: true
  /**
   * The peer id of the store node that sent the page. If the page combines shards that were read
   * from several nodes, this identifies one of those nodes. It is empty, like `protocol`, if
   * `contentTopics` is an empty list, because no node is asked then.
   */
  readonly peerId: string
  /** The id of the store protocol that was used to fetch this page. */
  readonly protocol: string
}

/** A page as the library's own readers get it. */
export type WithMissing<Page> = Page & { readonly missing?: readonly MissingNode[] | undefined }

/** Prepares a page for an app, which gets only the ids of the nodes that it lacks. */
export function nameMissing<Page extends object>(page: WithMissing<Page>): Page {
  if (page.missing === undefined) {
    return page
  }
  const { missing, ...others } = page
  const missingPeerIds = [...new Set(missing.map(({ peerId }) => peerId))]
  return { ...others, ...(missing.length > 0 && { missingPeerIds }) } as Page
}

/** {@link nameMissing} for each page of a walk. */
export async function* nameEachMissing(
  pages: AsyncIterable<MessagePage>
): AsyncGenerator<MessagePage> {
  for await (const page of pages) {
    yield nameMissing(page)
  }
}

/** Adds the missing nodes of the page before, which was left out. */
export function addMissing<Page extends MessagePage>(page: Page, skipped: Page | undefined): Page {
  const missing = skipped?.missing && [...skipped.missing, ...(page.missing ?? [])]
  return missing ? { ...page, missing } : page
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
  /** The call is waiting because every store node that could serve it is rate limiting. */
  | ProgressEvent<'store:pause', { readonly pauseMs: number }>
  | ProgressEvent<'store:peer-failed', { readonly peerId: string; readonly error: Error }>
  /**
   * The call resumes after a message with the timestamp `after`, but the store node no longer has
   * anything that old, so later messages may have expired too. The client can't tell whether there
   * were any.
   */
  | ProgressEvent<'store:may-have-expired', { readonly after: bigint }>
