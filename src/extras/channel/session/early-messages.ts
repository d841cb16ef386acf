import { backoffMs } from '../../../base/lib/async/backoff.ts'
import { monotonicNow, wallNow } from '../../../base/lib/async/clock.ts'
import { delay } from '../../../base/lib/async/deadline.ts'
import { fromMilliseconds, MAX_ARRIVAL } from '../../../base/lib/time.ts'
import type { StoredMessage } from '../../../base/message/message.ts'
import type { Pusher } from '../../../light-push/pusher.ts'
import type { ArchiveKey } from '../../archive/archive.ts'
import type { Subscriber } from '../../filter/subscribe.ts'
import type { Clients } from '../connector/clients.ts'
import { MAX_LAG } from './clock.ts'

/** A reply waits only briefly, because being sent matters more than its place. */
const TIMEOUT_MS = 2_000
/** Messages that are far ahead share a request if they arrive within this time. It grows, in case they keep coming. */
const GATHERING = { minBackoffMs: 500, maxBackoffMs: 60_000 }
/** One is not enough, since a stranger's message may never be stored. */
const MAX_KEYS = 20

/**
 * Returns clients that ask a store node about live messages that are dated ahead of our clock. A channel lists those at once, but a new
 * message is dated only after stored ones. It asks before the next push, so that readers pay nothing. If our clock may be far behind, it
 * asks at once, because a time of writing can't wait for the network.
 *
 * @param onFarBehind - called when a store node has a message that is more than 20 s ahead of our clock
 */
export function followEarlyMessages(
  clients: Clients,
  now: () => number,
  onFarBehind: () => void
): Clients {
  const { node, filter, store, lightPush } = clients
  const { newestStored } = node.servicePeers
  /** By content topic, until a store node is asked about them. */
  const early = new Map<string, ArchiveKey[]>()
  /** All pushes of a topic wait for its last request, so that they keep their order. */
  const requests = new Map<string, Promise<unknown>>()
  let gatherings = 0
  const toLead = ({ timestamp }: ArchiveKey): bigint => timestamp - fromMilliseconds(now())
  const isFar = (key: ArchiveKey): boolean => toLead(key) > MAX_ARRIVAL

  async function ask(
    keys: readonly ArchiveKey[],
    { contentTopic, pubsubTopic }: ArchiveKey
  ): Promise<void> {
    const { peers } = node.servicePeers
    // Far ahead of the device's clock, only listed nodes count. An old store accepts any timestamp, and can't answer without `within`.
    const limit = fromMilliseconds(wallNow()) + MAX_ARRIVAL
    const needsTrust = keys.some(({ timestamp }) => timestamp > limit)
    const timeStart = fromMilliseconds(now())
    const nodes = needsTrust
      ? { exceptPeerIds: peers.flatMap(({ source, peerId }) => (source === 'app' ? [] : peerId)) }
      : { within: { contentTopics: [contentTopic], pubsubTopic, timeStart } }
    const askedAtMs = monotonicNow()
    const hashes = keys.map(({ messageHash }) => messageHash)
    const found = await store.has(hashes, { ...nodes, pubsubTopic, timeoutMs: TIMEOUT_MS })
    const stored = keys.filter((_, index) => found[index])
    newestStored.note(stored, askedAtMs, needsTrust)
    if (stored.some(isFar)) {
      onFarBehind()
    }
  }

  function check(topic: string): Promise<unknown> | undefined {
    const keys = (early.get(topic) ?? []).filter(
      (key) => toLead(key) > 0n && !newestStored.isPassed(topic, key.timestamp)
    )
    early.delete(topic)
    if (keys[0] !== undefined) {
      const asking = Promise.allSettled([requests.get(topic), ask(keys, keys[0])])
      requests.set(
        topic,
        asking.then(() => {})
      )
    }
    return requests.get(topic)
  }

  const subscribe: Subscriber['subscribe'] = (criteria, onMessage, options) => {
    const receive = (message: StoredMessage): void => {
      const { contentTopic, pubsubTopic, messageHash, timestamp = 0n, ephemeral } = message
      const key = { contentTopic, pubsubTopic, messageHash, timestamp }
      if (!ephemeral && toLead(key) > 0n && toLead(key) <= MAX_LAG) {
        const others = early.get(contentTopic) ?? []
        early.set(contentTopic, [...others, key].slice(-MAX_KEYS))
        if (isFar(key) && !others.some(isFar)) {
          delay(backoffMs(GATHERING, gatherings++), options?.signal).then(
            () => check(contentTopic),
            () => {}
          )
        }
      }
      onMessage(message)
    }
    return filter.subscribe(criteria, receive, options)
  }

  const push: Pusher['push'] = async (message, options) => {
    if (!message.ephemeral) {
      await check(message.contentTopic)
    }
    return await lightPush.push(message, options)
  }

  return { ...clients, filter: { ...filter, subscribe }, lightPush: { ...lightPush, push } }
}
