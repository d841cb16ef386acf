import type { Connection } from '@libp2p/interface'
import { wallNow } from '../../base/lib/async/clock.ts'
import type { PushHost } from '../../base/peers/push-host.ts'
import { hooksOf } from '../../base/peers/transport/connection-hooks.ts'
import { hasSlowLink } from '../../base/peers/transport/link.ts'
import { openWideStream } from '../../base/peers/transport/receive-window.ts'
import { FILTER_PUSH_PROTOCOL } from '../../base/wire/filter.ts'

/**
 * logos-delivery resets a stream after five to ten idle minutes. A stream that is younger than this
 * at a ping usually outlasts the subscription, which ends five minutes after the last ping.
 */
const FRESH_MS = 100_000

/**
 * Opens a stream on which logos-delivery can push, unless there is a fresh one. The node would otherwise
 * open it for the first message. If we are offline by then, a release before v0.41 waits 20 s with each
 * message of our topics, and then finds the message too old to store. The specification has no such stream.
 *
 * A slow link gets none: a small window would lose a first burst, and a wide one would hold up requests.
 * Closing the stream is no way to take its window back, since the node discards what it has queued.
 */
export function offerStream(host: PushHost, peerId: string): void {
  for (const connection of host.connections) {
    if (connection.remotePeer.toString() === peerId) {
      offerOn(host, connection).catch(() => undefined) // The node then opens its own.
    }
  }
}

async function offerOn({ receiver }: PushHost, connection: Connection): Promise<void> {
  const hooks = hooksOf(connection)
  if (hooks.agentVersion === undefined) {
    await new Promise<void>((resolve) => (hooks.onIdentified ??= resolve))
  }
  const hasStream = connection.streams.some(
    ({ protocol, timeline }) =>
      protocol === FILTER_PUSH_PROTOCOL && Math.abs(wallNow() - timeline.open) < FRESH_MS
  )
  const isLogosDelivery = hooks.agentVersion?.startsWith('logos-delivery') === true
  if (isLogosDelivery && !hasStream && !hasSlowLink(connection)) {
    receiver?.receive(await openWideStream(connection, FILTER_PUSH_PROTOCOL), connection)
  }
}
