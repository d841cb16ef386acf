import type { Connection, Stream } from '@libp2p/interface'
import { RELAY_PROTOCOL } from './relay.ts'
import type { RelayNode } from './relay-node.ts'

/** Returns the newest connection of each peer that is named or has a relay stream. */
export function findRelayPeers(
  node: RelayNode,
  namedPeers: ReadonlySet<string>
): Map<string, Connection> {
  const peers = new Map<string, Connection>()
  for (const connection of node.getConnections()) {
    const peerId = connection.remotePeer.toString()
    const isWanted =
      peers.has(peerId) || namedPeers.has(peerId) || relayStreamsOf(connection).length > 0
    if (isWanted && connection.status === 'open') {
      peers.set(peerId, connection)
    }
  }
  return peers
}

export function relayStreamsOf({ streams }: Connection): Stream[] {
  return streams.filter(({ protocol }) => protocol === RELAY_PROTOCOL)
}

export function canSend({ direction, writeStatus }: Stream): boolean {
  return direction === 'outbound' && writeStatus === 'writable'
}

/** Internals of gossipsub. */
interface Internals {
  readonly streamsOutbound: Map<string, unknown>
  readonly mesh: Map<string, Set<string>>
}

/** Stops sending on a connection, so that gossipsub can open a stream on another. What the peer has relayed on it is still read. */
export function leaveConnection(node: RelayNode, connection: Connection): void {
  const { streamsOutbound, mesh } = node.services.pubsub as unknown as Internals
  const peerId = connection.remotePeer.toString()
  for (const stream of [...connection.streams]) {
    if (stream.protocol !== RELAY_PROTOCOL) {
      stream.abort(new Error('the connection stopped responding')) // Resume and sync then try again.
    } else if (canSend(stream)) {
      streamsOutbound.delete(peerId)
      mesh.forEach((peers) => peers.delete(peerId)) // The peer may have restarted, so we ask to join again.
      // No reset: the stream delivers the rest of its data if the connection comes back.
      stream.close().catch((error: Error) => stream.abort(error))
    }
  }
}

/** Writes a frame between those of gossipsub, unless the stream is full. */
export function trySend(stream: Stream, frame: Uint8Array): void {
  if (stream.writeBufferLength + frame.length > (stream.maxWriteBufferLength ?? Infinity)) {
    return
  }
  try {
    stream.send(frame)
  } catch {
    // That has reset the stream, which `repairRelay` finds.
  }
}
