import { randomBytes } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import { fromHex, toHex } from 'waku-light/message'
import type { Selection } from '../input/removal.ts'
import type { Awaitable, Removals } from './archive.ts'
import { toDatabaseError } from './database-errors.ts'
import type { Key } from './message-source.ts'
import type { Page, PageQuery, PageRow } from './page-reader.ts'

/** The result of {@link ServiceNode.remove}. */
export interface RemoveResult {
  /** The number of messages that were removed or, in a dry run, that would have been removed. */
  readonly count: number
  /**
   * The hex-encoded hashes of any specified messages that weren't found in the database. Those
   * that you specified by anchor won't be stored if they arrive later. Empty when removing by topic.
   */
  readonly notFound: readonly string[]
}

export interface RemoveCall {
  readonly dryRun: boolean
  /** Stops the removal between two batches. */
  readonly signal?: AbortSignal
  /** Called with each batch, newest first, once it has been removed. */
  onRows?(rows: readonly PageRow[]): void
}

/** A node cannot write to SQLite while a batch is deleted, so a batch is small. */
const BATCH = { limit: 250, maxBytes: 2 ** 21 }

const MAX_PAUSE_MS = 1_000

/** Newest first, so that readers stop seeing the messages soon, and a flood that goes on cannot keep the removal running. */
const QUERY = { ...BATCH, order: 'timestamp-hash', forward: false, includeData: true } as const

/**
 * Removes messages in batches that peers repeat, and leaves the database to its nodes for half of the time.
 *
 * @throws a {@link ServiceNodeError} `ERR_DATABASE` if the database fails, or the signal's reason.
 * Earlier batches stay removed
 */
export async function removeMessages(
  removals: Removals,
  selection: Selection,
  { dryRun, signal, onRows }: RemoveCall
): Promise<RemoveResult> {
  const notFound = new Map('hashes' in selection ? selection.hashes : [])
  let [count, pauseMs] = [0, 0]
  const remove = (keys: readonly Key[]): Awaitable<number> =>
    removals.remove(keys, randomBytes(16).toString('hex'), signal)
  try {
    for (const query of toQueries(selection)) {
      let page: Page | undefined
      do {
        await delay(pauseMs, undefined, { signal })
        const startedAtMs = performance.now()
        page = await removals.pages.readPage({ ...query, after: page?.last })
        const keys = page.rows.flatMap(({ hash, time }) =>
          hash ? { hash, timestamp: BigInt(time) } : []
        )
        count += dryRun || keys.length === 0 ? keys.length : await remove(keys)
        keys.forEach(({ hash }) => notFound.delete(toHex(hash)))
        onRows?.(page.rows.toReversed())
        pauseMs = Math.min(performance.now() - startedAtMs, MAX_PAUSE_MS)
      } while (page.next !== undefined)
    }
    if (!dryRun) {
      // A tombstone needs the timestamp, so only an anchor can block a message that has yet to arrive. An earlier removal is
      // repeated, because the peers may not have it.
      const tombstones = await removals.findRemoved([...notFound.keys()].map((hex) => fromHex(hex)))
      const absent = [...notFound].flatMap(([hex, given], index) => {
        const timestamp = tombstones[index] ?? given
        return timestamp === undefined ? [] : { hash: fromHex(hex), timestamp }
      })
      while (absent.length > 0) {
        await delay(pauseMs, undefined, { signal })
        count += await remove(absent.splice(0, BATCH.limit))
      }
      await removals.finishRemoval()
    }
  } catch (cause) {
    signal?.throwIfAborted()
    const progress = count > 0 && !dryRun ? ` (${count} removed before the error)` : ''
    throw toDatabaseError(`cannot remove messages${progress}`, cause)
  }
  return { count, notFound: [...notFound.keys()] }
}

function* toQueries(selection: Selection): Generator<PageQuery> {
  if ('hashes' in selection) {
    const hashes = [...selection.hashes.keys()].map((hex) => fromHex(hex))
    while (hashes.length > 0) {
      yield { ...QUERY, contentTopics: [], hashes: hashes.splice(0, BATCH.limit) }
    }
  } else {
    const { contentTopic, since: timeFrom, until } = selection
    const timeTo = until === undefined ? undefined : until - 1n
    yield { ...QUERY, contentTopics: [contentTopic], timeFrom, timeTo }
  }
}
