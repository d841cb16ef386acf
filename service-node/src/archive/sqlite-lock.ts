import { once } from 'node:events'
import { chownSync, realpathSync, statSync } from 'node:fs'
import { createServer } from 'node:net'
import { DatabaseSync } from 'node:sqlite'
import { ServiceNodeError } from '../errors.ts'

/** The endings of the files beside a database: those of SQLite, and the lock. */
export const SIDE_FILES: readonly string[] = ['-wal', '-shm', '-journal', '-lock']

/** The size of `sun_path`. Versions of Node differ in how they pad a shorter name. */
const SOCKET_NAME_BYTES = 108

export function toInUseError(file: string, cause: unknown): ServiceNodeError {
  return new ServiceNodeError('ERR_DATABASE_IN_USE', `${file} is in use by another service node`, {
    cause
  })
}

/**
 * Keeps other nodes out of a database, but not readers. The lock is SQLite's own, on an empty file beside the database, so the system
 * releases it when the process ends. The file stays: if it were deleted, two nodes could each lock a file of that name.
 *
 * Earlier releases lock the database itself. They exclude every other connection, and every other connection excludes them.
 *
 * @returns a function that releases the lock
 */
export function lockDatabase(path: string): () => void {
  const file = `${realpathSync(path)}-lock`
  const lock = new DatabaseSync(file)
  try {
    lock.exec('PRAGMA journal_mode = MEMORY; BEGIN EXCLUSIVE')
  } catch (error) {
    lock.close()
    throw error
  }
  try {
    // After one start as root, the owner of the database must still be able to lock it.
    const { uid, gid } = statSync(path)
    chownSync(file, uid, gid)
  } catch {
    // Only root may do that.
  }
  return () => lock.close()
}

/**
 * Adds a lock that survives a copy: POSIX drops the locks on a file as soon as the process closes any descriptor of it. This one is
 * the name of an abstract socket, which only Linux has. It also covers hard links.
 *
 * @returns a function that releases the lock
 * @throws a {@link ServiceNodeError} `ERR_DATABASE_IN_USE` if another node has it
 */
export async function claimDatabase(path: string): Promise<() => void> {
  if (process.platform !== 'linux') {
    return () => {}
  }
  const server = createServer({ pauseOnConnect: true }, (socket) => socket.destroy()).unref()
  server.on('error', () => {}) // A failed `accept` must not end the process.
  try {
    const { dev, ino } = statSync(path, { bigint: true })
    const name = `\0waku-light/service-node/${dev}-${ino}`.padEnd(SOCKET_NAME_BYTES, '.')
    // Without `exclusive`, the workers of a cluster would share the socket.
    await once(server.listen({ path: name, exclusive: true }), 'listening')
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code === 'EADDRINUSE') {
      throw toInUseError(path, cause)
    }
    // There is no such file, or a sandbox forbids the socket. The other lock remains.
  }
  return () => void server.close()
}
