import { spanRanges } from '../../base/lib/ranges.ts'
import type { StoreCriteria } from '../../store/model/criteria.ts'
import type { ChannelArchive } from '../archive/channel-archive.ts'
import { ClockSkew } from './clock-skew.ts'
import { NetworkTime } from './network-time.ts'
import type { ResumeParts, ResumeSettings } from './options.ts'
import { NO_END, type Part, type Scope } from './scope.ts'
import type { StoreNodes } from './store-nodes.ts'
import { ArchiveUpdater } from './updater.ts'

/** What all scopes of one archive share. */
export interface Context extends ResumeParts {
  readonly archive: ResumeParts['archive'] & Partial<Pick<ChannelArchive, 'receipts' | 'lastSeq'>>
  readonly settings: ResumeSettings
  readonly time: NetworkTime
  readonly skew: ClockSkew
  readonly updater: ArchiveUpdater
  /** Called when the state of a scope may have changed. */
  readonly onChange: (scope: Scope) => void
  /** True if following should end with this error, instead of trying again. */
  readonly isFatal: (error: unknown) => boolean
}

/** A {@link Context} with a store client, and the nodes of one group of topics. */
export interface StoreContext extends Context {
  readonly store: NonNullable<Context['store']>
  readonly nodes: StoreNodes
}

export function createContext<Components extends ResumeParts>(
  components: Components,
  settings: ResumeSettings,
  hooks: Pick<Context, 'onChange' | 'isFatal'>
): Context & Components {
  return {
    ...components,
    ...hooks,
    settings,
    time: new NetworkTime(settings),
    skew: new ClockSkew(settings, 2 * settings.intervalMs),
    updater: new ArchiveUpdater(components.archive, settings.windowMs, hooks.onChange)
  }
}

/** The same context for work that nobody waits for. Its requests let others go first. */
export function toBackground(context: StoreContext): StoreContext {
  const { store } = context
  const priority = 'low'
  return {
    ...context,
    store: {
      queryPages: (criteria, options) => store.queryPages(criteria, { ...options, priority }),
      queryHashes: (criteria, options) => store.queryHashes(criteria, { ...options, priority }),
      lookup: (hashes, options) => store.lookup(hashes, { ...options, priority })
    }
  }
}

/** The query that covers all parts. They have the same pubsub topic. */
export function toQuery({ settings }: Context, parts: readonly Part[]): StoreCriteria {
  const { from, to } = spanRanges(parts)
  const { scope } = parts[0] as Part
  const topics = scope.contentTopics && parts.flatMap((part) => part.scope.contentTopics ?? [])
  return {
    ...scope.toCriteria(from > 0n ? from : undefined, to < NO_END ? to : undefined),
    contentTopics: settings.privacy && topics?.length ? undefined : topics
  }
}
