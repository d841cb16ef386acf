import {
  type MessagePage,
  parallel,
  readAhead,
  type SourcesPage,
  sources,
  type WalkStrategy
} from 'waku-light/store'
import type { Random } from '../fuzz/random.ts'
import { shuffled, TOPICS } from './clients.ts'
import type { Ledger } from './results.ts'

/** How to read one part of the history. */
export interface Way {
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
export function toWay(random: Random, isLegacy: boolean): Way {
  const count = 1 + random.int(4)
  const few = random.pick([2, 'all'] as const)
  const nodeTimeoutMs = 200 + random.int(600)
  const alone: Way[] = [
    { name: 'pages', isMerged: false },
    { name: `readAhead(${count})`, strategy: readAhead(count), isMerged: false },
    { name: `parallel(${count})`, strategy: parallel(count), isMerged: false }
  ]
  const merged: Way[] = [
    { name: `sources(${few})`, strategy: sources(few, { nodeTimeoutMs }), isMerged: true },
    {
      name: `sources(${few}) of readAhead(${count})`,
      strategy: sources(few, { nodeTimeoutMs, strategy: readAhead(count) }),
      isMerged: true
    },
    {
      name: `sources(${few}) of parallel(${count})`,
      strategy: sources(few, { nodeTimeoutMs, strategy: parallel(count) }),
      isMerged: true
    }
  ]
  const isAlone = random.chance(0.6) || isLegacy
  return random.pick(isAlone ? alone : merged)
}

/** Picks some or all topics, and optionally a time range taken from known messages. */
export function toChosenCriteria(random: Random, { messages }: Ledger): Criteria {
  const times = [...messages.values()].map(({ timestamp }) => timestamp)
  const time = (): bigint => random.pick(times)
  const [one, other] = [time(), time()]
  const [first, last] = one < other ? [one, other] : [other, one]
  const contentTopics = shuffled(random, TOPICS).slice(0, 1 + random.int(TOPICS.length))
  return {
    ...(random.chance(0.8) && { contentTopics }),
    ...(random.chance(0.3) && { timeStart: first }),
    ...(random.chance(0.3) && { timeEnd: last + 1n })
  }
}

/**
 * Returns the nodes that delivered the whole range, according to the last page of a merged read.
 */
export function wholeSources(page: MessagePage): string[] {
  return ((page as Partial<SourcesPage>).sources ?? [])
    .filter(({ state, since }) => state === 'complete' && since === undefined)
    .map(({ peerId }) => peerId)
}
