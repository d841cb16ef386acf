import { openChannel, text } from 'waku-light/channel'
import { isWakuLightError } from 'waku-light/errors'
import { FilterClient } from 'waku-light/filter'
import type { WakuMessage } from 'waku-light/message'
import type { LightNode } from 'waku-light/node'
import { createFeed, parallel, StoreClient, sources } from 'waku-light/store'
import { Archive } from '../helpers/archive.ts'
import { collect } from '../helpers/collect.ts'
import { FAULTS } from './bad-nodes.ts'
import { CLUSTER_ID } from './node-connection.ts'
import type { Random } from './random.ts'
import {
  type CutOff,
  HISTORY_MS,
  isOwn,
  type Reader,
  STRICT_KINDS,
  type Trouble,
  type UnequalScenario,
  type Writer
} from './unequal-scenario.ts'
import { write } from './unequal-writers.ts'
import { World } from './world.ts'

/** How long feeds and channels get to recover after the last trouble. */
const RECOVERY_MS = 240_000
/** This long after the last trouble, a feed's newest posts equal a fresh reader's. */
const HEALED_MS = 360_000
/** Reads use a node again this long after its trouble has ended. */
const FORGOTTEN_MS = 120_000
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
  /** True if a page names a missing node, and the reader is told all the same that it has everything. */
  readonly hidesDoubt?: boolean
  /** Set if a feed differs from a fresh reader, or is still partial. */
  readonly stale?: string
  /** The result of `count`, which has no texts. */
  readonly count?: number
  readonly error?: Error
}

/** An app whose nodes differ in history, distance and shards, and one of which may stop relaying. */
export class UnequalSimulation {
  readonly #scenario: UnequalScenario
  readonly #world: World
  readonly #startMs: number
  readonly #violations: string[] = []
  #healed: Promise<void> | undefined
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
        setTimeout(() => this.#publishNews(0), atMs)
      }
      this.#tamper(Math.max(calmMs, 60_000))
      const beganAtMs = performance.now()
      const network = namesNetwork ? { clusterId: CLUSTER_ID, shards } : undefined
      const node = await world.createNode({ network })
      const closers: (() => unknown)[] = []
      const reading = readers.map(async (reader, index) => {
        await world.clock.sleep(reader.atMs)
        const result = await this.#read(reader, node, recovered, closers)
        const met = troubles.filter(
          ({ atMs, forMs }) =>
            atMs <= performance.now() - beganAtMs && atMs + forMs + FORGOTTEN_MS > reader.atMs
        )
        for (const violation of this.#judge(reader, result, met)) {
          this.#violations.push(`reader ${index} (${reader.kind}) ${violation}`)
        }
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

  /** At the end of the troubles, an operator removes a post, and an old one reaches one of the first two nodes. */
  #tamper(atMs: number): void {
    const { network, clock } = this.#world
    const topics = Object.keys(this.#scenario.counts)
    const encode = (text: string) => new TextEncoder().encode(text)
    setTimeout(() => topics.forEach((topic) => network.publish(topic, encode('abuse'))), 12_000)
    setTimeout(() => {
      network.apart.forEach(({ archive }) => archive.remove('abuse'))
      for (const { message, pubsubTopic } of network.archive.rows.filter(isAbuse)) {
        const node = this.#serversOf(message.contentTopic).slice(0, 2).at(-1)!
        network.apart.get(node)!.archive.add({ ...message, payload: encode('late') }, pubsubTopic)
      }
    }, atMs)
    this.#healed = clock.sleep(atMs + HEALED_MS)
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
    const store = new StoreClient(node)
    if (kind === 'resume') {
      return await this.#resume(reader, store, recovered)
    }
    const untilMs = Date.now() - 1_000
    const reading = isStrict(reader)
      ? this.#readStrictly(reader, store)
      : kind === 'backward' || kind === 'forward'
        ? this.#query(reader, store)
        : this.#page(reader, store)
    return { untilMs, ...(await reading.catch(toFailed)) }
  }

  /** `count` and `has` ask for the old messages. */
  async #readStrictly(reader: Reader, store: StoreClient): Promise<Result> {
    const { kind, contentTopics, size: pageLimit } = reader
    const strategy = STRATEGIES[reader.strategy]
    if (kind === 'query') {
      const messages = await collect(store.query({ contentTopics }, { pageLimit, strategy }))
      return { texts: messages.map(toText), isComplete: true }
    }
    const options = reader.strategy === 'one source' ? { strategy } : {}
    const untilMs = this.#startMs
    if (kind === 'count') {
      const count = await store.count({ contentTopics, timeEnd: new Date(untilMs - 1) }, options)
      return { texts: [], count, isComplete: true, untilMs }
    }
    const rows = this.#world.network.archive.rows.filter(
      ({ message }) => contentTopics.includes(message.contentTopic) && !this.#isNew(message)
    )
    const found = await store.has(
      rows.map(({ hash }) => hash),
      options
    )
    const texts = rows.filter((_, index) => found[index]).map(({ message }) => toText(message))
    return { texts, isComplete: true, untilMs }
  }

  /** Runs the sample of "Continue later" in docs/history.md twice, and once more after the recovery. The first run ends after a page. */
  async #resume(reader: Reader, store: StoreClient, recovered: Promise<void>): Promise<Result> {
    const { contentTopics, size: pageLimit, pauseMs } = reader
    const options = { codec, pageLimit, strategy: STRATEGIES[reader.strategy] }
    const criteria = { contentTopics, timeStart: new Date(this.#startMs - HISTORY_MS) }
    const texts: string[] = []
    let position: string | undefined
    const run = async (isBrief = false): Promise<void> => {
      for await (const page of store.queryPages(criteria, { ...options, position })) {
        texts.push(...page.messages.map(({ data }) => data))
        position = page.position
        if (isBrief) {
          break
        }
      }
    }
    await run(true).catch(toFailed)
    await this.#world.clock.sleep(5 * pauseMs)
    await run().catch(toFailed)
    await recovered
    const untilMs = Date.now() - 1_000
    return await run().then(() => ({ texts, isComplete: true, untilMs }), toFailed)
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
      hidesDoubt: pages.some((one) => one.missingPeerIds && one.completeness === 'complete'),
      ...(last && { untilMs: Math.min(last.time, Date.now() - 1_000) })
    }
  }

  async #query(reader: Reader, store: StoreClient): Promise<Result> {
    const { contentTopics, size: pageLimit, pauseMs } = reader
    const direction = reader.kind as 'forward' | 'backward'
    const options = { direction, pageLimit, strategy: STRATEGIES[reader.strategy] }
    const texts: string[] = []
    let isComplete = false
    let lacksNode = false
    for await (const page of store.queryPages({ contentTopics }, options)) {
      texts[direction === 'forward' ? 'push' : 'unshift'](...page.messages.map(toText))
      isComplete = page.completeness === 'complete'
      lacksNode ||= page.missingPeerIds !== undefined
      await this.#world.clock.sleep(pauseMs)
    }
    return { texts, isComplete, hidesDoubt: isComplete && lacksNode }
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
    const texts = feed.getState().messages.map(({ data }) => data)
    await this.#healed
    const fresh = { codec, size: 100, strategy: options.strategy, timeoutMs: 60_000 }
    const page = await new StoreClient(node).page({ contentTopics }, fresh)
    const { messages, isPartial } = feed.getState()
    const [shown, wanted] = [messages.slice(-100), page.messages].map((list) =>
      list.map(({ data }) => data).join()
    )
    // With one source, a fresh reader may ask another node.
    const isStale = isPartial || (strategy !== 'one source' && shown !== wanted)
    return { texts, isComplete: true, ...(isStale && { stale: `${shown} instead of ${wanted}` }) }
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

  /** The nodes that serve a topic, in the app's order. */
  #serversOf(contentTopic: string): number[] {
    const { network } = this.#world
    return [...network.apart.keys()].filter((node) => network.serves(node, { contentTopic }))
  }

  #historiesOf(contentTopic: string): WakuMessage[][] {
    return this.#serversOf(contentTopic).map((node) =>
      this.#world.network.apart
        .get(node)!
        .archive.rows.map(({ message }) => message)
        .filter((one) => one.contentTopic === contentTopic)
    )
  }

  #isNew({ timestamp }: WakuMessage): boolean {
    return Number(timestamp) / 1e6 >= this.#startMs
  }

  /** Returns other people's messages that a complete result must have. */
  #findWanted(reader: Reader, contentTopic: string, met: readonly Trouble[]): WakuMessage[] {
    const histories = this.#historiesOf(contentTopic)
    const isChannel = reader.kind === 'channel' || reader.kind === 'all'
    const second = this.#serversOf(contentTopic)[1]
    // A slow socket makes the second node look down if the first is connected already.
    const mayLackSecond =
      isStrict(reader) &&
      met.some((one) => one.kind === 'slow sockets' || (!isOwn(one) && one.node === second))
    const isMerged = (message: WakuMessage): boolean =>
      histories.slice(0, mayLackSecond ? 1 : 2).some((one) => one.includes(message))
    const isEverywhere = (message: WakuMessage): boolean =>
      histories.every((one) => one.includes(message))
    // A channel also finds what only a third node has got during a cut-off.
    const isWanted = (message: WakuMessage): boolean =>
      isChannel
        ? isMerged(message) || (this.#scenario.cutOff !== undefined && this.#isNew(message))
        : reader.strategy !== 'one source' && isMerged(message)
    return [...new Set(histories.flat())]
      .filter((message) => toText(message).startsWith('m'))
      .filter((message) => isEverywhere(message) || isWanted(message))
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

  /**
   * Yields the rules that a reader's result breaks.
   *
   * @param met - the troubles that may have affected the reader
   */
  *#judge(reader: Reader, result: Result, met: readonly Trouble[]): Generator<string> {
    const { texts, isComplete, untilMs = Infinity, hidesDoubt, count, error } = result
    const { kind, contentTopics } = reader
    const isInRange = ({ timestamp }: WakuMessage): boolean => Number(timestamp) < untilMs * 1e6
    const wanted = contentTopics
      .flatMap((contentTopic) => this.#findWanted(reader, contentTopic, met))
      .filter(isInRange)
    const missing = wanted.map(toText).filter((one) => !texts.includes(one))
    if (count !== undefined) {
      const all = new Set(contentTopics.flatMap((one) => this.#historiesOf(one).flat()))
      const most = [...all].filter(isInRange).length
      if (count < wanted.length || count > most) {
        yield `counts ${count} messages, and not ${wanted.length} to ${most}`
      }
    } else if (isComplete && missing.length > 0) {
      yield `lacks ${missing.length} of ${wanted.length} messages`
    }
    if (result.stale !== undefined) {
      yield `shows ${result.stale}`
    }
    if (hidesDoubt) {
      yield 'is complete without a node'
    }
    if (!isComplete && (kind === 'resume' || met.length === 0)) {
      yield `is incomplete without a trouble (${error?.message})`
    }
    // A node that was never reached may serve any shard, so all up to the first that does can be the first.
    // `has` names no topics, so a hash that no node has may be on any shard.
    const topics = kind === 'has' ? Object.keys(this.#scenario.counts) : contentTopics
    const first = Math.max(...topics.map((one) => this.#serversOf(one)[0]!))
    const mayThrow = met.some((one) => isOwn(one) || one.node <= first)
    if (isStrict(reader) && error && !mayThrow) {
      yield `throws although the first node works (${error.message})`
    }
    const others = texts.filter((one) => one.startsWith('m')) // Writers are judged by themselves.
    if (new Set(others).size < others.length && !(kind === 'resume' && met.length > 0)) {
      yield `has ${others.length - new Set(others).size} duplicates`
    }
  }
}

function isAbuse({ message }: { message: WakuMessage }): boolean {
  return toText(message) === 'abuse'
}

function isStrict({ kind }: Reader): boolean {
  return STRICT_KINDS.some((one) => one === kind)
}

function toFailed(error: unknown): Result {
  if (!isWakuLightError(error)) {
    throw error
  }
  return { texts: [], isComplete: false, error }
}

function toText({ payload }: { payload: Uint8Array }): string {
  return new TextDecoder().decode(payload)
}
