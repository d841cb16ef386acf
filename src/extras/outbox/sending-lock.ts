import { after } from '../../base/lib/async/clock.ts'
import { requestBroadcastLock } from '../lib/broadcast-lock.ts'
import { leadOnce } from '../lib/election.ts'
import type { Locks } from '../lib/locks.ts'
import { openChannel } from '../lib/open-channel.ts'
import type { OutboxStorage } from './storage.ts'

/** Lets one tab send. A frozen tab loses the lock to one that waits for it. */
export interface SendingLock extends Locks {
  /** Takes the lock at once, if this tab is waiting for it. */
  takeOver(): void
}

/** Returns undefined if no other tab can share the storage. */
export function createSendingLock({ scope }: OutboxStorage): SendingLock | undefined {
  const locks =
    globalThis.navigator?.locks ??
    (scope.startsWith('indexed-db') ? { request: requestBroadcastLock } : undefined)
  if (locks === undefined || globalThis.BroadcastChannel === undefined) {
    return undefined
  }
  const lock: SendingLock = {
    takeOver() {},
    async request(name, { signal = new AbortController().signal }, callback) {
      const tabs = openChannel(`${name}/ping`)
      let answers = 0
      let cancelAnswer: (() => void) | undefined
      tabs.onmessage = ({ data }) => (answers += Number(data === 'pong'))
      const lead = (): ReturnType<typeof callback> => {
        // A frozen page still handles messages, but its timers stand still.
        tabs.onmessage = () => {
          cancelAnswer?.()
          cancelAnswer = after(0, () => tabs.postMessage('pong'))
        }
        return callback(name)
      }
      try {
        return await leadOnce({
          name,
          locks,
          lead,
          signal,
          ping: () => tabs.postMessage('ping'),
          answers: () => answers,
          storageMs: () => 0,
          onWaiting: (takeOver) => (lock.takeOver = takeOver)
        })
      } finally {
        cancelAnswer?.()
        tabs.close()
      }
    }
  }
  return lock
}
