import { openChannel, text } from 'waku-light/channel'
import { isWakuLightError } from 'waku-light/errors'
import { FilterClient } from 'waku-light/filter'
import type { WakuMessage } from 'waku-light/message'
import type { LightNode } from 'waku-light/node'
import { createFeed, parallel, StoreClient, sources } from 'waku-light/store'
import { Archive } from '../helpers/archive.ts'
import { FAULTS } from './bad-nodes.ts'
import { CLUSTER_ID } from './node-connection.ts'
import type { Random } from './random.ts'
import {
  type CutOff,
  HISTORY_MS,
  isOwn,
  type Reader,
  type Trouble,
  type UnequalScenario,
  type Writer
} from './unequal-scenario.ts'
import { write } from './unequal-writers.ts'
import { World } from './world.ts'

/** How long feeds and channels get to recover after the last trouble. */
const RECOVERY_MS = 240_000
/** A feed with a filter has subscribed this long after it has started, or after a sleep. */
const SUBSCRIBED_MS = 45_000
/** A reader that takes longer than this is stuck. */
const MAX_READ_MS = 1_800_000

const STRATEGIES = {
  none: undefined,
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

/** An app whose nodes differ in history, distance and shards, and one of which may stop relaying. */
export class UnequalSimulation {
  readonly #scenario: UnequalScenario
  readonly #world: World
  readonly #startMs: number
  readonly #violations: string[] = []
  /** When each of other people's new messages was published. One that came during a sleep has no entry. */
  readonly #publishedAtMs = new Map<string, number>()
  #published = 0

  constructor(scenario: UnequalScenario, random: Random) {
    const { nodes, shards, counts } = scenario
    const link = { kbit: 10_000, latencyMs: 25, maxFrameBytes: 65_536, keepsDeadConnections: false }
    this.#scenario = scenario
    this.#world = new World({ host: 'mini', nodeCount: nodes.length, shards, ...link }, random)
    this.#startMs = Date.now()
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
    const { troubles, cutOff, readers, writers, shards, namesNetwork } = this.#scenario
    try {
      for (const trouble of troubles) {
        setTimeout(() => this.#apply(trouble), trouble.atMs)
      }
      if (cutOff) {
        setTimeout(() => this.#cut(cutOff), cutOff.atMs)
      }
      const periods = [...troubles, ...(cutOff ? [cutOff] : [])]
      const calmMs = Math.max(0, ...periods.map(({ atMs, forMs }) => atMs + forMs))
      const recovered = world.clock.sleep(calmMs + RECOVERY_MS)
      // New messages arrive during the troubles, and after them.
      for (const atMs of [10_000, 70_000, 95_000, calmMs + 30_000]) {
        setTimeout(
          () => this.#publishNews(0).map((one) => this.#publishedAtMs.set(one, atMs)),
          atMs
        )
      }
      const network = namesNetwork ? { clusterId: CLUSTER_ID, shards } : undefined
      const node = await world.createNode({ network })
      const closers: (() => unknown)[] = []
      const reading = readers.map(async (reader, index) => {
        await world.clock.sleep(reader.atMs)
        const result = await this.#read(reader, node, recovered, closers)
        this.#judge(`reader ${index} (${reader.kind})`, reader, result)
      })
      const writing = writers.map(async (writer, index) => {
        await world.clock.sleep(writer.atMs)
        const text = `writer ${index} (${writer.kind})`
        const isStored = await write(writer, text, node, closers)
        await recovered
        this.#judgeWriter(text, writer, isStored())
      })
      await world.waitFor(Promise.all([...reading, ...writing]), MAX_READ_MS)
      const closing = [...closers.map((close) => close()), node.close()]
      await world.waitFor(Promise.all(closing), 60_000)
      return this.#violations
    } finally {
      world.restore()
    }
  }

  #publish(topic: string, ageMs: number): string {
    const text = `m${this.#published++}`
    this.#world.network.publish(topic, new TextEncoder().encode(text), ageMs)
    return text
  }

  #publishNews(ageMs: number): string[] {
    return Object.keys(this.#scenario.counts).map((topic) => this.#publish(topic, ageMs))
  }

  #cut({ node, forMs, unawareMs }: CutOff): void {
    const apart = this.#world.network.apart.get(node)!
    apart.isCutOff = true
    if (unawareMs < forMs) {
      setTimeout(() => (apart.isAlone = true), unawareMs)
    }
    setTimeout(() => (apart.isCutOff = apart.isAlone = false), forMs)
  }

  #apply({ kind, node, forMs }: Trouble): void {
    const world = this.#world
    if (kind === 'sleep') {
      world.apply({ kind, forMs })
      this.#publishNews(forMs / 2)
      this.#publishNews(1_000)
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

  /** Scrolls to both ends at once, and again after the recovery. Some feeds without a filter open in the middle. */
  async #readFeed(
    { contentTopics, size: pageSize, strategy, isLive, pauseMs, ageMs }: Reader,
    node: LightNode,
    recovered: Promise<void>,
    closers: (() => unknown)[]
  ): Promise<Result> {
    const { clock } = this.#world
    const filter = isLive ? new FilterClient(node) : undefined
    const around = !isLive && ageMs < HISTORY_MS * 0.7 ? new Date(Date.now() - ageMs) : undefined
    const options = { codec, pageSize, filter, around, strategy: STRATEGIES[strategy] }
    const feed = createFeed(new StoreClient(node), { contentTopics }, options)
    closers.push(feed.subscribe(() => {}))
    const scroll = async (): Promise<void> => {
      const hasMore = ({ hasOlder, hasNewer, status } = feed.getState()) =>
        hasOlder || hasNewer || status === 'loading'
      while (hasMore()) {
        await Promise.all([feed.loadOlder(), feed.loadNewer()])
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

  /** The histories of the nodes that serve a topic, in the app's order. */
  #historiesOf(contentTopic: string): WakuMessage[][] {
    const { network } = this.#world
    return [...network.apart]
      .filter(([node]) => network.serves(node, { contentTopic }))
      .map(([, { archive }]) =>
        archive.rows
          .map(({ message }) => message)
          .filter((one) => one.contentTopic === contentTopic)
      )
  }

  /** Returns other people's messages that a complete result must have. */
  #findWanted(reader: Reader, contentTopic: string): WakuMessage[] {
    const { nodes, troubles, cutOff } = this.#scenario
    const histories = this.#historiesOf(contentTopic)
    const isNew = ({ timestamp }: WakuMessage): boolean => Number(timestamp) / 1e6 >= this.#startMs
    const isEverywhere = (message: WakuMessage): boolean =>
      histories.every((one) => one.includes(message))
    const isPushed = (message: WakuMessage): boolean => {
      const atMs = this.#publishedAtMs.get(toText(message)) ?? -Infinity
      const starts = [
        reader.atMs,
        ...troubles.map((one) => one.atMs).filter((ms) => ms < atMs + 10_000)
      ]
      return reader.isLive && troubles.every(isOwn) && atMs > Math.max(...starts) + SUBSCRIBED_MS
    }
    const asksAll = reader.strategy === 'two sources' && nodes.length === 2
    // A node that was cut off has a hole, which a reader finds only if it asks another node, or hears from one.
    const fillsHole = (message: WakuMessage): boolean =>
      reader.kind === 'feed' ? asksAll || isPushed(message) : /channel|all/.test(reader.kind)
    return [...new Set(histories.flat())]
      .filter((message) => toText(message).startsWith('m'))
      .filter((message) =>
        cutOff && isNew(message)
          ? isEverywhere(message) || fillsHole(message)
          : histories[0]!.includes(message)
      )
  }

  /** A message is stored once, and its writer is told so. */
  #judgeWriter(text: string, { contentTopic, kind, atMs }: Writer, isStored: boolean): void {
    const { cutOff, troubles } = this.#scenario
    const { network } = this.#world
    const countIn = (messages: WakuMessage[]): number =>
      messages.filter((one) => toText(one) === text).length
    const copies = countIn(network.archive.rows.map(({ message }) => message))
    const histories = this.#historiesOf(contentTopic)
    // Without a second node that works, no client can tell a cut-off node from a healthy one. And a sleep can outlast a timestamp.
    const isDisturbed = troubles.some(
      (one) => !isOwn(one) || (one.atMs > atMs - 30_000 && one.atMs < atMs + 30_000)
    )
    const isFair = !cutOff || (histories.length > 1 && !isDisturbed)
    if (isFair && Math.max(copies, ...histories.map(countIn)) > 1) {
      this.#violations.push(`${text} is stored twice`)
    }
    if (isFair && copies === 0 && (isStored || kind !== 'push' || !isDisturbed)) {
      this.#violations.push(`${text} is lost`)
    }
    if (isFair && copies > 0 && !isStored && !isDisturbed) {
      this.#violations.push(`${text} is stored, but not confirmed`)
    }
  }

  /** Each message comes once. A complete result has all that the first node of each shard has. */
  #judge(name: string, reader: Reader, result: Result): void {
    const { texts, isComplete, untilMs = Infinity } = result
    const wanted = reader.contentTopics
      .flatMap((contentTopic) => this.#findWanted(reader, contentTopic))
      .filter(({ timestamp }) => Number(timestamp) < untilMs * 1e6)
    const missing = wanted.map(toText).filter((one) => !texts.includes(one))
    if (isComplete && missing.length > 0) {
      this.#violations.push(`${name} lacks ${missing.length} of ${wanted.length} messages`)
    }
    const others = texts.filter((one) => one.startsWith('m')) // Writers are judged by themselves.
    if (new Set(others).size < others.length) {
      this.#violations.push(`${name} has ${others.length - new Set(others).size} duplicates`)
    }
  }
}

function toText({ payload }: { payload: Uint8Array }): string {
  return new TextDecoder().decode(payload)
}
