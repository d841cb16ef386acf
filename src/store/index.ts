/**
 * `waku-light/store`: reads history from service nodes.
 *
 * @packageDocumentation
 */

export type { DecodedMessage } from '../message/decoded-message.ts'
export type { StoredMessage } from '../message/message.ts'
export type { SortKey } from '../message/order.ts'
export type { StoreCriteria } from './criteria.ts'
export type { DecodedPage } from './decoded-page.ts'
export { STORE_DEFAULTS } from './defaults.ts'
export type { OrderKey, StoreGeneration, Walker } from './deprecated.ts'
export type { FollowProgress, FollowStart } from './follow.ts'
export type { FollowFilter } from './follow-news.ts'
export type { HistoryPage } from './history-page.ts'
export {
  type CountOptions,
  type DecodedPageOptions,
  type FollowOptions,
  type LastOptions,
  type LookupOptions,
  type PageOptions,
  type PagesOptions,
  type StoreClientInit,
  type WalkOptions
} from './options.ts'
export type {
  MessagePage,
  RejectedEntry,
  RejectionReason,
  StoreProgress
} from './page.ts'
export type { DecodedTarget, PageTarget } from './place.ts'
export type {
  Completeness,
  PageContext,
  PageQuery,
  RawEntry,
  RawPage,
  StoreProtocol
} from './protocol-version.ts'
export { STORE_BETA4 } from './store-beta4.ts'
export { StoreClient } from './store-client.ts'
export { STORE_QUERY_3 } from './store-query-3.ts'
export { createStoreReader } from './store-reader.ts'
export { fillGaps, type MergeOptions } from './strategies/deprecated.ts'
export { parallel } from './strategies/parallel.ts'
export { readAhead } from './strategies/read-ahead.ts'
export {
  SOURCES_DEFAULTS,
  type SourceLack,
  type SourceState,
  type SourcesOptions,
  type SourcesPage,
  sources
} from './strategies/sources.ts'
export type { WalkStrategy } from './strategy.ts'
