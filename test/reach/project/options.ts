// Every option but `contentTopics` accepts `undefined`, also under `exactOptionalPropertyTypes`.
import type { ArchiveCriteria } from 'waku-light/archive'
import type { ChannelOptions } from 'waku-light/channel'
import type { FilterCriteria, FilterOptions } from 'waku-light/filter'
import type { OutgoingMessage, PushOptions } from 'waku-light/light-push'
import type { WakuMessage } from 'waku-light/message'
import type { LightNodeOptions } from 'waku-light/node'
import type { EnqueueOptions, OutboxOptions } from 'waku-light/outbox'
import type { ResumeOptions } from 'waku-light/resume'
import type {
  FeedOptions,
  FollowOptions,
  LastOptions,
  LookupOptions,
  PagesOptions,
  SourcesOptions,
  StoreCriteria,
  WalkOptions
} from 'waku-light/store'

/** The names of the optional properties that reject `undefined`. */
type Strict<T> = {
  [K in keyof T]-?: Record<never, never> extends Pick<T, K>
    ? { [P in K]: undefined } extends Pick<T, K>
      ? never
      : K
    : never
}[keyof T]

type All =
  | Strict<ChannelOptions<string>>
  | Strict<EnqueueOptions>
  | Strict<FeedOptions<string>>
  | Strict<FilterCriteria>
  | Strict<FilterOptions>
  | Strict<FollowOptions>
  | Strict<LightNodeOptions>
  | Strict<OutboxOptions>
  | Strict<OutgoingMessage>
  | Strict<PushOptions>
  | Strict<WalkOptions>
  | Exclude<Strict<ResumeOptions>, 'contentTopics'>
  | Strict<PagesOptions>
  | Strict<LastOptions>
  | Strict<LookupOptions>
  | Strict<SourcesOptions>
  | Exclude<Strict<StoreCriteria>, 'contentTopics'>
  | Strict<WakuMessage>

const rejected: [All] extends [never] ? 'none' : All = 'none'
const topics: Strict<ArchiveCriteria> & Strict<ResumeOptions> & Strict<StoreCriteria> =
  'contentTopics'
export default [rejected, topics]
