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

/** A {@link ChannelStorage} backed by an SQLite file, as returned by {@link sqliteStorage}. */
export interface SqliteStorage extends ChannelStorage {
  /**
   * Backs up the storage by writing a consistent copy to a single file that is readable only by its
   * owner. You can call this method whether or not channels in this process are using the storage.
   *
   * An existing target file is replaced atomically, so a failure or crash leaves it intact. Copying
   * blocks the event loop.
   *
   * @param target - a path or a `file:` URL. The folder must already exist.
   * @throws an {@link InvalidArgumentError} if `target` is not a valid path or file URL, or is the
   * storage's own file
   * @throws a {@link StorageError} with the reason `blocked` if the target is in use, or another
   * process is using this storage
   * @throws a {@link StorageError} with the reason `failed` if the storage has no file yet, or the
   * target cannot be written
   * @throws a {@link StorageFullError} if there is not enough disk space for the copy
   *
   * @example
   * ```ts
   * await sqliteStorage('bot.db').backup('bot-backup.db')
   * ```
   */
  backup(target: string | URL): Promise<void>
}

/**
 * Creates a channel storage that uses an SQLite file. It persists messages, including unsent ones,
 * and how far each consumer has read (see `Channel.consume`). Requires Node.js, Bun 1.4 or
 * Deno. Some versions of Node.js warn that their SQLite support is experimental.
 *
 * Channels in the same process can share a file. In a second process, `openChannel` rejects with a
 * {@link StorageError} whose reason is `blocked`.
 *
 * Don't read or copy the file from the process that is using it, because that makes the operating
 * system release SQLite's lock. On Linux, this library holds a second lock, so other processes that
 * use `sqliteStorage` are still kept out. However, the second lock doesn't stop processes in other
 * containers, earlier releases of this library or tools such as `sqlite3`. If one of these gains
 * access to the file, the next write closes the channels with a {@link StorageError} whose reason
 * is `lost`.
 *
 * Deleted messages are overwritten in both the file and its write-ahead log. If the file was
 * created by an earlier release, the first deletion rewrites the file, provided there is enough
 * disk space for a copy.
 *
 * @param file - a path or a `file:` URL. The folder must already exist. If the file doesn't exist,
 * it is created so that only its owner can read it.
 * @throws an {@link InvalidArgumentError} if `file` is not a valid path or file URL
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
        archive: createSqliteArchive(opened),
        outbox: createSqliteOutbox(opened, name)
      }
    },
    visit: (task) => visitFile(path, task),
    backup: async (target) => await backUp(path, toPath('target', target))
  }
}

function toPath(parameter: 'file' | 'target', file: string | URL): string {
  const text = typeof file === 'string' ? unwrap(file) : (file?.href ?? '')
  if (text === '' || text === ':memory:') {
    const advice =
      parameter === 'file' ? '; to keep messages in memory, omit the storage option' : ''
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
