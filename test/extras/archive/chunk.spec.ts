import { expect } from 'chai'
import * as fc from 'fast-check'
import { compareBytes } from '../../../src/base/lib/bytes.ts'
import { compareMessages } from '../../../src/base/message/order.ts'
import {
  CHUNK_SPAN,
  fromChunk,
  invertKey,
  toChunks,
  toKey,
  toTimeKey
} from '../../../src/extras/archive/chunk.ts'
import { seed } from '../../helpers/property.ts'
import { history, stored } from './messages.ts'

describe('toChunks', () => {
  it('groups twenty sorted messages, which fromChunk returns again', () => {
    const many = history(45)
    const chunks = toChunks(many.toReversed())
    expect(chunks.map(({ hashes }) => hashes.length)).to.deep.equal([20, 20, 5])
    expect(chunks.flatMap(fromChunk)).to.deep.equal(many)
    expect(toChunks([])).to.deep.equal([])
  })

  it('starts a new chunk before one covers too much time', () => {
    const times = [0n, CHUNK_SPAN, CHUNK_SPAN + 1n, 3n * CHUNK_SPAN]
    const chunks = toChunks(times.map((time) => stored(time, `${time}`)))
    expect(chunks.map(({ hashes }) => hashes.length)).to.deep.equal([2, 1, 1])
  })

  it('starts a new chunk when the payloads are large', () => {
    const payload = new Uint8Array(40_000)
    const chunks = toChunks([1n, 2n, 3n].map((time) => stored(time, '', { payload })))
    expect(chunks.map(({ hashes }) => hashes.length)).to.deep.equal([2, 1])
  })
})

const position = fc.record({
  timestamp: fc.oneof(
    fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }),
    fc.bigInt({ min: -3n, max: 3n }),
    fc.constantFrom(-(2n ** 63n), 2n ** 63n - 1n)
  ),
  messageHash: fc.oneof(
    fc.uint8Array({ minLength: 32, maxLength: 32 }),
    fc.constantFrom(new Uint8Array(32), new Uint8Array(32).fill(255))
  )
})

describe(`toKey (seed ${seed})`, () => {
  it('sorts like compareMessages, and in reverse when inverted', async () => {
    const property = fc.property(position, position, (a, b) => {
      const order = Math.sign(compareMessages(a, b))
      expect(Math.sign(compareBytes(toKey(a), toKey(b)))).to.equal(order)
      expect(Math.sign(compareBytes(invertKey(toKey(b)), invertKey(toKey(a))))).to.equal(order)
    })
    await fc.assert(property, { seed })
  })
})

describe('toTimeKey', () => {
  it('sorts before every key of its timestamp, and after every earlier one', async () => {
    const property = fc.property(position, ({ timestamp, messageHash }) => {
      const key = toKey({ timestamp, messageHash })
      expect(compareBytes(toTimeKey(timestamp), key)).to.be.at.most(0)
      expect(compareBytes(toTimeKey(timestamp + 1n), key)).to.be.at.least(0)
    })
    await fc.assert(property, { seed })
  })

  it('clamps timestamps that are out of range', () => {
    expect([...toTimeKey(-(2n ** 63n) - 5n)]).to.deep.equal(Array(40).fill(0))
    expect([...toTimeKey(2n ** 63n)]).to.deep.equal(Array(40).fill(255))
  })
})
