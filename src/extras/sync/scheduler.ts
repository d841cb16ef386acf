import { type Backoff, backoffMs, Pauses } from '../../base/lib/async/backoff.ts'
import { monotonicNow } from '../../base/lib/async/clock.ts'
import { delay } from '../../base/lib/async/deadline.ts'
import { fromMilliseconds, type TimeInput, toNanoseconds } from '../../base/lib/time.ts'
import { isNodeError } from '../../base/lib/verdict.ts'
import { createOutageError } from '../../base/peers/outage.ts'
import {
  hasErrorCode,
  InvalidArgumentError,
  NoUsablePeerError,
  type PeerFailure,
  UnsupportedError
} from '../../errors.ts'
import { requestLock } from '../lib/locks.ts'
import type { SyncContext } from './context.ts'
import type { SyncWindow } from './engine/sync-session.ts'
import type { SyncSettings } from './options.ts'
import type { SyncResult } from './progress.ts'
import { runSession, type SessionCall } from './run-session.ts'
import { findSyncPeers, listKnownPeers } from './sync-peers.ts'

/** The longest time for which a failing peer is avoided. */
const MAX_BACKOFF_MS = 3_600_000

/** Chooses peers to sync with, and starts sessions automatically: now, after every reconnection, and at an interval. */
export class Scheduler {
  readonly #context: SyncContext
  readonly #backoff: PeerBackoff
  readonly #pauses: Pauses
  #newPeer: string | undefined
  #stopListening: (() => void) | undefined
  #loop: Promise<void> | undefined

  constructor(context: SyncContext) {
    const { settings } = context
    this.#context = context
    this.#backoff = new PeerBackoff(settings.intervalMs)
    this.#pauses = new Pauses(settings)
  }

  /**
   * Starts to sync automatically, if the options say so.
   *
   * @param prune - called before every session
   */
  start(prune: () => void): void {
    const { node, settings } = this.#context
    this.#stopListening = node.onConnectionChange?.(({ peerId, connected }) => {
      if (connected) {
        this.#backoff.reset(peerId)
        this.#newPeer = peerId
        this.#pauses.wake()
      }
    })
    this.#loop = settings.automatic ? this.#run(prune) : undefined
  }

  /** Stops listening to the node and waits for the automatic sync, which the signal of the context ends. */
  async close(): Promise<void> {
    this.#stopListening?.()
    await this.#loop
  }

  /**
   * Syncs with a random peer, and with another one if it fails. Resolves with a mismatch only if no other peer gives a better
   * result.
   *
   * @throws a {@link NoUsablePeerError} with a reason for each peer, the archive's error, or the
   * signal's reason
   */
  async syncWithAny(window: SyncWindow, call: SessionCall): Promise<SyncResult> {
    return await this.#syncWithFirst(await this.#findPeers(call.signal), window, call)
  }

  /** @throws a {@link NoUsablePeerError} if no peer offers sync */
  async #findPeers(signal: AbortSignal): Promise<string[]> {
    const { node } = this.#context
    if (listKnownPeers(node).size === 0) {
      await node.servicePeers?.network(signal) // waits for the search for nodes
    }
    const peerIds = await findSyncPeers(node)
    if (peerIds.length === 0) {
      const error = new UnsupportedError('the node does not support Waku Sync')
      const named = node.servicePeers?.candidates() ?? []
      throw new NoUsablePeerError(named.map(({ peerId }) => ({ peerId, error })))
    }
    return peerIds
  }

  async #syncWithFirst(
    peerIds: readonly string[],
    window: SyncWindow,
    call: SessionCall
  ): Promise<SyncResult> {
    const failures: PeerFailure[] = []
    let mismatch: SyncResult | undefined
    for (const peerId of peerIds) {
      try {
        const result = await runSession(this.#context, peerId, window, call)
        if (result.outcome !== 'mismatch') {
          this.#backoff.reset(peerId)
          return result
        }
        mismatch ??= result
        this.#backoff.recordFailure(peerId, undefined)
      } catch (error) {
        call.signal.throwIfAborted()
        if (!isNodeError(error)) {
          throw error
        }
        this.#backoff.recordFailure(peerId, error)
        failures.push({ peerId, error })
      }
    }
    if (mismatch !== undefined) {
      return mismatch
    }
    throw createOutageError(failures)
  }

  /** Runs until the signal of the context is aborted, in one tab at a time. Never rejects. */
  async #run(prune: () => void): Promise<void> {
    const { settings, signal } = this.#context
    const { intervalMs, lockName, locks } = settings
    await this.#report(() =>
      requestLock(locks, lockName, { signal }, async () => {
        // The caller of createSync adds its listeners first.
        await delay(0, signal)
        for (;;) {
          // Taken before the session, so that a peer that connects meanwhile starts another one.
          const { waking } = this.#pauses
          await this.#report(() => this.#syncOnce(prune))
          await this.#pauses.wait(intervalMs, waking, signal)
        }
      })
    )
  }

  /** Syncs with a peer that is not avoided and has no session, preferring the one that has just connected. */
  async #syncOnce(prune: () => void): Promise<void> {
    const { settings, sessions, signal } = this.#context
    const newPeer = this.#newPeer
    this.#newPeer = undefined
    prune()
    const hasSession = (peerId: string): boolean =>
      sessions.forPeer(peerId).some(({ closesAtMs }) => closesAtMs === undefined)
    const peerIds = (await this.#findPeers(signal))
      .filter((peerId) => this.#backoff.allows(peerId) && !hasSession(peerId))
      .sort((a, b) => Number(b === newPeer) - Number(a === newPeer))
    await this.#syncWithFirst(peerIds, toWindow(settings), this.#context)
  }

  /** Runs a task, and emits `sync:failed` if it throws before sync is closed. */
  async #report(run: () => Promise<unknown>): Promise<void> {
    const { emit, signal } = this.#context
    try {
      await run()
    } catch (error) {
      if (!signal.aborted) {
        emit({ type: 'sync:failed', detail: { error } })
      }
    }
  }
}

/** Avoids peers that failed, for a time that doubles with each failure. */
export class PeerBackoff {
  readonly #backoff: Backoff
  readonly #failures = new Map<string, { count: number; untilMs: number }>()

  constructor(minBackoffMs: number) {
    this.#backoff = { minBackoffMs, maxBackoffMs: MAX_BACKOFF_MS }
  }

  allows(peerId: string): boolean {
    return (this.#failures.get(peerId)?.untilMs ?? 0) <= monotonicNow()
  }

  /** A peer that does not support the protocol is avoided for `MAX_BACKOFF_MS` at once. */
  recordFailure(peerId: string, error: unknown): void {
    const { count = 0 } = this.#failures.get(peerId) ?? {}
    const failures = hasErrorCode(error, 'ERR_UNSUPPORTED') ? Infinity : count
    const pauseMs = backoffMs(this.#backoff, failures)
    this.#failures.set(peerId, { count: count + 1, untilMs: monotonicNow() + pauseMs })
  }

  reset(peerId: string): void {
    this.#failures.delete(peerId)
  }
}

/**
 * Returns the period to compare. By default, that is `rangeMs` without the newest `jitterMs`.
 *
 * @throws an {@link InvalidArgumentError} if the period is empty or starts before 1970
 */
export function toWindow(
  { now, rangeMs, jitterMs }: SyncSettings,
  { from, to }: { readonly from?: TimeInput | undefined; readonly to?: TimeInput | undefined } = {}
): SyncWindow {
  const timeEnd = to === undefined ? fromMilliseconds(now() - jitterMs) : toNanoseconds(to, 'to')
  const timeStart =
    from === undefined ? timeEnd - fromMilliseconds(rangeMs) : toNanoseconds(from, 'from')
  if (timeStart < 0n || timeEnd - timeStart < 8n) {
    throw new InvalidArgumentError(
      'from',
      'must be between 1970 and the end of the sync window (the `to` option)'
    )
  }
  return { timeStart, timeEnd }
}
