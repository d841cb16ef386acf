import type { IdentifyResult } from '@libp2p/interface'
import { type NodeSyncOptions, openSync, type StoreReader } from 'waku-light/internal'
import type { Sync, SyncNode } from 'waku-light/sync'
import { RECONCILIATION_PROTOCOL } from 'waku-light/wire'
import type { Access } from '../access/access.ts'
import type { Metrics } from '../admin/metrics.ts'
import type { Archive } from '../archive/archive.ts'
import { type Dropped, MAX_DROPPED } from '../archive/dropped.ts'
import { nextTurn } from '../next-turn.ts'
import { DEFAULT_OPTIONS, type ResolvedOptions } from '../options.ts'
import type { PeerWatch } from '../relay/peer-watch.ts'
import type { RelayNode } from '../relay/relay-node.ts'
import { toSyncArchive } from './sync-archive.ts'
import { SyncLog } from './sync-log.ts'

/** An index of this size takes 64 MB. */
const MAX_ENTRIES = 1_000_000

/**
 * Room for the pubsub topic in a transfer. With the usual message size there is none, because light clients with the default limit
 * refuse larger transfers, and so does logos-delivery before v0.40.
 */
const TOPIC_BYTES = 1024

export interface NodeSyncInit {
  readonly options: ResolvedOptions
  readonly access: Access
  readonly archive: Archive
  readonly dropped: Dropped
  readonly node: RelayNode
  readonly watch: PeerWatch
  /** Fetches messages that are too large to transfer. */
  readonly store: StoreReader
  readonly metrics: Metrics
}

/**
 * Starts to sync and to answer sessions, if sync is turned on. Call it before the node starts, so that identify announces the
 * protocols to the first peer.
 */
export async function startSync(init: NodeSyncInit): Promise<Sync | undefined> {
  const { options, archive, dropped, store } = init
  const { sync: given, now, retention } = options
  if (given === false) {
    return undefined
  }
  const maxEntries =
    Math.min(retention.maxCount, MAX_ENTRIES) + (options.applications ? MAX_DROPPED : 0)
  const components = {
    node: toSyncNode(init),
    archive: toSyncArchive(archive, dropped, options, maxEntries),
    store
  }
  const syncOptions: NodeSyncOptions = {
    ...(given === true ? undefined : given),
    pubsubTopics: options.pubsubTopics,
    maxTransferBytes:
      options.maxMessageBytes > DEFAULT_OPTIONS.maxMessageBytes
        ? options.maxMessageBytes + TOPIC_BYTES
        : undefined,
    serve: true,
    maxEntries,
    platform: { locks: undefined, now: () => Number(now() / 1_000_000n) }
  }
  const sync = await openSync(components, syncOptions)
  const log = new SyncLog(init.node, options.logger, init.metrics)
  sync.onEvent((event) => log.record(event))
  return sync
}

/** Reports only peers that support sync, and only those that this node dialed, because the dialing side starts the first session. */
function toSyncNode({ node, access, watch }: NodeSyncInit): SyncNode {
  return {
    // A restricted node neither answers strangers nor starts a session with them.
    streamHost: {
      handle: (protocol, handler, options) =>
        node.handle(
          protocol,
          async (stream, connection) => {
            if (!access.admitsTo('sync', connection.remotePeer)) {
              stream.abort(new Error('this node only syncs with its configured peers'))
              return
            }
            if (protocol === RECONCILIATION_PROTOCOL) {
              // A peer gets one session at a time, and the end of its last one may have arrived in the same packet.
              await nextTurn()
            }
            await handler(stream, connection)
          },
          options
        ),
      unhandle: (protocols) => node.unhandle(protocols),
      getConnections: (peerId) =>
        node
          .getConnections(peerId)
          .filter((one) => access.isTrusted(one.remotePeer) && watch.isUsable(one)),
      peerStore: node.peerStore
    },
    onConnectionChange(listener) {
      const onIdentify = ({ detail }: CustomEvent<IdentifyResult>): void => {
        const { peerId, protocols, connection } = detail
        if (protocols.includes(RECONCILIATION_PROTOCOL) && connection.direction === 'outbound') {
          listener({ peerId: peerId.toString(), connected: true })
        }
      }
      node.addEventListener('peer:identify', onIdentify)
      return () => node.removeEventListener('peer:identify', onIdentify)
    }
  }
}
