import { setTimeout as delay } from 'node:timers/promises'
import type { TimeRange } from 'waku-light/archive'
import { addRange, subtractRanges } from 'waku-light/internal'
import { toDate } from 'waku-light/message'
import type { Metrics } from '../admin/metrics.ts'
import { LATE_AGE } from '../archive/late-arrivals.ts'
import { errorMessage } from '../errors.ts'
import type { Logger } from '../logger.ts'
import { askLateArrivals } from '../protocols/late-arrivals.ts'
import { BackfillProgress } from './backfill-progress.ts'
import { type Batch, type CopyInit, copyMissing } from './copy-missing.ts'
import { NO_END } from './resume-archive.ts'
import type { StorePeers } from './store-peers.ts'

export interface BackfillInit extends CopyInit {
  /** For lines that can repeat. */
  readonly faults: Logger
  readonly peers: Pick<StorePeers, 'configured' | 'onChange' | 'request'>
  readonly metrics: Metrics
}

/** When a connected peer is asked next, by the monotonic clock. */
interface Schedule {
  askAtMs: number
  pauseMs: number
  /** When to compare even if the peer reports no change. 0 until the pending comparison has succeeded. */
  compareAtMs: number
}

/** After this many intervals, the messages since the last comparison are compared: hourly by default. */
const QUIET_INTERVALS = 60
/** A comparison that adds nothing is followed by a pause of this many times its length. The peer may be copying from this node. */
const REST_FACTOR = 10
const MIN_PAUSE_MS = 250
const SAVE_INTERVAL_MS = 1_000
const LOG_INTERVAL_MS = 10_000

/**
 * Fetches all the history that the operator's other nodes have, newest first, from one peer at a time. A peer may be catching up too, as
 * a hub is after an outage, so it is asked at an interval which part of its history has changed.
 */
export class Backfill {
  readonly #init: BackfillInit
  readonly #intervalMs: number
  readonly #progress: BackfillProgress
  readonly #schedules = new Map<string, Schedule>()
  /** The messages that have been added since the log last said that the work is finished. */
  #added = 0
  #isReported = false
  #loggedAtMs = -Infinity

  constructor(init: BackfillInit, intervalMs: number) {
    this.#init = init
    this.#intervalMs = intervalMs
    this.#progress = new BackfillProgress(init.archive, init.options)
  }

  /** Runs until the signal is aborted. Never rejects. */
  async run(signal: AbortSignal): Promise<void> {
    const { peers } = this.#init
    const removeListener = peers.onChange(({ peerId }) => this.#schedules.delete(peerId))
    while (!signal.aborted) {
      for (const { peerId } of peers.configured('own')) {
        const schedule = this.#schedules.get(peerId) ?? { askAtMs: 0, pauseMs: 0, compareAtMs: 0 }
        this.#schedules.set(peerId, schedule)
        if (performance.now() >= schedule.askAtMs) {
          await this.#visit(peerId, schedule, signal)
        }
      }
      await delay(MIN_PAUSE_MS, undefined, { signal, ref: false }).catch(() => {})
    }
    removeListener()
  }

  async #visit(peerId: string, schedule: Schedule, signal: AbortSignal): Promise<void> {
    const { options, peers, faults, metrics } = this.#init
    const [startMs, addedBefore] = [performance.now(), this.#added]
    try {
      const known = await this.#progress.read(peerId)
      const limited = AbortSignal.any([signal, AbortSignal.timeout(options.requestTimeoutMs)])
      const { version, from } = await askLateArrivals(peers, peerId, known.version, limited)
      let restMs = 0
      if (from !== undefined || startMs >= schedule.compareAtMs) {
        schedule.compareAtMs = 0
        const changed = from === undefined ? [] : [{ from: BigInt(from), to: NO_END }]
        await this.#progress.update(peerId, ({ listed }) => ({
          listed: subtractRanges(listed, changed),
          version
        }))
        await this.#compare(peerId, signal)
        schedule.compareAtMs = performance.now() + QUIET_INTERVALS * this.#intervalMs
        restMs = this.#added > addedBefore ? 0 : REST_FACTOR * (performance.now() - startMs)
      }
      // A peer that has just connected or changed is likely to change again soon.
      const pauseMs = MIN_PAUSE_MS + (from === undefined ? 2 * schedule.pauseMs : 0)
      schedule.pauseMs = Math.min(pauseMs, this.#intervalMs)
      schedule.askAtMs = performance.now() + Math.max(schedule.pauseMs, restMs)
      this.#reportIfFinished()
    } catch (error) {
      schedule.askAtMs = performance.now() + this.#intervalMs
      if (!signal.aborted && this.#schedules.has(peerId)) {
        const data = { peerId, reason: errorMessage(error) }
        faults.warn(data, 'could not finish fetching older history; will try again')
      }
    } finally {
      metrics.backfillPosition.set(0)
    }
  }

  /** Compares the ranges that are still open. */
  async #compare(peerId: string, signal: AbortSignal): Promise<void> {
    const { options } = this.#init
    const { listed, version } = await this.#progress.read(peerId)
    const wanted = { from: await this.#progress.findStart(), to: options.now() - LATE_AGE }
    let [added, savedAtMs] = [0, performance.now()]
    const save = async (range: TimeRange): Promise<void> => {
      savedAtMs = performance.now()
      // Another node on this database may have learnt of a change meanwhile.
      await this.#progress.update(peerId, (saved) =>
        saved.version === version ? { listed: addRange(saved.listed, range), version } : saved
      )
    }
    const open = wanted.from < wanted.to ? subtractRanges([wanted], listed) : []
    for (const range of open.toReversed()) {
      // Only a message proves the end of the range, because this node's clock may be ahead.
      let to: bigint | undefined
      for await (const batch of copyMissing(this.#init, peerId, range, signal)) {
        to ??= batch.newest + 1n
        added += batch.added
        this.#reportProgress(peerId, batch)
        // PostgreSQL deletes messages beyond `maxCount` only once a minute.
        const isFull =
          added >= options.retention.maxCount || batch.oldest < (await this.#progress.findStart())
        if (isFull || performance.now() - savedAtMs >= SAVE_INTERVAL_MS) {
          await save({ from: batch.oldest + 1n, to })
        }
        if (isFull) {
          return
        }
      }
      if (to !== undefined) {
        await save({ from: range.from, to })
      }
    }
  }

  #reportProgress(peerId: string, { added, oldest }: Batch): void {
    const { options, metrics } = this.#init
    this.#added += added
    metrics.backfilled.inc(added)
    metrics.backfillPosition.set(Number(oldest) / 1e9)
    if (added > 0 && performance.now() - this.#loggedAtMs >= LOG_INTERVAL_MS) {
      this.#loggedAtMs = performance.now()
      const data = { peerId, added: this.#added, reached: toDate(oldest).toISOString() }
      options.logger.info(data, 'fetching older history')
    }
  }

  #reportIfFinished(): void {
    const { options, peers } = this.#init
    const peerIds = peers.configured('own').map(({ peerId }) => peerId)
    const isFinished =
      peerIds.length > 0 && peerIds.every((id) => this.#schedules.get(id)?.compareAtMs)
    if (isFinished && (this.#added > 0 || !this.#isReported)) {
      options.logger.info({ peerIds, added: this.#added }, 'finished fetching older history')
      this.#added = 0
      this.#isReported = true
    }
  }
}
