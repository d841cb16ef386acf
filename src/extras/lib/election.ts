import { Pauses } from '../../base/lib/async/backoff.ts'
import { delay } from '../../base/lib/async/deadline.ts'
import { isHidden, onOnline } from '../../base/lib/listeners.ts'
import { type Locks, requestLock } from './locks.ts'

const ANSWER_TIMEOUT_MS = 1_000
/** Pause after an answer. */
const PING_INTERVAL_MS = 3_000
/** A tab takes over after this many pings in a row without an answer. It counts pings, not time, so a throttled tab waits longer. */
const MAX_MISSED = 3
const MAX_MISSED_WHILE_HIDDEN = 8
/** The most pings that a slow storage adds. A call also looks slow if this tab was frozen during it. */
const MAX_EXTRA_MISSED = 60
const RETRY_MS = 1_000

export interface ElectionInit<T = void> {
  /** Name of the lock that the leading tab holds. */
  readonly name: string
  readonly locks: Locks | undefined
  /** Does the leader's work until the signal is aborted. */
  readonly lead: (signal: AbortSignal) => Promise<T>
  /** Asks the leading tab to show that its timers and its storage work. */
  readonly ping: () => void
  /** How often a leading tab has shown so far that this one would not do better. */
  readonly answers: () => number
  /** How long the storage takes to answer this tab. */
  readonly storageMs: () => number
  /** Called when this tab begins to wait, with a function that takes the lead at once. */
  readonly onWaiting: (takeOver: () => void) => void
  /** Stops both waiting and leading. */
  readonly signal: AbortSignal
}

/** Makes this tab the leader whenever no other tab leads, or when the leading tab does not work. */
export async function runElection(init: ElectionInit): Promise<void> {
  while (!init.signal.aborted) {
    await leadOnce(init)
      .catch(() => delay(RETRY_MS, init.signal)) // The lock was stolen.
      .catch(() => {})
  }
}

/** Runs one term of {@link runElection}. Rejects if another tab takes the lead. */
export async function leadOnce<T>(init: ElectionInit<T>): Promise<T> {
  const { name, locks, lead, onWaiting, signal } = init
  const unfit = new AbortController()
  const waiting = new AbortController()
  const hold = async (options: Parameters<Locks['request']>[1]): Promise<T> => {
    const ended = new AbortController()
    try {
      return await requestLock(locks, name, options, async () => {
        waiting.abort()
        return await lead(AbortSignal.any([signal, ended.signal]))
      })
    } finally {
      ended.abort() // Another tab may have taken the lock while `lead` goes on.
    }
  }
  const takeOver = (): void => unfit.abort()
  detectFrozenLeader(init, AbortSignal.any([signal, waiting.signal])).then(takeOver, () => {})
  onWaiting(takeOver)
  try {
    return await hold({ signal: AbortSignal.any([signal, unfit.signal]) })
  } catch (error) {
    if (waiting.signal.aborted || !unfit.signal.aborted) {
      throw error
    }
    return await hold({ steal: true })
  } finally {
    waiting.abort()
  }
}

/** Resolves when this tab should take over. */
async function detectFrozenLeader(
  { ping, answers, storageMs }: ElectionInit<unknown>,
  signal: AbortSignal
): Promise<void> {
  const pauses = new Pauses()
  onOnline(() => pauses.wake(), signal)
  // The leader answers through the same storage. If that is slow, the tabs would otherwise take the lead from each other for ever.
  const maxMissed = (): number =>
    (isHidden() ? MAX_MISSED_WHILE_HIDDEN : MAX_MISSED) +
    Math.min(Math.floor((2 * storageMs()) / ANSWER_TIMEOUT_MS), MAX_EXTRA_MISSED)
  for (let missed = 0; missed < maxMissed();) {
    const before = answers()
    ping()
    await delay(ANSWER_TIMEOUT_MS, signal)
    missed = answers() === before ? missed + 1 : 0
    if (missed === 0) {
      await pauses.wait(PING_INTERVAL_MS, pauses.waking, signal)
    }
  }
}
