import { setTimeout as delay } from 'node:timers/promises'
import type { BrowserContext, CDPSession, Page } from 'playwright-core'
import type { Random } from '../fuzz/random.ts'
import type * as channelPage from './channel-page.ts'
import type { PageInit, ShownMessage } from './channel-page.ts'

/** A global variable in the pages. */
declare const page: typeof channelPage

/** Probability that a page is reloaded after it has written a message. */
const RELOAD_PROBABILITY = 0.02
/** A page loads within this time, even if it is frozen meanwhile. */
const LOAD_MS = 90_000

/** A page that writes messages, with the statuses that it has shown. */
export class Writer {
  readonly name: string
  readonly context: BrowserContext
  readonly url: string
  readonly init: PageInit
  /** Texts for which `send` has resolved. */
  readonly sent = new Set<string>()
  /** Every status that was shown for each text. */
  readonly statuses = new Map<string, Set<string>>()
  #page: Page | undefined
  #tools: CDPSession | undefined
  #turn = Promise.resolve()

  constructor(name: string, context: BrowserContext, url: string, init: PageInit) {
    this.name = name
    this.context = context
    this.url = url
    this.init = init
  }

  get page(): Page {
    if (this.#page === undefined) {
      throw new Error('the page is not open')
    }
    return this.#page
  }

  async open(): Promise<void> {
    this.#page = await this.context.newPage()
    this.#tools = await this.context.newCDPSession(this.#page)
    await this.#page.exposeFunction('report', (shown: readonly ShownMessage[]) => {
      for (const { data, status } of shown) {
        const all = this.statuses.get(data) ?? new Set()
        this.statuses.set(data, all.add(status ?? 'received'))
      }
    })
    await this.load()
  }

  async load(changes?: Partial<PageInit>): Promise<void> {
    await this.#inTurn(async () => {
      await this.page.goto(this.url, { timeout: LOAD_MS }) // It may be frozen.
      await this.page.evaluate((init) => page.open(init), { ...this.init, ...changes })
    })
  }

  /** Freezes the tab as a browser does in the background: its timers stop, but it keeps its locks. */
  async setFrozen(isFrozen: boolean): Promise<void> {
    // Only a hidden tab freezes, and it would stay hidden afterwards.
    await this.#tools?.send('Emulation.setFocusEmulationEnabled', { enabled: !isFrozen })
    await this.#tools?.send('Page.setWebLifecycleState', { state: isFrozen ? 'frozen' : 'active' })
  }

  async freezeFor(ms: number): Promise<void> {
    await this.#inTurn(async () => {
      await this.setFrozen(true)
      await delay(ms)
      await this.setFrozen(false)
    })
  }

  /** Makes the writes of this tab fail, until it is reloaded. */
  async setFull(isFull: boolean): Promise<void> {
    await this.#inTurn(() => this.page.evaluate((value) => page.setFull(value), isFull))
  }

  async clearSiteData(): Promise<void> {
    const { origin } = new URL(this.url)
    await this.#tools?.send('Storage.clearDataForOrigin', { origin, storageTypes: 'all' })
  }

  /** Keeps a reload and a fault from running at the same time. */
  async #inTurn(task: () => Promise<void>): Promise<void> {
    this.#turn = this.#turn.then(task)
    await this.#turn
  }

  /** Sends a message to a random channel, and returns its text. If a refused attempt is sent anyway, the text shows twice. */
  async send(random: Random): Promise<string> {
    // The first channel is busy, so that it has several pages.
    const channel = random.chance(0.3) ? 0 : random.int(this.init.topics.length)
    const text = `${channel} ${this.name}${this.sent.size}`
    while (!(await this.page.evaluate((data) => page.send(data), text))) {
      await delay(200)
    }
    this.sent.add(text)
    return text
  }

  async write(count: number, random: Random): Promise<void> {
    for (let written = 0; written < count; written++) {
      await this.send(random)
      await delay(random.int(100))
      if (random.chance(RELOAD_PROBABILITY)) {
        await this.load()
      }
    }
  }
}
