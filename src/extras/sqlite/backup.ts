import {
  closeSync,
  existsSync,
  fsyncSync,
  openSync,
  realpathSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync
} from 'node:fs'
import { dirname } from 'node:path'
import { InvalidArgumentError, StorageError } from '../../errors.ts'
import { isBusy, toFileError } from './file-errors.ts'
import { toFileId } from './file-lock.ts'
import { connect, findOpenFile, inTurn, openNow } from './open-file.ts'

/** SQLite keeps files with these endings beside a database. */
const SIDE_FILES = ['-wal', '-shm', '-journal']

/** See {@link SqliteStorage.backup}. Both paths are absolute. */
export function backUp(source: string, target: string): Promise<void> {
  return inTurn(async () => {
    const id = identifySource(source)
    try {
      const path = existsSync(target) ? realpathSync(target) : target
      assertTarget(path, id)
      await replace(path, source, id)
    } catch (error) {
      throw toFileError(error, target)
    }
  })
}

function identifySource(path: string): string {
  try {
    if (!statSync(path, { throwIfNoEntry: false })?.size) {
      throw new StorageError(
        'failed',
        `${path} is missing or empty, so there is nothing to back up`
      )
    }
    return toFileId(path)
  } catch (error) {
    throw toFileError(error, path)
  }
}

function assertTarget(path: string, sourceId: string): void {
  if (SIDE_FILES.some((ending) => path.endsWith(ending))) {
    throw new InvalidArgumentError(
      'target',
      `must not end in a suffix that SQLite uses for its own files (${SIDE_FILES.join(', ')})`
    )
  }
  if (existsSync(path) && toFileId(path) === sourceId) {
    throw new InvalidArgumentError(
      'target',
      'must not be the file that is being backed up; choose a different path'
    )
  }
}

async function replace(target: string, source: string, sourceId: string): Promise<void> {
  // The name is the same each time, so that the next backup removes what a crash has left.
  const draft = `${target}.${sourceId}.tmp`
  const open = findOpenFile(sourceId)
  const file = open ?? (await openNow(source))
  try {
    remove(draft, ['', ...SIDE_FILES])
    writeFileSync(draft, '', { flag: 'wx', mode: 0o600 })
    file.copyTo(draft)
    sync(draft, 'r+')
    await settle(target)
    remove(target, SIDE_FILES)
    renameSync(draft, target)
  } finally {
    if (open === undefined) {
      file.close()
    }
    remove(draft, ['', ...SIDE_FILES])
  }
  try {
    sync(dirname(target), 'r')
  } catch {
    // Windows and some file systems cannot sync a folder.
  }
}

/** Throws if an older backup is in use. Moves its log into it, if a killed process has left one, so that it is whole without. */
async function settle(path: string): Promise<void> {
  if (!existsSync(path)) {
    return
  }
  try {
    const { close } = await connect(path)
    close()
  } catch (cause) {
    if (isBusy(cause)) {
      const problem = `${path} is in use; close it, or choose another file for the backup`
      throw new StorageError('blocked', problem, { cause })
    }
    // A damaged backup may be replaced.
  }
}

function remove(path: string, endings: readonly string[]): void {
  for (const ending of endings) {
    rmSync(path + ending, { force: true })
  }
}

function sync(path: string, flags: string): void {
  const descriptor = openSync(path, flags)
  try {
    fsyncSync(descriptor)
  } finally {
    closeSync(descriptor)
  }
}
