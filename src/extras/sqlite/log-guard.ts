import { closeSync, fstatSync, ftruncateSync, openSync, readSync, realpathSync } from 'node:fs'

// https://sqlite.org/fileformat.html#the_write_ahead_log
const HEADER_BYTES = 32
const PAGE_SIZE_AT = 8
const SALT_AT = 16
const FRAME_HEADER_BYTES = 24
const FRAME_SALT_AT = 8

/** Where a log ends. The salt changes each time that SQLite starts the log over. */
interface LogEnd {
  readonly salt: bigint
  readonly offset: number
}

/**
 * Notices that a process has got past the locks: it has written to the write-ahead log, or deleted it on closing. SQLite would
 * overwrite those writes, or go on in the deleted log. The guard reads content, because some file systems update times late.
 */
export class LogGuard {
  readonly #descriptor: number
  #end: LogEnd = { salt: 0n, offset: HEADER_BYTES }

  /** @param path - of the database. Its log carries no lock, so it is safe to open. */
  constructor(path: string) {
    this.#descriptor = openSync(`${realpathSync(path)}-wal`, 'r+')
    this.accept()
  }

  /** Takes what is in the log now as the writes of this process. */
  accept(): void {
    this.#end = this.#findEnd()
  }

  /** Returns whether the log is as this process left it. If not, the connection may only be closed. */
  check(): boolean {
    const { salt, offset } = this.#findEnd()
    const isWritten = salt !== this.#end.salt || offset !== this.#end.offset
    const isDeleted = fstatSync(this.#descriptor).nlink === 0
    if (isWritten && isDeleted) {
      // The other process has moved the whole log into the database. On closing, SQLite would copy our older pages over that.
      ftruncateSync(this.#descriptor)
    }
    return !isWritten && !isDeleted
  }

  close(): void {
    closeSync(this.#descriptor)
  }

  #findEnd(): LogEnd {
    const header = this.#read(0, HEADER_BYTES)
    const salt = header.getBigUint64(SALT_AT)
    let offset = salt === this.#end.salt ? this.#end.offset : HEADER_BYTES
    while (salt !== 0n && this.#read(offset + FRAME_SALT_AT, 8).getBigUint64(0) === salt) {
      offset += FRAME_HEADER_BYTES + header.getUint32(PAGE_SIZE_AT)
    }
    return { salt, offset }
  }

  /** Gives zeros after the end of the file. */
  #read(offset: number, length: number): DataView {
    const view = new DataView(new ArrayBuffer(length))
    readSync(this.#descriptor, view, 0, length, offset)
    return view
  }
}
