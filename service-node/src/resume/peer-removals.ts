import { setTimeout as delay } from 'node:timers/promises'
import { hasErrorCode } from 'waku-light/errors'
import type { Archive } from '../archive/archive.ts'
import {
  decodePosition,
  encodePosition,
  LOG_END_KEY,
  type RemovalBatch,
  toSeenKey
} from '../archive/removal-log.ts'
import { errorMessage } from '../errors.ts'
import type { Logger } from '../logger.ts'
import type { ResolvedOptions } from '../options.ts'
import { askRemovals } from '../protocols/removals.ts'
import type { StorePeers } from './store-peers.ts'

export interface PeerRemovalsInit {
  readonly options: Pick<ResolvedOptions, 'ignorePeerRemovals' | 'requestTimeoutMs' | 'logger'>
  /** For lines that can repeat. */
  readonly faults: Logger
  readonly archive: Archive
  readonly peers: Pick<StorePeers, 'configured' | 'ofKind' | 'onChange' | 'request'>
}

/** The state of the exchange with a connected peer. Times are by the monotonic clock. */
interface Exchange {
  /** When to ask for the peer's removals. */
  fetchAtMs: number
  /** The end of this node's log, as the peer was last told. */
  announced: number
  /** Nothing is sent before this time. */
  pausedUntilMs: number
}

/** How often the log is checked, because the command `remove` writes it from another process. */
const CHECK_INTERVAL_MS = 1_000
const RETRY_MS = 5_000
/** A peer announces its removals, so this only matters if it has failed to identify this node. */
const FETCH_INTERVAL_MS = 300_000

/**
 * Repeats the removals of the operator's other nodes, and tells our nodes when this one has new ones. This is not part of the backfill,
 * which can be turned off, or be busy with one peer for hours.
 */
export class PeerRemovals {
  readonly #init: PeerRemovalsInit
  readonly #stop = new AbortController()
  readonly #exchanges = new Map<string, Exchange>()
  readonly #visits = new Map<string, Promise<void>>()
  #work: Promise<void> | undefined

  constructor(init: PeerRemovalsInit) {
    this.#init = init
    init.peers.onChange(({ peerId }) => this.#exchanges.delete(peerId))
  }

  start(): void {
    this.#work ??= this.#run()
  }

  /** Call this when a peer has announced new removals. */
  noteNews(peerId: string): void {
    const exchange = this.#exchanges.get(peerId)
    if (exchange !== undefined) {
      exchange.fetchAtMs = 0
    }
  }

  async close(): Promise<void> {
    this.#stop.abort()
    await this.#work
    await Promise.all(this.#visits.values())
  }

  async #run(): Promise<void> {
    const { signal } = this.#stop
    while (!signal.aborted) {
      for (const { peerId } of this.#init.peers.ofKind('own')) {
        const exchange = this.#exchanges.get(peerId) ?? {
          fetchAtMs: 0,
          announced: 0,
          pausedUntilMs: 0
        }
        this.#exchanges.set(peerId, exchange)
        if (!this.#visits.has(peerId) && performance.now() >= exchange.pausedUntilMs) {
          const visit = this.#visit(peerId, exchange).finally(() => this.#visits.delete(peerId))
          this.#visits.set(peerId, visit)
        }
      }
      await delay(CHECK_INTERVAL_MS, undefined, { signal, ref: false }).catch(() => {})
    }
  }

  async #visit(peerId: string, exchange: Exchange): Promise<void> {
    const { options, faults, archive, peers } = this.#init
    const isNamed = peers.configured('own').some((peer) => peer.peerId === peerId)
    try {
      const end = decodePosition(await archive.getMark(LOG_END_KEY))
      if (end !== exchange.announced) {
        await this.#ask(peerId, 'new')
        exchange.announced = end
      }
      if (isNamed && !options.ignorePeerRemovals && performance.now() >= exchange.fetchAtMs) {
        exchange.fetchAtMs = performance.now() + FETCH_INTERVAL_MS
        await this.#fetch(peerId)
      }
    } catch (error) {
      const isOlder = hasErrorCode(error, 'ERR_UNSUPPORTED')
      exchange.fetchAtMs = 0
      exchange.pausedUntilMs = isOlder ? Infinity : performance.now() + RETRY_MS
      if (isOlder) {
        const text = 'a peer runs a version before 0.10.0, so remove each message there too'
        faults.info({ peerId }, text)
      } else if (isNamed && this.#exchanges.get(peerId) === exchange) {
        const data = { peerId, reason: errorMessage(error) }
        faults.warn(data, 'could not exchange removals with a peer; will try again')
      }
    }
  }

  async #fetch(peerId: string): Promise<void> {
    const { archive } = this.#init
    const key = `removals-from/${peerId}`
    let position = decodePosition(await archive.getMark(key))
    let deleted = 0
    try {
      for (let isDone = false; !isDone;) {
        const batches = await this.#ask(peerId, position)
        for (const batch of batches) {
          deleted += await this.#take(peerId, batch)
          position = batch.position
        }
        isDone = batches.length === 0
        if (!isDone) {
          await archive.insertAll([], new Map([[key, encodePosition(position)]]))
        }
      }
    } finally {
      if (deleted > 0) {
        await archive.finishRemoval()
      }
    }
  }

  /** Returns how many messages it has deleted. */
  async #take(peerId: string, { id, keys }: RemovalBatch): Promise<number> {
    const { options, archive } = this.#init
    const { signal } = this.#stop
    if ((await archive.getMark(toSeenKey(id))) !== undefined) {
      return 0
    }
    const startedAtMs = performance.now()
    const count = await archive.remove(keys, id, signal)
    options.logger.info({ peerId, listed: keys.length, count }, "repeated a peer's removals")
    // Clients get half of the time.
    await delay(Math.min(performance.now() - startedAtMs, CHECK_INTERVAL_MS), undefined, { signal })
    return count
  }

  #ask(peerId: string, request: number | 'new'): Promise<RemovalBatch[]> {
    const { options, peers } = this.#init
    const timeout = AbortSignal.timeout(options.requestTimeoutMs)
    return askRemovals(peers, peerId, request, AbortSignal.any([this.#stop.signal, timeout]))
  }
}
