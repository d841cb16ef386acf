import { openChannel, text } from 'waku-light/channel'
import { isWakuLightError } from 'waku-light/errors'
import type { LightNode } from 'waku-light/node'
import { createFeed, parallel, readAhead, StoreClient, sources } from 'waku-light/store'
import { Archive } from '../helpers/archive.ts'
import { FAULTS } from './bad-nodes.ts'
import { CLUSTER_ID } from './node-connection.ts'
import type { Random } from './random.ts'
import { HISTORY_MS, type Reader, type Trouble, type UnequalScenario } from './unequal-scenario.ts'
import { World } from './world.ts'

/** How long feeds and channels get to recover after the last trouble. */
const RECOVERY_MS = 240_000
/** A reader that takes longer than this is stuck. */
const MAX_READ_MS = 1_800_000

const STRATEGIES = {
  none: undefined,
  readAhead: readAhead(2),
  parallel: parallel(4),
  'one source': sources(1),
  'two sources': sources(2)
}

const codec = text()

/** What a reader has got. */
interface Result {
  readonly texts: readonly string[]
  /** True if the reader may believe that it lacks nothing before `untilMs`. */
  readonly isComplete: boolean
  readonly untilMs?: number
}

/** An app whose nodes differ in history, distance and shards. */
export class UnequalSimulation {
  readonly #scenario: UnequalScenario
  readonly #world: World
  readonly #violations: string[] = []
  #published = 0

  constructor(scenario: UnequalScenario, random: Random) {
    const { nodes, shards, counts } = scenario
    const link = { kbit: 10_000, latencyMs: 25, maxFrameBytes: 65_536, keepsDeadConnections: false }
    this.#scenario = scenario
    this.#world = new World({ host: 'mini', nodeCount: nodes.length, shards, ...link }, random)
    const { network } = this.#world
    for (const [index, node] of nodes.entries()) {
      const since = node.historyMs.map((ms) => BigInt(Date.now() - ms) * 1_000_000n)
      network.apart.set(index, { archive: new Archive(), isCutOff: false, since })
      network.shards.set(index, node.shards)
      this.#world.link.distancesMs.set(index, node.distanceMs)
    }
    for (const [topic, count] of Object.entries(counts)) {
      for (let index = 0; index < count; index++) {
        this.#publish(topic, random.integer(100_000, HISTORY_MS))
      }
    }
  }

  /** Returns the violations of the rules. */
  async run(): Promise<string[]> {
    const world = this.#world
    const { troubles, readers, shards, namesNetwork, counts } = this.#scenario
    try {
      for (const trouble of troubles) {
        setTimeout(() => this.#apply(trouble), trouble.atMs)
      }
      const calmMs = Math.max(0, ...troubles.map(({ atMs, forMs }) => atMs + forMs))
      const recovered = world.clock.sleep(calmMs + RECOVERY_MS)
      // New messages arrive during the troubles, and after them.
      for (const atMs of [10_000, calmMs + 30_000]) {
        setTimeout(() => Object.keys(counts).map((topic) => this.#publish(topic, 0)), atMs)
      }
      const network = namesNetwork ? { clusterId: CLUSTER_ID, shards } : undefined
      const node = await world.createNode({ network })
      const closers: (() => unknown)[] = []
      const reading = readers.map(async (reader, index) => {
        await world.clock.sleep(reader.atMs)
        const result = await this.#read(reader, node, recovered, closers)
        this.#judge(`reader ${index} (${reader.kind})`, reader, result)
      })
      await world.waitFor(Promise.all(reading), MAX_READ_MS)
      const closing = [...closers.map((close) => close()), node.close()]
      await world.waitFor(Promise.all(closing), 60_000)
      return this.#violations
    } finally {
      world.restore()
    }
  }

  #publish(topic: string, ageMs: number): void {
    this.#world.network.publish(topic, new TextEncoder().encode(`m${this.#published++}`), ageMs)
  }

  #apply({ kind, node, forMs }: Trouble): void {
    const world = this.#world
    if (kind === 'sleep') {
      world.apply({ kind, forMs })
    } else if (kind === 'slow sockets') {
      world.link.openingMs = 3_500
      setTimeout(() => (world.link.openingMs = 0), forMs)
    } else if (kind === 'slow') {
      world.network.delaysMs.set(node, 3_000)
      setTimeout(() => world.network.delaysMs.delete(node), forMs)
    } else {
      FAULTS[kind](world, node, forMs)
    }
  }

  async #read(
    reader: Reader,
    node: LightNode,
    recovered: Promise<void>,
    closers: (() => unknown)[]
  ): Promise<Result> {
    const { kind } = reader
    if (kind === 'feed') {
      return await this.#readFeed(reader, node, recovered, closers)
    }
    if (kind === 'channel' || kind === 'all') {
      return await this.#readChannel(reader, node, recovered, closers)
    }
    const untilMs = Date.now() - 1_000
    const store = new StoreClient(node)
    try {
      const isQuery = kind === 'backward' || kind === 'forward'
      return {
        untilMs,
        ...(await (isQuery ? this.#query(reader, store) : this.#page(reader, store)))
      }
    } catch (error) {
      if (!isWakuLightError(error)) {
        throw error
      }
      return { texts: [], isComplete: false }
    }
  }

  /** Reads the newest page or the one at a time, and all pages before it. */
  async #page(reader: Reader, store: StoreClient): Promise<Result> {
    const { kind, contentTopics, size, ageMs, pauseMs } = reader
    const options = { codec, size, strategy: STRATEGIES[reader.strategy] }
    const place = kind === 'scroll' ? {} : { [kind]: new Date(Date.now() - ageMs) }
    let page = await store.page({ contentTopics }, { ...options, ...place })
    const pages = [page]
    const last = page.newer === undefined ? undefined : page.messages.at(-1)
    while (page.older !== undefined) {
      await this.#world.clock.sleep(pauseMs)
      page = await store.page({ contentTopics }, { ...options, before: page.older })
      pages.unshift(page)
    }
    return {
      texts: pages.flatMap(({ messages }) => messages.map(({ data }) => data)),
      isComplete: pages.every(({ completeness }) => completeness === 'complete'),
      ...(last && { untilMs: Math.min(last.time, Date.now() - 1_000) })
    }
  }

  async #query(reader: Reader, store: StoreClient): Promise<Result> {
    const { contentTopics, size: pageLimit, pauseMs } = reader
    const direction = reader.kind as 'forward' | 'backward'
    const options = { direction, pageLimit, strategy: STRATEGIES[reader.strategy] }
    const texts: string[] = []
    let isComplete = false
    for await (const { messages, completeness } of store.queryPages({ contentTopics }, options)) {
      texts[direction === 'forward' ? 'push' : 'unshift'](...messages.map(toText))
      isComplete = completeness === 'complete'
      await this.#world.clock.sleep(pauseMs)
    }
    return { texts, isComplete }
  }

  /** Scrolls to the end at once, and again after the recovery. */
  async #readFeed(
    { contentTopics, size: pageSize, strategy, pauseMs }: Reader,
    node: LightNode,
    recovered: Promise<void>,
    closers: (() => unknown)[]
  ): Promise<Result> {
    const { clock } = this.#world
    const options = { codec, pageSize, strategy: STRATEGIES[strategy] }
    const feed = createFeed(new StoreClient(node), { contentTopics }, options)
    closers.push(feed.subscribe(() => {}))
    const scroll = async (): Promise<void> => {
      while (feed.getState().hasOlder || feed.getState().status === 'loading') {
        await feed.loadOlder()
        await clock.sleep(pauseMs + 100)
      }
    }
    await Promise.all([scroll(), recovered])
    await scroll()
    return { texts: feed.getState().messages.map(({ data }) => data), isComplete: true }
  }

  async #readChannel(
    { kind, contentTopics: [topic], size: pageSize }: Reader,
    node: LightNode,
    recovered: Promise<void>,
    closers: (() => unknown)[]
  ): Promise<Result> {
    const history = kind === 'all' ? kind : undefined
    const options = { codec, pageSize, history, connect: async () => node }
    const channel = await openChannel(topic!, options)
    closers.push(() => channel.close())
    const scroll = async (): Promise<void> => {
      while (history === undefined && (await channel.loadOlder()) === 'more') {
        await this.#world.clock.sleep(100)
      }
    }
    await Promise.all([scroll(), recovered])
    await scroll()
    return { texts: channel.messages.map(({ data }) => data), isComplete: true }
  }

  /** Each message comes once. A complete result has all that the first node of each shard has. */
  #judge(name: string, { contentTopics }: Reader, result: Result): void {
    const { texts, isComplete, untilMs = Infinity } = result
    const { network } = this.#world
    const wanted = contentTopics.flatMap((contentTopic) => {
      const first = this.#scenario.nodes.findIndex((_, node) =>
        network.serves(node, { contentTopic })
      )
      return network.apart
        .get(first)!
        .archive.rows.map(({ message }) => message)
        .filter((one) => one.contentTopic === contentTopic && Number(one.timestamp) < untilMs * 1e6)
    })
    const missing = wanted.map(toText).filter((one) => !texts.includes(one))
    if (isComplete && missing.length > 0) {
      this.#violations.push(`${name} lacks ${missing.length} of ${wanted.length} messages`)
    }
    if (new Set(texts).size < texts.length) {
      this.#violations.push(`${name} has ${texts.length - new Set(texts).size} duplicates`)
    }
  }
}

function toText({ payload }: { payload: Uint8Array }): string {
  return new TextDecoder().decode(payload)
}
