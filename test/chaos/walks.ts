import { hasErrorCode } from 'waku-light/errors'
import { messageHash, toHex } from 'waku-light/message'
import type { MessagePage, StoredMessage } from 'waku-light/store'
import type { Random } from '../fuzz/random.ts'
import { formatError } from './call-monitor.ts'
import type { ChaosClient, World } from './clients.ts'
import {
  type Criteria,
  listCompleteSources,
  pickCriteria,
  pickStrategy,
  type StrategyChoice
} from './query-choices.ts'
import type { WalkEnd, WalkRecord } from './results.ts'

/** How often a read may be resumed. */
const MAX_SEGMENTS = 5

/** Page limit when reading message by message. */
const MAX_PAGES = 30

/** Reads history once, resumes after errors, and records what was delivered. */
export async function walkOnce(
  world: World,
  client: ChaosClient,
  random: Random,
  name: string
): Promise<void> {
  const criteria = pickCriteria(random, world.results)
  const held = await world.fleet.readArchives()
  const walk = new ChaosWalk(world, client, random, name, criteria)
  world.results.walks.push({ ...criteria, ...(await walk.run()), held })
}

/** Records a delivered message under its recomputed hash. */
export function recordDelivered(
  { monitor }: World,
  name: string,
  message: StoredMessage,
  delivered: string[]
): void {
  const hash = toHex(messageHash(message.pubsubTopic, message))
  if (hash !== toHex(message.messageHash)) {
    monitor.addViolation(`${name}: delivers a message whose hash does not match its content`)
  }
  delivered.push(hash)
}

class ChaosWalk {
  readonly #world: World
  readonly #client: ChaosClient
  readonly #random: Random
  readonly #name: string
  readonly #criteria: Criteria
  readonly #isForward: boolean
  readonly #delivered: string[] = []
  /** How many of those came before the walk first went on without a listed node. */
  #sureCount = 0
  readonly #repeatable: string[] = []
  /** Nodes that answered; includes undefined if one is unknown. */
  readonly #peers = new Set<string | undefined>()
  readonly #choices: StrategyChoice[] = []
  #completeSources: readonly string[] = []
  #position: string | undefined

  constructor(world: World, client: ChaosClient, random: Random, name: string, criteria: Criteria) {
    this.#world = world
    this.#client = client
    this.#random = random
    this.#criteria = criteria
    this.#isForward = random.chance(0.6)
    this.#name = `${name} ${this.#isForward ? 'forward' : 'backward'}`
  }

  async run(): Promise<Omit<WalkRecord, 'held'>> {
    let end: WalkEnd = 'left'
    let resumed = 0
    for (;;) {
      const choice = pickStrategy(this.#random, this.#client.isLegacy)
      this.#choices.push(choice)
      end = this.#random.chance(0.25) ? await this.#messages(choice) : await this.#pages(choice)
      const isOver = end === 'complete' || end === 'unverifiable' || this.#position === undefined
      if (isOver || this.#choices.length === MAX_SEGMENTS || this.#random.chance(0.15)) {
        break
      }
      resumed++
      this.#repeatable.push(...this.#delivered.splice(this.#sureCount))
    }
    const isMerged = this.#choices.some((choice) => choice.isMerged)
    const [only] = this.#peers
    const isFromOneNode = this.#peers.size === 1 && only !== undefined
    return {
      name: `${this.#name} by ${this.#choices.map((choice) => choice.name).join(', ')}`,
      isForward: this.#isForward,
      order: isMerged ? 'time' : this.#client.isLegacy ? 'digest' : 'hash',
      delivered: this.#delivered,
      repeatable: this.#repeatable,
      end,
      completeSources: isMerged ? this.#completeSources : isFromOneNode ? [only] : [],
      resumed
    }
  }

  /** Reads page by page. Sometimes stops or aborts, and resumes after the last page. */
  async #pages(choice: StrategyChoice): Promise<WalkEnd> {
    const name = `${this.#name} by ${choice.name}`
    const { limitMs, controller, options } = this.#options(choice)
    const { signal } = controller
    const leaveAt = this.#random.chance(0.15) ? this.#random.int(3) : -1
    const abortAt = this.#random.chance(0.1) ? this.#random.int(4) : -1
    const isWhole = this.#position === undefined
    const pages = this.#client.store.queryPages(this.#criteria, options)
    try {
      for (let count = 0; ; count++) {
        const pulled = pages.next()
        if (count === abortAt) {
          controller.abort(new Error('aborted by the test'))
        }
        const outcome = await this.#world.monitor.waitForCall(name, limitMs, pulled, signal)
        if (outcome.is !== 'value') {
          return this.#toEnd(outcome.is === 'error' ? outcome.error : undefined, signal)
        }
        if (outcome.value.done === true) {
          this.#world.monitor.addViolation(`${name}: ended without a last page`)
          return 'left'
        }
        const page = outcome.value.value
        this.#take(page)
        if (page.completeness !== 'more') {
          this.#completeSources = isWhole ? listCompleteSources(page) : []
          return page.completeness
        }
        if (count === leaveAt) {
          return 'left'
        }
      }
    } finally {
      await this.#world.monitor.waitForCall(`${name}: leaving`, limitMs, pages.return(undefined))
    }
  }

  /** Reads message by message. */
  async #messages(choice: StrategyChoice): Promise<WalkEnd> {
    const name = `${this.#name} by ${choice.name}`
    const { limitMs, controller, options } = this.#options(choice)
    this.#peers.add(undefined)
    const collect = async (): Promise<void> => {
      for await (const message of this.#client.store.query(this.#criteria, options)) {
        recordDelivered(this.#world, name, message, this.#delivered)
      }
    }
    const outcome = await this.#world.monitor.waitForCall(name, limitMs * MAX_PAGES, collect())
    if (outcome.is === 'value') {
      return this.#client.isLegacy ? 'unverifiable' : 'complete'
    }
    return this.#toEnd(outcome.is === 'error' ? outcome.error : undefined, controller.signal)
  }

  #options(choice: StrategyChoice) {
    const timeoutMs = 300 + this.#random.int(1_200)
    const controller = new AbortController()
    const { peerIds } = this.#world.fleet
    const isPinned = this.#random.chance(0.2) && !choice.isMerged
    const options = {
      timeoutMs,
      signal: controller.signal,
      direction: this.#isForward ? ('forward' as const) : ('backward' as const),
      pageLimit: 2 + this.#random.int(24),
      position: this.#position,
      ...(choice.strategy !== undefined && { strategy: choice.strategy }),
      ...(isPinned && { peerId: this.#random.pick(peerIds) })
    }
    // If several nodes fail one after another, each has its own deadline.
    return {
      limitMs: choice.isMerged ? timeoutMs * (1 + peerIds.length) : timeoutMs,
      controller,
      options
    }
  }

  #take({ messages, position, peerId }: MessagePage): void {
    for (const message of this.#isForward ? messages : [...messages].reverse()) {
      recordDelivered(this.#world, this.#name, message, this.#delivered)
    }
    this.#moveTo(position)
    this.#peers.add(peerId)
  }

  /** Only a position of version 3 lacks a node, and may go back. */
  #moveTo(position: string): void {
    const [version] = JSON.parse(Buffer.from(position, 'base64url').toString()) as [number]
    this.#position = position
    this.#sureCount = version === 3 ? this.#sureCount : this.#delivered.length
  }

  #toEnd(error: unknown, signal: AbortSignal): WalkEnd {
    if (hasErrorCode(error, 'ERR_INCOMPLETE_HISTORY')) {
      this.#moveTo(error.position)
      return 'threw'
    }
    if (!signal.aborted && error !== undefined) {
      this.#world.monitor.addViolation(
        `${this.#name}: ends without a position: ${formatError(error)}`
      )
    }
    return signal.aborted ? 'aborted' : 'left'
  }
}
