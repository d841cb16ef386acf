import type { Libp2p, Stream } from '@libp2p/interface'
import { canSend, relayStreamsOf } from '../../src/relay/relay-streams.ts'
import type { Limits } from './limits.ts'

const PENALTY_MS = 8 * 60_000

/** The internals of gossipsub that are patched here. */
interface Mesh extends EventTarget {
  readonly score: { score(peerId: string): number }
  readonly mesh: Map<string, Set<string>>
  handleGraft(peerId: string, topics: readonly unknown[]): unknown
}

/**
 * Makes a node reset its quiet relay streams, and ignore a peer for minutes if it asks to join the mesh soon after that or after a
 * disconnect. Other reference nodes are exempt, so that a test can restart them without waiting.
 */
export function penaliseRejoining(node: {
  libp2p: Libp2p
  limits: Limits
  counts: { penalties: number; resets: number }
  now(): number
}): void {
  const mesh = node.libp2p.services.pubsub as Mesh
  const exempt = new Set<string>()
  const leftAt = new Map<string, number>()
  const ignoredUntil = new Map<string, number>()
  const isEarly = (peerId: string): boolean =>
    !exempt.has(peerId) && node.now() - (leftAt.get(peerId) ?? -Infinity) < 60_000
  node.libp2p.addEventListener('peer:identify', ({ detail }) => {
    if (detail.agentVersion?.startsWith('logos-delivery')) {
      exempt.add(detail.peerId.toString())
    }
  })
  node.libp2p.addEventListener('peer:disconnect', ({ detail }) => {
    leftAt.set(detail.toString(), node.now())
  })
  const sentAt = new WeakMap<Stream, number>()
  const watch = (stream: Stream): number => {
    const send = stream.send.bind(stream)
    stream.send = (data) => sentAt.set(stream, node.now()) && send(data)
    sentAt.set(stream, node.now())
    return node.now()
  }
  mesh.addEventListener('gossipsub:heartbeat', () => {
    for (const connection of node.libp2p.getConnections()) {
      const peerId = connection.remotePeer.toString()
      for (const stream of exempt.has(peerId) ? [] : relayStreamsOf(connection).filter(canSend)) {
        if (node.now() - (sentAt.get(stream) ?? watch(stream)) >= node.limits.quietRelayMs) {
          node.counts.resets++
          leftAt.set(peerId, node.now())
          // As at a disconnect. Otherwise gossipsub would add a minute of its own, which the node's clock does not move.
          mesh.mesh.forEach((peers) => peers.delete(peerId))
          stream.abort(new Error('idle'))
        }
      }
    }
  })
  const handleGraft = mesh.handleGraft.bind(mesh)
  mesh.handleGraft = (peerId, topics) => {
    if (topics.length > 0 && isEarly(peerId)) {
      node.counts.penalties++
      ignoredUntil.set(peerId, node.now() + PENALTY_MS)
    }
    return handleGraft(peerId, topics)
  }
  // With any negative score, a peer is not invited.
  mesh.score.score = (peerId) =>
    node.now() < (ignoredUntil.get(peerId) ?? 0) ? -1000 : isEarly(peerId) ? -1 : 0
}
