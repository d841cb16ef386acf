// What the SDK's own ReliableChannel needs from a node beyond the public types. The class is in original-channel.ts.
import type { PeerId } from '@libp2p/interface'
import { peerIdFromString } from '@libp2p/peer-id'
import type { Libp2p } from '@waku/interfaces'
import { STORE_QUERY_3_PROTOCOL } from 'waku-light/wire'
import { delay } from './utils.ts'

const RETRY_MS = 10_000

/**
 * The peer ids that were given to channels, by which their queries are recognised, and what to call if such a query fails. A channel
 * stops after the first page with one of its messages. So it gets its history as one page, from whichever nodes answer.
 */
export const channelQueries = /* @__PURE__ */ new WeakMap<object, () => void>()

type Listener = (event: CustomEvent<PeerId>) => void

/**
 * `node.peerManager.events`. A channel reads its history whenever it hears `store:connect`, and passes all of it to the app. So each
 * hears it until one query has worked, however late it was created. What it misses afterwards comes through its subscription.
 */
export interface StoreEvents {
  addEventListener(type: string, listener: Listener): void
  removeEventListener(type: string, listener: Listener): void
}

/** @param subscribed - resolves when the running calls of `filter.subscribe` have ended */
export function createStoreEvents(libp2p: Libp2p, subscribed: () => Promise<unknown>): StoreEvents {
  const waiting = new Set<Listener>()
  const announce = async (listener: Listener, pauseMs: number): Promise<void> => {
    // An app can only listen to a channel once `create` has resolved, which waits for the subscription.
    await delay(pauseMs)
    await subscribed()
    await delay(0)
    const peers = await libp2p.peerStore.all()
    const store = peers.find(({ protocols }) => protocols.includes(STORE_QUERY_3_PROTOCOL))
    if (store !== undefined && waiting.delete(listener)) {
      const detail = peerIdFromString(store.id.toString())
      channelQueries.set(detail, () => add(listener, RETRY_MS))
      listener(new CustomEvent('store:connect', { detail }))
    }
  }
  const add = (listener: Listener, pauseMs = 0): void => {
    waiting.add(listener)
    announce(listener, pauseMs).catch(console.error) // eslint-disable-line no-console -- the listener's own error
  }
  libp2p.addEventListener('peer:identify', () => waiting.forEach((listener) => add(listener)))
  return {
    addEventListener: (type, listener) => type === 'store:connect' && add(listener),
    removeEventListener: (_, listener) => waiting.delete(listener)
  }
}
