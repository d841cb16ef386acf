import type { Connection, Peer } from '@libp2p/interface'
import { ConnectionError, hasErrorCode, isWakuLightError, type WakuLightError } from '../errors.ts'
import { createFrames, type Frames } from '../peers/frames.ts'
import { openStream } from '../peers/request.ts'
import { RECONCILIATION_PROTOCOL } from '../wire/sync.ts'
import type { SyncNode } from './options.ts'

/** Returns the service nodes, or all connected peers if the node has no list of service nodes. */
export function listKnownPeers({ servicePeers, streamHost }: SyncNode): ReadonlySet<string> {
  return new Set(
    servicePeers?.candidates().map(({ peerId }) => peerId) ??
      streamHost.getConnections().map(({ remotePeer }) => remotePeer.toString())
  )
}

/** Returns the peers that support sync, in random order. Includes service nodes that were not connected yet. */
export async function findSyncPeers(node: SyncNode, random: () => number): Promise<string[]> {
  const peerIds: string[] = []
  for (const peerId of listKnownPeers(node)) {
    const { protocols = [] } = (await findIdentifiedPeer(node, peerId)) ?? {}
    const isUnknown = protocols.length === 0 && node.servicePeers !== undefined
    if (isUnknown || protocols.includes(RECONCILIATION_PROTOCOL)) {
      peerIds.splice((1 - random()) * (peerIds.length + 1), 0, peerId)
    }
  }
  return peerIds
}

/** Returns the name and version with which a connected peer identifies itself, or an empty string. */
export async function agentOf(node: SyncNode, peerId: string): Promise<string> {
  const peer = await findIdentifiedPeer(node, peerId)
  return new TextDecoder().decode(peer?.metadata.get('AgentVersion'))
}

/** True if a peer caused an error, so that another peer may do better. False if the archive failed or was closed. */
export function isPeerError(error: unknown): error is WakuLightError {
  return (
    isWakuLightError(error) && !hasErrorCode(error, 'ERR_STORAGE', 'ERR_STORAGE_FULL', 'ERR_CLOSED')
  )
}

/**
 * Opens a stream to a peer and frames it. Connects to a service node first if necessary.
 *
 * @param maxBytes - the largest frame to read
 * @throws {@link UnsupportedError} if the peer does not support the protocol, {@link ConnectionError} if it is unreachable, or the
 * signal's reason
 */
export async function openFrames(
  node: SyncNode,
  peerId: string,
  protocol: string,
  maxBytes: number,
  signal: AbortSignal
): Promise<Frames> {
  const { servicePeers } = node
  const connection = findConnection(node, peerId)
  const stream =
    connection === undefined
      ? await servicePeers?.openStream?.({ peerId }, [protocol], signal)
      : await openStream(connection, [protocol], signal)
  if (stream === undefined) {
    throw new ConnectionError('the peer is not connected')
  }
  return createFrames(stream, maxBytes)
}

function findConnection({ streamHost }: SyncNode, peerId: string): Connection | undefined {
  return streamHost
    .getConnections()
    .find(({ status, remotePeer }) => status === 'open' && remotePeer.toString() === peerId)
}

/** Returns the peer store's record of a connected peer, if identify has finished. */
async function findIdentifiedPeer(node: SyncNode, peerId: string): Promise<Peer | undefined> {
  const connection = findConnection(node, peerId)
  try {
    return connection && (await node.streamHost.peerStore.get(connection.remotePeer))
  } catch {
    return undefined
  }
}
