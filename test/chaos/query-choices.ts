import {
  type MessagePage,
  parallel,
  type SourcesPage,
  sources,
  type WalkStrategy
} from 'waku-light/store'
import type { Random } from '../fuzz/random.ts'
import { shuffle, TOPICS } from './clients.ts'
import type { Results } from './results.ts'

/** How to read one part of the history. */
export interface StrategyChoice {
  readonly name: string
  /** Undefined to read page by page. */
  readonly strategy?: WalkStrategy
  /** Whether the messages of several nodes are merged. */
  readonly isMerged: boolean
}

/** What to query. */
export interface Criteria {
  readonly contentTopics?: readonly string[]
  readonly timeStart?: bigint
  readonly timeEnd?: bigint
}

/** Picks a strategy and its options. */
export function pickStrategy(random: Random, isLegacy: boolean): StrategyChoice {
  const count = 1 + random.int(4)
  const nodeCount = random.pick([2, 'all'] as const)
  const nodeTimeoutMs = 200 + random.int(600)
  const alone: StrategyChoice[] = [
    { name: 'pages', isMerged: false },
    { name: `parallel(${count})`, strategy: parallel(count), isMerged: false }
  ]
  const merged: StrategyChoice[] = [
    {
      name: `sources(${nodeCount})`,
      strategy: sources(nodeCount, { nodeTimeoutMs }),
      isMerged: true
    }
  ]
  const isAlone = random.chance(0.6) || isLegacy
  return random.pick(isAlone ? alone : merged)
}

/** Picks some or all topics, and optionally a time range taken from known messages. */
export function pickCriteria(random: Random, { messages }: Results): Criteria {
  const times = [...messages.values()].map(({ timestamp }) => timestamp)
  const time = (): bigint => random.pick(times)
  const [one, other] = [time(), time()]
  const [first, last] = one < other ? [one, other] : [other, one]
  const contentTopics = shuffle(random, TOPICS).slice(0, 1 + random.int(TOPICS.length))
  return {
    ...(random.chance(0.8) && { contentTopics }),
    ...(random.chance(0.3) && { timeStart: first }),
    ...(random.chance(0.3) && { timeEnd: last + 1n })
  }
}

/**
 * Returns the nodes that delivered the whole range, according to the last page of a merged read.
 */
export function listCompleteSources(page: MessagePage): string[] {
  return ((page as Partial<SourcesPage>).sources ?? [])
    .filter(({ state, since }) => state === 'complete' && since === undefined)
    .map(({ peerId }) => peerId)
}
