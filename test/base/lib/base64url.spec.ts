import { expect } from 'chai'
import { toString as toText } from 'uint8arrays/to-string'
import { fromBase64, toBase64 } from '../../../src/base/lib/base64url.ts'

describe('base64url', () => {
  it('agrees with multiformats, also for more bytes than a call takes arguments', () => {
    for (const length of [0, 1, 2, 3, 12_000, 12_001, 300_001]) {
      const bytes = Uint8Array.from({ length }, (_, index) => 255 - (index % 257))
      const text = toText(bytes, 'base64url')
      expect(toBase64(bytes)).to.equal(text)
      expect(toText(fromBase64(text), 'base64url')).to.equal(text)
    }
  })
})
