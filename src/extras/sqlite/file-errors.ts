/// <reference types="node" />
import {
  isWakuLightError,
  StorageError,
  StorageFullError,
  type WakuLightError
} from '../../errors.ts'

const SQLITE_BUSY = 5
const SQLITE_FULL = 13

/** Converts an error of SQLite or of the file system. */
export function toFileError(cause: unknown, path: string): WakuLightError {
  if (isWakuLightError(cause)) {
    return cause
  }
  const { errcode, code, message } = cause as NodeJS.ErrnoException & { errcode?: number }
  if (errcode === SQLITE_FULL || code === 'ENOSPC') {
    return new StorageFullError({ cause })
  }
  if (isBusy(cause)) {
    const problem = `${path} is in use by another process; stop that process, or give each process its own file`
    return new StorageError('blocked', problem, { cause })
  }
  const problem = code === 'ENOENT' ? 'its folder does not exist' : message
  return new StorageError('failed', `${path} cannot be used: ${problem}`, { cause })
}

/** Whether an error says that somebody else holds the lock of SQLite, or that of `lockFile`. */
export function isBusy(error: unknown): boolean {
  const {
    errcode = 0,
    code,
    message
  } = error as { errcode?: number; code?: string; message?: string }
  // Deno leaves out `errcode` in some calls.
  return (
    (errcode & 0xff) === SQLITE_BUSY || code === 'EADDRINUSE' || message === 'database is locked'
  )
}
