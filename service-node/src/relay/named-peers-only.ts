import type { GossipSub } from '@libp2p/gossipsub'
import type { Connection, PeerId, Stream } from '@libp2p/interface'
import type { Access } from '../access/access.ts'

/** Internals of gossipsub: the only two ways in which it learns of a peer. */
interface Entrances {
  onIncomingStream(stream: Stream, connection: Connection): void
  onPeerConnected(peerId: PeerId, connection: Connection): void
}

/**
 * Hides strangers from gossipsub, so that they neither send nor get messages. A validator would not do: it cannot stop messages
 * from going out, and a message that it refuses still counts as seen when a named peer sends it. Call this before the node starts.
 */
export function relayWithNamedPeersOnly(
  gossipsub: GossipSub,
  access: Pick<Access, 'isRestricted' | 'isTrusted' | 'admitsTo'>
): void {
  if (!access.isRestricted) {
    return
  }
  const entrances = gossipsub as unknown as Entrances
  const onIncomingStream = entrances.onIncomingStream.bind(entrances)
  const onPeerConnected = entrances.onPeerConnected.bind(entrances)
  entrances.onIncomingStream = (stream, connection) => {
    if (access.admitsTo('relay', connection.remotePeer)) {
      onIncomingStream(stream, connection)
    } else {
      stream.abort(new Error('this node only relays with its configured peers'))
    }
  }
  entrances.onPeerConnected = (peerId, connection) => {
    if (access.isTrusted(peerId)) {
      onPeerConnected(peerId, connection)
    }
  }
}
