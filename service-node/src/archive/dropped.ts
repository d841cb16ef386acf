import { messageSizeBytes } from 'waku-light/internal'
import type { StoredMessage } from 'waku-light/store'
import { isOfApplications } from '../access/applications.ts'
import { deleteOldest } from '../limits/delete-oldest.ts'
import type { ResolvedOptions } from '../options.ts'
import type { MessageKey } from './key-reader.ts'

/** Resume compares a message for the last time after 95 minutes at most, so this is enough for 40 messages a second. */
export const MAX_DROPPED = 250_000

type DroppedInit = Pick<ResolvedOptions, 'applications' | 'maxMessageBytes' | 'pubsubTopics'>

/**
 * Remembers the latest messages that this node never archives: those of other applications or shards, and those that are too large.
 * Resume and sync treat them as present. Otherwise each comparison with a peer would find them missing, and download them again.
 */
export class Dropped {
  readonly #init: DroppedInit
  readonly #maxCount: number
  /** By hash, in the order of arrival. Latin-1 takes one byte of memory for each byte of the hash. */
  readonly #entries = new Map<string, Pick<MessageKey, 'timestamp' | 'pubsubTopic'>>()
  readonly #listeners = new Set<(key: MessageKey) => void>()

  constructor(init: DroppedInit, maxCount = MAX_DROPPED) {
    this.#init = init
    this.#maxCount = maxCount
  }

  /** Returns the messages that the node may archive, and remembers the others. */
  sift(messages: readonly StoredMessage[]): StoredMessage[] {
    const { applications, maxMessageBytes, pubsubTopics } = this.#init
    const kept: StoredMessage[] = []
    for (const message of messages) {
      const { messageHash: hash, timestamp = 0n, pubsubTopic, contentTopic } = message
      if (
        pubsubTopics.includes(pubsubTopic) &&
        isOfApplications(contentTopic, applications) &&
        messageSizeBytes(message) <= maxMessageBytes
      ) {
        kept.push(message)
      } else {
        this.add({ hash, timestamp, pubsubTopic, contentTopic })
      }
    }
    return kept
  }

  add({ hash, timestamp, pubsubTopic, contentTopic }: MessageKey): void {
    // A peer decides how long its topics are, so only this node's own strings are kept.
    const served = this.#init.pubsubTopics.find((one) => one === pubsubTopic) ?? ''
    this.#entries.set(toKey(hash), { timestamp, pubsubTopic: served })
    if (this.#entries.size > this.#maxCount) {
      deleteOldest(this.#entries, () => this.#entries.size > 0.9 * this.#maxCount)
    }
    for (const listener of this.#listeners) {
      listener({ hash, timestamp, pubsubTopic, contentTopic })
    }
  }

  has(hash: Uint8Array): boolean {
    return this.#entries.has(toKey(hash))
  }

  /**
   * Returns the keys from `timeStart` (inclusive) to `timeEnd` (exclusive), in no order. Their content topic is empty, and so is a
   * pubsub topic that the node does not serve.
   */
  between(timeStart: bigint, timeEnd: bigint): MessageKey[] {
    const keys: MessageKey[] = []
    this.#entries.forEach(({ timestamp, pubsubTopic }, key) => {
      if (timestamp >= timeStart && timestamp < timeEnd) {
        keys.push({ hash: Buffer.from(key, 'latin1'), timestamp, pubsubTopic, contentTopic: '' })
      }
    })
    return keys
  }

  /** Calls a listener for each message that is dropped. Returns a function that removes it. */
  subscribe(listener: (key: MessageKey) => void): () => void {
    this.#listeners.add(listener)
    return () => {
      this.#listeners.delete(listener)
    }
  }
}

function toKey(hash: Uint8Array): string {
  return Buffer.from(hash).toString('latin1')
}
