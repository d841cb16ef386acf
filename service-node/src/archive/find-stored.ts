import { toHex } from 'waku-light/message'
import type { Archive } from './archive.ts'

/** Returns the timestamps of the messages that an archive has, by their hashes in hex. */
export async function findStored(
  { pages }: Pick<Archive, 'pages'>,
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
