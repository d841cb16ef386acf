import { deepStrictEqual } from 'node:assert'
import { Deserializer } from 'node:v8'
import { expect } from 'chai'
import * as fc from 'fast-check'
import { encode } from '../../../src/extras/sqlite/records.ts'
import { decodeV8, encodeV8 } from '../../../src/extras/sqlite/v8-format.ts'
import { check, seed } from '../../helpers/property.ts'
import { history } from '../archive/messages.ts'

function decodeNatively(bytes: Uint8Array): unknown {
  const deserializer = new Deserializer(bytes)
  deserializer.readHeader()
  return deserializer.readValue()
}

/** Returns a value after each way from one runtime to another. */
function carry<T>(value: T): T[] {
  const ours = encodeV8(value)
  return [decodeV8(encode(value)), decodeNatively(ours), decodeV8(ours)] as T[]
}

function expectKept(value: unknown): void {
  for (const copy of carry(value)) {
    deepStrictEqual(copy, structuredClone(value))
  }
}

describe('the records of an SQLite file in a runtime without V8', () => {
  it('keep messages, and the edges of each type', () => {
    expectKept(history(3))
    expectKept([0, -0, 2 ** 31 - 1, 2 ** 31, -(2 ** 31), -(2 ** 31) - 1, 0.5, NaN, -Infinity])
    expectKept([0n, -1n, 2n ** 64n - 1n, 2n ** 64n, -(2n ** 200n), undefined, null, true, false])
    expectKept(['', 'é\0ÿ', '€', 'a', '\ud800', '\ufeff😀', 'x'.repeat(20_000)])
    expectKept([new Uint8Array(100_000).fill(7).subarray(5), new ArrayBuffer(3), new Uint8Array()])
    expectKept([new DataView(new ArrayBuffer(9), 1, 2), BigInt64Array.of(-1n), new Date(1)])
    expectKept(Object.assign(new Array(3), { 1: 'one', name: [[1], []] }))
    expectKept(JSON.parse('{ "__proto__": { "a": 1 }, "7": 2, "4294967294": 3 }'))
  })

  it(`keep random values (seed ${seed}) [long]`, async () => {
    const anything = fc.anything({
      stringUnit: 'binary',
      withBigInt: true,
      withMap: true,
      withSet: true,
      withSparseArray: true,
      withTypedArray: true,
      maxDepth: 3
    })
    await check(fc.property(anything, expectKept), 2_000)
  })

  it('keep objects that occur twice', () => {
    const [bytes, list] = [Uint8Array.of(1, 2, 3), [] as unknown[]]
    list.push(bytes, bytes.subarray(1), list, bytes)
    for (const copy of carry(list)) {
      expect(copy[1]).to.deep.equal(Uint8Array.of(2, 3))
      expect(copy[2]).to.equal(copy)
      expect(copy[3]).to.equal(copy[0])
    }
  })

  it('refuse other types, other versions and every truncation', () => {
    for (const value of [/a/, new Error('a'), () => {}, Symbol('a')]) {
      expect(() => encodeV8({ value })).to.throw(TypeError, 'cannot be stored')
    }
    expect(() => decodeV8(encode(/a/))).to.throw(RangeError)
    expect(() => decodeV8(Uint8Array.of(0xff, 17, 0x54))).to.throw(RangeError)
    const bytes = encode(history(1))
    for (let length = 0; length < bytes.length; length++) {
      expect(() => decodeV8(bytes.subarray(0, length))).to.throw(RangeError)
    }
  })
})
