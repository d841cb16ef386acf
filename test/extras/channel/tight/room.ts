import { messageHash, toHex, toPubsubTopic, type WakuMessage } from 'waku-light/message'
import type { Limits } from '../../../../src/extras/channel/session/limits.ts'
import { LIMITS } from '../../../../src/extras/channel/session/limits.ts'
import type { Random } from '../../../fuzz/random.ts'
import type { FakeClock } from '../../../helpers/fake-clock.ts'
import { NETWORK } from '../../../helpers/fake-peers.ts'
import { SECOND, TOPIC } from '../simulated-world.ts'
import { Ledger } from './ledger.ts'
import { WatchedNetwork } from './watched-network.ts'

const decoder = new TextDecoder()
const encoder = new TextEncoder()

/** A `related` history also has reactions, edits, deletions, withdrawals, and channels with different options. */
export type Kind = 'plain' | 'related'

/** A message that every store node has. */
export interface Post {
  readonly text: string
  /** The timestamps of its first and its last copy. */
  readonly firstMs: number
  readonly lastMs: number
  /** Since when every node has one of its copies. */
  readonly storedAtMs: number
  /** It reached a node minutes after it was sent. */
  readonly isHealed: boolean
}

/** The nodes, the limits and the record of one run. */
export class Room {
  readonly time: FakeClock
  readonly random: Random
  readonly network: WatchedNetwork
  readonly kind: Kind
  readonly ledger = new Ledger()
  readonly limits: Required<Limits>
  readonly maxMessages: number
  readonly pageSize: number
  readonly problems: string[] = []
  readonly log: string[] = []
  /** The limits that the run has passed, and the rare things that have happened in it. */
  readonly reached = new Set<string>()
  readonly #startMs: number
  #count = 0
  #posts: { readonly stored: number; readonly all: readonly Post[] } = { stored: 0, all: [] }

  constructor(time: FakeClock, random: Random, kind: Kind) {
    this.kind = kind
    this.time = time
    this.random = random
    this.#startMs = time.nowMs
    this.network = new WatchedNetwork(time, random, 5 * SECOND, random.pick([1, 1, 2]))
    this.network.faultRate = random.pick([0, 0, 0.05])
    this.limits = {
      ...LIMITS,
      maxEntries: 3 + random.int(3),
      maxFinished: 1 + random.int(3),
      firstCount: 3 + random.int(4),
      maxUnsaved: 1 + random.int(2),
      maxNeeded: 8 + random.int(9)
    }
    this.maxMessages = random.pick([8, 12, 20, 10_000])
    this.pageSize = 3 + random.int(3)
    const { limits, maxMessages, pageSize } = this
    const { nodes, faultRate } = this.network
    this.note(JSON.stringify({ ...limits, maxMessages, pageSize, nodes: nodes.length, faultRate }))
  }

  /** What every store node has. */
  get posts(): readonly Post[] {
    const { nodes, published } = this.network
    const stored = nodes.reduce((sum, { storedAtMs }) => sum + storedAtMs.size, published.length)
    if (stored !== this.#posts.stored) {
      const all = [...Map.groupBy(published, toText)].map(([text, copies]) => {
        const times = copies.map(toMs)
        const storedAtMs = Math.min(
          ...copies.map((copy) =>
            Math.max(...nodes.map((node) => node.storedAtMs.get(copy) ?? Infinity))
          )
        )
        const [firstMs, lastMs] = [Math.min(...times), Math.max(...times)]
        return { text, firstMs, lastMs, storedAtMs, isHealed: storedAtMs > lastMs + 20 * SECOND }
      })
      this.#posts = { stored, all: all.filter(({ storedAtMs }) => storedAtMs < Infinity) }
    }
    return this.#posts.all
  }

  note(text: string): void {
    this.log.push(`${this.toClock(this.time.nowMs)} ${text}`)
  }

  /** @param rule - the name of the rule that is broken */
  problem(rule: string, text: string): void {
    this.note(`PROBLEM ${rule}: ${text}`)
    this.problems.push(`${rule}: ${text}`)
  }

  /** Writes a time as the log does. */
  toClock(ms: number): string {
    return `${((ms - this.#startMs) / SECOND).toFixed(1)}s`
  }

  /** Returns a text that no other message has. */
  nextText(author: string): string {
    return `${author}-${++this.#count}`
  }

  /** Lets others write some messages, and returns how long that takes. */
  chatter(count: number, pauseMs: number): number {
    this.note(`others write ${count} messages, ${pauseMs} ms apart`)
    for (let index = 0; index < count; index++) {
      this.time.after(index * pauseMs, () =>
        this.#publish(this.kind === 'plain' ? this.nextText('other') : this.#invent())
      )
    }
    return count * pauseMs
  }

  /** Returns a signed post, or a text about one of the last posts, whoever wrote that. */
  #invent(): string {
    const { random, ledger, network } = this
    const posts = ledger.all.filter(({ id, kind, text }) => id && !kind && network.fates.has(text))
    const target = random.pick(posts.slice(-6))?.id
    const kind = random.pick(['likes', 'edits', 'deletes'])
    const text = this.nextText('cat') + (target && random.chance(0.4) ? ` ${kind} ${target}` : '')
    this.note(`cat sends ${text}`)
    return text
  }

  #publish(text: string): void {
    const timestamp = BigInt(this.time.nowMs) * 1_000_000n
    const message = { contentTopic: TOPIC, payload: encoder.encode(text), timestamp }
    this.ledger.add(text).id = toHex(messageHash(toPubsubTopic(TOPIC, NETWORK), message))
    this.network.publish(message)
  }
}

export function toText({ payload }: Pick<WakuMessage, 'payload'>): string {
  return decoder.decode(payload)
}

function toMs({ timestamp = 0n }: WakuMessage): number {
  return Number(timestamp / 1_000_000n)
}
