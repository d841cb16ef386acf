import type { Connection, Libp2p, Stream } from '@libp2p/interface'
import { RELAY_PROTOCOL } from '../../src/relay/relay.ts'
import { relayStreamsOf } from '../../src/relay/relay-streams.ts'
import type { Limits } from './limits.ts'

/** Makes a node refuse relay streams above its limits, and disconnect relay peers that have no stream. */
export function limitRelayPeers(node: { libp2p: Libp2p; limits: Limits; now(): number }): void {
  const { libp2p, limits } = node
  const admitted = new WeakSet<Stream>()
  const isAdmitted = (connection: Connection): boolean =>
    relayStreamsOf(connection).some(
      (one) => admitted.has(one) && one.remoteWriteStatus !== 'closed'
    )
  libp2p.use(RELAY_PROTOCOL, (stream, connection, next) => {
    const isInbound = stream.direction === 'inbound'
    const isFull = libp2p.getConnections().filter(isAdmitted).length >= limits.relayPeers
    // The node opens no stream to a peer whose stream it would refuse.
    if (isAdmitted(connection) ? isInbound : isFull) {
      throw new Error('too many relay streams')
    }
    if (isInbound) {
      admitted.add(stream)
    }
    next(stream, connection)
  })

  const joinedAtMs = new WeakMap<Connection, number>()
  libp2p.addEventListener('peer:identify', ({ detail: { connection, protocols } }) => {
    if (protocols.includes(RELAY_PROTOCOL) && !joinedAtMs.has(connection)) {
      joinedAtMs.set(connection, node.now())
    }
  })
  const gossipsub = libp2p.services.pubsub as EventTarget
  gossipsub.addEventListener('gossipsub:heartbeat', () => {
    for (const connection of libp2p.getConnections()) {
      const ageMs = node.now() - (joinedAtMs.get(connection) ?? Infinity)
      if (ageMs >= limits.idleRelayMs && connection.streams.length === 0) {
        connection.abort(new Error('the relay peer has no stream'))
      }
    }
  })
}
