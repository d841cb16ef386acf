import type { GossipSub } from '@libp2p/gossipsub'
import type { Connection, Libp2p, Stream } from '@libp2p/interface'
import type { ResolvedOptions } from '../options.ts'
import { RELAY_PROTOCOL } from './relay.ts'

/** How this node introduces itself in identify. */
export const USER_AGENT = 'waku-light-service-node'

/** logos-delivery shuts a peer out for minutes if it asks to join the mesh within 60 s of leaving it. */
const DELAY_MS = 65_000

/** Internals of gossipsub. */
interface Internals {
  /** For each pubsub topic and peer, the end of its backoff. */
  readonly backoff: Map<string, Map<string, number>>
  onIncomingStream(stream: Stream, connection: Connection): void
}

/**
 * Keeps the node from asking to join a peer's mesh soon after a disconnect, after the end of the peer's relay stream, or after a start
 * with a key that the peer may know. Call it before the node starts.
 *
 * Meanwhile, the node accepts an invitation, still publishes to the peer, and fetches the messages that the peer announces.
 * Nodes of this package have no such penalty, so they are joined at once.
 */
export function delayRejoining(
  node: Libp2p<{ pubsub: GossipSub }>,
  { now, pubsubTopics, privateKey, keyFile }: ResolvedOptions
): void {
  const nowMs = (): number => Number(now() / 1_000_000n)
  const isRecent = (timeMs: number): boolean => Math.abs(nowMs() - timeMs) < DELAY_MS
  const startedAtMs = (privateKey ?? keyFile) === undefined ? -Infinity : nowMs()
  /** Oldest first. */
  const leftAtMs = new Map<string, number>()
  const ownPeers = new Set<string>()

  function noteLeaving(peerId: string): void {
    leftAtMs.delete(peerId)
    leftAtMs.set(peerId, nowMs())
    for (const [oldest, timeMs] of leftAtMs) {
      if (isRecent(timeMs)) {
        break
      }
      leftAtMs.delete(oldest)
    }
  }

  node.addEventListener('peer:identify', ({ detail }) => {
    if (detail.agentVersion === USER_AGENT) {
      ownPeers.add(detail.peerId.toString())
    }
  })
  node.addEventListener('peer:disconnect', ({ detail }) => {
    ownPeers.delete(detail.toString())
    noteLeaving(detail.toString())
  })
  // If a relay peer gets a second connection, it may have closed the first without our noticing.
  node.addEventListener('connection:open', ({ detail: { remotePeer } }) => {
    const streams = node.getConnections(remotePeer).flatMap((connection) => connection.streams)
    if (streams.some(({ protocol }) => protocol === RELAY_PROTOCOL)) {
      noteLeaving(remotePeer.toString())
    }
  })

  // logos-delivery resets its stream after ten quiet minutes, and keeps the connection.
  const gossipsub = node.services.pubsub as unknown as Internals
  const onIncomingStream = gossipsub.onIncomingStream.bind(gossipsub)
  gossipsub.onIncomingStream = (stream, connection) => {
    stream.addEventListener('close', () => noteLeaving(connection.remotePeer.toString()))
    onIncomingStream(stream, connection)
  }

  // gossipsub calls `has` before it asks to join, and `get` when it is invited. A real entry would make it penalise the invitation.
  const { backoff } = gossipsub
  for (const pubsubTopic of pubsubTopics) {
    const peers = new Map<string, number>()
    peers.has = (peerId) =>
      peers.get(peerId) !== undefined ||
      (!ownPeers.has(peerId) && isRecent(leftAtMs.get(peerId) ?? startedAtMs))
    backoff.set(pubsubTopic, peers)
  }
  backoff.delete = () => false // It would drop these maps while they are empty.
}
