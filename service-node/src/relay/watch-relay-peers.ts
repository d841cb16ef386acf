import type { Connection } from '@libp2p/interface'
import { linkOf, PING_PROTOCOL } from '../limits/link.ts'
import type { Logger } from '../logger.ts'
import type { RelayNode } from './relay-node.ts'
import { findRelayPeers } from './relay-streams.ts'

const CHECK_MS = 2_000

/**
 * Eight to ten seconds. Stores refuse a message after 20 s, and the rest of that time is needed to connect and to send it again.
 * Checks are counted instead of seconds, so that a stall of this node is not blamed on its peers.
 */
const MAX_SILENT_CHECKS = 4

/** A peer that is still reading gets more time. It is taken to read at least this much between two checks: about 250 kbit/s. */
const BYTES_PER_CHECK = 64 * 1024

/**
 * Pings the relay peers, and ends a connection on which nothing arrives any more. The side that has dialed then connects again.
 * Call it before the node starts.
 */
export function watchRelayPeers(
  node: RelayNode,
  namedPeers: ReadonlySet<string>,
  logger: Logger
): void {
  const seen = new WeakMap<Connection, { readBytes: number; silentChecks: number }>()

  function hasGoneSilent(connection: Connection): boolean {
    const { readBytes, silentBytes } = linkOf(connection)
    const before = seen.get(connection)
    const silentChecks = readBytes === before?.readBytes ? before.silentChecks + 1 : 0
    seen.set(connection, { readBytes, silentChecks })
    return silentChecks >= Math.max(MAX_SILENT_CHECKS, silentBytes / BYTES_PER_CHECK)
  }

  function check(connections: readonly Connection[]): void {
    // Before anything else, because yamux throws an uncaught error if a connection is aborted right after it has opened a stream.
    const silent = connections.filter(hasGoneSilent)
    for (const connection of silent) {
      const peerId = connection.remotePeer.toString()
      logger.warn({ peerId }, 'a relay peer has gone silent, and is disconnected')
      connection.abort(new Error('the peer has gone silent'))
    }
    for (const connection of connections.filter(isOpen)) {
      ping(connection)
      if (silent.length > 0) {
        // The relay may have used the other connection. The answer makes gossipsub open a stream on this one.
        node.services.identify.identify(connection).catch(() => {})
      }
    }
  }

  function checkAll(): void {
    for (const { remotePeer } of findRelayPeers(node, namedPeers).values()) {
      check(node.getConnections(remotePeer).filter(isOpen))
    }
  }

  let timer: NodeJS.Timeout | undefined
  node.addEventListener('start', () => {
    timer = setInterval(checkAll, CHECK_MS).unref()
  })
  node.addEventListener('stop', () => clearInterval(timer))
}

function ping(connection: Connection): void {
  const link = linkOf(connection)
  // On a slow link, the peer's data holds up its pings and its answers to ours, so it would hear nothing from us. Opening a stream
  // needs neither an answer nor room in a flow-control window.
  if (link.unconfirmedMs > 1.5 * CHECK_MS) {
    connection
      .newStream(PING_PROTOCOL)
      .then((stream) => stream.abort(new Error('the stream was only a sign of life')))
      .catch(() => {})
  }
  link.ping()
}

function isOpen({ status }: Connection): boolean {
  return status === 'open'
}
