import { toHex } from '../../base/lib/bytes.ts'
import { MAX_ARRIVAL_MS } from '../../base/lib/time.ts'
import { trim } from '../../base/lib/trim.ts'
import type { StoredMessage } from '../../base/message/message.ts'
import type { ArchiveKey } from '../archive/archive.ts'
import type { ResumeSettings } from './options.ts'

const MIN_SAMPLES = 3
const MAX_SAMPLES = 15
/** Messages that wait until a store node lists them. */
const MAX_PENDING = 1_000
/** The clocks are compared with this precision. */
const PRECISION_MS = 1_000
/** Anybody can feign this much: the 20 s that store nodes tolerate, and the time that a push takes. */
export const MAX_FEIGNED_MS = MAX_ARRIVAL_MS + 5_000
/** A stored message that arrives this close to its timestamp shows that the clock is less than {@link MAX_FEIGNED_MS} ahead. */
const PROMPT_MS = 3_000

/**
 * Estimates how far the local clock is ahead of the network's. Store nodes refuse messages that are more than 20 s off, so a message
 * that was pushed live, and that a store node has, reveals the network's time.
 */
export class ClockSkew {
  readonly #clocks: Pick<ResumeSettings, 'clock' | 'monotonicNow'>
  readonly #maxPauseMs: number
  /** By message hash: when the message arrived, and how much later than its timestamp that was. */
  readonly #pending = new Map<string, { readonly second: number; readonly delayMs: number }>()
  /** Delays by second of arrival. */
  readonly #samples = new Map<number, number>()
  /** A message has arrived promptly, so larger delays come from old messages. */
  #hasAgreed = false
  #originMs = Number.NaN
  #comparedAtMs = Number.NEGATIVE_INFINITY

  /** @param maxPauseMs - a longer time without a comparison means that the page was frozen */
  constructor(clocks: Pick<ResumeSettings, 'clock' | 'monotonicNow'>, maxPauseMs: number) {
    this.#clocks = clocks
    this.#maxPauseMs = maxPauseMs
  }

  /** In milliseconds, rounded to a second. Undefined if there are too few messages. */
  get ms(): number | undefined {
    this.#detectJump()
    const delays = [...this.#samples.values()].sort((a, b) => a - b)
    const median = delays[(delays.length - 1) >> 1]
    if (median === undefined || delays.length < MIN_SAMPLES) {
      return undefined
    }
    const ms = Math.round(median / PRECISION_MS) * PRECISION_MS || 0
    return ms > MAX_FEIGNED_MS && this.#hasAgreed ? 0 : ms
  }

  /**
   * Records a pushed message that no store node had before. A page that was frozen receives old messages, so after a freeze
   * messages are ignored until the next comparison with the store.
   *
   * @param delayMs - how much later than its timestamp it arrived, by the local clock
   */
  add({ messageHash, timestamp }: StoredMessage, delayMs: number): void {
    this.#detectJump()
    const nowMs = this.#clocks.monotonicNow()
    if (timestamp !== undefined && nowMs - this.#comparedAtMs < this.#maxPauseMs) {
      this.#pending.set(toHex(messageHash), {
        second: Math.floor(nowMs / PRECISION_MS),
        delayMs
      })
      trim(this.#pending, MAX_PENDING)
    }
  }

  /** Turns the pending messages that a store node has into samples. */
  confirm(stored: readonly ArchiveKey[]): void {
    this.#detectJump()
    this.#comparedAtMs = this.#clocks.monotonicNow()
    const hashes = new Set(stored.map(({ messageHash }) => toHex(messageHash)))
    for (const [hash, { second, delayMs }] of this.#pending) {
      if (hashes.has(hash)) {
        this.#pending.delete(hash)
        this.#hasAgreed ||= Math.abs(delayMs) <= PROMPT_MS
        // Of several messages in a second, the first ones may have waited in a frozen page.
        this.#samples.set(second, delayMs)
      }
    }
    trim(this.#samples, MAX_SAMPLES)
  }

  /** Discards all samples if the local clock was changed, or if the computer was asleep, which stops the monotonic clock. */
  #detectJump(): void {
    const originMs = this.#clocks.clock() - this.#clocks.monotonicNow()
    if (Math.abs(originMs - this.#originMs) > PRECISION_MS) {
      this.#pending.clear()
      this.#samples.clear()
      this.#hasAgreed = false
      this.#comparedAtMs = Number.NEGATIVE_INFINITY
    }
    this.#originMs = originMs
  }
}
