import type { Health } from './admin/admin-server.ts'
import type { Parts } from './parts.ts'

/** Returns the answer to `GET /health`. */
export function describeHealth({ options, archive, node, relay, storageWatch }: Parts): Health {
  const reason = archive.lastError?.message
  const meshPeers = relay.meshPeerCounts()
  const isolated = options.pubsubTopics.filter((pubsubTopic) => meshPeers[pubsubTopic] === 0)
  const expectsPeers = !options.standalone || options.peers.length > 0
  const warning = [
    expectsPeers && isolated.length > 0 && `the relay mesh is empty for ${isolated.join(', ')}`,
    storageWatch.warning
  ]
    .filter(Boolean)
    .join('; ')
  return {
    status: reason === undefined ? 'ready' : 'not-ready',
    peerId: node.peerId.toString(),
    multiaddrs: node.getMultiaddrs().map(String),
    connections: node.getConnections().length,
    messages: archive.count,
    relayPeers: relay.peerCounts(),
    meshPeers,
    ...(warning !== '' && { warning }),
    ...(reason === undefined ? undefined : { reason })
  }
}
