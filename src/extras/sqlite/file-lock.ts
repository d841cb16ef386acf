import { once } from 'node:events'
import { statSync } from 'node:fs'
import { createServer } from 'node:net'
import { isBusy } from './file-errors.ts'

/**
 * The lock has a name of each length. The first is the size of `sun_path`, because versions of Node differ in how they pad a shorter
 * name. Bun refuses that size, and meets the other runtimes at the second.
 */
const SOCKET_NAME_BYTES = [108, 107]

/** Identifies a file under all its names. Does not open it, so the lock of SQLite stays. */
export function toFileId(path: string): string {
  const { dev, ino } = statSync(path, { bigint: true })
  return `${dev}-${ino}`
}

/**
 * Adds a lock to that of SQLite, which POSIX drops as soon as the process closes any descriptor of the file, as a copy does.
 * This one is the name of an abstract socket: no copy can touch it, and the kernel frees it when the process ends. Only Linux has
 * those, and each network namespace has its own.
 *
 * @returns a function that releases the lock
 * @throws an error for which {@link isBusy} holds, if the lock is taken
 */
export async function lockFile(id: string): Promise<() => void> {
  if (process.platform !== 'linux') {
    return () => {}
  }
  const releases: (() => void)[] = []
  const unlock = (): void => {
    for (const release of releases) {
      release()
    }
  }
  try {
    for (const length of SOCKET_NAME_BYTES) {
      releases.push(await holdName(`\0waku-light/sqlite/${id}`.padEnd(length, '.')))
    }
  } catch (error) {
    unlock()
    throw error
  }
  return unlock
}

async function holdName(path: string): Promise<() => void> {
  const server = createServer({ pauseOnConnect: true }, (socket) => socket.destroy()).unref()
  server.on('error', () => {}) // A failed `accept` must not end the process.
  try {
    // Without `exclusive`, the workers of a cluster would share the socket.
    await once(server.listen({ path, exclusive: true }), 'listening')
  } catch (error) {
    if (isBusy(error)) {
      throw error
    }
    // A sandbox forbids the socket, or the runtime refuses the name. The lock of SQLite remains.
  }
  return () => void server.close()
}
