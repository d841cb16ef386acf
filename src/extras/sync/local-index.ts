import { assertLimit, isSyncTime } from '../../base/wire/sync-bytes.ts'
import { SyncIndex } from './engine/sync-index.ts'
import type { SyncWindow } from './engine/sync-session.ts'
import type { SyncArchive, SyncKey } from './options.ts'

/** An index of the recent messages of an archive, updated as messages are added. */
export interface LocalIndex {
  readonly size: number
  /** Adds messages. If the index is full, it removes the oldest eighth first. */
  add(keys: readonly SyncKey[]): void
  /** Removes messages before a time. */
  prune(before: bigint): void
  /**
   * Returns an index that covers a window: this one, or a new one read from the archive if the window starts earlier.
   *
   * @throws a {@link LimitExceededError} if the window has more messages than an index may hold
   */
  select(window: SyncWindow, signal: AbortSignal): Promise<SyncIndex>
  /** Stops following the archive. */
  close(): void
}

/** Indexes all messages of an archive from a time on. */
export async function openLocalIndex(
  archive: SyncArchive,
  maxEntries: number,
  timeStart: bigint
): Promise<LocalIndex> {
  const index = new SyncIndex()
  /** The index is complete from this time on. */
  let completeSince = timeStart

  const prune = (before: bigint): void => {
    if (before > completeSince) {
      completeSince = before
      index.prune(before)
    }
  }
  const add = (keys: readonly SyncKey[]): void => {
    for (const key of keys) {
      if (index.size >= maxEntries) {
        prune(index.timeAt(Math.ceil(index.size / 8) - 1) + 1n)
      }
      if ((key.timestamp ?? 0n) >= completeSince) {
        insert(index, key)
      }
    }
  }
  // Subscribed before reading, so that no message is missed in between.
  const close = archive.onAdd(add)
  try {
    for await (const key of archive.walkKeys({ timeStart }, {})) {
      add([key])
    }
  } catch (error) {
    close()
    throw error
  }
  return {
    get size() {
      return index.size
    },
    add,
    prune,
    close,
    async select(window, signal) {
      if (window.timeStart >= completeSince) {
        return index
      }
      const older = new SyncIndex()
      for await (const key of archive.walkKeys(window, { signal })) {
        insert(older, key)
        assertLimit(older.size, maxEntries, 'entries')
      }
      return older
    }
  }
}

/** Inserts a message, unless Waku Sync cannot express its time. */
function insert(index: SyncIndex, { timestamp = 0n, messageHash: hash, ...topics }: SyncKey): void {
  if (isSyncTime(timestamp)) {
    index.insert({ timestamp, hash }, topics)
  }
}
