import { toHex } from 'waku-light/message'
import type { StoredMessage } from 'waku-light/store'
import type { SyncArchive, SyncKey } from 'waku-light/sync'
import type { Archive } from '../archive/archive.ts'
import { fromStoredMessage, toStoredMessage } from '../archive/archived-message.ts'
import { Dropped } from '../archive/dropped.ts'
import type { MessageKey } from '../archive/key-reader.ts'
import type { ResolvedOptions } from '../options.ts'

const MAX_TIME = 2n ** 63n - 1n

/**
 * Adapts the node's archive to sync. It accepts messages of any age: only pushed and relayed messages are checked against the node's
 * clock. A node with `applications` lists the messages that it has dropped, although it cannot deliver them, because its peers would
 * otherwise send them again.
 *
 * The same goes for a removed message, once a peer has sent it. Sync adds what it receives to its own index, but reads the archive again
 * for each session that reaches further back.
 *
 * @param maxEntries - the most keys that a session can index
 */
export function toSyncArchive(
  archive: Archive,
  dropped: Dropped,
  options: Pick<ResolvedOptions, 'now' | 'pubsubTopics' | 'applications' | 'maxMessageBytes'>,
  maxEntries: number
): SyncArchive {
  const { now, pubsubTopics, applications } = options
  const removed = new Dropped(options)
  const isListed = ({ pubsubTopic }: MessageKey): boolean =>
    applications !== undefined && pubsubTopics.includes(pubsubTopic)
  return {
    async putMany(messages) {
      const fitting = dropped.sift(messages)
      const rows = fitting.map((message) => fromStoredMessage(message, now()))
      const areNew = await archive.insertAll(rows)
      const known = rows.filter((_, index) => !areNew[index])
      const tombstones = await archive.findRemoved(known.map(({ hash }) => hash))
      known.filter((_, index) => tombstones[index] !== undefined).forEach((row) => removed.add(row))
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
      let count = 0
      for await (const key of archive.keys.walk(timeStart, timeEnd, signal)) {
        count++
        yield toSyncKey(key)
      }
      const listed = dropped.between(timeStart, timeEnd).filter(isListed)
      const room = Math.max(maxEntries - count - listed.length, 0)
      yield* [...listed, ...removed.between(timeStart, timeEnd).slice(0, room)].map(toSyncKey)
    },
    onAdd(listener) {
      const removals = [
        archive.subscribe((added) => listener(added.map(toSyncKey))),
        dropped.subscribe((key) => listener([key].filter(isListed).map(toSyncKey)))
      ]
      return () => removals.forEach((remove) => remove())
    }
  }
}

function toSyncKey({ hash, timestamp, pubsubTopic, contentTopic }: MessageKey): SyncKey {
  return { messageHash: Uint8Array.from(hash), timestamp, pubsubTopic, contentTopic }
}
