import { Pauses } from '../../../base/lib/async/backoff.ts'
import { withSignals } from '../../../base/lib/async/deadline.ts'
import { type Need, runRetention } from '../../archive/retention.ts'
import type { StoreContext } from '../../resume/context.ts'
import { createFollower, type Follower } from '../../resume/follower.ts'
import type { ResumeOptions } from '../../resume/options.ts'
import type { OpenTopics } from '../tabs/open-topics.ts'
import type { TabGroup } from '../tabs/tab-group.ts'
import type { LeaderState } from '../tabs/tab-messages.ts'
import { OVERFLOW, type Topic, toKey } from '../topics.ts'
import { createIntake } from './intake.ts'
import type { Limits } from './limits.ts'
import { Needs } from './needs.ts'
import type { Stores } from './stores.ts'

/** How often to look for topics that other tabs have opened or closed. Tabs also announce them. */
const TOPICS_INTERVAL_MS = 30_000
/** The mark with the limits that were last too small for a reader. */
const OVERFLOWN = 'waku-light/channel/overflown-limits'

export interface FollowingSettings extends Pick<ResumeOptions, 'clock'> {
  readonly maxMessages: number
  readonly maxAgeMs: number
  readonly maxBytes: number
  readonly resume: Partial<ResumeOptions>
  readonly limits: Limits
}

export interface FollowingComponents {
  readonly stores: Stores
  readonly topics: OpenTopics
  readonly tabs: TabGroup
  /** The corrected time in milliseconds. */
  readonly now: () => number
}

type Clients = Pick<StoreContext, 'node' | 'store' | 'filter'>

/** Fills the archive with what the channels of all tabs need, and removes the rest. */
export class Following {
  /** Set while there is a node. */
  follower: Follower | undefined
  /** The topics that are open in any tab. */
  topics: readonly Topic[] = []
  readonly #components: FollowingComponents
  readonly #settings: FollowingSettings
  readonly #needs: Needs
  readonly #onChange: () => void
  readonly #pauses = new Pauses()

  constructor(components: FollowingComponents, settings: FollowingSettings, onChange: () => void) {
    const { stores } = components
    this.#components = components
    this.#settings = settings
    this.#needs = new Needs(stores.archive, components.topics, settings.limits)
    this.#onChange = onChange
    stores.changes.add(() => {
      if (stores.error === undefined) {
        this.follower?.wake()
      }
      onChange()
    })
  }

  get states(): LeaderState['topics'] {
    return Object.fromEntries(
      this.topics.map((topic) => [toKey(topic), this.follower?.stateOf(topic)])
    )
  }

  isFollowing(contentTopic: string): boolean {
    return !!this.follower && this.topics.some((topic) => topic.contentTopic === contentTopic)
  }

  /** Looks for new topics. */
  wake(): void {
    this.#pauses.wake()
  }

  /** Keeps the archive within its limits until the signal is aborted. */
  async retain(signal: AbortSignal): Promise<void> {
    const { stores, tabs, now } = this.#components
    const { maxMessages, maxBytes, limits } = this.#settings
    const needs = (): Promise<Need[]> => this.#needs.toKeep()
    const onOverflow = (contentTopic: string): void => {
      stores.archive
        .putMany([], {
          marks: { [OVERFLOW + contentTopic]: true, [OVERFLOWN]: { maxMessages, maxBytes } }
        })
        .then(() => tabs.emit({ type: 'marked', contentTopic }), stores.report)
    }
    const onPruned = (contentTopic: string): void => {
      this.#needs.notePruned(contentTopic)
      this.follower?.reload(contentTopic)
    }
    await this.#endOverflows().catch(stores.report)
    await runRetention(
      stores.archive,
      {
        ...this.#settings,
        maxNeeded: limits.maxNeeded,
        now,
        needs,
        onOverflow,
        onPruned
      },
      signal
    )
  }

  /** Follows the open topics with the clients of a node until the signal is aborted. */
  async follow(clients: Clients, ended: AbortSignal): Promise<void> {
    try {
      while (!ended.aborted) {
        // What a follower knows about the archive is wrong once that was emptied.
        const { cleared } = this.#components.stores
        await withSignals([ended, cleared], (stopped) => this.#follow(clients, stopped)).catch(
          (error: unknown) => {
            if (!ended.aborted && !cleared.aborted) {
              throw error
            }
          }
        )
      }
    } finally {
      this.follower = undefined
    }
  }

  /** Lets channels fetch their whole history again if the limits are higher than when it did not fit. */
  async #endOverflows(): Promise<void> {
    const { stores, tabs } = this.#components
    const keys = [...(await stores.archive.getMarks(OVERFLOW)).keys()]
    if (keys.length === 0) {
      return
    }
    // Earlier releases did not save the limits.
    const saved = (await stores.archive.getMark(OVERFLOWN)) as FollowingSettings | undefined
    const { maxMessages = 0, maxBytes = 0 } = saved ?? {}
    if (this.#settings.maxMessages > maxMessages || this.#settings.maxBytes > maxBytes) {
      await stores.archive.putMany([], {
        marks: Object.fromEntries(keys.map((key) => [key, undefined]))
      })
      keys.forEach((key) => tabs.emit({ type: 'marked', contentTopic: key.slice(OVERFLOW.length) }))
    }
  }

  async #follow(clients: Clients, signal: AbortSignal): Promise<void> {
    const { stores, tabs, now } = this.#components
    const { clock, resume } = this.#settings
    const { putMany, ...listeners } = createIntake(stores, tabs, now)
    const follower = createFollower(
      { ...clients, archive: { ...stores.archive, putMany } },
      { clock, ...resume, ...listeners, onChange: this.#onChange }
    )
    this.follower = {
      ...follower,
      loadOlder: async (topic, ...others) => {
        await this.#needs.allowRefetch(topic)
        return await follower.loadOlder(topic, ...others)
      }
    }
    await Promise.all([follower.run(signal), this.#updateTopics(follower, signal).catch(() => {})])
  }

  /** Keeps the follower on the topics that are open in any tab. */
  async #updateTopics(follower: Follower, signal: AbortSignal): Promise<never> {
    for (;;) {
      const { waking } = this.#pauses
      const topics = await this.#needs.toFetch(this.#settings.maxMessages, this.#settings.maxBytes)
      signal.throwIfAborted()
      this.topics = topics
      follower.setTopics(topics)
      this.#onChange()
      await this.#pauses.wait(TOPICS_INTERVAL_MS, waking, signal)
    }
  }
}
