import type { Libp2p } from '@libp2p/interface'

const PENALTY_MS = 8 * 60_000

/** The internals of gossipsub that are patched here. */
interface Mesh {
  readonly score: { score(peerId: string): number }
  handleGraft(peerId: string, topics: readonly unknown[]): unknown
}

/**
 * Makes a node ignore a peer for minutes if it asks to join the mesh soon after a disconnect. Other reference nodes are exempt, so
 * that a test can restart them without waiting.
 */
export function penaliseRejoining(node: {
  libp2p: Libp2p
  counts: { penalties: number }
  now(): number
}): void {
  const mesh = node.libp2p.services.pubsub as Mesh
  const exempt = new Set<string>()
  const leftAt = new Map<string, number>()
  const ignoredUntil = new Map<string, number>()
  const isEarly = (peerId: string): boolean =>
    !exempt.has(peerId) && node.now() - (leftAt.get(peerId) ?? -Infinity) < 60_000
  node.libp2p.addEventListener('peer:identify', ({ detail }) => {
    if (detail.agentVersion === 'logos-delivery') {
      exempt.add(detail.peerId.toString())
    }
  })
  node.libp2p.addEventListener('peer:disconnect', ({ detail }) => {
    leftAt.set(detail.toString(), node.now())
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
