import {
  type Channel,
  type ChannelMessage,
  type Codec,
  openChannel,
  text
} from 'waku-light/channel'
import { ConnectionError, hasErrorCode } from 'waku-light/errors'
import { Random } from '../../fuzz/random.ts'
import { FakeClock } from '../../helpers/fake-clock.ts'
import { about, deletion, signerOf } from './related-texts.ts'
import { Bot } from './simulated-bot.ts'
import { Browser, simulateGlobals, type Tab } from './simulated-browser.ts'
import { Commenter } from './simulated-commenter.ts'
import { Eraser } from './simulated-eraser.ts'
import { Link, Network } from './simulated-network.ts'
import { JUNK, Stranger } from './simulated-stranger.ts'

const SECOND = 1_000
const MINUTE = 60 * SECOND
const HOUR = 60 * MINUTE
const DAY = 24 * HOUR
const decoder = new TextDecoder()
const encoder = new TextEncoder()
const START_MS = 1_700_000_000_000
const TOPIC = '/app/1/chat/text'
/** Only the newer version of the app can read a text that starts with this. */
const NEW_FORMAT = 'new'
const LATE_ARRIVAL_MS = 5 * MINUTE
/** Long enough to find every message: covers late arrivals and the next comparison, which runs every 30 minutes. */
const CALM_MS = LATE_ARRIVAL_MS + 35 * MINUTE

/** A channel that is open in a tab. */
interface View {
  readonly tab: Tab
  readonly openedAtMs: number
  readonly isUpgraded: boolean
  channel?: Channel<string>
}

type OpenView = Required<View>

export interface Outcome {
  readonly problems: readonly string[]
  readonly log: readonly string[]
  /** How many messages were sent. */
  readonly sent: number
}

/** What people also do: remove and cancel messages, or react to them, edit and delete them. */
export type Extra = 'removals' | 'related'

/** Plays a random conversation, and checks what each tab shows. */
export async function simulate(seed: number, extra?: Extra): Promise<Outcome> {
  const time = new FakeClock({ startMs: START_MS })
  const random = new Random(seed)
  const restore = simulateGlobals(time, random)
  try {
    return await new Conversation(time, random, extra).play()
  } finally {
    restore()
  }
}

class Conversation {
  readonly #time: FakeClock
  readonly #random: Random
  readonly #network: Network
  readonly #browsers: Browser[]
  readonly #views = new Set<View>()
  /** Texts for which `send` has resolved, by browser. */
  readonly #kept = new Map<Browser, string[]>()
  readonly #problems: string[] = []
  readonly #log: string[] = []
  readonly #maxMessages: number
  #count = 0
  readonly #stranger: Stranger
  /** Those that run the newer version of the app from their next start. */
  readonly #upgraded = new Set<Browser>()
  /** Runs in the first browser. */
  readonly #bot: Bot
  readonly #botBrowser: Browser
  /** The texts that were published before the consumer was known to its storage. */
  #beforeBot: ReadonlySet<string> | undefined

  readonly #eraser: Eraser
  readonly #commenter: Commenter
  readonly #extra: Extra | undefined

  constructor(time: FakeClock, random: Random, extra: Extra | undefined) {
    this.#eraser = new Eraser(random, (text) => this.#problem(text))
    this.#extra = extra
    this.#time = time
    this.#random = random
    this.#maxMessages = random.pick([10_000, 10_000, 15])
    this.#network = new Network(time, random, LATE_ARRIVAL_MS - MINUTE)
    this.#network.drawDeployment()
    this.#browsers = ['ann', 'ben', 'cat']
      .slice(0, 2 + random.int(2))
      .map((name) => new Browser(name, time))
    this.#stranger = new Stranger(this.#network, random, TOPIC)
    this.#commenter = new Commenter(random, this.#network, (text) => this.#problem(text))
    this.#bot = new Bot(random, (text) => this.#problem(text))
    this.#botBrowser = this.#browsers[0] as Browser
  }

  /** Some messages take longer to decode. Like `bytes()`, it takes broken UTF-8. */
  #createCodec(isUpgraded: boolean): Codec<string> {
    return {
      ...text(),
      decode: async ({ payload }) => {
        if (this.#random.chance(0.05)) {
          await new Promise((resolve) => setTimeout(resolve, 100))
        }
        const data = decoder.decode(payload)
        if (data.startsWith(JUNK) || (data.startsWith(NEW_FORMAT) && !isUpgraded)) {
          throw new Error('unknown format')
        }
        return { data, signer: this.#extra === 'related' ? signerOf(data) : undefined }
      }
    }
  }

  async play(): Promise<Outcome> {
    const random = this.#random
    for (let phase = random.int(4); phase >= 0; phase--) {
      for (const browser of this.#browsers) {
        const isOpen = this.#openViews().some(({ tab }) => tab.browser === browser)
        if (!isOpen || random.chance(0.2)) {
          this.#open(browser)
        }
      }
      await this.#playPhase(random.pick([10 * SECOND, 2 * MINUTE, 15 * MINUTE]))
      if (random.chance(0.4)) {
        await this.#leave(random.pick([10 * SECOND, HOUR, 2 * DAY, 20 * DAY]))
      }
    }
    await this.#calmDown()
    this.#checkBot()
    await this.#joinLast()
    await this.#check()
    await this.#close()
    return { problems: this.#problems, log: this.#log, sent: this.#count }
  }

  #note(text: string): void {
    this.#log.push(`${((this.#time.nowMs - START_MS) / SECOND).toFixed(1)}s ${text}`)
  }

  #problem(text: string): void {
    this.#note(`PROBLEM ${text}`)
    this.#problems.push(text)
  }

  #open(browser: Browser, tab = browser.openTab()): void {
    const { name } = browser
    const isUpgraded = this.#upgraded.has(browser)
    const view: View = { tab, openedAtMs: this.#time.nowMs, isUpgraded }
    this.#views.add(view)
    this.#note(`${name} opens a channel`)
    const opening = tab.run(() =>
      openChannel(TOPIC, {
        codec: this.#createCodec(isUpgraded),
        ...(this.#extra === 'related' && { about, deletion }),
        storage: name,
        pageSize: 5,
        maxMessages: this.#maxMessages,
        connect: async () => {
          await new Promise((resolve) => setTimeout(resolve, 100))
          if (browser.isOffline) {
            throw new ConnectionError('offline')
          }
          return Link.connect(tab, this.#network)
        },
        platform: {
          sessions: tab.sessions,
          locks: browser.locks.of(tab),
          openStorage: tab.openStorage,
          resume: {
            lateArrivalMs: LATE_ARRIVAL_MS,
            intervalMs: 4 * MINUTE,
            pollIntervalMs: 20 * SECOND
          }
        }
      })
    )
    opening.then(
      (channel) => {
        view.channel = channel
        this.#watch(view, channel)
        if (browser === this.#botBrowser) {
          tab.run(() => this.#bot.run(channel)).catch((error) => this.#problem(String(error)))
        }
      },
      (error) => this.#problem(`${name} cannot open the channel: ${String(error)}`)
    )
  }

  /** Compares the status of each message with what the nodes have, whenever it changes. */
  #watch({ tab }: View, channel: Channel<string>): void {
    const { name } = tab.browser
    const checked = new WeakSet<ChannelMessage<string>>()
    const check = (): void => {
      const all = channel.messages.flatMap((one) => [one, ...(one.related ?? [])])
      for (const message of all) {
        if (!checked.has(message)) {
          checked.add(message)
          const { data, status } = message
          const { isAccepted = false, isStored = false } = this.#network.fates.get(data) ?? {}
          const isTrue =
            (status !== 'stored' || isStored) &&
            (status !== 'published' || isAccepted) &&
            (status !== 'failed' || !isAccepted)
          this.#note(`${name} shows ${data} ${status ?? ''}`)
          if (!isTrue) {
            this.#problem(
              `${name} shows ${data} as ${status}, accepted: ${isAccepted}, stored: ${isStored}`
            )
          }
        }
      }
      const ids = new Set(all.map(({ id, data, isDeleted }) => (isDeleted ? id : data)))
      if (ids.size !== all.length) {
        this.#problem(
          `${name} shows a message twice: ${channel.messages.map(({ data }) => data).join()}`
        )
      }
    }
    check()
    channel.onChange(check)
    const arrived = new Set<string>()
    const read = async (): Promise<void> => {
      for await (const { data } of channel) {
        if (arrived.has(data) && this.#maxMessages > this.#count) {
          this.#problem(`${name} gets ${data} twice`)
        }
        arrived.add(data)
      }
    }
    read().catch((error) => this.#problem(String(error)))
  }

  #openViews(): OpenView[] {
    return [...this.#views].filter(
      (view): view is OpenView => !view.tab.isDead && view.channel !== undefined
    )
  }

  #pickView(): OpenView | undefined {
    return this.#random.pick(this.#openViews())
  }

  readonly #events = {
    send: (isRelated = false): void => {
      const view = this.#pickView()
      if (view !== undefined) {
        const { browser } = view.tab
        const data = isRelated
          ? this.#commenter.invent(browser.name, ++this.#count, view.channel)
          : `${browser.name}-${++this.#count}`
        this.#note(`${browser.name} sends ${data}`)
        view.tab
          .run(() => view.channel.send(data))
          .then(
            () => this.#kept.set(browser, [...(this.#kept.get(browser) ?? []), data]),
            (error) => hasErrorCode(error, 'ERR_CLOSED') || this.#problem(`send: ${String(error)}`)
          )
      }
    },
    /** Sends a message as a client without this library would. */
    foreign: (
      data = `${this.#random.chance(0.3) ? NEW_FORMAT : 'foreign'}-${++this.#count}`
    ): void => {
      this.#note(`${data} is sent`)
      const timestamp = BigInt(this.#time.nowMs + this.#random.int(10_000) - 5_000) * 1_000_000n
      this.#network.publish({
        contentTopic: TOPIC,
        payload: encoder.encode(data),
        timestamp
      })
    },
    /** Eve signs with a key of her own, and the other one not at all. */
    meddle: (): void => {
      const view = this.#pickView()
      if (view !== undefined) {
        const name = this.#random.pick(['eve', 'eve', 'foreign'])
        const isPost = this.#random.chance(0.3)
        const number = ++this.#count
        this.#events.foreign(
          isPost ? `${name}-${number}` : this.#commenter.invent(name, number, view.channel)
        )
      }
    },
    stranger: (): void => {
      this.#stranger.act().then(
        (deed) => this.#note(`a stranger ${deed}`),
        (error) => this.#problem(String(error))
      )
    },
    erase: (): void => {
      const view = this.#pickView()
      if (view !== undefined) {
        this.#note(`${view.tab.browser.name} ${this.#eraser.act(view.tab, view.channel)}`)
      }
    },
    upgrade: (): void => {
      const browser = this.#random.pick(this.#browsers)
      this.#note(`${browser.name} gets the newer version`)
      this.#upgraded.add(browser)
      this.#open(browser)
    },
    loadOlder: (): void => {
      const view = this.#pickView()
      if (view !== undefined) {
        this.#loadOlder(view).catch(
          (error) =>
            hasErrorCode(error, 'ERR_CLOSED') || this.#problem(`loadOlder: ${String(error)}`)
        )
      }
    },
    retry: (): void => {
      const view = this.#pickView()
      const message = view?.channel.messages.findLast(({ status = '' }) =>
        ['failed', 'unknown'].includes(status)
      )
      if (view !== undefined && message !== undefined) {
        this.#note(`${view.tab.browser.name} retries ${message.data}`)
        view.tab
          .run(() => view.channel.retry(message.id))
          .catch(
            (error) => hasErrorCode(error, 'ERR_CLOSED') || this.#problem(`retry: ${String(error)}`)
          )
      }
    },
    crash: (): void => {
      const view = this.#pickView()
      if (view !== undefined) {
        this.#note(`${view.tab.browser.name} crashes`)
        view.tab.crash()
        this.#open(view.tab.browser)
      }
    },
    crashSoon: (): void => {
      const browser = this.#random.pick(this.#browsers)
      this.#open(browser, browser.openTab(1 + this.#random.int(300)))
    },
    close: (): void => {
      const view = this.#pickView()
      if (view !== undefined) {
        const { tab, channel } = view
        this.#note(`${tab.browser.name} closes a channel`)
        this.#views.delete(view)
        tab.run(() => channel.close()).catch((error) => this.#problem(`close: ${String(error)}`))
        this.#open(tab.browser, this.#random.chance(0.5) ? tab : undefined)
      }
    },
    freeze: (): void => {
      const view = this.#pickView()
      const ms = this.#random.pick([5 * SECOND, 30 * SECOND, 3 * MINUTE])
      this.#note(`${view?.tab.browser.name} is frozen for ${ms / SECOND} s`)
      view?.tab.freeze(ms)
    },
    burst: (): void => {
      for (let count = 0; count < 12; count++) {
        this.#events.send()
      }
    },
    fillDisk: (): void => {
      const browser = this.#random.pick(this.#browsers)
      const ms = this.#random.pick([5 * SECOND, MINUTE])
      this.#note(`the disk of ${browser.name} is full for ${ms / SECOND} s`)
      browser.isFull = true
      this.#time.after(ms, () => {
        browser.isFull = false
      })
    },
    goOffline: (): void => {
      const browser = this.#random.pick(this.#browsers)
      const ms = this.#random.pick([5 * SECOND, MINUTE, 3 * MINUTE])
      this.#note(`${browser.name} is offline for ${ms / SECOND} s`)
      browser.isOffline = true
      this.#time.after(ms, () => {
        browser.isOffline = false
      })
    },
    setClock: (): void => {
      const browser = this.#random.pick(this.#browsers)
      browser.clockMs = this.#random.pick([0, 0, 45 * SECOND, -45 * SECOND, DAY, -2 * HOUR])
      this.#note(`the clock of ${browser.name} is ${browser.clockMs / SECOND} s ahead`)
    },
    restartNode: (): void => {
      const node = this.#random.pick(this.#network.nodes)
      const ms = this.#random.pick([0, 10 * SECOND, 3 * MINUTE])
      this.#note(`${node.peerId} is down for ${ms / SECOND} s`)
      this.#network.restart(node, ms)
    }
  }

  async #playPhase(durationMs: number): Promise<void> {
    const random = this.#random
    const startMs = this.#time.nowMs
    const events: { readonly atMs: number; readonly run: () => void }[] = []
    const add = (count: number, run: () => void): void => {
      for (let index = 0; index < count; index++) {
        events.push({ atMs: startMs + random.int(durationMs), run })
      }
    }
    add(random.int(15), this.#events.send)
    add(random.int(5), this.#events.foreign)
    add(random.int(4), this.#events.stranger)
    add(random.int(2), this.#events.retry)
    add(this.#extra === 'removals' ? random.int(10) : 0, this.#events.erase)
    if (this.#extra === 'related') {
      add(random.int(25), () => this.#events.send(true))
      add(random.int(15), this.#events.meddle)
    }
    for (const name of [
      'upgrade',
      'loadOlder',
      'crash',
      'crashSoon',
      'close',
      'freeze',
      'burst',
      'fillDisk',
      'goOffline',
      'setClock',
      'restartNode'
    ] as const) {
      add(random.chance(0.25) ? 1 : 0, this.#events[name])
    }
    for (const { atMs, run } of events.sort((a, b) => a.atMs - b.atMs)) {
      await this.#time.runUntil(atMs)
      await this.#noteStartOfBot()
      run()
    }
    await this.#time.runUntil(startMs + durationMs)
    await this.#noteStartOfBot()
  }

  async #noteStartOfBot(): Promise<void> {
    const marks = await this.#botBrowser.archive.getMarks('waku-light/channel/needs/')
    if (marks.size > 0) {
      this.#beforeBot ??= new Set(this.#network.fates.keys())
    }
  }

  /** Closes all tabs, while others write. */
  async #leave(ms: number): Promise<void> {
    this.#note(`nobody is there for ${ms / SECOND} s`)
    for (const { tab } of this.#views) {
      tab.crash()
    }
    this.#views.clear()
    const endMs = this.#time.nowMs + ms
    for (let count = this.#random.int(this.#random.pick([30, 80])); count > 0; count--) {
      await this.#time.runUntil(this.#time.nowMs + this.#random.int((endMs - this.#time.nowMs) / 8))
      this.#events.foreign()
    }
    await this.#time.runUntil(endMs)
  }

  /** Ends all faults, and waits until everything has been sent and found. */
  async #calmDown(): Promise<void> {
    this.#note('calms down')
    this.#network.faultRate = 0
    this.#bot.isSlow = false
    await this.#time.runUntil(this.#time.nowMs + 3 * MINUTE) // Frozen tabs and dead nodes come back.
    for (const browser of this.#browsers) {
      browser.clockMs = 0
      for (const tab of browser.tabs) {
        tab.tasksLeft = Number.POSITIVE_INFINITY
      }
      const [first, ...others] = [...this.#views].filter(
        ({ tab }) => tab.browser === browser && !tab.isDead
      )
      others.forEach(({ tab }) => tab.crash())
      this.#upgraded.add(browser)
      if (first?.isUpgraded === false) {
        first.tab.crash()
      }
      if (![...this.#views].some(({ tab }) => tab.browser === browser && !tab.isDead)) {
        this.#open(browser)
      }
    }
    await this.#time.runUntil(this.#time.nowMs + MINUTE)
    // Scrolling back would fetch again what the consumer has missed.
    for (const view of this.#openViews().filter(({ tab }) => tab.browser !== this.#botBrowser)) {
      await this.#scrollBack(view)
    }
    await this.#time.runUntil(this.#time.nowMs + CALM_MS)
  }

  /** Adds a reader who has only the store nodes, with their holes, and no time for a later comparison. */
  async #joinLast(): Promise<void> {
    const browser = new Browser('dan', this.#time)
    this.#browsers.unshift(browser)
    this.#upgraded.add(browser)
    this.#open(browser)
    await this.#time.runUntil(this.#time.nowMs + SECOND)
  }

  /** Each message that a node has must have reached the consumer, if it was published after its start. */
  #checkBot(): void {
    for (const [text, { isStored }] of this.#network.fates) {
      const isOwed = isStored && !text.startsWith(JUNK) && this.#beforeBot?.has(text) === false
      const isGone = this.#eraser.touched.has(text) || this.#commenter.mayBeDeleted(text)
      if (isOwed && !this.#bot.handled.has(text) && !isGone) {
        this.#problem(`the consumer lacks ${text} of ${this.#holders(text)}`)
      }
    }
  }

  async #check(): Promise<void> {
    const lists: string[][] = []
    const excused = new Set(this.#eraser.touched)
    for (const browser of this.#browsers) {
      const view = this.#openViews().find(({ tab }) => tab.browser === browser)
      if (view === undefined) {
        this.#problem(`${browser.name} has no open channel`)
        continue
      }
      const { channel } = view
      await this.#scrollBack(view)
      const texts = channel.messages.map(({ data }) => data)
      await this.#eraser.check(browser, texts, this.#network)
      for (const text of this.#kept.get(browser) ?? []) {
        const isPruned = this.#maxMessages < this.#count && !this.#network.fates.get(text)?.isStored
        if (!texts.includes(text) && !isPruned && !this.#mayBeUnlisted(text)) {
          this.#problem(`${browser.name} lacks the own message ${text}`)
        }
      }
      const all = channel.messages.flatMap((one) => [one, ...(one.related ?? [])])
      for (const { id, data, status, isOwn } of all.filter(({ isDeleted }) => !isDeleted)) {
        if ((this.#bot.handled.get(data) ?? id) !== id) {
          this.#problem(`${browser.name} and the consumer know ${data} by different ids`)
        }
        const { isStored = false } = this.#network.fates.get(data) ?? {}
        if (
          isOwn !== data.startsWith(browser.name) ||
          (isOwn && isStored !== (status === 'stored'))
        ) {
          this.#problem(`${browser.name} shows ${data} as ${status} at the end, own: ${isOwn}`)
        }
      }
      const stored = this.#commenter.toStoredTexts(channel.messages)
      const dropped = await this.#droppedBehindJunk(browser)
      await this.#commenter.check(browser, channel.messages, dropped)
      dropped.forEach((text) => excused.add(text))
      for (const [text, { isStored }] of this.#network.fates) {
        if (
          isStored &&
          !texts.includes(text) &&
          !text.startsWith(JUNK) &&
          !dropped.includes(text) &&
          !this.#mayBeUnlisted(text)
        ) {
          this.#problem(`${browser.name} lacks ${text} of ${this.#holders(text)}`)
        }
      }
      const hasOnlyJunk =
        channel.status.undecodable > 0 && channel.messages.every(({ isOwn }) => isOwn)
      if (channel.status.error !== undefined && !hasOnlyJunk) {
        this.#problem(`${browser.name} still shows ${String(channel.status.error)}`)
      }
      lists.push(stored)
    }
    const toText = (list: string[] = []): string =>
      String(list.filter((text) => !excused.has(text.split('\t')[0]!)))
    for (const list of lists) {
      if (toText(list) !== toText(lists[0])) {
        this.#problem(`different lists:\n${lists.join('\n')}`)
      }
    }
  }

  /** The eraser and the commenter check these texts. */
  #mayBeUnlisted(text: string): boolean {
    const commenter = this.#commenter
    return (
      this.#eraser.touched.has(text) || commenter.texts.has(text) || commenter.mayBeDeleted(text)
    )
  }

  /**
   * A full storage without a consumer keeps only the ten newest messages that it cannot decode. If those are junk, it never learns that
   * the others can be decoded now. docs/more/security.md says so.
   */
  async #droppedBehindJunk(browser: Browser): Promise<string[]> {
    const receipts = browser === this.#botBrowser ? [] : await browser.archive.receipts()
    const times = receipts
      .filter(({ isDropped, isDecoded }) => isDropped && isDecoded === false)
      .map(({ timestamp }) => timestamp)
    const junk = [...this.#network.fates.keys()].filter((text) => text.startsWith(JUNK))
    return this.#network.published
      .filter(({ timestamp = 0n }) => junk.length >= 10 && times.includes(timestamp))
      .map(({ payload }) => decoder.decode(payload))
      .filter((text) => text.startsWith(NEW_FORMAT))
  }

  /** Closes all channels. Nothing may keep running afterwards. */
  async #close(): Promise<void> {
    const tabs = new Set(this.#browsers.flatMap((browser) => [...browser.tabs]))
    let closed = 0
    const views = this.#openViews()
    for (const { tab, channel } of views) {
      tab
        .run(() => channel.close())
        .then(
          () => closed++,
          (error) => this.#problem(`close: ${String(error)}`)
        )
    }
    await this.#time.runUntil(this.#time.nowMs + MINUTE)
    if (closed < views.length) {
      this.#problem('close() hangs')
    }
    const before = [...tabs].map(({ tasks }) => tasks)
    await this.#time.runUntil(this.#time.nowMs + 10 * MINUTE)
    for (const [index, tab] of [...tabs].entries()) {
      const { name, locks, channels } = tab.browser
      if (tab.tasks !== before[index] || locks.isUsedBy(tab)) {
        this.#problem(`something goes on in a tab of ${name} that has closed its channels`)
      }
      if ([...channels].some((channel) => channel.tab === tab)) {
        this.#problem(`a tab of ${name} has left a BroadcastChannel open`)
      }
    }
  }

  /** Returns the store nodes that have a message. */
  #holders(text: string): string {
    const has = ({ message }: { message: { payload: Uint8Array } }): boolean =>
      decoder.decode(message.payload) === text
    return this.#network.nodes
      .filter(({ archive }) => archive.rows.some(has))
      .map(({ peerId }) => peerId)
      .join(' and ')
  }

  async #scrollBack(view: OpenView): Promise<void> {
    for (let count = 0; count < 100; count++) {
      let result: string | undefined
      const endMs = this.#time.nowMs + MINUTE
      this.#loadOlder(view).then(
        (value) => {
          result = value
        },
        (error) => this.#problem(`loadOlder: ${String(error)}`)
      )
      while (result === undefined && this.#time.nowMs < endMs) {
        await this.#time.runUntil(this.#time.nowMs + SECOND)
      }
      if (result !== 'more') {
        if (result !== 'end') {
          this.#problem(`${view.tab.browser.name} cannot scroll back: ${result}`)
        }
        return
      }
    }
    this.#problem(`${view.tab.browser.name} scrolls back for ever`)
  }

  async #loadOlder({ tab, channel, openedAtMs, isUpgraded }: OpenView): Promise<string> {
    const result = await tab.run(() => channel.loadOlder(1 + this.#random.int(10)))
    this.#note(`${tab.browser.name} loads older messages: ${result}`)
    const [first] = channel.messages
    // Soon after a channel opens, it looks for messages that reached the nodes late.
    const isSettled = this.#time.nowMs > openedAtMs + MINUTE
    if (result === 'end' && isSettled && first !== undefined) {
      for (const node of this.#network.nodes.filter((one) => this.#network.isUp(one))) {
        for (const { message } of node.archive.rows) {
          const text = decoder.decode(message.payload)
          const sentMs = Number((message.timestamp ?? 0n) / 1_000_000n)
          // Nodes are compared with each other later.
          const isOlder = sentMs < Math.min(first.sentAt.getTime(), this.#time.nowMs - CALM_MS)
          const isReadable = !text.startsWith(JUNK) && (isUpgraded || !text.startsWith(NEW_FORMAT))
          if (
            isOlder &&
            isReadable &&
            !this.#mayBeUnlisted(text) &&
            !channel.messages.some(({ data }) => data === text)
          ) {
            this.#problem(`${tab.browser.name} got 'end' while ${node.peerId} has ${text}`)
          }
        }
      }
    }
    return result
  }
}
