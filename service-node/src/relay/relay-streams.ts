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

/** Writes a frame between those of gossipsub. */
export function trySend(stream: Stream, frame: Uint8Array): void {
  try {
    stream.send(frame)
  } catch {
    // That has reset the stream, which `repairRelay` finds.
  }
}
