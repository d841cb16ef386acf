// V8's serialisation format, in which the file keeps its records, for runtimes with another engine. It covers plain data, dates, maps,
// sets and bytes. The tags are those of V8's src/objects/value-serializer.cc.
import { Buffer } from 'node:buffer'
import { toVarints } from '../../base/wire/protobuf.ts'

export const HEADER = 0xff
export const VERSION = 15
/** Version 16 only allows longer lengths. */
export const READABLE_VERSIONS: readonly number[] = [VERSION, 16]

const CONSTANTS: Readonly<Record<string, unknown>> = { _: undefined, 0: null, T: true, F: false }

type ViewClass = (new (
  buffer: ArrayBuffer,
  offset: number,
  length: number
) => ArrayBufferView) & { readonly BYTES_PER_ELEMENT?: number }

const VIEWS: Readonly<Record<string, ViewClass>> = {
  B: Uint8Array,
  b: Int8Array,
  C: Uint8ClampedArray,
  W: Uint16Array,
  w: Int16Array,
  D: Uint32Array,
  d: Int32Array,
  f: Float32Array,
  F: Float64Array,
  Q: BigUint64Array,
  q: BigInt64Array,
  '?': DataView
}

/**
 * Returns bytes that V8's `Deserializer` reads.
 *
 * @throws TypeError if the value contains something else than plain data, dates, maps, sets and bytes
 */
export function encodeV8(value: unknown): Uint8Array {
  const writer = new Writer()
  writer.value(value)
  return writer.finish()
}

/**
 * Reads what V8's `Serializer` has written.
 *
 * @throws RangeError if the bytes are damaged, or contain a type that {@link encodeV8} refuses
 */
export function decodeV8(bytes: Uint8Array): unknown {
  return new Reader(bytes).value()
}

class Writer {
  #bytes = Buffer.alloc(512)
  #length = 0
  /** Objects are numbered as they begin. One that comes again is written as its number. */
  readonly #ids = new Map<object, number>()

  constructor() {
    this.#raw([HEADER, VERSION])
  }

  finish(): Uint8Array {
    return this.#bytes.subarray(0, this.#length)
  }

  value(value: unknown): void {
    if (typeof value === 'string') {
      const isLatin1 = !/[\u0100-\uffff]/.test(value)
      this.#block(isLatin1 ? '"' : 'c', Buffer.from(value, isLatin1 ? 'latin1' : 'utf16le'))
    } else if (typeof value === 'number') {
      this.#number(value)
    } else if (typeof value === 'bigint') {
      this.#bigint(value)
    } else if (typeof value === 'object' && value !== null) {
      this.#object(value)
    } else {
      const tag = Object.keys(CONSTANTS).find((one) => CONSTANTS[one] === value)
      this.#tag(tag ?? refuse(typeof value))
    }
  }

  #number(value: number): void {
    if (Object.is(value, value | 0)) {
      this.#tag('I', value < 0 ? -2 * value - 1 : 2 * value)
    } else {
      this.#double('N', value)
    }
  }

  /** Writes the size with the sign in its lowest bit, and then digits of 64 bits. */
  #bigint(value: bigint): void {
    const digits: number[] = []
    for (let rest = value < 0n ? -value : value; rest > 0n || digits.length % 8 > 0; rest >>= 8n) {
      digits.push(Number(rest & 0xffn))
    }
    this.#tag('Z', 2 * digits.length + Number(value < 0n))
    this.#raw(digits)
  }

  #object(value: object): void {
    const id = this.#ids.get(value)
    if (id !== undefined) {
      this.#tag('^', id)
      return
    }
    const type = Object.prototype.toString.call(value).slice('[object '.length, -1)
    if (ArrayBuffer.isView(value)) {
      this.#view(value, type)
      return
    }
    this.#ids.set(value, this.#ids.size)
    if (type === 'Object') {
      this.#tag('o')
      this.#tag('{', this.#values(Object.entries(value).flat()) / 2)
    } else if (Array.isArray(value)) {
      this.#array(value)
    } else if (type === 'Map') {
      this.#tag(';')
      this.#tag(':', this.#values([...(value as Map<unknown, unknown>)].flat()))
    } else if (type === 'Set') {
      this.#tag("'")
      this.#tag(',', this.#values([...(value as Set<unknown>)]))
    } else if (type === 'Date') {
      this.#double('D', Number(value))
    } else if (type === 'ArrayBuffer') {
      this.#block('B', new Uint8Array(value as ArrayBuffer))
    } else {
      refuse(type)
    }
  }

  /** An array with holes or named properties is written like an object. */
  #array(array: readonly unknown[]): void {
    const keys = Object.keys(array)
    if (keys.length === array.length && keys.every((key, index) => key === String(index))) {
      this.#tag('A', array.length)
      this.#tag('$', 0, this.#values(array))
    } else {
      this.#tag('a', array.length)
      this.#tag('@', this.#values(Object.entries(array).flat()) / 2, array.length)
    }
  }

  /** A view follows its buffer, of which only the visible part is kept. */
  #view(view: ArrayBufferView, type: string): void {
    const tag = Object.keys(VIEWS).find((one) => VIEWS[one]?.name === type) ?? refuse(type)
    const bytes = new Uint8Array(view.buffer, view.byteOffset, view.byteLength)
    this.#ids.set(bytes, this.#ids.size).set(view, this.#ids.size)
    this.#block('B', bytes)
    this.#tag('V', tag.charCodeAt(0), 0, bytes.length, 0)
  }

  #values(values: readonly unknown[]): number {
    for (const value of values) {
      this.value(value)
    }
    return values.length
  }

  #double(tag: string, value: number): void {
    const bytes = Buffer.alloc(8)
    bytes.writeDoubleLE(value)
    this.#tag(tag)
    this.#raw(bytes)
  }

  #block(tag: string, bytes: Uint8Array): void {
    this.#tag(tag, bytes.length)
    this.#raw(bytes)
  }

  #tag(tag: string, ...varints: number[]): void {
    this.#raw([tag.charCodeAt(0), ...toVarints(varints)])
  }

  #raw(bytes: ArrayLike<number>): void {
    const end = this.#length + bytes.length
    if (end > this.#bytes.length) {
      this.#bytes = Buffer.concat([this.#bytes], 2 * end)
    }
    this.#bytes.set(bytes, this.#length)
    this.#length = end
  }
}

class Reader {
  readonly #bytes: Buffer
  #offset = 0
  readonly #objects: object[] = []

  constructor(bytes: Uint8Array) {
    this.#bytes = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
    if (this.#byte() !== HEADER || !READABLE_VERSIONS.includes(this.#varint())) {
      fail()
    }
  }

  value(): unknown {
    while (this.#skip('\0')) {
      // V8 aligns texts of two bytes a character.
    }
    const value = this.#tagged(String.fromCharCode(this.#byte()))
    return value instanceof ArrayBuffer && this.#skip('V') ? this.#view(value) : value
  }

  #tagged(tag: string): unknown {
    switch (tag) {
      case '"':
        return this.#take(this.#varint()).toString('latin1')
      case 'c':
        return this.#take(this.#varint()).toString('utf16le')
      case 'S':
        return this.#take(this.#varint()).toString('utf8')
      case 'I': {
        const zigzag = this.#varint()
        return (zigzag >>> 1) ^ -(zigzag & 1)
      }
      case 'U':
        return this.#varint()
      case 'N':
        return this.#take(8).readDoubleLE()
      case 'Z':
        return this.#bigint()
      case '^':
        return this.#objects[this.#varint()] ?? fail()
      case 'D':
        return this.#add(new Date(this.#take(8).readDoubleLE()))
      case 'B':
        return this.#add(new Uint8Array(this.#take(this.#varint())).buffer)
      case 'o':
        return this.#properties(this.#add({}), '{')
      case 'A':
      case 'a':
        return this.#array(tag === 'A')
      case ';': {
        const map = this.#add(new Map<unknown, unknown>())
        this.#until(':', () => map.set(this.value(), this.value()))
        return map
      }
      case "'": {
        const set = this.#add(new Set<unknown>())
        this.#until(',', () => set.add(this.value()))
        return set
      }
      default:
        return tag in CONSTANTS ? CONSTANTS[tag] : fail()
    }
  }

  #bigint(): bigint {
    const sizeAndSign = this.#varint()
    const digits = this.#take(Math.floor(sizeAndSign / 2))
    const value = digits.reduceRight((sum, byte) => (sum << 8n) | BigInt(byte), 0n)
    return sizeAndSign % 2 === 1 ? -value : value
  }

  #array(isDense: boolean): unknown[] {
    const array = this.#add<unknown[]>([])
    const length = this.#varint()
    for (let index = 0; isDense && index < length; index++) {
      if (!this.#skip('-')) {
        array[index] = this.value()
      }
    }
    this.#properties(array, isDense ? '$' : '@')
    array.length = this.#varint() === length ? length : fail()
    return array
  }

  #view(buffer: ArrayBuffer): ArrayBufferView {
    const View = VIEWS[String.fromCharCode(this.#byte())] ?? fail()
    const [offset, sizeBytes] = [this.#varint(), this.#varint()]
    this.#varint() // flags, for buffers that can be resized
    return this.#add(new View(buffer, offset, sizeBytes / (View.BYTES_PER_ELEMENT ?? 1)))
  }

  #properties<T extends object>(target: T, endTag: string): T {
    this.#until(endTag, () => {
      const [key, value] = [String(this.value()), this.value()]
      // An assignment to `__proto__` would change the prototype.
      Object.defineProperty(target, key, {
        value,
        writable: true,
        enumerable: true,
        configurable: true
      })
    })
    return target
  }

  /** Reads entries up to a tag, and the count that follows it. */
  #until(endTag: string, readEntry: () => void): void {
    while (!this.#skip(endTag)) {
      readEntry()
    }
    this.#varint()
  }

  #add<T extends object>(object: T): T {
    this.#objects.push(object)
    return object
  }

  #skip(tag: string): boolean {
    const isNext = this.#bytes[this.#offset] === tag.charCodeAt(0)
    this.#offset += Number(isNext)
    return isNext
  }

  #varint(): number {
    let value = 0
    for (let factor = 1; factor <= Number.MAX_SAFE_INTEGER; factor *= 128) {
      const byte = this.#byte()
      value += (byte % 128) * factor
      if (byte < 128) {
        return value
      }
    }
    return fail()
  }

  #byte(): number {
    return this.#bytes[this.#offset++] ?? fail()
  }

  #take(length: number): Buffer {
    const start = this.#offset
    this.#offset += length
    return this.#offset <= this.#bytes.length ? this.#bytes.subarray(start, this.#offset) : fail()
  }
}

function refuse(type: string): never {
  throw new TypeError(`a value of type ${type} cannot be stored in this runtime`)
}

function fail(): never {
  throw new RangeError('a record is corrupt or has a type that this runtime cannot read')
}
