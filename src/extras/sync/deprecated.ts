import { definedOnly } from '../../base/lib/checks.ts'
import type { StoredMessage } from '../../base/message/message.ts'
import type { ServicePeers } from '../../base/peers/service-peers.ts'
import { ConnectionError, hasErrorCode } from '../../errors.ts'
import type { LookupOptions } from '../../store/options.ts'
import type { SyncReplyOptions } from './engine/reply.ts'
import type { SyncArchive, SyncComponents, SyncOptions, SyncPlatform } from './options.ts'

/** @deprecated Use {@link SyncReplyOptions}. */
export type AnswerTuning = Omit<SyncReplyOptions, 'tellAgain'>

/** @deprecated Use `SyncComponents['store']`. */
export interface SyncStore {
  /** Fetches messages by hash. */
  lookup(
    hashes: readonly Uint8Array[],
    options: Pick<LookupOptions, 'peerId' | 'signal'>
  ): AsyncIterable<StoredMessage>
}

/** @deprecated No longer needed, because sync uses `navigator.locks`. */
export interface SyncLocks {
  /** Runs the callback while holding the named lock. */
  request(
    name: string,
    options: { readonly signal: AbortSignal },
    callback: () => Promise<void>
  ): Promise<unknown>
}

/** @deprecated No longer needed, because sync reads the page's visibility from `document`. */
export interface SyncVisibility {
  readonly visibilityState: string
  /** Adds a listener for visibility changes. */
  addEventListener(type: 'visibilitychange', listener: () => void): void
  /** Removes a listener for visibility changes. */
  removeEventListener(type: 'visibilitychange', listener: () => void): void
}

/**
 * @deprecated Use {@link SyncOptions} instead, and pass `archive` in the first argument of
 * `createSync`.
 */
export interface SyncInit extends SyncOptions {
  /** @deprecated Pass `archive` in the first argument of `createSync` instead. */
  readonly archive:
    | SyncArchive
    | (Omit<SyncArchive, 'onAdd'> & {
        /** @deprecated Use `onAdd`. */
        subscribe: SyncArchive['onAdd']
      })
  /** @deprecated Use fake timers in tests. */
  readonly now?: (() => number) | undefined
  /** @deprecated Mock `Math.random` in your tests instead. */
  readonly random?: (() => number) | undefined
  /** @deprecated Use fake timers in tests. */
  readonly sleep?: ((ms: number, signal: AbortSignal) => Promise<void>) | undefined
  /** @deprecated No longer needed, because sync uses `navigator.locks`. */
  readonly locks?: SyncLocks | null | undefined
  /** @deprecated No longer needed, because sync reads the page's visibility from `document`. */
  readonly visibility?: SyncVisibility | null | undefined
}

/** @deprecated Use {@link SyncComponents}, which includes the archive. */
export interface DeprecatedSyncComponents extends Pick<SyncComponents, 'node'> {
  readonly store?: SyncStore | undefined
}

/** Translates the arguments of `createSync` if the second one is a {@link SyncInit}. */
export function upgradeArguments(
  components: SyncComponents | DeprecatedSyncComponents,
  init: Partial<SyncInit>
): [SyncComponents, SyncOptions] {
  const { archive, now, random, sleep, locks, visibility, ...options } = init
  if (archive === undefined) {
    return [components as SyncComponents, init]
  }
  const platform = {
    ...definedOnly({ now, random, sleep }),
    ...(locks !== undefined && { locks: locks ?? undefined }),
    ...(visibility !== undefined && { visibility: visibility ?? undefined })
  } as Partial<SyncPlatform>
  return [
    { ...components, archive: upgradeArchive(archive) } as SyncComponents,
    { platform, ...options }
  ]
}

function upgradeArchive(archive: SyncInit['archive']): SyncArchive {
  return 'onAdd' in archive
    ? archive
    : {
        putMany: (messages) => archive.putMany(messages),
        get: (hashes) => archive.get(hashes),
        walkKeys: (criteria, options) => archive.walkKeys(criteria, options),
        onAdd: (listener) => archive.subscribe(listener)
      }
}

/** Makes service peers without `openStream` connect to a node, by a request that stops before it writes. */
export async function connectByRequest(
  servicePeers: Partial<Pick<ServicePeers, 'request'>> | undefined,
  peerId: string,
  signal: AbortSignal
): Promise<void> {
  const encode = (): never => {
    throw new ConnectionError('the request was cancelled before it was sent')
  }
  const request = { protocols: ['/ipfs/id/1.0.0'], encode, maxResponseBytes: 0 }
  try {
    await servicePeers?.request?.({ peerId }, request, signal)
  } catch (error) {
    // The caller looks for the connection.
    if (!hasErrorCode(error, 'ERR_CONNECTION', 'ERR_UNSUPPORTED')) {
      throw error
    }
  }
}
