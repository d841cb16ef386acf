import { expect } from 'chai'
import * as fc from 'fast-check'
import { byHistoryOrder } from 'waku-light/message'
import { MESSAGE_VERSION, toAnchor } from '../../../src/base/message/anchor.ts'
import { compareMessages } from '../../../src/base/message/order.ts'
import { check, seed } from '../../helpers/property.ts'

const NOW = 1_700_000_000_000_000_000n

/** Two keys often differ only in their last bits. */
const key = fc.record({
  timestamp: fc.oneof(
    fc.constant(NOW),
    fc.bigInt(NOW, NOW + 999n),
    fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n)
  ),
  messageHash: fc
    .tuple(fc.constantFrom(0, 30, 31, 31), fc.nat(255))
    .map(([index, byte]) => new Uint8Array(32).with(index, byte))
})

describe(`byHistoryOrder (seed ${seed}) [long]`, () => {
  it('orders anchors as their timestamps and hashes, whatever `time` says', () =>
    check(
      fc.property(key, key, fc.constantFrom(1, 2, 2), fc.integer(), (a, b, version, time) => {
        const first = { anchor: toAnchor(a, version), time }
        const second = { anchor: toAnchor(b, MESSAGE_VERSION), time: 0 }
        const expected = Math.sign(compareMessages(a, b))
        expect(Math.sign(byHistoryOrder(first, second))).to.equal(expected)
        expect(Math.sign(byHistoryOrder(first, b))).to.equal(expected)
      }),
      5_000
    ))

  it('sorts a feed without decoding its anchors', () => {
    const posts = Array.from({ length: 100 }, (_, index) => {
      const messageHash = new Uint8Array(32).fill(index)
      return {
        anchor: toAnchor({ timestamp: NOW + BigInt(index >> 1), messageHash }, MESSAGE_VERSION)
      }
    })
    const original = globalThis.atob
    globalThis.atob = () => expect.fail('an anchor was decoded')
    try {
      expect(posts.toReversed().sort(byHistoryOrder)).to.deep.equal(posts)
    } finally {
      globalThis.atob = original
    }
  })
})
