import type { Codec } from '../../base/message/codec.ts'
import type { DecodedMessage } from '../../base/message/decoded-message.ts'
import { type DecodedTarget } from '../model/place.ts'
import type { FollowOptions } from '../options.ts'
import type { DecodedPage } from '../paging/decoded-page.ts'

/** Options of {@link createFeed}. */
export interface FeedOptions<T> extends Pick<FollowOptions, 'filter' | 'strategy'> {
  /** Turns payloads into your data. Messages that it cannot decode are skipped. */
  readonly codec: Codec<T, never>
  /** The number of messages at first, and for each `loadOlder`. At most 1,000. @default 20 */
  readonly pageSize?: number | undefined
  /**
   * Opens the feed at a cursor, a date or a message instead of at the newest page. The feed goes
   * live once `loadNewer` has reached the end.
   */
  readonly around?: DecodedTarget | null | undefined
  /** A page to show at once, such as one from your server. A page of other topics is ignored. */
  readonly initialPage?: DecodedPage<NoInfer<T>> | null | undefined
}

/** What a feed shows. It is frozen, and stays the same object until something changes. */
export interface FeedState<T> {
  /** Oldest first, each once. */
  readonly messages: readonly DecodedMessage<T>[]
  /** `loading` until the first page, and then `ready`, even in an outage. `failed` if no retry can help. */
  readonly status: 'loading' | 'ready' | 'failed'
  /** True if history goes on before the first message. */
  readonly hasOlder: boolean
  /** True while {@link Feed.loadOlder} is waiting for its page. */
  readonly isLoadingOlder: boolean
  /** True while a feed that was opened with `around` has not reached the end. It isn't live then. */
  readonly hasNewer?: boolean
  /** True while {@link Feed.loadNewer} is waiting for its page. */
  readonly isLoadingNewer?: boolean
  /** Why reading fails at the moment, or why an empty list has skipped messages. */
  readonly error: (Error & { readonly code?: string }) | undefined
}

/** A live list of messages. None of its functions needs `this`. */
export interface Feed<T> {
  /** Calls a listener at once, and after each change. Returns a function that unsubscribes it. */
  readonly subscribe: (listener: (state: FeedState<T>) => void) => () => void
  /** Returns the current state. */
  readonly getState: () => FeedState<T>
  /**
   * Adds one page of older messages if `hasOlder` is true. Concurrent calls share that page. Waits
   * through outages, and never rejects. Resolves without the page if the feed fails or has no subscriber.
   */
  readonly loadOlder: () => Promise<void>
  /** Like {@link Feed.loadOlder}, but adds a page of newer messages if `hasNewer` is true. */
  readonly loadNewer?: () => Promise<void>
}

// Every feed has the members for newer messages. They are optional above so that apps' mocks and wrappers need not have them.

/** The state of a {@link TwoWayFeed}. */
export interface TwoWayFeedState<T> extends FeedState<T> {
  readonly hasNewer: boolean
  readonly isLoadingNewer: boolean
}

/** A feed that was opened with `around`, and pages in both directions. */
export interface TwoWayFeed<T> extends Feed<T> {
  readonly subscribe: (listener: (state: TwoWayFeedState<T>) => void) => () => void
  readonly getState: () => TwoWayFeedState<T>
  readonly loadNewer: () => Promise<void>
}

// `createFeed` has one signature, because a generic wrapper around an overloaded function loses the type of the data.

/** Infers the type of an argument without constraining it, so that a misspelt option is still an error. */
export type Infer<Given> = [Given] extends [unknown] ? unknown : Given

/**
 * A {@link TwoWayFeed} if the options are known to have `around`. Options of a generic type meet the condition, so a mock of
 * `createFeed` may return a plain {@link Feed}. Without `object`, options that lack `around` would not meet it.
 */
export type FeedFor<T, Given> =
  IsOptional<Given> extends object & { around?: true | undefined } ? Feed<T> : TwoWayFeed<T>

type IsOptional<Given> = { [Key in keyof Given]: object extends Pick<Given, Key> ? true : false }
