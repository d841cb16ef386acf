import { resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { unwrap } from '../../base/lib/input.ts'
import { InvalidArgumentError } from '../../errors.ts'
import type { ChannelStorage } from '../channel/index.ts'
import { backUp } from './backup.ts'
import { openFile } from './open-file.ts'
import { createSqliteArchive } from './sqlite-archive.ts'
import { createSqliteOutbox } from './sqlite-outbox.ts'
import { visitFile } from './visit.ts'

/** The storage of channels in an SQLite file, as {@link sqliteStorage} returns it. */
export interface SqliteStorage extends ChannelStorage {
  /**
   * Copies the storage into one consistent file, readable only by its owner, whether channels of this process use it or not. The copy
   * replaces an older file in one step, so a failure or a crash leaves that one whole. The process does nothing else while it copies.
   *
   * @param target - a path or a `file:` URL; its folder must exist
   * @throws an {@link InvalidArgumentError} if that is not the name of a file, or is the file of
   * this storage
   * @throws a {@link StorageError} with the reason `blocked` if the target is in use, or another
   * process uses this storage, and `failed` if the storage has no file yet or the target cannot be
   * written
   * @throws a {@link StorageFullError} if there is no room for the copy
   *
   * @example
   * ```ts
   * await sqliteStorage('bot.db').backup('bot-backup.db')
   * ```
   */
  backup(target: string | URL): Promise<void>
}

/**
 * Keeps the messages of channels in an SQLite file, with those that wait to be sent and the positions of consumers. The channels of
 * one process can share a file. In a second process, `openChannel` rejects with a {@link StorageError} whose reason is `blocked`.
 * Needs Node 22.13, Bun 1.4 or Deno. Some versions of Node warn that their SQLite is experimental.
 *
 * Do not read or copy the file from the process that uses it, because the system then drops SQLite's lock. On Linux, a second lock still
 * keeps other bots out, but not other containers, earlier releases or tools such as `sqlite3`. If one of those gets in, the next write
 * closes the channels with a {@link StorageError} whose reason is `lost`.
 *
 * Deleted messages are overwritten, in the file and in its log. The first deletion in a file of an earlier release rewrites that file,
 * if there is room for a copy.
 *
 * @param file - a path or a `file:` URL. The file is created, readable only by its owner; its folder must exist
 * @throws an {@link InvalidArgumentError} if that is not the name of a file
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
export function sqliteStorage(file: string | URL): SqliteStorage {
  const path = toPath('file', file)
  const name = `sqlite:${path}`
  return {
    name,
    async open(init) {
      const opened = await openFile(path, (error) => init.onLost?.(error, 'deleted'))
      return {
        archive: createSqliteArchive(opened, init),
        outbox: createSqliteOutbox(opened, name)
      }
    },
    visit: (init, task) => visitFile(path, init, task),
    backup: async (target) => await backUp(path, toPath('target', target))
  }
}

function toPath(parameter: 'file' | 'target', file: string | URL): string {
  const text = typeof file === 'string' ? unwrap(file) : (file?.href ?? '')
  if (text === '' || text === ':memory:') {
    const advice = parameter === 'file' ? '; to keep messages in memory, leave out `storage`' : ''
    throw new InvalidArgumentError(parameter, `must be a path, such as 'bot.db'${advice}`)
  }
  if (text.startsWith('file:///')) {
    return fileURLToPath(text)
  }
  // The text stays out of the message, because the URL of a database may have a password.
  if (/^([a-z]{2,}:|~[/\\])/i.test(text)) {
    throw new InvalidArgumentError(
      parameter,
      "must be a plain path, such as 'data/bot.db', without a scheme or ~"
    )
  }
  return resolve(text)
}
