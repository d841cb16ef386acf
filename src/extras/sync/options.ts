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
import { warnAboutTopic } from '../../base/message/topics.ts'
import type { ServicePeers, StreamHost } from '../../base/peers/service-peers.ts'
import { MAX_TRANSFER_BYTES } from '../../base/wire/sync-transfer.ts'
import { InvalidArgumentError } from '../../errors.ts'
import type { StoreClient } from '../../store/store-client.ts'
import type { ArchiveKey } from '../archive/archive.ts'
import type { Locks } from '../lib/locks.ts'
import type { SyncSessionOptions } from './engine/sync-session.ts'

/** Dependencies of {@link createSync}. */
export interface SyncComponents {
  /** A {@link LightNode}, or any libp2p. */
  readonly node: SyncNode
  /** The archive to keep in sync. Received messages are stored there. */
  readonly archive: SyncArchive
  /** Fetches messages that a peer does not transfer. Without it, they stay missing. */
  readonly store?: Pick<StoreClient, 'lookup'> | undefined
}

/** The part of a node that sync uses. {@link LightNode} implements it. */
export interface SyncNode {
  /** Any libp2p. */
  readonly streamHost: StreamHost
  /**
   * The nodes to sync with. Sync connects to them as needed. Without this, it syncs with connected peers that support the
   * protocol.
   */
  readonly servicePeers?:
    | (Pick<ServicePeers, 'candidates' | 'openStream' | 'maxMessageBytes'> &
        Partial<Pick<ServicePeers, 'network' | 'request' | 'traceStream'>>)
    | undefined
  /** Calls a listener when a peer connects or disconnects. Without this, sync does not start right after a reconnection. */
  onConnectionChange?(
    listener: (change: { readonly peerId: string; readonly connected: boolean }) => void
  ): () => void
}

/** The part of an archive that sync uses. Every archive of `waku-light/archive` implements it. */
export interface SyncArchive {
  /** Stores messages. Resolves with those that are new. */
  putMany(messages: readonly StoredMessage[]): Promise<readonly StoredMessage[]>
  /** Returns messages by hash, in the order of the hashes. */
  get(hashes: readonly Uint8Array[]): Promise<readonly (StoredMessage | undefined)[]>
  /** Yields the keys of all messages in a period. */
  walkKeys(
    criteria: { readonly timeStart: bigint; readonly timeEnd?: bigint },
    options: { readonly signal?: AbortSignal }
  ): AsyncIterable<SyncKey>
  /** Calls a listener for new messages. Returns a function that removes the listener. */
  onAdd(listener: (messages: readonly SyncKey[]) => void): () => void
}

/** The key of a message in an archive. */
export type SyncKey = Pick<ArchiveKey, 'messageHash' | 'pubsubTopic' | 'contentTopic'> & {
  readonly timestamp?: bigint | undefined
}

/** Defaults of {@link createSync}. */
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

/** Options of {@link createSync}. Times are in milliseconds. */
export interface SyncOptions {
  /** Sync only messages on these pubsub topics. @default all */
  readonly pubsubTopics?: readonly string[] | undefined
  /** Sync only messages on these content topics. @default all */
  readonly contentTopics?: readonly string[] | undefined
  /**
   * Also answer sessions that peers start. Other nodes then choose this node as a sync partner, so leave it off in a web page.
   *
   * @default false
   */
  readonly serve?: boolean | undefined
  /** Answer store queries by hash from peers with a session. Turn it off if the node serves a store anyway. @default `serve` */
  readonly serveLookups?: boolean | undefined
  /** Sync now, after every reconnection, and every `intervalMs`. If false, only {@link Sync.syncNow} does. @default true */
  readonly automatic?: boolean | undefined
  /** Time between automatic sessions. @default 300000 */
  readonly intervalMs?: number | undefined
  /** How far back a session goes. @default 3600000 */
  readonly rangeMs?: number | undefined
  /** Leave out messages newer than this: they may still be on their way to some nodes. @default 20000 */
  readonly jitterMs?: number | undefined
  /** How far back sessions of peers may go. @default 21600000, six hours */
  readonly servedRangeMs?: number | undefined
  /** Timeout for a session with all of its transfers. @default 120000 without progress */
  readonly timeoutMs?: number | undefined
  /** Timeout for each payload of the peer. @default 15000 without progress */
  readonly replyTimeoutMs?: number | undefined
  /** How long to wait for the next transferred message before asking store nodes. @default 3000 without progress */
  readonly transferIdleMs?: number | undefined
  /** How long after a session to accept messages that it found missing. @default 60000 */
  readonly lateTransferMs?: number | undefined
  /** The longest time for which a failing peer is avoided. The first time is `intervalMs`. @default 3600000 */
  readonly maxBackoffMs?: number | undefined
  /** The largest number of messages in the index. @default 1000000 */
  readonly maxEntries?: number | undefined
  /** The largest number of messages that one session accepts. It stops comparing at this many differences. @default 100000 */
  readonly maxMessages?: number | undefined
  /** The largest total size of the messages that one session accepts. @default 268435456, 256 MiB */
  readonly maxMessageBytes?: number | undefined
  /**
   * The largest single message to transfer, with its pubsub topic. logos-delivery before 0.40 takes only 150 KiB.
   *
   * @default the limit of the node's network, at least 153600
   */
  readonly maxTransferBytes?: number | undefined
  /** The largest number of peers to answer at the same time. @default 4 */
  readonly maxServedSessions?: number | undefined
  /** Tuning and limits of the protocol. @default chosen for the peer */
  readonly session?: Partial<SyncSessionOptions> | undefined
  /** Start no session while the page is hidden. @default false */
  readonly pauseWhileHidden?: boolean | undefined
  /**
   * Of all tabs that use the same name, one syncs automatically.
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
    if (!Array.isArray(settings[parameter])) {
      throw new InvalidArgumentError(parameter, 'must be an array')
    }
    for (const topic of settings[parameter]) {
      assertText(parameter, topic)
      warnAboutTopic(topic, parameter)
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
