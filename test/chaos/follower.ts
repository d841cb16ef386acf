import type { StoredMessage } from 'waku-light/store'
import { follow } from '../../src/store/index.ts'
import type { Random } from '../fuzz/random.ts'
import { intersect } from './check.ts'
import type { ChaosClient, World } from './clients.ts'
import { recordDelivered } from './walks.ts'

/**
 * How long to wait for missing messages after the faults, in milliseconds. Retry pauses grow during
 * the faults.
 */
const CATCH_UP_MS = 3_000

/** Follows new messages during the whole run. */
export class Follower {
  readonly #world: World
  readonly #name: string
  readonly #timeStart: bigint
  readonly #controller = new AbortController()
  readonly #delivered: string[] = []
  readonly #running: Promise<void>
  #onMessage: () => void = () => undefined

  /** @param timeStart - a time before the oldest message */
  constructor(world: World, client: ChaosClient, random: Random, timeStart: bigint) {
    this.#world = world
    this.#name = `${client.name} follows`
    this.#timeStart = timeStart
    const messages = follow(
      client.store,
      { timeStart },
      {
        signal: this.#controller.signal,
        timeoutMs: 500,
        intervalMs: 150 + random.int(300),
        pageLimit: 10 + random.int(90)
      }
    )
    this.#running = this.#follow(messages)
  }

  /**
   * After the faults: waits until every message has arrived, stops following, and records what was
   * delivered.
   */
  async finish(): Promise<void> {
    const held = await this.#world.fleet.readArchives()
    const awaited = [...intersect(held)]
    const done = Promise.withResolvers<boolean>()
    const check = (): void => {
      const delivered = new Set(this.#delivered)
      if (awaited.every((hash) => delivered.has(hash))) {
        done.resolve(true)
      }
    }
    this.#onMessage = check
    const timer = setTimeout(() => done.resolve(false), CATCH_UP_MS)
    check()
    const isCaughtUp = await done.promise
    clearTimeout(timer)
    this.#controller.abort(new Error('the run is over'))
    await this.#world.monitor.waitForCall(this.#name, 500, this.#running, this.#controller.signal)
    this.#world.results.counts.add(`followers: ${isCaughtUp ? 'caught up' : 'behind'}`)
    this.#world.results.walks.push({
      name: this.#name,
      timeStart: this.#timeStart,
      isForward: true,
      delivered: this.#delivered,
      // the pause after repeated failures may be longer than this test waits
      end: isCaughtUp ? 'complete' : 'left',
      held,
      completeSources: [],
      resumed: 0
    })
  }

  async #follow(messages: AsyncIterable<StoredMessage>): Promise<void> {
    for await (const message of messages) {
      recordDelivered(this.#world, this.#name, message, this.#delivered)
      this.#onMessage()
    }
  }
}
