// Tells the readers of a light node what it has published, so that they need not wait for their next poll.

import { Listeners } from '../lib/listeners.ts'
import type { StoredMessage } from '../message/message.ts'

/** A message that a node has accepted from us. */
export type OwnPush = Pick<
  StoredMessage,
  'contentTopic' | 'pubsubTopic' | 'messageHash' | 'timestamp' | 'ephemeral' | 'meta'
>

/** By the service peers of the light node. */
const READERS = /* @__PURE__ */ new WeakMap<object, Listeners<OwnPush>>()

export function reportOwnPush(servicePeers: object, push: OwnPush): void {
  READERS.get(servicePeers)?.emit(push)
}

/** @param signal - removes the listener */
export function onOwnPush(
  servicePeers: object,
  listener: (push: OwnPush) => void,
  signal: AbortSignal
): void {
  if (!signal.aborted) {
    const readers = READERS.get(servicePeers) ?? new Listeners<OwnPush>()
    READERS.set(servicePeers, readers)
    signal.addEventListener('abort', readers.add(listener))
  }
}
