import {
  type CounterRecord,
  findUnused,
  type Ledger,
  markUsed,
  parseRecord
} from './counter-record.ts'
import { assertArgument, messageOf, RlnError } from './errors.ts'
import { toEpoch } from './values.ts'

/**
 * The range of RLN message ids that one device may use. Each rate limit proof uses up one id. An
 * RLN member may use each id only once per epoch (the period over which the quota is counted), so
 * devices that share a keystore must use ranges that don't overlap.
 */
export interface MessageIdRange {
  /** The lowest id in the range. Ids start at 0. */
  readonly first: number
  /**
   * The highest id in the range, inclusive. It must be less than the membership's message limit.
   */
  readonly last: number
}

/** The remaining message quota for an epoch. */
export interface Quota {
  /** How many proofs can still be made in this epoch. */
  readonly remaining: number
  /**
   * The time at which proofs become available again, in milliseconds since the Unix epoch. Only set
   * when `remaining` is 0.
   */
  readonly waitUntilMs?: number | undefined
}

export type Change<T> = (saved: string | undefined) => readonly [text: string, result: T]

/** Replaces a record while no other tab or process can. Resolves once the change is on the disk. May call `change` again. */
export type CounterStore = <T>(key: string, change: Change<T>) => Promise<T>

interface CounterSettings {
  readonly commitment: bigint
  readonly epochSeconds: number
  readonly messageIds?: MessageIdRange | undefined
}

/** Gives out each message id once in an epoch: two proofs with the same id reveal the member's secret. */
export class Counter {
  readonly #store: CounterStore
  readonly #settings: CounterSettings
  readonly #now: () => number
  /** The ids that this counter gave out, in case the record is lost or replaced by an older one. */
  readonly #own: Ledger = { used: {} }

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
        `cannot create a proof until ${new Date(waitUntilMs).toISOString()} without risking a rate limit violation`,
        { waitUntilMs }
      )
    }
    markUsed(this.#own, toEpoch(timestamp, this.#settings.epochSeconds), free[0])
    return free[0]
  }

  /** Lists the ids of this device. */
  ids(limit: number): number[] {
    const { first, last } = this.#settings.messageIds ?? { first: 0, last: limit - 1 }
    assertArgument(
      last < limit,
      `messageIds.last must be less than the membership's rate limit of ${limit}`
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
    // An app may correct a clock that is behind, and may have done so before the record began.
    const aheadMs = Math.max(0, Number(timestamp / 1_000_000n) - this.#now())
    return this.#update(({ ledgers }, startedAtMs) => {
      const firstEpoch = Math.floor((startedAtMs + aheadMs) / epochMs) + 1
      // A proof has the number of its epoch and not the length, so the ledgers of all lengths count.
      const next = findUnused(
        [this.#own, ...Object.values(ledgers)],
        Math.max(epoch, firstEpoch),
        ids
      )
      if (next.epoch > epoch) {
        return { free: [], waitUntilMs: next.epoch * epochMs }
      }
      if (isTaking && next.unused[0] !== undefined) {
        ledgers[epochSeconds] ??= { used: {} }
        markUsed(ledgers[epochSeconds], epoch, next.unused[0])
      }
      return { free: next.unused }
    })
  }

  async #update<T>(change: (record: CounterRecord, startedAtMs: number) => T): Promise<T> {
    const { commitment, messageIds } = this.#settings
    const range = messageIds === undefined ? 'all' : `${messageIds.first}-${messageIds.last}`
    try {
      return await this.#store(String(commitment), (saved) => {
        const record = parseRecord(saved)
        record.startedAtMs[range] ??= this.#now()
        const result = change(record, record.startedAtMs[range])
        return [JSON.stringify(record), result]
      })
    } catch (cause) {
      throw new RlnError(
        'ERR_RLN_COUNTER',
        `cannot create a proof because the used message ids could not be saved: ${messageOf(cause)}`,
        { cause }
      )
    }
  }
}
