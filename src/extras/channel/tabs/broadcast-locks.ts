import { monotonicNowWithSleep } from '../../../base/lib/async/clock.ts'
import { Deadline, delay } from '../../../base/lib/async/deadline.ts'
import { createRequestId } from '../../../base/lib/bytes.ts'
import { ANSWER_MS, requestBroadcastLock } from '../../lib/broadcast-lock.ts'
import type { TabLocks } from '../../lib/locks.ts'
import { openChannel } from '../../lib/open-channel.ts'

/** How long the shared locks of a tab count as held after its last answer. */
const MAX_SILENCE_MS = 120_000

type Held = readonly { readonly name: string }[]

/**
 * Stands in for Web Locks, which pages on plain http lack. A name must be used either for shared or for exclusive locks, and `query`
 * lists only the shared ones of other tabs.
 */
export function createBroadcastLocks(scope: string): TabLocks {
  const id = createRequestId()
  const own = new Set<Held[number]>()
  const others = new Map<string, { readonly held: Held; readonly atMs: number }>()
  let tabs: BroadcastChannel | undefined
  const announce = (isAsking?: boolean): void => tabs?.postMessage([id, [...own], isAsking])
  const share = async <T>(name: string, callback: (lock: unknown) => Promise<T>): Promise<T> => {
    const lock = { name }
    // jsdom drops the timer of a running query when a test ends, and the open channel would keep Node running.
    tabs ??= openChannel(`${scope}/shared`)
    tabs.onmessage = ({ data: [tab, held, isAsking] }: MessageEvent<[string, Held, boolean?]>) => {
      others.set(tab, { held, atMs: monotonicNowWithSleep() })
      if (isAsking) {
        announce()
      }
    }
    own.add(lock)
    announce(true)
    try {
      return await callback(lock)
    } finally {
      own.delete(lock)
      announce()
      if (own.size === 0) {
        tabs?.close()
        tabs = undefined
      }
    }
  }
  return {
    request(name, { mode, steal = false, signal }, callback) {
      // If two tabs steal a lock at the same time, the request of one must fail, as with Web Locks. It would otherwise wait for ever.
      const limit = steal ? Deadline.start('steal', {}, 2 * ANSWER_MS).signal : signal
      return mode
        ? share(name, callback)
        : requestBroadcastLock(name, { steal, ...(limit && { signal: limit }) }, callback)
    },
    async query() {
      const sinceMs = monotonicNowWithSleep() - MAX_SILENCE_MS
      await share('', () => delay(ANSWER_MS))
      return {
        held: [...others.values()].flatMap(({ held, atMs }) => (atMs > sinceMs ? held : []))
      }
    }
  }
}
