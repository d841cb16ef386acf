import { createHash, randomBytes } from 'node:crypto'

/**
 * Limits how much a single IPv4 address or IPv6 /64 network may publish. The whole budget can be
 * spent at once, and it refills evenly over `periodMs`.
 */
export interface Budget {
  /** The maximum number of messages. Unlimited by default. */
  readonly messages?: number | undefined
  /**
   * The maximum total size of the messages in bytes, including each message's storage overhead. It
   * must be at least `maxMessageBytes`. Unlimited by default.
   */
  readonly bytes?: number | undefined
  /**
   * The time it takes for an empty budget to refill completely, in milliseconds.
   *
   * @default 3600000
   */
  readonly periodMs?: number | undefined
}

/** {@link Budget} with every default filled in. */
export type BudgetLimits = { readonly [Name in keyof Budget]-?: number }

/**
 * What an address may push in ephemeral messages, besides a budget of the operator's size: 1 kB a second for each connection. That
 * carries presence and typing indicators.
 */
export function toPresenceLimits(connections: number): BudgetLimits {
  const seconds = 10
  const messages = seconds * connections
  return { messages, bytes: 1000 * messages, periodMs: 1000 * seconds }
}

/** The parts of a budget that are used, from 0 to 1. */
interface Usage {
  messages: number
  bytes: number
  atMs: number
}

/** The table takes about 15 MB at this size. */
const MAX_NETWORKS = 100_000
const SHARED_BUDGETS = 4096

/** Allows for the rounding of the parts. */
const WHOLE = 1 + 1e-10

/**
 * Tracks the budget of each network. It forgets a network only when that has regained its whole budget. While the table is full, each
 * further network shares a budget with a few others.
 */
export class Budgets {
  readonly #limits: BudgetLimits
  readonly #nowMs: () => number
  readonly #maxNetworks: number
  readonly #own = new Map<string, Usage>()
  readonly #shared = new Map<number, Usage>()
  /** Keeps anybody from choosing whose budget to share. */
  readonly #salt = randomBytes(16)

  constructor(limits: BudgetLimits, nowMs: () => number, maxNetworks = MAX_NETWORKS) {
    this.#limits = limits
    this.#nowMs = nowMs
    this.#maxNetworks = maxNetworks
  }

  /** The number of budgets in memory. */
  get size(): number {
    return this.#own.size + this.#shared.size
  }

  /** Counts a message, and returns a function that takes it back. Returns undefined, without counting, if it exceeds the budget. */
  spend(network: string, messageBytes: number): (() => void) | undefined {
    const usage = this.#regain(this.#own.get(network) ?? this.#add(network))
    const messages = 1 / this.#limits.messages
    const bytes = Math.min(messageBytes / this.#limits.bytes, 1) // A whole budget pays for any message.
    if (usage.messages + messages > WHOLE || usage.bytes + bytes > WHOLE) {
      return undefined
    }
    usage.messages += messages
    usage.bytes += bytes
    return () => reduce(usage, messages, bytes)
  }

  /** True if the budget has room for another message, provided that it is small enough. */
  hasMessagesLeft(network: string): boolean {
    const refund = this.spend(network, 0)
    refund?.()
    return refund !== undefined
  }

  /** Forgets budgets that are whole again. */
  prune(): void {
    for (const table of [this.#own, this.#shared] as Map<unknown, Usage>[]) {
      for (const [key, usage] of table) {
        const { messages, bytes } = this.#regain(usage)
        if (messages === 0 && bytes === 0) {
          table.delete(key)
        }
      }
    }
  }

  #add(network: string): Usage {
    const digest = createHash('sha256').update(this.#salt).update(network).digest()
    const index = digest.readUInt16BE() % SHARED_BUDGETS
    const usage = this.#shared.get(index) ?? { messages: 0, bytes: 0, atMs: this.#nowMs() }
    if (this.#own.size >= this.#maxNetworks) {
      this.#shared.set(index, usage)
      return usage
    }
    const own = { ...usage } // The network may have used the shared budget until now.
    this.#own.set(network, own)
    return own
  }

  #regain(usage: Usage): Usage {
    const nowMs = this.#nowMs()
    const part = Math.max(0, nowMs - usage.atMs) / this.#limits.periodMs
    reduce(usage, part, part)
    usage.atMs = nowMs
    return usage
  }
}

function reduce(usage: Usage, messages: number, bytes: number): void {
  usage.messages = Math.max(0, usage.messages - messages)
  usage.bytes = Math.max(0, usage.bytes - bytes)
}
