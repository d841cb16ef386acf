import type { CallOptions } from '../options.ts'
import type { DeprecatedStoreInit } from './deprecated.ts'
import type { FollowProgress, FollowStart } from './follow/follow.ts'
import type { FollowFilter } from './follow/follow-news.ts'
import type { StoreCriteria } from './model/criteria.ts'
import type { MessagePage, StoreProgress } from './model/page.ts'
import type { DecodedTarget, PageTarget } from './model/place.ts'
import type { StoreProtocol } from './model/protocol-version.ts'
import type { WalkStrategy } from './walk/strategy.ts'

/** Largest page that may be requested. */
export const MAX_PAGE_LIMIT = 1_000

/** The options that all calls have in common. */
export const CALL_OPTIONS: readonly string[] = [
  'signal',
  'timeoutMs',
  'onProgress',
  'peerId',
  'priority'
]

interface StoreCallOptions extends CallOptions<StoreProgress> {
  /** `low`: other calls go first if the node or the link is busy. For work that nobody waits for. @default 'auto' */
  readonly priority?: 'auto' | 'low' | undefined
}

/** Options of the calls that read history. */
export interface WalkOptions extends StoreCallOptions {
  /** `forward`: oldest message first; `backward`: newest first. @default 'forward' */
  readonly direction?: 'forward' | 'backward' | undefined
  /**
   * Largest number of messages in a page, 1 to 1000. Most nodes send 100 at most. Pages have fewer
   * messages if they would exceed 15 MB, or take more than about five seconds on a slow link.
   *
   * To save round trips, a forward query that continues from a `position` may request up to 100
   * messages at once, even if this limit is lower.
   *
   * @default 100
   */
  readonly pageLimit?: number | undefined
  /** Continue from here: a {@link MessagePage.position} of the same criteria and direction. `null` counts as not given. */
  readonly position?: string | null | undefined
  /** Peer id of the only node to ask. @default the best node, and others if it fails */
  readonly peerId?: string | undefined
  /** {@link readAhead}, {@link parallel} or {@link sources}. @default page by page */
  readonly strategy?: WalkStrategy | undefined
  /** @deprecated Use `strategy`. */
  readonly walker?: WalkStrategy | undefined
}

/** Options of {@link StoreClient.queryPages}. The strategy determines the type of the pages. */
export interface PagesOptions<Page extends MessagePage = MessagePage> extends WalkOptions {
  /** {@link readAhead}, {@link parallel} or {@link sources}. @default page by page */
  readonly strategy?: WalkStrategy<Page> | undefined
}

/** Options of {@link StoreClient.last}. */
export type LastOptions = Omit<WalkOptions, 'direction' | 'position'>

/** Options of {@link StoreClient.page}. Give at most one of `before`, `after` and `around`; without them, the page is the newest. `null` counts as not given. */
export interface PageOptions
  extends Pick<WalkOptions, keyof StoreCallOptions | 'peerId' | 'strategy'> {
  /** Time limit of the whole call, in milliseconds. @default 30000 without progress */
  readonly timeoutMs?: number | undefined
  /**
   * The number of messages, 1 to 1000.
   *
   * For a size of up to 90, the next page takes at most one request for each shard, unless many
   * messages have the same timestamp.
   *
   * @default 20
   */
  readonly size?: number | undefined
  /** The page ends before this anchor, time or message. */
  readonly before?: PageTarget | null | undefined
  /** The page starts after this anchor or message, or at this time. */
  readonly after?: PageTarget | null | undefined
  /** Half of the page lies before this anchor, time or message. If history ends on one side, the other side fills the page. */
  readonly around?: PageTarget | null | undefined
}

/** With a codec, `before`, `after` and `around` also take a decoded message. */
export type DecodedPageOptions = Omit<PageOptions, 'before' | 'after' | 'around'> & {
  readonly [Name in 'before' | 'after' | 'around']?: DecodedTarget | null | undefined
}

/** Options of {@link StoreClient.count}. */
export interface CountOptions extends Pick<WalkOptions, keyof StoreCallOptions | 'peerId'> {
  /** Time limit of the whole call, in milliseconds. @default 30000 without progress */
  readonly timeoutMs?: number | undefined
  /** Stop counting here. Each 100 messages take a request. @default Infinity */
  readonly limit?: number | undefined
}

/** Options of {@link StoreClient.follow}. */
export interface FollowOptions extends Omit<WalkOptions, 'direction' | 'position' | 'onProgress'> {
  /**
   * Where to start. After an anchor, a message or a time, you get what {@link StoreClient.page}
   * would give you. `null` counts as not given.
   *
   * After a page, you get every message from `page.start` on that the page does not contain. A late
   * message that has its place before `page.start` is not delivered, because it belongs to the
   * older page. If there was no older page, `follow` starts at the beginning of the page's
   * criteria. Without a codec, that anchor is `page.beginning`.
   *
   * @default `timeStart` of the criteria, or now
   */
  readonly after?: FollowStart | null | undefined
  /**
   * A `FilterClient`. With it, the store is asked as soon as there is a new message. The criteria
   * need `contentTopics`.
   *
   * While the filter works, the regular query runs only every 10 seconds by default. In between,
   * `follow` asks for just the new messages whenever it is told about one, but at most twice a second.
   *
   * A message can still take a few seconds if the store node limits the rate of requests, or if the
   * topic is busy and the clocks of its senders differ.
   */
  readonly filter?: FollowFilter | undefined
  /** Pause between two regular queries, in milliseconds. @default 3000, or 10000 while `filter` works */
  readonly intervalMs?: number | undefined
  /**
   * How far before the newest message to look for messages that arrive late, in milliseconds.
   * @default 30000
   */
  readonly overlapMs?: number | undefined
  /** Called with progress events. */
  readonly onProgress?: ((event: FollowProgress) => void) | undefined
}

/** Options of {@link StoreClient.lookup} and {@link StoreClient.has}. */
export interface LookupOptions extends StoreCallOptions {
  /** Peer id of the only node to ask. */
  readonly peerId?: string | undefined
  /** Peer ids of nodes not to ask. */
  readonly exceptPeerIds?: readonly string[] | undefined
  /**
   * Where to search for the messages if no node can look up hashes. Give content topics and times.
   *
   * The topics also limit the call to their shards, so store nodes of other shards are not needed.
   * You need not name them for that purpose if you pass the `messageHash` that `push` has returned,
   * rather than a copy of it.
   */
  readonly within?: StoreCriteria | undefined
  /** The shard of the messages, for a caller that wants no search. @internal */
  readonly pubsubTopic?: string | undefined
}

/** Options of {@link StoreClient}. */
export interface StoreClientInit extends DeprecatedStoreInit {
  /** Versions of the protocol, preferred one first. @default store-query 3.0.0, then store 2.0.0-beta4 */
  readonly protocols?: readonly StoreProtocol[] | undefined
  /** Time limit for one request to one node, in milliseconds. @default 15000 without progress */
  readonly requestTimeoutMs?: number | undefined
  /** Replaces the clock and timers in tests. @internal */
  readonly platform?: Partial<StorePlatform> | undefined
}

/** The clock and timers. */
export interface StorePlatform {
  /** Milliseconds since the Unix epoch. */
  readonly now: () => number
  /** Resolves after a number of milliseconds; rejects when the signal is aborted. */
  readonly sleep?: (ms: number, signal: AbortSignal) => Promise<void>
}
