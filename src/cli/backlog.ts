import { closeSync, mkdtempSync, openSync, readSync, rmSync, writeSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { deserialize, serialize } from 'node:v8'
import type { StoredMessage } from '../store/index.ts'

const LENGTH_BYTES = 4

/**
 * Holds live messages until the reader of the output takes them. A node cannot be told to wait, so what exceeds the memory limit goes
 * into a temporary file, as it came from the network.
 */
export class Backlog {
  readonly #maxMemoryBytes: number
  readonly #maxFileBytes: number
  readonly #inMemory: Buffer[] = []
  #memoryBytes = 0
  #file: number | undefined
  #readAt = 0
  #writeAt = 0

  constructor(maxMemoryBytes = 4_000_000, maxFileBytes = 1_000_000_000) {
    this.#maxMemoryBytes = maxMemoryBytes
    this.#maxFileBytes = maxFileBytes
  }

  /** @throws if the file or the disk is full; all earlier messages can still be taken */
  add(message: StoredMessage): void {
    const record = serialize(message)
    if (this.#file === undefined && this.#memoryBytes + record.length <= this.#maxMemoryBytes) {
      this.#inMemory.push(record)
      this.#memoryBytes += record.length
      return
    }
    const framed = Buffer.concat([Buffer.alloc(LENGTH_BYTES), record])
    framed.writeUInt32BE(record.length)
    this.#file ??= openUnnamedFile()
    if (
      this.#writeAt + framed.length > this.#maxFileBytes ||
      writeSync(this.#file, framed, 0, framed.length, this.#writeAt) < framed.length
    ) {
      throw new Error('the output is read too slowly, and there is no room for more messages')
    }
    this.#writeAt += framed.length
  }

  /** Removes and returns the oldest message. */
  take(): StoredMessage | undefined {
    let record = this.#inMemory.shift()
    this.#memoryBytes -= record?.length ?? 0
    if (record === undefined && this.#file !== undefined) {
      if (this.#readAt < this.#writeAt) {
        record = this.#read(this.#file, this.#read(this.#file, LENGTH_BYTES).readUInt32BE())
      } else {
        this.close()
      }
    }
    return record && (deserialize(record) as StoredMessage)
  }

  /** Gives up the file, and what is in it. */
  close(): void {
    if (this.#file !== undefined) {
      closeSync(this.#file)
    }
    this.#file = undefined
    this.#readAt = 0
    this.#writeAt = 0
  }

  #read(file: number, length: number): Buffer {
    const bytes = Buffer.alloc(length)
    this.#readAt += readSync(file, bytes, 0, length, this.#readAt)
    return bytes
  }
}

/** The system removes such a file however the process ends. */
function openUnnamedFile(): number {
  const folder = mkdtempSync(join(tmpdir(), 'waku-light-'))
  try {
    return openSync(join(folder, 'backlog'), 'w+', 0o600)
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}
