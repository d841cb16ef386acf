import { delay } from '../../../base/lib/async/deadline.ts'
import { createRequestId } from '../../../base/lib/bytes.ts'
import type { TabLocks } from '../../lib/locks.ts'
import { OpenTopics } from '../tabs/open-topics.ts'
import { unpack } from '../tabs/tab-errors.ts'
import { type Call, type TabEvent, type TabMessage, toScope } from '../tabs/tab-messages.ts'
import type { Need } from '../topics.ts'
import { type Session, tabSessions } from './session.ts'

export const POLL_MS = 25

/** Reaches the sessions of a storage from outside. Joining one would make the caller a candidate for the lead. */
export interface Users {
  emit(event: TabEvent): Promise<void>
  /** Returns the open channels and the running consumers. */
  list(): Promise<Need[]>
  /** Resolves when the leading tab has answered, or when there is none. */
  call(call: Call, signal: AbortSignal): Promise<void>
  close(): void
}

/** The session of a storage that only this process can open. */
export function reachProcess(name: string): Users {
  const find = async (): Promise<Omit<Session, 'leave'> | undefined> =>
    await tabSessions.get(name)?.opening.catch(() => undefined)
  return {
    emit: async (event) => (await find())?.tabs.emit(event),
    list: async () => (await (await find())?.topics.list()) ?? [],
    async call(call, signal) {
      const closed = tabSessions.get(name)?.closed.promise
      await Promise.race([(await find())?.tabs.call(call, signal), closed])
    },
    close() {}
  }
}

/** The sessions of all tabs, this one included. */
export function reachTabs(name: string, locks: TabLocks | undefined): Users {
  const scope = toScope(name)
  const tabs = new BroadcastChannel(scope)
  const topics = new OpenTopics(scope, locks, () => {})
  const post = (message: TabMessage): void => tabs.postMessage(message)
  // Without Web Locks, a tab only hears of a release while it holds a lock itself.
  const closed = Promise.withResolvers<void>()
  locks?.request('waku-light/visitor', { mode: 'shared' }, () => closed.promise).catch(() => {})
  return {
    emit: async (event) => post(event),
    list: () => topics.list(),
    async call(call, signal) {
      const id = createRequestId()
      const { promise: answered, resolve, reject } = Promise.withResolvers<true>()
      let asked: string | undefined
      let isHeard = false
      tabs.onmessage = ({ data }) => {
        const message = unpack(data) as TabMessage
        if (message.type === 'result' && message.id === id) {
          return message.error ? reject(message.error) : resolve(true)
        }
        isHeard ||= message.type === 'leader'
        if (message.type === 'leader' && message.leader !== asked) {
          asked = message.leader
          post({ type: 'call', leader: asked, id, call })
        }
      }
      // Without Web Locks, the lead cannot be seen, and its answer may be slow. But where a channel is open, some tab leads.
      const isUnled = async (): Promise<boolean> => {
        isHeard = false
        post({ type: 'ping' })
        const { held = [] } = (await locks?.query()) ?? {}
        await delay(POLL_MS, signal)
        return !isHeard && !held.some((lock) => lock.name === scope || topics.isLock(lock.name))
      }
      for (let isOver = false; !isOver;) {
        isOver = await Promise.race([answered, isUnled()])
      }
    },
    close() {
      closed.resolve()
      tabs.close()
    }
  }
}
