import { definedOnly } from '../../../base/lib/checks.ts'
import { byTopic, isKept } from '../../archive/receipts.ts'
import { sizeOf } from '../../archive/retention.ts'
import { isUnpublished } from '../../outbox/withdrawals.ts'
import type { ChannelStorage, StorageContents } from '../session/stores.ts'
import { fromKey, isOnTopic, NEEDS, READ, type Topic, toKey, toNeedKey } from '../topics.ts'
import { assertStorage, visitStorage } from './visit-storage.ts'

/** A summary of the data stored for one topic, as returned by {@link listTopics}. */
export interface StoredTopic {
  readonly contentTopic: string
  /** The pubsub topic, if the channel was opened with the `pubsubTopic` option. */
  readonly pubsubTopic?: string
  /** The number of saved messages, including those that could not be decoded. */
  readonly messages: number
  /** The total payload size of the saved messages, in bytes. */
  readonly bytes: number
  /**
   * The number of your own messages that no service node has accepted yet, including those that are
   * waiting for you to call `retry`.
   */
  readonly unsent: number
  /**
   * The names of the topic's consumers, whether or not they are running. A consumer is a named
   * reader that remembers its position (see {@link Channel.consume}).
   */
  readonly consumers: readonly string[]
}

/**
 * Lists the topics in a storage, sorted by name, whether or not their channels are open.
 *
 * @param storage - the `storage` that you passed to {@link openChannel}
 * @throws a {@link StorageError} if the storage cannot be read
 *
 * @example
 * ```ts
 * for (const { contentTopic, messages } of await listTopics('team-chat')) {
 *   show(`${contentTopic}: ${messages}`)
 * }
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
      ...definedOnly(topic),
      messages: new Set(kept.map(({ id }) => id)).size,
      bytes: sizeOf(kept),
      unsent: entries.filter((one) => toKey(one) === key && isUnpublished(one)).length,
      consumers: [...needs.keys()]
        .flatMap((one) => (one.startsWith(prefix) ? one.slice(prefix.length) : []))
        .sort()
    }
  })
}
