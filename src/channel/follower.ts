import type { FilterClient } from '../filter/filter-client.ts'
import { delay } from '../lib/deadline.ts'
import type { StoredMessage } from '../message/message.ts'
import type { ResumeComponents, ResumeOptions } from '../resume/options.ts'
import { createResume, type Resume } from '../resume/resume.ts'
import type { ResumeState } from '../resume/state.ts'
import { type Topic, toKey } from './topics.ts'

export interface Follower {
  run(signal: AbortSignal): Promise<void>
  setTopics(topics: readonly Topic[]): void
  stateOf(topic: Topic): (ResumeState & { completeSince: bigint | undefined }) | undefined
  loadOlder(topic: Topic, count: number, signal: AbortSignal): Promise<boolean>
  sync(topic: Topic, signal: AbortSignal): Promise<void>
  wake(): void
}

interface Followed {
  resume: Resume
  stop: AbortController
  since?: bigint | undefined
}

/** Follows each topic with a resume of its own. */
export function createFollower(
  components: ResumeComponents & { filter: FilterClient },
  {
    onChange,
    onEphemeral,
    onMisdated,
    ...options
  }: ResumeOptions & { onChange: () => void } & Record<
      'onEphemeral' | 'onMisdated',
      (message: StoredMessage) => void
    >
): Follower {
  const all = new Map<string, Followed>()
  const update = async (one: Followed): Promise<void> => {
    one.since = (await one.resume.ranges()).at(-1)?.from
    onChange()
  }
  const use = async <T>(topic: Topic, run: (resume: Resume) => Promise<T>): Promise<T> => {
    const one = all.get(toKey(topic)) as Followed
    return await run(one.resume).finally(() => update(one))
  }
  const subscribe: FilterClient['subscribe'] = (criteria, listener, others) =>
    components.filter.subscribe(
      criteria,
      (message) => {
        const isOdd = Math.abs(Date.now() - Number((message.timestamp ?? 0n) / 1_000_000n)) > 55_000
        const handle = message.ephemeral ? onEphemeral : isOdd ? onMisdated : listener
        handle(message)
      },
      others
    )
  const setTopics = (topics: readonly Topic[]): void => {
    const keys = new Set(topics.map(toKey))
    for (const [key, { stop }] of all) {
      if (!keys.has(key)) {
        all.delete(key)
        stop.abort()
      }
    }
    for (const topic of topics.filter((one) => !all.has(toKey(one)))) {
      const resume = createResume(
        { ...components, filter: { subscribe } },
        { ...options, contentTopics: [topic.contentTopic], pubsubTopic: topic.pubsubTopic }
      )
      const one = { resume, stop: new AbortController() }
      const { signal } = one.stop
      all.set(toKey(topic), one)
      resume.onStateChange(() => {
        update(one).catch(onChange)
      })
      const follow = async (): Promise<never> => {
        for (;;) {
          await resume.follow({ signal }).catch(() => delay(1_000, signal))
        }
      }
      follow().catch(() => {})
    }
  }
  return {
    run: (signal) => delay(Infinity, signal).finally(() => setTopics([])),
    setTopics,
    stateOf(topic) {
      const one = all.get(toKey(topic))
      return one && { ...one.resume.state, completeSince: one.since }
    },
    loadOlder: (topic, count, signal) =>
      use(topic, (resume) => resume.loadOlder(count, { signal })),
    sync: (topic, signal) => use(topic, (resume) => resume.run({ signal })),
    wake: onChange
  }
}
