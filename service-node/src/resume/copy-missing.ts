import type { TimeRange } from 'waku-light/archive'
import { earlier, later, type StoreReader } from 'waku-light/internal'
import { toHex } from 'waku-light/message'
import type { LookupOptions, StoredMessage } from 'waku-light/store'
import type { Archive } from '../archive/archive.ts'
import { fromStoredMessage, isStorable } from '../archive/archived-message.ts'
import type { Dropped } from '../archive/dropped.ts'
import { findStored } from '../archive/find-stored.ts'
import type { ResolvedOptions } from '../options.ts'

export interface CopyInit {
  readonly options: ResolvedOptions
  readonly archive: Archive
  readonly dropped: Dropped
  readonly store: StoreReader
}

/** A part of a peer's history that the archive has now. */
export interface Batch {
  /** The timestamp of its oldest message. The next batch may have more with that timestamp. */
  readonly oldest: bigint
  readonly newest: bigint
  readonly added: number
}

/** More hashes would take several requests to look up. */
const BATCH_HASHES = 99
/** Pushes wait while a transaction is written. */
const MAX_UNSAVED_BYTES = 1_000_000

/** Lists a peer's hashes in a time range, newest first, and fetches the messages that are neither stored nor removed. */
export async function* copyMissing(
  init: CopyInit,
  peerId: string,
  { from, to }: TimeRange,
  signal: AbortSignal
): AsyncGenerator<Batch> {
  const { pubsubTopics } = init.options
  const pubsubTopic = pubsubTopics.length === 1 ? pubsubTopics[0] : undefined
  const call = { peerId, priority: 'low', signal } as const
  const criteria = { pubsubTopic, timeStart: from, timeEnd: to }
  const hashes: Uint8Array[] = []
  for await (const key of init.store.queryHashes(criteria, { ...call, direction: 'backward' })) {
    if (hashes.push(key.messageHash) === BATCH_HASHES) {
      yield* copyBatch(init, hashes.splice(0), call)
    }
  }
  if (hashes.length > 0) {
    yield* copyBatch(init, hashes, call)
  }
}

/** Yields nothing if no timestamp is known, because all the messages were dropped earlier. */
async function* copyBatch(
  { archive, dropped, store }: CopyInit,
  hashes: readonly Uint8Array[],
  call: LookupOptions
): AsyncGenerator<Batch> {
  const stored = await findStored(archive, hashes)
  const absent = hashes.filter((hash) => !stored.has(toHex(hash)) && !dropped.has(hash))
  const tombstones = await archive.findRemoved(absent)
  const missing = absent.filter((_, index) => tombstones[index] === undefined)
  const times = [...stored.values(), ...tombstones.filter((time) => time !== undefined)]
  const unsaved: StoredMessage[] = []
  let [added, bytes] = [0, 0]
  const save = async (): Promise<void> => {
    // The oldest store protocol sorts by the time of arrival, so old messages must not count as new arrivals.
    const rows = dropped
      .sift(unsaved.splice(0))
      .filter(isStorable)
      .map((message) => fromStoredMessage(message, message.timestamp ?? 0n))
    added += rows.length > 0 ? (await archive.insertAll(rows)).filter(Boolean).length : 0
    bytes = 0
  }
  for await (const message of store.lookup(missing, call)) {
    times.push(message.timestamp ?? 0n)
    unsaved.push(message)
    bytes += message.payload.length
    if (bytes > MAX_UNSAVED_BYTES) {
      await save()
    }
  }
  await save()
  if (times.length > 0) {
    yield { oldest: times.reduce(earlier), newest: times.reduce(later), added }
  }
}
