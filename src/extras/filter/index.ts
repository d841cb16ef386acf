/**
 * `waku-light/filter`: receive messages as service nodes relay them.
 *
 * @module filter
 */
export type { FilterHost, PushReceiver } from '../../base/peers/push-host.ts'
export { FilterClient, type FilterClientInit } from './filter-client.ts'
export {
  FILTER_DEFAULTS,
  type FilterComponents,
  type FilterCriteria,
  type FilterNodeTopics,
  type FilterOptions,
  type FilterProgress,
  type FilterState,
  type FilterSubscription,
  type OwnFilterComponents
} from './options.ts'
