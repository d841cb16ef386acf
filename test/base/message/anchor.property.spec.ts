import { expect } from 'chai'
import * as fc from 'fast-check'
import { MESSAGE_VERSION, parseAnchor, toAnchor } from '../../../src/base/message/anchor.ts'

const keys = fc.record({
  timestamp: fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }),
  messageHash: fc.uint8Array({ minLength: 32, maxLength: 32 })
})

/** Finds a message whose anchor has an ending. */
function findEnding(ending: RegExp) {
  for (let timestamp = 0n; ; timestamp++) {
    const key = { timestamp, messageHash: new Uint8Array(32) }
    const anchor = toAnchor(key, MESSAGE_VERSION)
    if (ending.test(anchor)) {
      return { key, anchor }
    }
  }
}

describe('parseAnchor', () => {
  it('reads an anchor with punctuation around it, or in a link', async () => {
    const before = fc.constantFrom(
      '',
      '(',
      '<',
      '"',
      '?post=',
      'https://a.example/x#post-',
      '/p%3D'
    )
    const after = fc.constantFrom('', '.', ',', ')', '>', '!?', '_', '。', '…', ').', '&a=1#top')
    await fc.assert(
      fc.property(keys, before, after, (key, start, end) => {
        const text = start + toAnchor(key, MESSAGE_VERSION) + end
        expect(parseAnchor(text)).to.deep.equal({ ...key, isMessage: true, side: 0 })
      })
    )
  })

  it('restores the end that Markdown or a chat app has cut off', () => {
    for (const ending of [/_$/, /-$/, /[-_]{2}$/]) {
      const { key, anchor } = findEnding(ending)
      for (const end of ['', '.']) {
        expect(parseAnchor(anchor.replace(ending, end))).to.deep.include(key)
      }
    }
    expect(parseAnchor(findEnding(/[a-z]$/).anchor.slice(0, -1))).to.equal(undefined)
    expect(parseAnchor(findEnding(/_$/).anchor.replace(/_$/, '-'))).to.equal(undefined)
  })

  it('refuses an anchor with a changed character, with other text, or with a second one', async () => {
    await fc.assert(
      fc.property(keys, fc.nat(63), (key, index) => {
        const anchor = toAnchor(key, MESSAGE_VERSION)
        const changed = [...anchor].with(index, anchor[index] === 'B' ? 'C' : 'B').join('')
        const other = toAnchor({ ...key, timestamp: ~key.timestamp }, MESSAGE_VERSION)
        for (const text of [
          changed,
          `?a=${changed}`,
          `x${anchor}`,
          `${anchor},x`,
          `?a=${anchor}&b=${other}`
        ]) {
          expect(parseAnchor(text), text).to.equal(undefined)
        }
      })
    )
  })
})
