import { InvalidArgumentError, InvalidMessageError, LimitExceededError } from '../../errors.ts'
import { decodeVarint, findVarintEnd } from './protobuf.ts'

/** The largest time that fits into nine varint bytes. The reference node reads no more than nine. */
const MAX_SYNC_TIME = 2n ** 63n - 1n

const MAX_VARINT_BYTES = 9

export const HASH_BYTES = 32

/** Reads a payload of Waku Sync. Every method throws {@link InvalidMessageError} if the payload is truncated. */
export class SyncReader {
  #position = 0
  readonly bytes: Uint8Array

  constructor(bytes: Uint8Array) {
    this.bytes = bytes
  }

  get isAtEnd(): boolean {
    return this.#position === this.bytes.length
  }

  /** Throws unless at least `length` bytes are left. */
  expect(length: number): void {
    if (length > this.bytes.length - this.#position) {
      throw new InvalidMessageError('a sync payload is truncated')
    }
  }

  /** Returns a view of the next bytes. */
  view(length: number): Uint8Array {
    this.expect(length)
    const start = this.#position
    this.#position += length
    return this.bytes.subarray(start, this.#position)
  }

  /** Copies the next 32 bytes, so that a hash that is kept does not keep the whole frame in memory. */
  hash(): Uint8Array<ArrayBuffer> {
    return new Uint8Array(this.view(HASH_BYTES))
  }

  varint(): bigint {
    const { bytes } = this
    const start = this.#position
    return decodeVarint(
      this.view(findVarintEnd(bytes, start, bytes.length, MAX_VARINT_BYTES) - start)
    )
  }

  number(max: number): number {
    const number = Number(this.varint())
    if (number > max) {
      throw new InvalidMessageError(`a number in a sync payload exceeds ${max}`)
    }
    return number
  }

  /**
   * Reads the length of a list.
   *
   * @param before - the length of earlier lists that count towards the same limit
   * @throws a {@link LimitExceededError} if the sum exceeds `limit`
   */
  count(limit: number, what: string, before = 0): number {
    const count = Number(this.varint())
    assertLimit(before + count, limit, what)
    return count
  }

  /** Reads a time that is encoded as the difference from the previous one. */
  time(previous: bigint): bigint {
    const time = previous + this.varint()
    if (!isSyncTime(time)) {
      throw new InvalidMessageError('a timestamp in a sync payload exceeds 63 bits')
    }
    return time
  }
}

/** Writes a payload of Waku Sync. */
export class SyncWriter {
  #bytes = new Uint8Array(256)
  #length = 0

  put(bytes: ArrayLike<number>): void {
    const start = this.#length
    this.#length += bytes.length
    if (this.#length > this.#bytes.length) {
      const grown = new Uint8Array(2 * this.#length)
      grown.set(this.#bytes)
      this.#bytes = grown
    }
    this.#bytes.set(bytes, start)
  }

  varint(value: bigint | number): void {
    const bytes: number[] = []
    let rest = BigInt(value)
    for (; rest > 0x7fn; rest >>= 7n) {
      bytes.push(Number(rest & 0x7fn) | 0x80)
    }
    this.put([...bytes, Number(rest)])
  }

  /** Copies what was written into a buffer of its own. */
  toBytes(): Uint8Array<ArrayBuffer> {
    return this.#bytes.slice(0, this.#length)
  }
}

/** True if a time can be encoded: 0 to 2^63 - 1 ns. */
export function isSyncTime(time: bigint): boolean {
  return typeof time === 'bigint' && time >= 0n && time <= MAX_SYNC_TIME
}

export function assertSyncTime(time: bigint): void {
  if (!isSyncTime(time)) {
    throw new InvalidArgumentError('timestamp', 'must be a bigint from 0 to 2^63 - 1')
  }
}

export function assertHash(hash: Uint8Array): void {
  if (hash.length !== HASH_BYTES) {
    throw new InvalidArgumentError('hash', `must be ${HASH_BYTES} bytes long`)
  }
}

export function assertLimit(count: number, limit: number, what: string): void {
  if (count > limit) {
    throw new LimitExceededError(`sync exceeded the limit of ${limit} ${what}`, limit)
  }
}
