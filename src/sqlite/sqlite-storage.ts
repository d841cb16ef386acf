import { resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { ChannelStorage } from '../channel/index.ts'
import { InvalidArgumentError } from '../errors.ts'
import { unwrap } from '../lib/input.ts'
import { createSqliteArchive } from './sqlite-archive.ts'
import { openFile } from './sqlite-file.ts'
import { createSqliteOutbox } from './sqlite-outbox.ts'

/**
 * Keeps the messages of channels in an SQLite file, with those that wait to be sent and the positions of consumers. The channels of
 * one process can share a file. In a second process, `openChannel` rejects with a {@link StorageError} whose reason is `blocked`.
 * Needs Node 22.13.
 *
 * @param file - a path or a `file:` URL. The file is created, readable only by its owner; its folder must exist
 * @throws {@link InvalidArgumentError} if that is not the name of a file
 *
 * @example
 * ```ts
 * const inbox = await openChannel('/team-chat/1/bots/json', {
 *   codec: json<Chat>(),
 *   storage: sqliteStorage('bot.db'),
 *   connect: () => createLightNode({ serviceNodes })
 * })
 * ```
 */
export function sqliteStorage(file: string | URL): ChannelStorage {
  const path = toPath(file)
  const name = `sqlite:${path}`
  return {
    name,
    async open(init) {
      const opened = await openFile(path)
      return {
        archive: createSqliteArchive(opened, init),
        outbox: createSqliteOutbox(opened, name)
      }
    }
  }
}

function toPath(file: string | URL): string {
  const text = typeof file === 'string' ? unwrap(file) : (file?.href ?? '')
  if (text === '' || text === ':memory:') {
    throw new InvalidArgumentError(
      'file',
      "must be a path, such as 'bot.db'; to keep messages in memory, leave out `storage`"
    )
  }
  if (text.startsWith('file:///')) {
    return fileURLToPath(text)
  }
  // The text stays out of the message, because the URL of a database may have a password.
  if (/^([a-z]{2,}:|~[/\\])/i.test(text)) {
    throw new InvalidArgumentError(
      'file',
      "must be a plain path, such as 'data/bot.db', without a scheme or ~"
    )
  }
  return resolve(text)
}
