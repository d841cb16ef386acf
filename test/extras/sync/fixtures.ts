import type { StoreReader } from 'waku-light/internal'

// Messages, archives, and syncs that run on nodes in memory.

import { delay } from '../../../src/base/lib/async/deadline.ts'
import { compareBytes } from '../../../src/base/lib/bytes.ts'
import { messageHash, type StoredMessage } from '../../../src/base/message/message.ts'
import { type Archive, createMemoryArchive } from '../../../src/extras/archive/index.ts'
import { createSync, type Sync, type SyncOptions } from '../../../src/extras/sync/index.ts'
import { scriptStore } from '../../helpers/scripted-clients.ts'
import type { MemoryNode } from './memory-network.ts'
import { PUBSUB_TOPIC } from './twin.ts'

export const NOW_MS = 1_700_000_000_000
export const NOW = BigInt(NOW_MS) * 1_000_000n
const CONTENT_TOPIC = '/app/1/chat/proto'

const SECOND = 1_000_000_000n
let counter = 0

/** Creates messages that differ from those of every other call, one per second, the newest `secondsAgo`. */
export function makeMessages(
  count: number,
  fields: Partial<StoredMessage> = {},
  secondsAgo = 60
): StoredMessage[] {
  return Array.from({ length: count }, (_, index) => {
    const message = {
      payload: new TextEncoder().encode(`message ${counter++}`),
      contentTopic: CONTENT_TOPIC,
      timestamp: NOW - BigInt(secondsAgo + index) * SECOND,
      pubsubTopic: PUBSUB_TOPIC,
      ...fields
    }
    return { ...message, messageHash: messageHash(message.pubsubTopic, message) }
  })
}

const running = new Set<Sync>()

/** Closes what {@link startSync} started. Call it in `afterEach`. */
export async function closeSyncs(): Promise<void> {
  await Promise.all(Array.from(running, (sync) => sync.close()))
  running.clear()
}

export interface StartOptions extends SyncOptions {
  readonly store?: Pick<StoreReader, 'lookup'>
}

export async function startSync(
  node: MemoryNode,
  messages: readonly StoredMessage[],
  { store, platform, ...options }: StartOptions = {}
): Promise<{ sync: Sync; archive: Archive; node: MemoryNode }> {
  const archive = createMemoryArchive()
  await archive.putMany(messages)
  const sync = await createSync(
    { node, archive, store: store && scriptStore(store) },
    {
      contentTopics: 'all',
      automatic: false,
      platform: { now: () => NOW_MS, locks: undefined, ...platform },
      ...options
    }
  )
  running.add(sync)
  return { sync, archive, node }
}

/** Creates a store client for nodes with the given messages. Adds the id of each node that is asked to `asked`. */
export function storeOf(
  nodes: Readonly<Record<string, readonly StoredMessage[]>>,
  asked: string[] = []
): Pick<StoreReader, 'lookup'> {
  return {
    async *lookup(hashes, { peerId = '' } = {}) {
      asked.push(peerId)
      for (const message of nodes[peerId] ?? []) {
        if (hashes.some((hash) => compareBytes(hash, message.messageHash) === 0)) {
          yield message
        }
      }
    }
  }
}

/** A `sleep` with which a session waits for transfers however busy the machine is. */
export function sleepLong(_ms: number, signal: AbortSignal): Promise<void> {
  return delay(60_000, signal)
}
