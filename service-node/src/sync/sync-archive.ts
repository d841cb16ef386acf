import { messageSizeBytes, toHex } from 'waku-light/message'
import type { StoredMessage } from 'waku-light/store'
import type { SyncArchive } from 'waku-light/sync'
import { isOfApplications } from '../access/applications.ts'
import type { Archive } from '../archive/archive.ts'
import { fromStoredMessage, toStoredMessage } from '../archive/archived-message.ts'
import type { ResolvedOptions } from '../options.ts'

const MAX_TIME = 2n ** 63n - 1n

/**
 * Adapts the node's archive to sync. It accepts messages of any age: only pushed and relayed messages are checked against the node's
 * clock.
 */
export function toSyncArchive(
  archive: Archive,
  {
    now,
    maxMessageBytes,
    applications
  }: Pick<ResolvedOptions, 'now' | 'maxMessageBytes' | 'applications'>
): SyncArchive {
  return {
    async putMany(messages) {
      const fitting = messages.filter(
        (message) =>
          messageSizeBytes(message) <= maxMessageBytes &&
          isOfApplications(message.contentTopic, applications)
      )
      const areNew = await archive.insertAll(
        fitting.map((message) => fromStoredMessage(message, now()))
      )
      return fitting.filter((_, index) => areNew[index])
    },
    async get(hashes) {
      const { rows } = await archive.pages.readPage({
        order: 'timestamp-hash',
        contentTopics: [],
        hashes,
        forward: true,
        limit: hashes.length,
        includeData: true,
        maxBytes: Infinity
      })
      const found = new Map<string, StoredMessage>()
      for (const message of rows.map(toStoredMessage)) {
        if (message !== undefined) {
          found.set(toHex(message.messageHash), message)
        }
      }
      return hashes.map((hash) => found.get(toHex(hash)))
    },
    async *walkKeys({ timeStart, timeEnd = MAX_TIME }, { signal }) {
      for await (const { hash, ...key } of archive.keys.walk(timeStart, timeEnd, signal)) {
        yield { ...key, messageHash: Uint8Array.from(hash) }
      }
    },
    onAdd: (listener) =>
      archive.subscribe((added) =>
        listener(added.map(({ hash, ...key }) => ({ ...key, messageHash: Uint8Array.from(hash) })))
      )
  }
}
