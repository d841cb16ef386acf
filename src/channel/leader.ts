import { delay } from '../lib/deadline.ts'
import { onOnline } from '../lib/listeners.ts'
import { type Locks, requestLock } from '../lib/locks.ts'

/** A visible tab takes over if the leading tab does not answer in this time, because it may be frozen. */
const ANSWER_TIMEOUT_MS = 1_000
const ASK_INTERVAL_MS = 5_000
const RETRY_MS = 1_000

/** The part of the Web Locks API that tabs use. */
export interface TabLocks {
  request<T>(
    name: string,
    options: {
      readonly mode?: 'shared'
      readonly steal?: boolean
      readonly signal?: AbortSignal
    },
    callback: (lock: unknown) => Promise<T>
  ): Promise<T>
  query(): Promise<{ readonly held?: readonly { readonly name?: string }[] }>
}

export interface ElectionInit {
  /** Name of the lock that the leading tab holds. */
  readonly name: string
  readonly locks: TabLocks | undefined
  /** Does the leader's work until the signal is aborted. */
  readonly lead: (signal: AbortSignal) => Promise<void>
  /** Pings the leading tab. */
  readonly ask: () => void
  /** When the leading tab last sent its state, by {@link performance.now}. */
  readonly heardAtMs: () => number
  /** Stops both waiting and leading. */
  readonly signal: AbortSignal
}

/** Makes this tab the leader whenever no other tab leads, or when the leading tab seems to be frozen. */
export async function runElection(init: ElectionInit): Promise<void> {
  const { name, locks, lead, signal } = init
  while (!signal.aborted) {
    const frozen = new AbortController()
    const waiting = new AbortController()
    const hold = async (options: Parameters<TabLocks['request']>[1]): Promise<void> => {
      const ended = new AbortController()
      try {
        await requestLock(locks as Locks | undefined, name, options, async () => {
          waiting.abort()
          await lead(AbortSignal.any([signal, ended.signal]))
        })
      } finally {
        ended.abort() // Another tab may have taken the lock while `lead` goes on.
      }
    }
    detectFrozenLeader(init, AbortSignal.any([signal, waiting.signal])).then(
      () => frozen.abort(),
      () => {}
    )
    try {
      await hold({ signal: AbortSignal.any([signal, frozen.signal]) }).catch(async (error) => {
        if (waiting.signal.aborted || !frozen.signal.aborted) {
          throw error
        }
        await hold({ steal: true })
      })
    } catch {
      await delay(RETRY_MS, signal).catch(() => {}) // The lock was stolen.
    }
    waiting.abort()
  }
}

/** Resolves when this tab is visible and the leading one does not answer. */
async function detectFrozenLeader(
  { ask, heardAtMs }: ElectionInit,
  signal: AbortSignal
): Promise<void> {
  let visible = new AbortController()
  onOnline(() => visible.abort(), signal)
  for (;;) {
    const askedAtMs = performance.now()
    ask()
    await delay(ANSWER_TIMEOUT_MS, signal)
    if (heardAtMs() < askedAtMs && globalThis.document?.visibilityState !== 'hidden') {
      return
    }
    visible = new AbortController()
    await delay(ASK_INTERVAL_MS, AbortSignal.any([signal, visible.signal])).catch(() => {})
    signal.throwIfAborted()
  }
}
