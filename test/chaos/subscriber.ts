import { setTimeout as delay } from 'node:timers/promises'
import { FilterClient, type FilterSubscription } from 'waku-light/filter'
import type { Random } from '../fuzz/random.ts'
import {
  type ChaosClient,
  makeMessage,
  recordMessage,
  shuffle,
  TOPICS,
  type World
} from './clients.ts'
import { recordDelivered } from './walks.ts'

const SUBSCRIBE_MS = 500

/** How long after the faults a new message may take to arrive, in milliseconds. */
const RECOVERY_MS = 10_000

/**
 * Receives live messages during the whole run. Some are lost during the faults; those that arrive must be right, and new ones must
 * arrive again afterwards.
 */
export class Subscriber {
  readonly #world: World
  readonly #client: ChaosClient
  readonly #name: string
  readonly #contentTopics: readonly string[]
  readonly #delivered: string[] = []
  readonly #subscribing: Promise<FilterSubscription>

  constructor(world: World, client: ChaosClient, random: Random) {
    this.#world = world
    this.#client = client
    this.#name = `${client.name} subscribes`
    this.#contentTopics = shuffle(random, TOPICS).slice(0, 1 + random.int(TOPICS.length))
    this.#subscribing = this.#subscribe()
  }

  /** After the faults: pushes messages until one arrives, and closes the subscription. */
  async finish(random: Random): Promise<void> {
    const { results, monitor } = this.#world
    const subscribed = await monitor.waitForCall(this.#name, RECOVERY_MS, this.#subscribing)
    if (subscribed.is !== 'value') {
      return
    }
    const sent: string[] = []
    const hasArrived = (): boolean => sent.some((hash) => this.#delivered.includes(hash))
    const endMs = performance.now() + RECOVERY_MS
    while (!hasArrived() && performance.now() < endMs) {
      const name = `${this.#name} ${sent.length}`
      const contentTopic = random.pick(this.#contentTopics)
      const timestamp = BigInt(Date.now()) * 1_000_000n
      const message = { ...makeMessage(random, name), contentTopic, timestamp }
      sent.push(recordMessage(results, name, message))
      await monitor.waitForCall(
        name,
        1_000,
        this.#client.lightPush.push(message, { timeoutMs: 1_000 })
      )
      await delay(100)
    }
    results.counts.add(`live: ${hasArrived() ? 'recovered' : 'lost'}`)
    if (!hasArrived()) {
      const { peerIds } = subscribed.value.state
      monitor.addViolation(
        `${this.#name}: nothing arrives after the faults, subscribed at ${peerIds.length} nodes`
      )
    }
    await monitor.waitForCall(`${this.#name}: closing`, 3_000, subscribed.value.close())
    results.walks.push({
      name: this.#name,
      contentTopics: this.#contentTopics,
      isForward: true,
      delivered: this.#delivered.filter((hash) => results.messages.get(hash)?.isEphemeral !== true),
      end: 'left',
      held: new Map(),
      completeSources: [],
      resumed: 0
    })
  }

  /** Tries until a node accepts. */
  async #subscribe(): Promise<FilterSubscription> {
    const pauses = { minBackoffMs: 50, maxBackoffMs: 500 }
    const filter = new FilterClient(this.#client.node, { platform: pauses })
    const criteria = { contentTopics: this.#contentTopics }
    for (;;) {
      const subscribed = await this.#world.monitor.waitForCall(
        this.#name,
        SUBSCRIBE_MS,
        filter.subscribe(
          criteria,
          (message) => recordDelivered(this.#world, this.#name, message, this.#delivered),
          { timeoutMs: SUBSCRIBE_MS }
        )
      )
      if (subscribed.is === 'value') {
        return subscribed.value
      }
      await delay(100)
    }
  }
}
