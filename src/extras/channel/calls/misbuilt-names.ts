// Users whose topic or storage is named after a missing value share their messages. But what an earlier release has stored must still open.

import { isMisbuilt, MISBUILT } from '../../../base/message/topics.ts'
import { InvalidArgumentError } from '../../../errors.ts'
import { findMisbuiltStorage } from '../../lib/storage-names.ts'
import type { ChannelOptions } from '../options.ts'
import { listTopics } from './list-topics.ts'

type Names = Pick<ChannelOptions<unknown>, 'storage' | 'pubsubTopic'>

/** Returns an error if a name of the channel was built from a missing value or an object. */
export function findMisbuiltName(
  contentTopic: string,
  { storage, pubsubTopic }: Names
): Error | undefined {
  if (isMisbuilt(contentTopic) || isMisbuilt(pubsubTopic)) {
    return new InvalidArgumentError(
      isMisbuilt(contentTopic) ? 'contentTopic' : 'pubsubTopic',
      MISBUILT
    )
  }
  return findMisbuiltStorage(storage)
}

/** Throws the error unless the storage already has the topic. */
export async function assertStored(
  error: Error,
  contentTopic: string,
  { storage }: Names
): Promise<void> {
  const topics = storage === undefined ? [] : await listTopics(storage)
  if (!topics.some((topic) => topic.contentTopic === contentTopic)) {
    throw error
  }
}
