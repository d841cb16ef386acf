import { assertPlatform } from '../../../base/lib/platform.ts'
import { forgetMessages } from '../../archive/forget-chunks.ts'
import { openChannelArchive } from '../../archive/indexed-db-channel-archive.ts'
import { isLost } from '../../lib/is-lost.ts'
import { forgetEntries, readEntries } from '../../outbox/indexed-db-storage.ts'
import { toName } from '../options.ts'
import type { ChannelStorage, StorageContents } from '../session/stores.ts'

/** Checks the storage that an app has named, and that the browser can open it. */
export function assertStorage(storage: string | ChannelStorage): void {
  assertPlatform()
  toName(storage ?? '') // Only `openChannel` can do without one.
}

/** Runs a task on the data of a storage, without a session. Creates no storage, and results in undefined if there is none. */
export async function visitStorage<T>(
  storage: string | ChannelStorage,
  task: (contents: StorageContents) => Promise<T>
): Promise<T | undefined> {
  if (typeof storage !== 'string') {
    return await storage.visit?.(task)
  }
  const archive = await openChannelArchive(storage, {}, true).catch((error: unknown) => {
    if (!isLost(error)) {
      throw error
    }
  })
  if (!archive) {
    return undefined
  }
  try {
    return await task({
      archive,
      outbox: { entries: () => readEntries(`${storage}/outbox`) },
      forgetEntries: (topic) =>
        forgetEntries(`${storage}/outbox`, ({ contentTopic }) => contentTopic === topic),
      forgetMessages: (topic, marks) => forgetMessages(storage, topic, marks)
    })
  } finally {
    await archive.close()
  }
}
