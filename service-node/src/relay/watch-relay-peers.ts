import type { Connection } from '@libp2p/interface'
import { linkOf } from '../limits/link.ts'
import type { Logger } from '../logger.ts'
import type { RelayNode } from './relay-node.ts'
import { canSend, findRelayPeers, relayStreamsOf, toGreeting, trySend } from './relay-streams.ts'

const CHECK_MS = 2_000

/**
 * Eight to ten seconds. Stores refuse a message after 20 s, and the rest of that time is needed to connect and to send it again.
 * Checks are counted instead of seconds, so that a stall of this node is not blamed on its peers.
 */
const MAX_SILENT_CHECKS = 4

/**
 * Pings the relay peers, and ends a connection on which nothing arrives any more. The side that has dialed then connects again.
 * Call it before the node starts.
 */
export function watchRelayPeers(
  node: RelayNode,
  pubsubTopics: readonly string[],
  namedPeers: ReadonlySet<string>,
  logger: Logger
): void {
  const greeting = toGreeting(pubsubTopics)
  const seen = new WeakMap<Connection, { readBytes: number; silentChecks: number }>()

  function check(connection: Connection): void {
    const link = linkOf(connection)
    const { readBytes } = link
    const before = seen.get(connection)
    const silentChecks = readBytes === before?.readBytes ? before.silentChecks + 1 : 0
    seen.set(connection, { readBytes, silentChecks })
    if (silentChecks >= MAX_SILENT_CHECKS) {
      drop(connection)
      return
    }
    // On a slow link, the peer's data holds up its own pings and its answers to ours. It only hears from us if we write something else.
    if (link.unconfirmedMs > 1.5 * CHECK_MS) {
      const ours = relayStreamsOf(connection).find(canSend)
      if (ours !== undefined) {
        trySend(ours, greeting)
      }
    }
    link.ping()
  }

  function drop(connection: Connection): void {
    const peer = connection.remotePeer
    logger.warn({ peerId: peer.toString() }, 'a relay peer has gone silent, and is disconnected')
    connection.abort(new Error('the peer has gone silent'))
    // The peer may have connected again already. The answer makes gossipsub open a stream there.
    for (const other of node.getConnections(peer)) {
      node.services.identify.identify(other).catch(() => {})
    }
  }

  function checkAll(): void {
    for (const { remotePeer } of findRelayPeers(node, namedPeers).values()) {
      node
        .getConnections(remotePeer)
        .filter(({ status }) => status === 'open')
        .forEach(check)
    }
  }

  let timer: NodeJS.Timeout | undefined
  node.addEventListener('start', () => {
    timer = setInterval(checkAll, CHECK_MS).unref()
  })
  node.addEventListener('stop', () => clearInterval(timer))
}
