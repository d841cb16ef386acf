import { statfsSync } from 'node:fs'
import { dirname } from 'node:path'

/** With less than this, a write of SQLite may not fit. */
const MIN_FREE_BYTES = 256 * 1024

/** Whether the disk of a file is out of space or of inodes. SQLite often reports that as "disk I/O error". */
export function isOnFullDisk(file: string): boolean {
  try {
    const { bavail, bsize, files, ffree } = statfsSync(dirname(file))
    return bavail * bsize < MIN_FREE_BYTES || (files > 0 && ffree === 0)
  } catch {
    return false
  }
}
