import { wallNow } from '../../base/lib/async/clock.ts'
import {
  assertKnownKeys,
  assertMethod,
  assertNode,
  assertPositive,
  assertText,
  assertTopicsDefined,
  definedOnly
} from '../../base/lib/checks.ts'
import type { StoredMessage } from '../../base/message/message.ts'
import { assertTopic } from '../../base/message/topics.ts'
import type { ServicePeers, StreamHost } from '../../base/peers/service-peers.ts'
import { MAX_TRANSFER_BYTES } from '../../base/wire/sync-transfer.ts'
import { InvalidArgumentError } from '../../errors.ts'
import type { StoreClient } from '../../store/store-client.ts'
import type { StoreReader } from '../../store/store-reader.ts'
import type { ArchiveKey } from '../archive/archive.ts'
import type { Locks } from '../lib/locks.ts'

/** Dependencies of {@link createSync}. */
export interface SyncComponents {
  /**
   * The node to sync through: either a {@link LightNode}, or a {@link SyncNode} object whose
   * `streamHost` is any libp2p instance.
   */
  readonly node: SyncNode
  /** The archive to keep in sync. Received messages are stored there. */
  readonly archive: SyncArchive
  /**
   * The store client for fetching any missing messages that a peer does not transfer itself. If
   * omitted, those messages remain missing.
   */
  readonly store?: Readonly<StoreClient> | undefined
}

/** {@link SyncComponents} with the internal interface of the client. */
export type SyncParts = Omit<SyncComponents, 'store'> & { readonly store?: StoreReader | undefined }

/** The part of a light node that sync uses. {@link LightNode} implements this interface. */
export interface SyncNode {
  /** The libp2p instance to sync over. It does not have to belong to a light node. */
  readonly streamHost: StreamHost
  /**
   * The service nodes to sync with. Connections to them are opened as needed. If omitted, sync uses
   * the connected peers that support the protocol.
   */
  readonly servicePeers?: ServicePeers | undefined
  /**
   * Calls a listener when a peer connects or disconnects. If this method is omitted, reconnecting
   * does not trigger an immediate sync.
   */
  onConnectionChange?(
    listener: (change: { readonly peerId: string; readonly connected: boolean }) => void
  ): () => void
}

/**
 * The part of an archive that sync uses. All archives from `waku-light/archive` implement this
 * interface.
 */
export interface SyncArchive {
  /** Stores messages, and resolves with the messages that were not already in the archive. */
  putMany(messages: readonly StoredMessage[]): Promise<readonly StoredMessage[]>
  /** Looks up messages by hash. The results are in the same order as `hashes`. */
  get(hashes: readonly Uint8Array[]): Promise<readonly (StoredMessage | undefined)[]>
  /** Yields the keys of all messages in a time range. */
  walkKeys(
    criteria: { readonly timeStart: bigint; readonly timeEnd?: bigint },
    options: { readonly signal?: AbortSignal }
  ): AsyncIterable<SyncKey>
  /** Calls a listener when new messages are added. Returns a function that removes the listener. */
  onAdd(listener: (messages: readonly SyncKey[]) => void): () => void
}

/** The key of a message in an archive. */
export type SyncKey = Pick<ArchiveKey, 'messageHash' | 'pubsubTopic' | 'contentTopic'> & {
  readonly timestamp?: bigint | undefined
}

const DEFAULT_NUMBERS = {
  intervalMs: 300_000,
  rangeMs: 3_600_000,
  jitterMs: 20_000,
  maxEntries: 1_000_000
} as const

/**
 * Options for {@link createSync}. Either `contentTopics` or `pubsubTopics` is required. All durations
 * are in milliseconds.
 */
export interface SyncOptions {
  /** The pubsub topics to sync. An empty list is an error. @default 'all' */
  readonly pubsubTopics?: readonly string[] | 'all' | undefined
  /**
   * The content topics to sync. `'all'` includes those of other apps. An empty list or `undefined`
   * is an error.
   *
   * @default 'all'
   */
  readonly contentTopics?: readonly string[] | 'all'
  /**
   * Whether to also accept sync sessions that peers initiate. If you turn this on, other nodes will
   * choose this node as a sync partner, so leave it off in a web page.
   *
   * @default false
   */
  readonly serve?: boolean | undefined
  /**
   * Whether to sync automatically: on startup, after every reconnection, and every `intervalMs`. If
   * false, a sync starts only when you call {@link Sync.syncNow}.
   *
   * @default true
   */
  readonly automatic?: boolean | undefined
  /** The interval between automatic sync sessions. @default 300000 */
  readonly intervalMs?: number | undefined
  /** How much history a sync session compares, in milliseconds. @default 3600000 */
  readonly rangeMs?: number | undefined
  /**
   * The minimum age of the messages to sync, in milliseconds. Newer messages are excluded, because
   * they may not have reached all nodes yet.
   *
   * @default 20000
   */
  readonly jitterMs?: number | undefined
  /**
   * The maximum number of messages in the in-memory index that sync uses to compare the archive
   * with peers. When the index is full, its oldest entries are dropped. A session fails with
   * `ERR_LIMIT_EXCEEDED` if the archive has more messages than this in the session's time range.
   *
   * @default 1000000
   */
  readonly maxEntries?: number | undefined
  /**
   * The maximum size of a single transferred message, including its pubsub topic, in bytes.
   *
   * Defaults to the network's message size limit (plus 1 KiB for the pubsub topic) or 153,600
   * bytes, whichever is larger. Versions of logos-delivery (the reference service node) before
   * v0.40 accept at most 150 KiB, so larger messages aren't sent to them.
   */
  readonly maxTransferBytes?: number | undefined
  /**
   * The name of the lock that coordinates tabs. Among tabs that use the same name, only one syncs
   * automatically.
   *
   * If a page syncs several archives, pass a different name for each. Otherwise only one of the
   * archives is synced automatically.
   *
   * @default 'waku-light:sync'
   */
  readonly lockName?: string | undefined
  /**
   * Replacements for what the platform provides.
   *
   * @internal
   */
  readonly platform?: Partial<SyncPlatform> | undefined
}

/** Dependencies that the service node or a test replaces. */
export interface SyncPlatform {
  /** Milliseconds since the Unix epoch. */
  readonly now: () => number
  readonly sleep?: (ms: number, signal: AbortSignal) => Promise<void>
  /** Without locks, every tab syncs. */
  readonly locks: Locks | undefined
}

/** Options with all defaults filled in. */
export type SyncSettings = SyncPlatform & {
  readonly [Name in keyof Omit<SyncOptions, 'platform'>]-?: Exclude<
    SyncOptions[Name],
    'all' | undefined
  >
}

/** @throws an {@link InvalidArgumentError} naming the invalid option */
export function toSyncSettings(options: SyncOptions = {}, node?: SyncNode): SyncSettings {
  const { platform, ...given } = options
  const defaults = {
    ...DEFAULT_NUMBERS,
    // The limit of a network leaves 1 KiB for the pubsub topic.
    maxTransferBytes: Math.max(
      MAX_TRANSFER_BYTES,
      (node?.servicePeers?.maxMessageBytes ?? 0) + 1024
    ),
    serve: false,
    automatic: true,
    lockName: 'waku-light:sync'
  }
  assertKnownKeys(given, ['contentTopics', 'pubsubTopics', ...Object.keys(defaults)])
  if (options.contentTopics === undefined && options.pubsubTopics === undefined) {
    const problem = "is required; list your app's topics, or pass 'all' to sync other apps' too"
    throw new InvalidArgumentError('contentTopics', problem)
  }
  assertTopicsDefined(options)
  const settings = {
    ...defaults,
    ...definedOnly(given),
    pubsubTopics: toTopics('pubsubTopics', options.pubsubTopics),
    contentTopics: toTopics('contentTopics', options.contentTopics),
    now: wallNow,
    locks: globalThis.navigator?.locks,
    ...platform
  } as SyncSettings
  const { jitterMs } = settings
  assertPositive({ ...settings, jitterMs: jitterMs === 0 ? 1 : jitterMs }, [
    ...Object.keys(DEFAULT_NUMBERS),
    'maxTransferBytes'
  ])
  return settings
}

/** Returns an empty list for all topics, as on the wire. */
function toTopics(parameter: string, topics: readonly string[] | 'all' = 'all'): string[] {
  if (topics === 'all') {
    return []
  }
  if (!Array.isArray(topics) || topics.length === 0) {
    throw new InvalidArgumentError(parameter, "must be a non-empty array, or 'all'")
  }
  return topics.map((topic: string) => {
    assertText(parameter, topic)
    assertTopic(topic, parameter)
    return topic
  })
}

/** @throws an {@link InvalidArgumentError} naming the component that is missing */
export function assertComponents({ node, archive }: SyncParts): void {
  assertMethod('components.node.streamHost', node?.streamHost, 'handle', node)
  if (node.servicePeers !== undefined) {
    assertNode(node, 'components.node.servicePeers')
  }
  assertMethod('components.archive', archive, 'walkKeys')
}
