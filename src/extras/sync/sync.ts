import type { StreamHandler } from '@libp2p/interface'
import { withDeadline, withSignals } from '../../base/lib/async/deadline.ts'
import { definedOnly } from '../../base/lib/checks.ts'
import { warnOnce } from '../../base/lib/input.ts'
import { Listeners, report } from '../../base/lib/listeners.ts'
import { fromMilliseconds, type TimeInput } from '../../base/lib/time.ts'
import { assertLibp2pVersion } from '../../base/peers/libp2p-version.ts'
import { linkOf } from '../../base/peers/transport/link.ts'
import { STORE_QUERY_3_PROTOCOL } from '../../base/wire/store-query-3.ts'
import { RECONCILIATION_PROTOCOL } from '../../base/wire/sync.ts'
import { TRANSFER_PROTOCOL } from '../../base/wire/sync-transfer.ts'
import { ClosedError, hasErrorCode } from '../../errors.ts'
import type { CallOptions } from '../../options.ts'
import type { SyncContext } from './context.ts'
import { type DeprecatedSyncComponents, type SyncInit, upgradeArguments } from './deprecated.ts'
import { RecentSessions } from './incoming-messages.ts'
import { openLocalIndex } from './local-index.ts'
import {
  assertComponents,
  type SyncComponents,
  type SyncOptions,
  toSyncSettings
} from './options.ts'
import { repeatAfterOverlap } from './overlaps.ts'
import type { Emit, SyncProgress, SyncResult } from './progress.ts'
import { sessionOptions } from './reconcile.ts'
import { answerSession, runSession } from './run-session.ts'
import { Scheduler, toWindow } from './scheduler.ts'
import { MAX_LOOKUP_BYTES, serveLookup } from './serve-lookups.ts'
import { receiveMessages } from './transfer.ts'
import { watchFrames } from './watched-frames.ts'

const CALL_OPTIONS: readonly string[] = ['peer', 'from', 'to', 'signal', 'timeoutMs', 'onProgress']

/** Options of {@link Sync.syncNow}. */
export interface SyncNowOptions extends CallOptions<SyncProgress> {
  /** The id of the only peer to sync with. @default a random one, and another one if it fails */
  readonly peer?: string | undefined
  /**
   * Compare messages from this time on. If that is over an hour ago, one more round trip finds out how far back the peer goes.
   *
   * @default `rangeMs` before `to`
   */
  readonly from?: TimeInput | undefined
  /** Compare messages before this time. @default `jitterMs` ago */
  readonly to?: TimeInput | undefined
}

/** Keeps an archive in sync with the archives of peers. */
export interface Sync {
  /** The number of messages in the index, which covers at least the configured range. */
  readonly indexSize: number
  /**
   * Runs one session now. A peer that sends too much, takes too long or breaks the protocol fails, and another one is tried.
   *
   * @throws a {@link NoUsablePeerError} with a reason for each peer that was tried; with `peer`,
   * the error of that peer
   * @throws a {@link TimeoutError}, {@link ClosedError}, or the signal's own reason
   */
  syncNow(options?: SyncNowOptions): Promise<SyncResult>
  /** Calls a listener for the events of all sessions, including sessions that peers start. Returns a function that removes the listener. */
  onEvent(listener: (event: SyncProgress) => void): () => void
  /** Ends all sessions with {@link ClosedError} and releases the node and the archive. Idempotent. */
  close(): Promise<void>
}

/**
 * Keeps an archive in sync with peers (Waku Sync). It compares the messages of the last hour with those of a random peer
 * and transfers the differences both ways: now, after every reconnection, and every five minutes.
 *
 * @throws an {@link InvalidArgumentError} for an invalid option; the archive's error if it cannot
 * be read
 * @throws an {@link UnsupportedError} if your own libp2p is older than 3.0
 *
 * @example
 * ```ts
 * const sync = await createSync({ node, archive, store: new StoreClient(node) })
 * sync.onEvent(({ type, detail }) => console.log(type, detail))
 * const { outcome, received } = await sync.syncNow({ from: new Date(Date.now() - 6 * 3_600_000) })
 * ```
 * @see WAKU-STORE-SYNC
 */
export function createSync(components: SyncComponents, options?: SyncOptions): Promise<Sync>
/** @deprecated Pass `archive` with the components. */
export function createSync(components: DeprecatedSyncComponents, init: SyncInit): Promise<Sync>
export async function createSync(
  given: SyncComponents | DeprecatedSyncComponents,
  init: SyncOptions = {}
): Promise<Sync> {
  const [components, options] = upgradeArguments(given, init)
  assertComponents(components)
  assertLibp2pVersion(components.node.streamHost)
  const settings = toSyncSettings(options, components.node)
  const { now, rangeMs, jitterMs, intervalMs, timeoutMs } = settings
  // Messages are pruned only before a session, so the index must reach further back than a session does.
  const indexedMs = rangeMs + jitterMs + Math.min(2 * intervalMs, rangeMs)
  const indexedSince = (): bigint => fromMilliseconds(now() - indexedMs)

  const closing = new AbortController()
  const { signal } = closing
  const listeners = new Listeners<SyncProgress>()
  const emit: Emit = (event) => listeners.emit(event)
  const index = await openLocalIndex(components.archive, settings.maxEntries, indexedSince())
  const context: SyncContext = {
    ...components,
    settings,
    index,
    sessions: new RecentSessions(settings.monotonicNow),
    served: new Set(),
    scopes: new Map(),
    emit,
    signal
  }
  const scheduler = new Scheduler(context)
  const handled: string[] = []
  let closed: Promise<void> | undefined

  const close = async (): Promise<void> => {
    closing.abort(new ClosedError('sync'))
    try {
      await Promise.all([components.node.streamHost.unhandle(handled), scheduler.close()])
    } finally {
      index.close()
      listeners.clear()
    }
  }
  try {
    await handleStreams(context, handled)
    scheduler.start(() => index.prune(indexedSince()))
  } catch (error) {
    await close()
    throw error
  }

  return {
    get indexSize() {
      return index.size
    },

    async syncNow(call = {}) {
      const { peer, onProgress } = call
      for (const name of Object.keys(call).filter((key) => !CALL_OPTIONS.includes(key))) {
        warnOnce(`syncNow ignores ${name}; its options are ${CALL_OPTIONS.join(', ')}`)
      }
      const window = toWindow(settings, call)
      const emitToAll: Emit = (event) => {
        emit(event)
        report(onProgress, event)
      }
      return await withDeadline(
        'sync',
        { ...settings.given, ...definedOnly(call) },
        timeoutMs,
        (within) =>
          withSignals([signal, within], async (linked) => {
            const session = { signal: linked, timeoutMs: Infinity, emit: emitToAll }
            return await repeatAfterOverlap(context, linked, () =>
              peer === undefined
                ? scheduler.syncWithAny(window, session)
                : runSession(context, peer, window, session)
            )
          })
      )
    },

    onEvent: (listener) => listeners.add(listener),

    async close() {
      closed ??= close()
      await closed
    }
  }
}

/** Streams per protocol and connection. libp2p resets any further streams. Each stream may buffer 4 MiB. */
const MAX_INBOUND_STREAMS = 8

/** Registers the protocols that peers may open streams for, and adds them to `handled`. */
async function handleStreams(context: SyncContext, handled: string[]): Promise<void> {
  const { node, settings, emit, signal } = context
  const handlers = [
    [TRANSFER_PROTOCOL, settings.maxTransferBytes, receiveMessages, true],
    [
      RECONCILIATION_PROTOCOL,
      sessionOptions(settings).maxPayloadBytes,
      answerSession,
      settings.serve
    ],
    [STORE_QUERY_3_PROTOCOL, MAX_LOOKUP_BYTES, serveLookup, settings.serveLookups]
  ] as const
  for (const [protocol, maxBytes, handler, isServed] of handlers) {
    const handle: StreamHandler = async (stream, connection) => {
      const peerId = connection.remotePeer.toString()
      // A peer may keep its stream of transfers open between sessions.
      const link = handler === receiveMessages ? undefined : linkOf(connection)
      const frames = watchFrames(stream, maxBytes, link)
      try {
        await handler(context, frames, peerId)
        await frames.close(signal)
      } catch (error) {
        frames.abort()
        // A failed lookup is the peer's problem, unless our archive failed.
        if (
          !signal.aborted &&
          (handler === receiveMessages || hasErrorCode(error, 'ERR_STORAGE'))
        ) {
          emit({ type: 'sync:failed', detail: { peerId, error } })
        }
      }
    }
    if (isServed) {
      await node.streamHost.handle(protocol, handle, { maxInboundStreams: MAX_INBOUND_STREAMS })
      handled.push(protocol)
    }
  }
}
