import { type Channel, type ChannelOptions, openChannel, text } from 'waku-light/channel'
import { toPubsubTopic, type WakuMessage } from 'waku-light/message'
import { Random } from '../../fuzz/random.ts'
import { FakeClock } from '../../helpers/fake-clock.ts'
import { NETWORK } from '../../helpers/fake-peers.ts'
import { Browser, simulateGlobals, type Tab } from './simulated-browser.ts'
import { Link, Network, type ServiceNode } from './simulated-network.ts'

export const SECOND = 1_000
export const MINUTE = 60 * SECOND
export const HOUR = 60 * MINUTE
export const DAY = 24 * HOUR
export const TOPIC = '/app/1/chat/text'

export type Options = Partial<ChannelOptions<string>>

/** Two faultless nodes and a browser, in simulated time. */
export class World {
  readonly time = new FakeClock({ startMs: 1_700_000_000_000 })
  readonly network = new Network(this.time, new Random(1), MINUTE, 2)
  readonly browser = new Browser('ann', this.time)
  /** The tab of each call of `connect`. */
  readonly connects: Tab[] = []
  /** While set, `connect` rejects with it. */
  connectError: Error | undefined
  readonly end = simulateGlobals(this.time, new Random(2))

  constructor() {
    this.network.faultRate = 0
  }

  async pass(ms: number): Promise<void> {
    await this.time.runUntil(this.time.nowMs + ms)
  }

  /** Lets time pass until a promise settles. */
  async finish<T>(promise: Promise<T>): Promise<T> {
    let isSettled = false
    const settle = (): void => {
      isSettled = true
    }
    promise.then(settle, settle)
    for (const endMs = this.time.nowMs + HOUR; !isSettled; await this.pass(50)) {
      if (this.time.nowMs > endMs) {
        throw new Error('the call hangs')
      }
    }
    return await promise
  }

  /** Returns the error of a promise, or undefined if it resolves. */
  async failure(promise: Promise<unknown>): Promise<unknown> {
    return await this.finish(
      promise.then(
        () => {},
        (error: unknown) => error
      )
    )
  }

  async open(
    options: Options = {},
    tab = this.browser.openTab(),
    topic = TOPIC
  ): Promise<Channel<string>> {
    const { browser, sessions, openStorage } = tab
    const opening = tab.run(() =>
      openChannel(topic, {
        codec: text(),
        storage: browser.name,
        connect: async () => {
          this.connects.push(tab)
          return this.connectError
            ? Promise.reject(this.connectError)
            : Link.connect(tab, this.network)
        },
        platform: { sessions, locks: browser.locks.of(tab), openStorage },
        ...options
      })
    )
    // Calls have to run as code of the tab, with its clock and its timers.
    return new Proxy(await this.finish(opening), {
      get(channel, name) {
        const member = Reflect.get(channel, name)
        return typeof member === 'function'
          ? (...args: unknown[]) => tab.run(() => member.apply(channel, args))
          : member
      }
    })
  }

  /** Kills all tabs. */
  crash(): void {
    this.browser.tabs.forEach((tab) => tab.crash())
  }

  /** Returns a timestamp. */
  ago(ms: number): bigint {
    return BigInt(this.time.nowMs - ms) * 1_000_000n
  }

  /** Publishes as a client without this library would, and waits until the nodes have pushed the message. */
  async publish(data: string, fields: Partial<WakuMessage> = {}): Promise<void> {
    this.network.publish({ ...this.#toMessage(data, 0), ...fields })
    await this.pass(2 * SECOND)
  }

  /** Gives store nodes messages from the past, a millisecond apart. */
  store(
    texts: readonly string[],
    ageMs: number,
    nodes: readonly ServiceNode[] = this.network.nodes
  ): void {
    for (const [index, data] of texts.entries()) {
      for (const { archive } of nodes) {
        archive.add(this.#toMessage(data, ageMs - index), toPubsubTopic(TOPIC, NETWORK))
      }
    }
  }

  #toMessage(data: string, ageMs: number): WakuMessage {
    return {
      contentTopic: TOPIC,
      payload: new TextEncoder().encode(data),
      timestamp: this.ago(ageMs)
    }
  }
}

/** Declares a suite twice: for a channel in the tab that leads, and for one in another tab. `npm test` runs only the second. */
export function inBothRoles(
  title: string,
  declare: (
    test: (
      title: string,
      run: (world: World, open: (options?: Options) => Promise<Channel<string>>) => Promise<void>
    ) => void
  ) => void
): void {
  for (const leads of [true, false]) {
    describe(`${title}, in a tab that ${leads ? 'leads [slow]' : 'does not lead'}`, () => {
      declare((name, run) => {
        it(name, async () => {
          const world = new World()
          await run(world, async (options) => {
            if (!leads && world.browser.tabs.size === 0) {
              await world.open({ ...options, history: undefined }, undefined, '/app/1/other/text')
            }
            return await world.open(options)
          }).finally(world.end)
        })
      })
    })
  }
}

export function textsOf({ messages }: Channel<string>): string[] {
  return messages.map(({ data }) => data)
}

export function numbered(prefix: string, count: number): string[] {
  return Array.from({ length: count }, (_, index) => `${prefix} ${index}`)
}
