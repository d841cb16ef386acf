import { byTopic, isKept } from '../../archive/receipts.ts'
import { sizeOf } from '../../archive/retention.ts'
import { isUnpublished } from '../../outbox/withdrawals.ts'
import type { ChannelStorage, StorageContents } from '../session/stores.ts'
import { isOnTopic, NEEDS, READ, type Topic, toKey, toNeedKey } from '../topics.ts'
import { assertStorage, visitStorage } from './visit-storage.ts'

/** What a storage has of a topic. */
export interface StoredTopic {
  readonly contentTopic: string
  /** Set if the channel was opened with one. */
  readonly pubsubTopic?: string
  /** How many messages are kept, undecodable ones too. */
  readonly messages: number
  /** The size of their payloads. */
  readonly bytes: number
  /** How many own messages no node has accepted yet, including those that wait for a `retry`. */
  readonly unsent: number
  /** The names of its consumers, running or not. */
  readonly consumers: readonly string[]
}

/**
 * Lists the topics of a storage, sorted by name, whether their channels are open or not.
 *
 * @param storage - the `storage` of {@link openChannel}
 * @throws a {@link StorageError} if it cannot be read
 *
 * @example
 * ```ts
 * for (const { contentTopic, messages } of await listTopics('team-chat')) show(`${contentTopic}: ${messages}`)
 * ```
 */
export async function listTopics(storage: string | ChannelStorage): Promise<StoredTopic[]> {
  assertStorage(storage)
  return (await visitStorage(storage, readTopics)) ?? []
}

async function readTopics({ archive, outbox }: StorageContents): Promise<StoredTopic[]> {
  const receipts = byTopic(await archive.receipts())
  const entries = await outbox.entries()
  const needs = (await archive.getMarks(NEEDS)) as Map<string, Topic>
  const read = [...(await archive.getMarks(READ)).keys()].map((key) => key.slice(READ.length))
  const keys = new Set([...read, ...[...entries, ...needs.values()].map(toKey)])
  const opened = new Set([...keys].map((key) => fromKey(key).contentTopic))
  // Earlier releases left no mark.
  const others = [...receipts.keys()].filter((contentTopic) => !opened.has(contentTopic))
  return [...keys, ...others.map((contentTopic) => toKey({ contentTopic }))].sort().map((key) => {
    const topic = fromKey(key)
    const kept =
      receipts.get(topic.contentTopic)?.filter((one) => isKept(one) && isOnTopic(topic, one)) ?? []
    const prefix = toNeedKey(topic, '')
    return {
      ...topic,
      messages: new Set(kept.map(({ id }) => id)).size,
      bytes: sizeOf(kept),
      unsent: entries.filter((one) => toKey(one) === key && isUnpublished(one)).length,
      consumers: [...needs.keys()]
        .flatMap((one) => (one.startsWith(prefix) ? one.slice(prefix.length) : []))
        .sort()
    }
  })
}

function fromKey(key: string): Pick<StoredTopic, 'contentTopic' | 'pubsubTopic'> {
  const [contentTopic, pubsubTopic] = JSON.parse(key) as [string, string?]
  return pubsubTopic === undefined ? { contentTopic } : { contentTopic, pubsubTopic }
}
