import { StorageError } from '../../../errors.ts'
import { type ChannelOptions, toSettings } from '../options.ts'
import { readOpenedAt } from '../session/read-marks.ts'
import { toKey } from '../topics.ts'
import type { Channel } from '../types.ts'
import { openChannel, openedAtOf, openWithSettings } from './channel.ts'
import { visitStorage } from './visit-storage.ts'

/**
 * Opens a channel again, unless its topic or its storage has been deleted since. Another user may have the storage by now.
 *
 * @throws a {@link StorageError} with the reason `lost`, or as {@link openChannel}
 */
export async function reopenChannel<T>(
  contentTopic: string,
  options: ChannelOptions<T>,
  last: Channel<T>
): Promise<Channel<T>> {
  const { storage, pubsubTopic } = options
  if (storage === undefined) {
    return await openChannel(contentTopic, options)
  }
  const key = toKey({ contentTopic, pubsubTopic })
  const openedAt = await openedAtOf(last)
  // Opening would create the topic.
  const saved =
    typeof storage === 'string'
      ? await visitStorage(storage, ({ archive }) => readOpenedAt(archive, key))
      : openedAt
  if (saved === openedAt) {
    const settings = { ...toSettings(contentTopic, options), mustExist: true }
    const channel = await openWithSettings(contentTopic, settings)
    if ((await openedAtOf(channel)) === openedAt) {
      return channel
    }
    await channel.close()
  }
  throw new StorageError('lost', "the channel's storage or topic was deleted")
}
