import { toHex } from 'waku-light/message'
import type { Removals } from './archive.ts'
import type { Key } from './message-source.ts'

/** Returns the timestamps of the messages that an archive has, by their hashes in hex. */
export async function findStored(
  { pages }: Pick<Removals, 'pages'>,
  hashes: readonly Uint8Array[]
): Promise<ReadonlyMap<string, bigint>> {
  const { rows } = await pages.readPage({
    hashes,
    order: 'timestamp-hash',
    contentTopics: [],
    forward: true,
    limit: hashes.length,
    includeData: false,
    maxBytes: Infinity
  })
  return new Map(rows.map(({ hash, time }) => [hash ? toHex(hash) : '', BigInt(time)]))
}

/** Returns the messages that an archive lacks and would take, and how many it lacks because they have been removed. */
export async function findMissing<T extends Key>(
  archive: Pick<Removals, 'pages' | 'findRemoved'>,
  keys: readonly T[]
): Promise<{ missing: T[]; removedCount: number }> {
  const hashes = keys.map(({ hash }) => hash)
  const stored = await findStored(archive, hashes)
  const absent =
    stored.size === keys.length ? [] : keys.filter(({ hash }) => !stored.has(toHex(hash)))
  const tombstones = await archive.findRemoved(absent.map(({ hash }) => hash))
  const missing = absent.filter((_, index) => tombstones[index] === undefined)
  return { missing, removedCount: absent.length - missing.length }
}
