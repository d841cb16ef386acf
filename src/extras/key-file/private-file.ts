import { constants, link, open, rm, writeFile } from 'node:fs/promises'
import { dirname } from 'node:path'
import { createRequestId } from '../../base/lib/bytes.ts'
import { isWakuLightError, StorageError, StorageFullError } from '../../errors.ts'

const MAX_FILE_BYTES = 4_096
const OWNER_ONLY = 0o600
const GROUP_AND_OTHERS = 0o077

/**
 * Reads a small file to which only its owner has access. Returns undefined if there is none.
 *
 * @throws a {@link StorageError}
 */
export async function readPrivateFile(path: string): Promise<Uint8Array | undefined> {
  try {
    // Opening a named pipe would otherwise wait for a writer.
    const handle = await open(path, constants.O_RDONLY | constants.O_NONBLOCK)
    try {
      const stats = await handle.stat()
      if (!stats.isFile() || stats.size > MAX_FILE_BYTES) {
        throw new StorageError('failed', `${path} is not a key file; choose another path`)
      }
      // Windows reports the same mode for all users. There, a file has the permissions of its folder.
      if (process.platform !== 'win32' && (stats.mode & GROUP_AND_OTHERS) !== 0) {
        throw new StorageError('failed', `other users have access to ${path}; run chmod 600 on it`)
      }
      return await handle.readFile()
    } finally {
      await handle.close()
    }
  } catch (error) {
    if (codeOf(error) === 'ENOENT') {
      return undefined
    }
    throw toStorageError(error, `cannot read ${path}`)
  }
}

/**
 * Creates a file that only its owner can read, unless it exists. Nobody sees it half written, also not after a crash.
 *
 * @throws a {@link StorageError} or {@link StorageFullError}
 */
export async function createPrivateFile(path: string, text: string): Promise<void> {
  const draft = `${path}.${createRequestId(4)}.tmp`
  try {
    await writeFile(draft, text, { flag: 'wx', mode: OWNER_ONLY, flush: true })
    await link(draft, path) // Unlike `rename`, this replaces nothing.
  } catch (error) {
    if (codeOf(error) !== 'EEXIST') {
      const advice = codeOf(error) === 'ENOENT' ? ' because its folder does not exist' : ''
      throw toStorageError(error, `cannot create ${path}${advice}`)
    }
  } finally {
    await rm(draft, { force: true }).catch(() => {})
  }
  await syncFolder(dirname(path)).catch(() => {}) // Windows cannot do that.
}

async function syncFolder(path: string): Promise<void> {
  const folder = await open(path)
  await folder.sync().finally(() => folder.close())
}

function toStorageError(cause: unknown, problem: string): Error {
  if (isWakuLightError(cause)) {
    return cause
  }
  const code = codeOf(cause)
  return code === 'ENOSPC' || code === 'EDQUOT'
    ? new StorageFullError({ cause })
    : new StorageError('failed', `${problem} (${code})`, { cause })
}

function codeOf(error: unknown): string | undefined {
  return (error as NodeJS.ErrnoException).code
}
