import { fromMilliseconds, MAX_ARRIVAL } from '../../../base/lib/time.ts'
import type { StoredMessage } from '../../../base/message/message.ts'
import type { Pusher } from '../../../light-push/pusher.ts'
import type { StoreCriteria } from '../../../store/model/criteria.ts'
import type { Subscriber } from '../../filter/subscribe.ts'
import type { Clients } from '../connector/clients.ts'

/** A reply waits for the newest message only briefly, because being sent matters more than its place. */
const NEWEST = { direction: 'backward', pageLimit: 1, timeoutMs: 2_000 } as const

/**
 * Returns clients whose pushes sort after live messages that are dated ahead of our clock. A channel lists those at once, but a new
 * timestamp follows only what a store node has shown. So the next push of such a topic first reads its newest message.
 */
export function followEarlyMessages(clients: Clients, now: () => number): Clients {
  const { filter, store, lightPush } = clients
  /** The newest such timestamp of each topic, until a push has checked it. */
  const early = new Map<string, bigint>()
  /** All pushes of a topic wait for its last reading, so that they keep their order. */
  const readings = new Map<string, Promise<void>>()

  const subscribe: Subscriber['subscribe'] = (criteria, onMessage, options) => {
    const receive = (message: StoredMessage): void => {
      const { contentTopic, timestamp = 0n, ephemeral } = message
      const lead = ephemeral ? 0n : timestamp - fromMilliseconds(now())
      if (lead > 0n && lead <= MAX_ARRIVAL && timestamp > (early.get(contentTopic) ?? 0n)) {
        early.set(contentTopic, timestamp)
      }
      onMessage(message)
    }
    return filter.subscribe(criteria, receive, options)
  }

  const read = async (criteria: StoreCriteria, previous?: Promise<void>): Promise<void> => {
    const pages = store.queryPages(criteria, NEWEST)
    await Promise.allSettled([previous, pages.next().finally(() => pages.return(undefined))])
  }

  const push: Pusher['push'] = async (message, options = {}) => {
    const { contentTopic, ephemeral } = message
    if (!ephemeral) {
      const timeStart = fromMilliseconds(now() + 1)
      const timeEnd = (early.get(contentTopic) ?? 0n) + 1n
      if (early.delete(contentTopic) && timeStart < timeEnd) {
        const topics = { contentTopics: [contentTopic], pubsubTopic: options.pubsubTopic }
        readings.set(
          contentTopic,
          read({ ...topics, timeStart, timeEnd }, readings.get(contentTopic))
        )
      }
      await readings.get(contentTopic)
    }
    return await lightPush.push(message, options)
  }

  return { ...clients, filter: { ...filter, subscribe }, lightPush: { ...lightPush, push } }
}
