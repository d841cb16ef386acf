import { toMonotonic, wallNow } from '../../base/lib/async/clock.ts'
import { withDeadline } from '../../base/lib/async/deadline.ts'
import {
  assertKnownKeys,
  assertMethod,
  assertPositive,
  assertText,
  definedOnly
} from '../../base/lib/checks.ts'
import type { StoredMessage } from '../../base/message/message.ts'
import { assertTopic } from '../../base/message/topics.ts'
import type { ServicePeers, StreamHost } from '../../base/peers/service-peers.ts'
import { MAX_TRANSFER_BYTES } from '../../base/wire/sync-transfer.ts'
import { InvalidArgumentError } from '../../errors.ts'
import type { StoreClient } from '../../store/store-client.ts'
import type { ArchiveKey } from '../archive/archive.ts'
import type { Locks } from '../lib/locks.ts'
import type { SyncSessionOptions } from './engine/sync-session.ts'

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
  readonly store?: Pick<StoreClient, 'lookup'> | undefined
}

/** The part of a light node that sync uses. {@link LightNode} implements this interface. */
export interface SyncNode {
  /** The libp2p instance to sync over. It does not have to belong to a light node. */
  readonly streamHost: StreamHost
  /**
   * The service nodes to sync with. Connections to them are opened as needed. If omitted, sync uses
   * the connected peers that support the protocol.
   */
  readonly servicePeers?:
    | (Pick<ServicePeers, 'candidates' | 'openStream' | 'maxMessageBytes'> &
        Partial<Pick<ServicePeers, 'network' | 'request' | 'traceStream'>>)
    | undefined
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

/** The default options for {@link createSync}. */
export const SYNC_DEFAULTS = {
  intervalMs: 300_000,
  rangeMs: 3_600_000,
  jitterMs: 20_000,
  servedRangeMs: 21_600_000,
  timeoutMs: 120_000,
  replyTimeoutMs: 15_000,
  transferIdleMs: 3_000,
  lateTransferMs: 60_000,
  maxBackoffMs: 3_600_000,
  maxEntries: 1_000_000,
  maxMessages: 100_000,
  maxMessageBytes: 256 * 1024 * 1024,
  maxServedSessions: 4
} as const

/** Options for {@link createSync}. All durations are in milliseconds. */
export interface SyncOptions {
  /** The pubsub topics to sync. Defaults to all pubsub topics. An empty list is an error. */
  readonly pubsubTopics?: readonly string[] | undefined
  /** The content topics to sync. Defaults to all content topics. An empty list is an error. */
  readonly contentTopics?: readonly string[] | undefined
  /**
   * Whether to also accept sync sessions that peers initiate. If you turn this on, other nodes will
   * choose this node as a sync partner, so leave it off in a web page.
   *
   * @default false
   */
  readonly serve?: boolean | undefined
  /**
   * Whether to answer store lookups by hash from peers that have a sync session with this node.
   * Turn this off if the node already serves the store protocol. Defaults to the value of `serve`.
   */
  readonly serveLookups?: boolean | undefined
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
   * How far back a peer-initiated session can go, in milliseconds. Defaults to 6 hours.
   *
   * @default 21600000
   */
  readonly servedRangeMs?: number | undefined
  /**
   * A hard time limit for a whole session, including its transfers, in milliseconds. If omitted, a
   * session has an idle timeout of 120 s instead, which restarts whenever it makes progress.
   */
  readonly timeoutMs?: number | undefined
  /**
   * A hard time limit on the wait for each payload from the peer, in milliseconds. If omitted, an
   * idle timeout of 15 s applies instead, which restarts whenever the exchange makes progress.
   */
  readonly replyTimeoutMs?: number | undefined
  /**
   * A hard time limit on the wait for each message that the peer transfers, in milliseconds. If
   * omitted, an idle timeout of 3 s applies instead, which restarts whenever the transfer makes
   * progress.
   *
   * After a timeout, the missing messages are requested from store nodes.
   */
  readonly transferIdleMs?: number | undefined
  /**
   * How long after a session ends to keep accepting the messages that the session found to be
   * missing, in milliseconds.
   *
   * @default 60000
   */
  readonly lateTransferMs?: number | undefined
  /**
   * The maximum time to back off from a failing peer. The backoff starts at `intervalMs`.
   *
   * @default 3600000
   */
  readonly maxBackoffMs?: number | undefined
  /**
   * The maximum number of messages in the in-memory index that sync uses to compare the archive
   * with peers. When the index is full, its oldest entries are dropped. A session fails with
   * `ERR_LIMIT_EXCEEDED` if the archive has more messages than this in the session's time range.
   *
   * @default 1000000
   */
  readonly maxEntries?: number | undefined
  /**
   * The maximum number of messages to accept in one sync session, whether they come from the peer
   * or from store nodes. A session also stops comparing messages once it has found this many
   * differences.
   *
   * @default 100000
   */
  readonly maxMessages?: number | undefined
  /**
   * The maximum total size of the messages to accept in one sync session, in bytes. Defaults to
   * 256 MiB.
   *
   * @default 268435456
   */
  readonly maxMessageBytes?: number | undefined
  /**
   * The maximum size of a single transferred message, including its pubsub topic, in bytes.
   *
   * Defaults to the network's message size limit (plus 1 KiB for the pubsub topic) or 153,600
   * bytes, whichever is larger. Versions of logos-delivery (the reference service node) before
   * v0.40 accept at most 150 KiB, so larger messages aren't sent to them.
   */
  readonly maxTransferBytes?: number | undefined
  /** The maximum number of peers to serve concurrently. @default 4 */
  readonly maxServedSessions?: number | undefined
  /**
   * Tuning options and limits for the reconciliation protocol. By default, they are chosen to suit
   * each peer.
   */
  readonly session?: Partial<SyncSessionOptions> | undefined
  /** If true, no automatic sessions start while the page is hidden. @default false */
  readonly pauseWhileHidden?: boolean | undefined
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

/** Dependencies that tests replace. */
export interface SyncPlatform {
  /** Milliseconds since the Unix epoch. */
  readonly now: () => number
  /** For durations, in milliseconds. */
  readonly monotonicNow: () => number
  /** Returns a number from 0 to 1. */
  readonly random: () => number
  readonly sleep?: (ms: number, signal: AbortSignal) => Promise<void>
  /** Without locks, every tab syncs. */
  readonly locks: Locks | undefined
  readonly visibility: PageVisibility | undefined
}

/** The part of `document` that tells whether the page is visible. */
export type PageVisibility = Pick<
  Document,
  'visibilityState' | 'addEventListener' | 'removeEventListener'
>

/** Options with all defaults filled in. */
export type SyncSettings = SyncPlatform & {
  readonly [Name in keyof Omit<SyncOptions, 'platform'>]-?: NonNullable<SyncOptions[Name]>
} & {
  /** The time limits that the app has set. Unlike the defaults, they do not start again with progress. */
  readonly given: Pick<SyncOptions, 'timeoutMs' | 'replyTimeoutMs' | 'transferIdleMs'>
}

/** @throws an {@link InvalidArgumentError} naming the invalid option */
export function toSyncSettings(options: SyncOptions = {}, node?: SyncNode): SyncSettings {
  const { platform, ...given } = options
  const defaults = {
    ...SYNC_DEFAULTS,
    // The limit of a network leaves 1 KiB for the pubsub topic.
    maxTransferBytes: Math.max(
      MAX_TRANSFER_BYTES,
      (node?.servicePeers?.maxMessageBytes ?? 0) + 1024
    ),
    pubsubTopics: [],
    contentTopics: [],
    serve: false,
    serveLookups: options.serve ?? false,
    session: {},
    automatic: true,
    pauseWhileHidden: false,
    lockName: 'waku-light:sync'
  }
  assertKnownKeys(given, Object.keys(defaults))
  const settings = {
    ...defaults,
    ...definedOnly(given),
    given,
    now: wallNow,
    monotonicNow: toMonotonic(platform?.now),
    random: Math.random,
    locks: globalThis.navigator?.locks,
    visibility: globalThis.document,
    ...platform
  } as SyncSettings
  for (const parameter of ['pubsubTopics', 'contentTopics'] as const) {
    if (!Array.isArray(settings[parameter]) || given[parameter]?.length === 0) {
      throw new InvalidArgumentError(
        parameter,
        'must be a non-empty array; omit it to sync all topics'
      )
    }
    for (const topic of settings[parameter]) {
      assertText(parameter, topic)
      assertTopic(topic, parameter)
    }
  }
  const { jitterMs } = settings
  assertPositive({ ...settings, jitterMs: jitterMs === 0 ? 1 : jitterMs }, [
    ...Object.keys(SYNC_DEFAULTS),
    'maxTransferBytes'
  ])
  const { pubsubTopics, contentTopics, session } = settings
  return {
    ...settings,
    pubsubTopics: [...pubsubTopics],
    contentTopics: [...contentTopics],
    session: { ...session }
  }
}

/** Waits for a peer within `replyTimeoutMs`. */
export async function withReplyTimeout<T>(
  operation: string,
  { given, replyTimeoutMs }: SyncSettings,
  signal: AbortSignal,
  run: (signal: AbortSignal) => Promise<T>
): Promise<T> {
  return await withDeadline(
    operation,
    { signal, timeoutMs: given.replyTimeoutMs },
    replyTimeoutMs,
    (deadline) => run(deadline.signal)
  )
}

/** @throws an {@link InvalidArgumentError} naming the component that is missing */
export function assertComponents({ node, archive }: SyncComponents): void {
  assertMethod('components.node.streamHost', node?.streamHost, 'handle', node)
  assertMethod('components.archive', archive, 'walkKeys')
}
