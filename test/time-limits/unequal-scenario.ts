import { toPubsubTopic } from 'waku-light/message'
import { CLUSTER_ID } from './node-connection.ts'
import type { Random } from './random.ts'

const HOUR_MS = 3_600_000

/** The oldest message of any topic is this old. */
export const HISTORY_MS = 48 * HOUR_MS

/** One topic on each of two shards. */
export const TOPICS = [0, 1].map(
  (shard) =>
    ['a', 'b', 'c', 'd', 'e']
      .map((name) => `/${name}/1/room/text`)
      .find((topic) =>
        toPubsubTopic(topic, { clusterId: CLUSTER_ID, shards: [0, 1] }).endsWith(`/${shard}`)
      )!
)

export interface UnequalNode {
  readonly shards: number[]
  /** How far back its history of each shard goes when the run begins. */
  readonly historyMs: number[]
  readonly distanceMs: number
}

export interface Trouble {
  /** `down` is a restart. `slow` takes three seconds for a request. `sleep` and `slow sockets` concern the device. */
  readonly kind: 'down' | 'silent' | 'hung' | 'slow' | 'sleep' | 'slow sockets'
  readonly node: number
  readonly atMs: number
  readonly forMs: number
}

/** A time in which a node serves its clients, but does not relay. */
export interface CutOff {
  readonly node: number
  readonly atMs: number
  readonly forMs: number
  /** For how long it still answers pushes with success. */
  readonly unawareMs: number
}

/** Sends one message, and has it confirmed. */
export interface Writer {
  readonly kind: 'push' | 'outbox' | 'channel'
  readonly contentTopic: string
  readonly atMs: number
}

const PAGING_KINDS = ['scroll', 'after', 'around', 'backward', 'forward', 'resume'] as const

/** The calls that can't show doubt. */
export const STRICT_KINDS = ['query', 'count', 'has'] as const

export interface Reader {
  readonly kind: (typeof PAGING_KINDS | typeof STRICT_KINDS)[number] | 'feed' | 'channel' | 'all'
  readonly contentTopics: string[]
  readonly strategy: 'none' | 'parallel' | 'one source' | 'two sources'
  /** True if a feed has a filter. */
  readonly isLive: boolean
  readonly size: number
  /** How old the place of `after` and `around` is. */
  readonly ageMs: number
  readonly atMs: number
  /** The pause between two pages. */
  readonly pauseMs: number
}

/** Everything that a seed decides in advance. The nodes are in the order in which the app lists them. */
export interface UnequalScenario {
  readonly shards: number[]
  /** False if the app leaves it to the first node that answers to name the shards. */
  readonly namesNetwork: boolean
  readonly nodes: readonly UnequalNode[]
  /** The number of old messages, by topic. */
  readonly counts: Record<string, number>
  readonly troubles: readonly Trouble[]
  readonly cutOff: CutOff | undefined
  readonly readers: readonly Reader[]
  readonly writers: readonly Writer[]
}

/** True for a trouble of the device, and not of a node. */
export function isOwn({ kind }: Trouble): boolean {
  return kind === 'sleep' || kind === 'slow sockets'
}

export function drawUnequalScenario(random: Random): UnequalScenario {
  const shards = random.chance(0.35) ? [0, 1] : [0]
  const times = <T>(count: number, draw: (index: number) => T): T[] =>
    Array.from({ length: count }, (_, index) => draw(index))
  const nodeCount = random.pick(shards.length > 1 ? [2, 3, 3, 4] : [2, 2, 3, 4])
  const isLastAlone = random.chance(0.2)
  const drawShards = (): number[] =>
    isLastAlone ? [0] : random.chance(0.6) ? [random.pick(shards)] : shards
  const nodes = times(nodeCount, (index) => ({
    // The last node has all shards, so that each is served.
    shards: index < nodeCount - 1 ? drawShards() : shards,
    historyMs: shards.map(() =>
      random.chance(index === 0 ? 0.6 : 0.35) ? HISTORY_MS : random.pick([0, 2, 12, 30]) * HOUR_MS
    ),
    distanceMs: random.pick([0, 0, 20, 120])
  }))
  const drawn = times<Trouble>(random.pick([0, 1, 1, 2, 3]), () => ({
    kind: random.pick(['down', 'down', 'silent', 'hung', 'slow', 'sleep', 'slow sockets']),
    node: random.chance(0.7) ? 0 : random.integer(1, nodeCount - 1),
    atMs: random.pick([0, 0, random.integer(0, 20_000)]),
    forMs: random.pick([3_000, 3_000, 20_000, 60_000, 60_000, 900_000])
  }))
  const cutOff = random.chance(0.5)
    ? {
        node: random.pick([0, 0, 1, nodeCount - 1]),
        atMs: random.pick([0, random.integer(0, 20_000)]),
        forMs: random.pick([100_000, 100_000, 300_000]),
        unawareMs: random.pick([0, 45_000, Infinity])
      }
    : undefined
  const sleep = { kind: 'sleep', node: 0, atMs: random.integer(0, 60_000), forMs: 900_000 } as const
  const troubles =
    cutOff && random.chance(0.7) ? random.pick([[], drawn.filter(isOwn), [sleep]]) : drawn
  const topics = TOPICS.slice(0, shards.length)
  const readers = times(random.integer(3, 7), (): Reader => {
    const kind = random.pick([
      ...PAGING_KINDS,
      ...STRICT_KINDS,
      ...(['feed', 'feed', 'channel', 'all'] as const),
      ...(cutOff ? (['feed', 'feed'] as const) : [])
    ])
    const isChannel = kind === 'channel' || kind === 'all'
    return {
      kind,
      contentTopics: !isChannel && random.chance(0.5) ? topics : [random.pick(topics)],
      strategy: random.chance(0.6)
        ? 'none'
        : random.pick(['none', 'parallel', 'one source', 'two sources', 'two sources']),
      isLive: random.chance(0.5),
      size: random.pick([7, 20, 50]),
      ageMs: random.integer(0, 1.2 * HISTORY_MS),
      atMs: random.pick([0, random.integer(0, 20_000), random.integer(0, 120_000)]),
      pauseMs: random.pick([0, 0, 2_000])
    }
  })
  const writers = times<Writer>(random.integer(0, 3), () => ({
    kind: random.pick(['push', 'outbox', 'channel']),
    contentTopic: random.pick(topics),
    atMs: random.integer(0, 120_000)
  }))
  return {
    shards,
    namesNetwork: shards.length > 1 || random.chance(0.5),
    nodes,
    counts: Object.fromEntries(topics.map((topic) => [topic, random.pick([0, 3, 40, 130, 130])])),
    troubles,
    cutOff,
    readers,
    writers
  }
}
