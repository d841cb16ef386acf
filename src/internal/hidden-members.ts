// The declarations leave out internal members. These are the ones that our other packages use.

import type { ClientComponents, PeerPool, ServicePeer } from '../base/peers/service-peers.ts'
import { hasErrorCode } from '../errors.ts'
import type { SyncOptions, SyncPlatform } from '../extras/sync/options.ts'
import type { LightNodeOptions } from '../node/light-node.ts'
import type { LookupOptions } from '../store/options.ts'

/** The options with which the SDK starts a light node. */
export type SdkNodeOptions = LightNodeOptions & { readonly isKeyGenerated?: boolean | undefined }

/** The options of a look-up whose shard is known. */
export type ShardLookupOptions = LookupOptions & { readonly pubsubTopic?: string | undefined }

/** The options of a sync that runs on the service node's clock. */
export type NodeSyncOptions = SyncOptions & { readonly platform: Partial<SyncPlatform> }

/** Returns what was wrong with bytes that could not be decoded, if the decoder has classified it. */
export function findDefect(error: unknown): { kind: string; field?: string } | undefined {
  return hasErrorCode(error, 'ERR_INVALID_MESSAGE') ? error.defect : undefined
}

export function poolOf({ servicePeers }: ClientComponents): PeerPool {
  return servicePeers
}

/** Moves nodes to the top of the app's list, so that reads merge these. */
export function listFirst(peers: readonly ServicePeer[]): void {
  peers.forEach((peer, index) => Object.assign(peer, { listIndex: index - peers.length }))
}
