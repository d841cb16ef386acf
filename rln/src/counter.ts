import { assertArgument, messageOf, RlnError } from './errors.ts'
import { toEpoch } from './values.ts'

/** The message ids that one device may use. */
export interface MessageIdRange {
  /** The lowest id, from 0. */
  readonly first: number
  /** The highest id, below the limit of the membership. */
  readonly last: number
}

/** What is left of an epoch's messages. */
export interface Quota {
  /** How many proofs can still be made in this epoch. */
  readonly remaining: number
  /** If none can: when that changes, in Unix milliseconds. */
  readonly waitUntilMs?: number | undefined
}

/** Replaces a record while no other tab or process can. Resolves once the change is on the disk. */
export type CounterStore = <T>(
  key: string,
  change: (saved: string | undefined) => readonly [text: string, result: T]
) => Promise<T>

interface Ledger {
  readonly version: 1
  /** For each range of ids, since when we know its use. */
  readonly starts: Record<string, Start>
  /** For each recent epoch, a bit for each used id, in hex. */
  used: Record<number, string>
  /** Earlier epochs have been forgotten, and are refused. */
  oldestEpoch: number
}

interface Start {
  /** On the clock of the device. */
  readonly atMs: number
  /** Set at the first use, when the clock that stamps the messages is known. */
  firstEpoch?: number
}

interface CounterSettings {
  readonly commitment: bigint
  readonly epochSeconds: number
  readonly messageIds?: MessageIdRange | undefined
}

export const KEPT_EPOCHS = 144

/** Gives out each message id once in an epoch: two proofs with the same id reveal the member's secret. It keeps nothing in memory. */
export class Counter {
  readonly #store: CounterStore
  readonly #settings: CounterSettings
  readonly #now: () => number

  constructor(
    store: CounterStore,
    settings: CounterSettings,
    now: () => number = () => Date.now()
  ) {
    this.#store = store
    this.#settings = settings
    this.#now = now
  }

  /** Saves a counter if there is none, so that the wait for the next epoch starts before the first message. */
  start(): Promise<void> {
    return this.#update(() => {})
  }

  async quota(timestamp: bigint, limit: number): Promise<Quota> {
    const { free, waitUntilMs } = await this.#find(timestamp, limit, false)
    return waitUntilMs === undefined ? { remaining: free.length } : { remaining: 0, waitUntilMs }
  }

  /** Resolves once the id is saved as used. */
  async take(timestamp: bigint, limit: number): Promise<number> {
    const { free, waitUntilMs = 0 } = await this.#find(timestamp, limit, true)
    if (free[0] === undefined) {
      throw new RlnError(
        'ERR_RLN_NO_QUOTA',
        `no message id is known to be unused until ${new Date(waitUntilMs).toISOString()}`,
        { waitUntilMs }
      )
    }
    return free[0]
  }

  /** Lists the ids of this device. */
  ids(limit: number): number[] {
    const { first, last } = this.#settings.messageIds ?? { first: 0, last: limit - 1 }
    assertArgument(
      last < limit,
      `messageIds.last must be below ${limit}, the limit of the membership`
    )
    return Array.from({ length: last - first + 1 }, (_, offset) => first + offset)
  }

  #find(
    timestamp: bigint,
    limit: number,
    isTaking: boolean
  ): Promise<{ free: number[]; waitUntilMs?: number }> {
    const { epochSeconds } = this.#settings
    const epochMs = epochSeconds * 1000
    const epoch = toEpoch(timestamp, epochSeconds)
    const ids = this.ids(limit)
    const aheadMs = Math.max(0, Number(timestamp / 1_000_000n) - this.#now())
    return this.#update((ledger, start) => {
      start.firstEpoch ??= Math.floor((start.atMs + aheadMs) / epochMs) + 1
      let next = Math.max(epoch, start.firstEpoch, ledger.oldestEpoch)
      let free = unused(ledger, next, ids)
      while (free[0] === undefined) {
        free = unused(ledger, ++next, ids)
      }
      if (next > epoch) {
        return { free: [], waitUntilMs: next * epochMs }
      }
      if (isTaking) {
        markUsed(ledger, epoch, free[0])
      }
      return { free }
    })
  }

  async #update<T>(change: (ledger: Ledger, start: Start) => T): Promise<T> {
    const { commitment, epochSeconds, messageIds } = this.#settings
    const range = messageIds === undefined ? 'all' : `${messageIds.first}-${messageIds.last}`
    try {
      return await this.#store(`${commitment}/${epochSeconds}`, (saved) => {
        const ledger = parseLedger(saved)
        ledger.starts[range] ??= { atMs: this.#now() }
        const result = change(ledger, ledger.starts[range])
        return [JSON.stringify(ledger), result]
      })
    } catch (cause) {
      throw new RlnError(
        'ERR_RLN_COUNTER',
        `cannot save the used message ids, so no proof is made: ${messageOf(cause)}`,
        { cause }
      )
    }
  }
}

function parseLedger(saved: string | undefined): Ledger {
  if (saved === undefined) {
    return { version: 1, starts: {}, used: {}, oldestEpoch: 0 }
  }
  const { version, starts, used, oldestEpoch } = JSON.parse(saved) as Partial<Ledger>
  if (
    version !== 1 ||
    !starts ||
    !used ||
    typeof oldestEpoch !== 'number' ||
    !Object.values(starts).every(
      ({ atMs, firstEpoch = 0 }) => Number.isFinite(atMs) && Number.isInteger(firstEpoch)
    )
  ) {
    throw new Error('the record is damaged, or from a newer version')
  }
  return { version, starts, used, oldestEpoch }
}

function usedBits(ledger: Ledger, epoch: number): bigint {
  return BigInt(`0x${ledger.used[epoch] ?? 0}`)
}

function unused(ledger: Ledger, epoch: number, ids: readonly number[]): number[] {
  const bits = usedBits(ledger, epoch)
  return ids.filter((id) => ((bits >> BigInt(id)) & 1n) === 0n)
}

/** Forgets epochs by their count and not their age, so that one message with a date far ahead does not lock out the present. */
function markUsed(ledger: Ledger, epoch: number, id: number): void {
  ledger.used[epoch] = (usedBits(ledger, epoch) | (1n << BigInt(id))).toString(16)
  const epochs = Object.keys(ledger.used).map(Number)
  if (epochs.length > KEPT_EPOCHS) {
    ledger.oldestEpoch = Math.min(...epochs) + 1
    ledger.used = Object.fromEntries(
      Object.entries(ledger.used).filter(([kept]) => Number(kept) >= ledger.oldestEpoch)
    )
  }
}
